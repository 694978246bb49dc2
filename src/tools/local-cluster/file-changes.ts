/**
 * Compares the user's topology file with what it said when the playground was created. Only the settings that affect a
 * cluster on this machine count, so comments, order, the Docker forms and the fields without effect may change. Paths
 * are compared as they are written.
 */

import { parseBytes } from '../../base/text/byte-size.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { regionsOf, resolvePd, resolveStore, type Topology } from '../../cluster/config/topology.js';
import { withLoopback } from './complete-topology.js';

type Settings = Readonly<Record<string, string>>;

const SHOWN_MAX = 5;

const asText = (bound = ''): string => bound.replace(/^hex:/, '\\x68ex:');

/** Returns the settings by names such as "addr of store 2". */
export function settingsOf(topology: Topology): Settings {
  const settings: Record<string, string> = { cluster_id: topology.cluster_id };
  const add = (subject: string, fields: Record<string, string | undefined>): void => {
    for (const [name, value] of Object.entries(fields)) {
      if (value !== undefined) settings[`${name} of ${subject}`] = value;
    }
  };
  const placeOf = (node: { address: string; listen: string; workdir: string | undefined }) => ({
    addr: node.address,
    listen_addr: node.listen === node.address ? undefined : node.listen,
    workdir: node.workdir,
  });
  const { region_size: size } = topology;
  if (size !== undefined) settings['region_size'] = `${parseBytes(size)} bytes`;
  for (const one of topology.stores) {
    const store = resolveStore(topology, one, 'host');
    const { storeId, host, metrics, redis } = store;
    add(`store ${storeId}`, { ...placeOf(store), host, metrics_addr: metrics, redis_addr: redis });
  }
  for (const member of resolvePd(topology, 'host')) {
    add(`PD member ${member.id}`, { ...placeOf(member), http_addr: member.http });
  }
  // The stores keep the bounds with which they were bootstrapped, and earlier releases read hex: as text. So a bound
  // counts as changed only if its text has.
  const regions = topology.regions?.map((one) => ({
    ...one,
    start_key: asText(one.start_key),
    end_key: asText(one.end_key),
  }));
  for (const { regionId, start, end, storeIds } of regionsOf({ ...topology, regions: regions ?? [] })) {
    add(`region ${regionId}`, {
      start_key: start && `"${readableKey(start)}"`,
      end_key: end && `"${readableKey(end)}"`,
      peers: [...storeIds].sort((a, b) => a - b).join(','),
    });
  }
  return settings;
}

/**
 * Returns `before` with each address of the user's file that the completed file has too. Such a change is already in
 * effect.
 */
export function withAppliedAddresses(before: Settings, file: Topology, completed: Topology): Settings {
  const [now, wanted, used] = [settingsOf(file), settingsOf(withLoopback(file)), settingsOf(completed)];
  const isApplied = (name: string): boolean => name.includes('addr of ') && wanted[name] === used[name];
  return Object.fromEntries([
    ...Object.entries(before).filter(([name]) => !isApplied(name)),
    ...Object.entries(now).filter(([name]) => isApplied(name)),
  ]);
}

/** Describes the first differences, or returns '' if there is none. */
export function changesBetween(before: Settings, now: Settings): string {
  const names = Object.keys({ ...before, ...now }).filter((name) => before[name] !== now[name]);
  const shown = names
    .slice(0, SHOWN_MAX)
    .map((name) => `${name} was ${before[name] ?? 'not set'} and is now ${now[name] ?? 'not set'}`);
  if (names.length > SHOWN_MAX) shown.push(`${names.length - SHOWN_MAX} more`);
  return shown.join('; ');
}
