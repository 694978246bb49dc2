/**
 * Translates the topology files of the Go system that NoKV succeeds. Those files have no `cluster_id`. Early ones have
 * no control plane, or a timestamp service `tso`. Later ones have `pd`, which needs no translation, or `coordinator`
 * with a comma-separated list of addresses.
 */

import { InvalidField } from './topology-text.js';
import type { Topology, TopologyPd, TopologyPdMember } from './topology.js';

/** The id that `nokv serve --init` also uses without a file. */
const DEFAULT_CLUSTER_ID = 'nokv';

interface Coordinator {
  readonly addr: string;
  readonly docker_addr?: string;
  readonly work_dir?: string;
  readonly docker_work_dir?: string;
}

/** A file whose fields have the right types. */
export interface WrittenTopology extends Omit<Topology, 'cluster_id'> {
  readonly cluster_id?: string;
  readonly coordinator?: Coordinator;
  readonly tso?: unknown;
  readonly meta_root?: unknown;
  readonly fsmeta_region_bootstrap?: unknown;
}

/**
 * Translates the fields `names` of an object in place. Go's encoder writes an empty value for a field that is not set,
 * and Go listens on all interfaces at an address such as ":20170".
 */
export function translateGoValues(fields: Record<string, unknown>, names: readonly string[]): Record<string, unknown> {
  for (const name of names) {
    const [value, isListen] = [fields[name], name.endsWith('listen_addr')];
    const isUnset = value === null ? name === 'tso' : value === '' && (isListen || name === 'docker_addr');
    if (isUnset) Reflect.deleteProperty(fields, name);
    else if (isListen && typeof value === 'string' && /^:\d+$/.test(value)) fields[name] = `0.0.0.0${value}`;
  }
  return fields;
}

/** Returns the names of the fields that the file has and that have no effect, each once. */
export function unusedFields(written: WrittenTopology): readonly string[] {
  const { regions = [] } = written;
  const top = ['max_retries', 'tso', 'meta_root', 'fsmeta_region_bootstrap'] as const;
  const ofRegions = ['epoch', 'leader_store_id'] as const;
  const hasPeerIds = regions.some(({ peers }) => peers.some((peer) => 'peer_id' in peer));
  return [
    ...top.filter((name) => name in written),
    ...ofRegions.filter((name) => regions.some((region) => name in region)),
    ...(hasPeerIds ? ['peer_id'] : []),
  ];
}

/** @throws InvalidField */
export function fromWritten(written: WrittenTopology): Topology {
  const { coordinator, tso: _tso, meta_root: _root, fsmeta_region_bootstrap: _fs, ...own } = written;
  const topology = { ...own, cluster_id: own.cluster_id ?? DEFAULT_CLUSTER_ID };
  if (coordinator === undefined) return topology;
  if (own.pd !== undefined) {
    throw new InvalidField('coordinator', 'it is another name for "pd", so the file may have only one of them');
  }
  return { ...topology, pd: pdOf(coordinator) };
}

/** Several members cannot share the one directory of a coordinator, so each appends its id to that name. */
function pdOf(coordinator: Coordinator): TopologyPd {
  const listOf = (text?: string): string[] => text?.split(',').map((one) => one.trim()) ?? [];
  const [addresses, dockerAddresses] = [listOf(coordinator.addr), listOf(coordinator.docker_addr)];
  if (addresses.length !== 1 && addresses.length !== 3) {
    throw new InvalidField('coordinator.addr', `it has ${addresses.length} addresses, not one or three`);
  }
  const placeOf = (addr: string, i: number): Omit<TopologyPdMember, 'id'> => {
    const own = (directory: string): string =>
      addresses.length === 1 ? directory : `${directory.replace(/[\\/]$/, '')}-${i + 1}`;
    const { work_dir: workdir, docker_work_dir: dockerWorkdir } = coordinator;
    const dockerAddr = dockerAddresses[i];
    return {
      addr,
      ...(dockerAddr === undefined ? {} : { docker_addr: dockerAddr }),
      ...(workdir ? { work_dir: own(workdir) } : {}),
      ...(dockerWorkdir ? { docker_work_dir: own(dockerWorkdir) } : {}),
    };
  };
  if (addresses.length === 1) return placeOf(coordinator.addr.trim(), 0);
  return { members: addresses.map((addr, i) => ({ id: i + 1, ...placeOf(addr, i) })) };
}
