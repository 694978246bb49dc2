/**
 * Finds what `nokv serve` or `nokv pd` would refuse in a valid topology, in the scope `host`. These are not errors of
 * the file, because flags can supply what is missing. `nokv config validate` prints them as warnings, and
 * `nokv cluster up` refuses those that it cannot fix.
 */

import { NokvError } from '../../base/errors.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { hasMode, MEMBER_MODES, MODE_TEMP_NAME, readMode } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { createNodeEnv } from '../../env/node-env.js';
import { isInside } from '../../env/node-processes.js';
import { hostOf, isWildcard } from '../rpc/address.js';
import { isLoopback } from '../rpc/net/server.js';
import { isPdStore, pdMemberOf, pdStoreId } from '../rpc/pd-region.js';
import type { Report } from './topology-parse.js';
import type { FieldProblem } from './topology-text.js';
import { expandWorkdir } from './topology-workdir.js';
import { resolvePd, resolveStore, type Topology } from './topology.js';

/** The limit of `nokv pd --id`. */
const PD_ID_MAX = 999;

/** An address, with the path of its field. */
export interface Endpoint {
  readonly at: string;
  readonly address: string;
}

/** A store or PD member, with the paths of its fields. */
export interface TopologyNode {
  readonly at: string;
  readonly storeId: number;
  readonly address: string;
  readonly workdir: string | undefined;
  readonly rpc: Endpoint;
  readonly http: Endpoint | undefined;
  readonly redis: Endpoint | undefined;
}

/** Returns the stores, and then the PD members. */
export function topologyNodes(topology: Topology): readonly TopologyNode[] {
  const endpoint = (at: string, address?: string): Endpoint | undefined =>
    address === undefined ? undefined : { at, address };
  const common = (at: string, node: { address: string; listen: string; workdir: string | undefined }) => {
    const { address, listen, workdir } = node;
    const rpc = { at: `${at}.${listen === address ? 'addr' : 'listen_addr'}`, address: listen };
    return { at, address, workdir: workdir === '' ? undefined : workdir, rpc };
  };
  const stores = topology.stores.map((one, i): TopologyNode => {
    const [at, store] = [`stores[${i}]`, resolveStore(topology, one, 'host')];
    const http = endpoint(`${at}.metrics_addr`, store.metrics);
    const redis = endpoint(`${at}.redis_addr`, store.redis);
    return { storeId: store.storeId, http, redis, ...common(at, store) };
  });
  const members = resolvePd(topology, 'host').map((member, i): TopologyNode => {
    const at = topology.pd?.members === undefined ? 'pd' : `pd.members[${i}]`;
    const http = endpoint(`${at}.http_addr`, member.http);
    return { storeId: pdStoreId(member.id), http, redis: undefined, ...common(at, member) };
  });
  return [...stores, ...members];
}

/** Returns the addresses on which a node listens. */
export const endpointsOf = ({ rpc, http, redis }: TopologyNode): readonly Endpoint[] =>
  [rpc, http, redis].filter((one) => one !== undefined);

export const portOf = (address: string): number => Number(address.slice(address.lastIndexOf(':') + 1));

/** Returns the host of a node, or '' for this machine. */
function machineOf({ address }: TopologyNode): string {
  return isLoopback(hostOf(address)) || isWildcard(address) ? '' : hostOf(address).toLowerCase();
}

export function missingPd({ pd, regions = [] }: Topology): FieldProblem | undefined {
  if (pd !== undefined || regions.length < 2) return undefined;
  return { at: 'regions', reason: 'a cluster with several regions needs "pd", which is missing' };
}

/** `report` receives the warnings about directories named `~`. */
export function serveProblems(topology: Topology, report: Report): readonly FieldProblem[] {
  const problems: FieldProblem[] = [];
  const written = topologyNodes(topology);
  const nodes = written.map((node) => {
    try {
      return { ...node, workdir: expandWorkdir(node.workdir, report) };
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      problems.push({ at: node.at, reason: error.message });
      return { ...node, workdir: undefined };
    }
  });
  // A cause that usually applies to all nodes is reported once.
  const once = (found: readonly { at: string }[], reason: string): void => {
    const more = found.length > 1 ? `; this applies to ${found.length - 1} more` : '';
    if (found[0] !== undefined) problems.push({ at: found[0].at, reason: reason + more });
  };
  const noPd = missingPd(topology);
  if (noPd) once([noPd], `${noPd.reason}; "nokv cluster up --config" adds it, and "nokv serve" needs --pd`);
  once(
    written.filter(({ workdir }) => workdir === undefined),
    'it has no workdir, so the node needs --workdir unless "nokv cluster up --config" starts it',
  );
  const isOpen = ({ address }: Endpoint): boolean => !isLoopback(hostOf(address));
  once(nodes.map(({ rpc }) => rpc).filter(isOpen), 'it is not a loopback address, so the node needs a secret or TLS');
  once(
    nodes.flatMap(({ http }) => http ?? []).filter(isOpen),
    'it is not a loopback address, so the node needs TLS or --let-everybody-in',
  );
  once(
    nodes.filter(({ address }) => isWildcard(address)).map(({ at }) => ({ at: `${at}.addr` })),
    'other nodes cannot connect to a wildcard address, which belongs in "listen_addr"',
  );
  return [...problems, ...startProblems(nodes, topology.cluster_id)];
}

/** Returns the problems that `nokv cluster up` cannot fix. The workdirs of `nodes` must be expanded. */
export function startProblems(nodes: readonly TopologyNode[], clusterId: string): readonly FieldProblem[] {
  const largeIds = nodes.filter(({ storeId }) => storeId > pdStoreId(PD_ID_MAX));
  const local = nodes.filter((node) => machineOf(node) === '');
  return [
    ...largeIds.map(({ at }) => ({
      at: `${at}.id`,
      reason: `"nokv pd" takes ids up to ${PD_ID_MAX}`,
    })),
    ...sharedPorts(nodes),
    ...sharedWorkdirs(nodes),
    ...local.flatMap((node) => foreignWorkdir(node, clusterId) ?? []),
  ];
}

function sharedPorts(nodes: readonly TopologyNode[]): readonly FieldProblem[] {
  const all = nodes.flatMap((node) =>
    endpointsOf(node).map(({ at, address }) => ({
      at,
      place: `${machineOf(node)} ${portOf(address)}`,
      host: isWildcard(address) ? '' : hostOf(address).replace(/^localhost$/, '127.0.0.1'),
    })),
  );
  return all.flatMap(({ at, place, host }, i) => {
    const other = all.find((one, j) => j < i && one.place === place && (one.host === host || !one.host || !host));
    return other === undefined ? [] : { at, reason: `its port is also used by ${other.at}` };
  });
}

function sharedWorkdirs(nodes: readonly TopologyNode[]): readonly FieldProblem[] {
  const { fs } = createNodeEnv();
  const all = nodes.flatMap((node) =>
    node.workdir === undefined ? [] : { at: node.at, machine: machineOf(node), path: settledPath(fs, node.workdir) },
  );
  return all.flatMap(({ at, machine, path }, i) => {
    const same = all.find((one, j) => j < i && one.machine === machine && one.path === path);
    if (same !== undefined) return { at, reason: `its workdir is also that of ${same.at}` };
    const inner = all.find((one) => one.machine === machine && isInside(path, one.path));
    return inner === undefined ? [] : { at, reason: `its workdir holds that of ${inner.at}` };
  });
}

/** True if a node could be initialized in the directory. @throws IoError */
export function isEmptyWorkdir(workdir: string): boolean {
  const { fs } = createNodeEnv();
  const found = fs.stat(workdir);
  if (found === undefined) return true;
  return found.isDirectory && fs.list(workdir).every((name) => name === MODE_TEMP_NAME || isStrayName(name));
}

function foreignWorkdir({ at, workdir, storeId }: TopologyNode, clusterId: string): FieldProblem | undefined {
  const { fs } = createNodeEnv();
  const problem = (what: string): FieldProblem => ({
    at,
    reason: `its workdir ${workdir} ${what}`,
  });
  try {
    if (workdir === undefined || isEmptyWorkdir(workdir)) return undefined;
    if (!hasMode(fs, workdir)) return problem('holds other files');
    const { mode, storeId: id = storeId, clusterId: name } = readMode(fs, workdir);
    if (!MEMBER_MODES.includes(mode)) return problem(`is in the mode ${mode}`);
    if (name && name !== clusterId) return problem(`belongs to cluster ${name}`);
    if (id === storeId) return undefined;
    return problem(`belongs to ${isPdStore(id) ? `PD member ${pdMemberOf(id)}` : `store ${id}`}`);
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return problem(`cannot be read: ${error.message}`);
  }
}
