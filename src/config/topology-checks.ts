/** Checks that the fields of a topology are consistent: ids and addresses are unique, and each key belongs to exactly one region. */
import { compareArrays } from '../base/bytes/bytes.js';
import { WHOLE_REGION } from '../base/cluster-ids.js';
import { NokvError } from '../base/errors.js';
import { byStart, compareStarts, type UserRange } from '../base/key-range.js';
import { readableKey, unescapeText } from '../base/text/escaped-text.js';
import { shellWord } from '../base/text/shell-word.js';
import { KEY_BYTES_MAX } from '../base/limits.js';
import { hostOf, isWildcard } from '../rpc/address.js';
import { isLoopback } from '../rpc/net/server.js';
import { PD_REGION } from '../rpc/pd-region.js';
import { pdMembersOf, type Topology, type TopologyRegion } from './topology.js';

/** The maximum number of stores in a topology. */
export const STORES_MAX = 99;
/** The maximum number of initial regions. */
export const REGIONS_MAX = 10_000;

/** @throws NokvError NOKV_INVALID, which names the file and the path of the field */
export function checkTopology(topology: Topology, file: string): void {
  const { cluster_id: clusterId, stores, regions = [], pd } = topology;
  if (!/^[\x21-\x7e]{1,64}$/.test(clusterId)) {
    throw invalid(
      file,
      'cluster_id',
      'it must be 1 to 64 printable ASCII characters without spaces',
    );
  }
  if (stores.length === 0) throw invalid(file, 'stores', 'it is empty');
  if (stores.length > STORES_MAX) throw invalid(file, 'stores', `it has more than ${STORES_MAX}`);
  checkIds(
    stores.map(({ store_id: id }, i) => [`stores[${i}].store_id`, id]),
    file,
  );
  checkPd(topology, file);
  checkAddresses(topology, file);
  if (regions.length > REGIONS_MAX) {
    throw invalid(file, 'regions', `it has more than ${REGIONS_MAX}`);
  }
  const storeIds = new Set(stores.map(({ store_id: id }) => id));
  regions.forEach((region, i) => {
    checkPeers(region, `regions[${i}]`, storeIds, file);
  });
  if (regions.length === 1) checkWhole(regions[0] as TopologyRegion, file);
  if (regions.length < 2) return;
  checkIds(
    regions.map(({ id }, i) => [`regions[${i}].id`, id]),
    file,
  );
  checkRanges(regions, file);
  if (pd !== undefined) return;
  throw invalid(file, 'regions', 'a cluster with several regions needs "pd", which is missing', {
    hint:
      'Add "pd": { "addr": "127.0.0.1:20270", "work_dir": "./nokv-pd" }. PD issues the timestamps that order writes across regions. ' +
      `Start it with: nokv pd --config ${shellWord(file)} --id 1 --init`,
  });
}

/** Checks that ids are in range and unique. Each id comes with the path of its field. */
function checkIds(ids: readonly (readonly [string, number])[], file: string): void {
  const seen = new Set<number>();
  for (const [at, id] of ids) {
    if (id === 0) throw invalid(file, at, 'it must be greater than 0');
    // The ids from PD_REGION on are reserved for PD.
    if (id >= PD_REGION) throw invalid(file, at, 'it is too large');
    if (seen.has(id)) throw invalid(file, at, `${id} is used twice`);
    seen.add(id);
  }
}

const OF_MEMBERS = 'with "members", set it on each member';

function checkPd({ pd }: Topology, file: string): void {
  if (pd === undefined) return;
  const { members, ...own } = pd;
  if (members === undefined) {
    if (pd.addr === undefined) throw invalid(file, 'pd', '"addr" is missing');
    return;
  }
  const [field] = Object.keys(own);
  if (field !== undefined) throw invalid(file, `pd.${field}`, OF_MEMBERS);
  if (members.length !== 1 && members.length !== 3) {
    throw invalid(file, 'pd.members', `it has ${members.length}, not one or three`);
  }
  checkIds(
    members.map(({ id }, i) => [`pd.members[${i}].id`, id]),
    file,
  );
}

/**
 * An advertised address must be unique in the cluster. A wildcard or loopback address on which a node only listens must be unique on
 * its machine, which is the host of the node's `addr`.
 */
function checkAddresses({ stores, pd }: Topology, file: string): void {
  const before: { at: string; address: string; machine: string | undefined }[] = [];
  const check = (node: string, addr: string, name: string, address: string | undefined): void => {
    if (address === undefined) return;
    const isAdvertised = name === 'addr' || name === 'docker_addr';
    const isLocal = !isAdvertised && (isWildcard(address) || isLoopback(hostOf(address)));
    const own = isLoopback(hostOf(addr)) ? '' : hostOf(addr).toLowerCase();
    const [at, machine] = [`${node}.${name}`, isLocal ? own : undefined];
    const other = before.find(
      (one) =>
        one.address === address &&
        (machine === undefined || one.machine === undefined || one.machine === machine),
    );
    if (other !== undefined) throw invalid(file, at, `${address} is also used by ${other.at}`);
    before.push({ at, address, machine });
  };
  stores.forEach((store, i) => {
    for (const name of ['addr', 'docker_addr', 'metrics_addr', 'redis_addr'] as const) {
      check(`stores[${i}]`, store.addr, name, store[name]);
    }
  });
  pdMembersOf(pd).forEach((member, i) => {
    const at = pd?.members === undefined ? 'pd' : `pd.members[${i}]`;
    for (const name of ['addr', 'docker_addr', 'http_addr'] as const) {
      check(at, member.addr, name, member[name]);
    }
  });
}

function checkPeers(
  { peers, leader_store_id: leader }: TopologyRegion,
  at: string,
  storeIds: ReadonlySet<number>,
  file: string,
): void {
  if (peers.length === 0) throw invalid(file, `${at}.peers`, 'it is empty');
  const seen = new Set<number>();
  peers.forEach(({ store_id: id }, j) => {
    const place = `${at}.peers[${j}].store_id`;
    if (!storeIds.has(id)) throw invalid(file, place, `there is no store ${id}`);
    if (seen.has(id)) throw invalid(file, place, `${id} is used twice`);
    seen.add(id);
  });
  if (leader !== undefined && !seen.has(leader)) {
    throw invalid(file, `${at}.leader_store_id`, `store ${leader} is not among the peers`);
  }
}

function checkWhole(
  { id, start_key: start = '', end_key: end = '' }: TopologyRegion,
  file: string,
) {
  if (id !== WHOLE_REGION)
    throw invalid(file, 'regions[0].id', 'a single region must have the id 1');
  if (start === '' && end === '') return;
  const reason = 'a single region must cover all keys: leave out start_key and end_key';
  throw invalid(file, 'regions[0]', reason);
}

/** A region's key range, with the path of the region in the file. An undefined bound is open. */
interface Range extends UserRange {
  readonly at: string;
}

/** Checks that the regions cover the key space: in key order, each one starts where the previous one ends. */
function checkRanges(regions: readonly TopologyRegion[], file: string): void {
  const ranges = regions.map((region, i): Range => {
    const at = `regions[${i}]`;
    const start = boundAt(`${at}.start_key`, region.start_key, file);
    const end = boundAt(`${at}.end_key`, region.end_key, file);
    const isEmpty = start !== undefined && end !== undefined && compareArrays(start, end) >= 0;
    if (isEmpty) throw invalid(file, `${at}.end_key`, 'it must be greater than start_key');
    return { at, start, end };
  });
  ranges.sort(byStart);
  let before: Range | undefined;
  for (const range of ranges) {
    // A start after the previous region's end is a gap, and a start before it is an overlap.
    const isAfter = before === undefined || before.end !== undefined;
    const order = isAfter ? compareStarts(before?.end, range.start) : 1;
    if (order < 0) throw gap(file, `${range.at}.start_key`, before?.end, range.start);
    if (order > 0) {
      const from =
        range.start === undefined ? 'the first keys' : `the keys from ${named(range.start)} on`;
      throw invalid(file, range.at, `it overlaps ${before?.at ?? ''} in ${from}`);
    }
    before = range;
  }
  if (before?.end !== undefined) throw gap(file, `${before.at}.end_key`, before.end, undefined);
}

/** Returns the error for a range that no region covers. An undefined bound is open. */
function gap(file: string, at: string, from?: Uint8Array, to?: Uint8Array): NokvError {
  const before = to === undefined ? undefined : `before ${named(to)}`;
  const behind = before === undefined ? 'on' : `to ${before}`;
  const keys = from === undefined ? (before ?? '') : `from ${named(from)} ${behind}`;
  return invalid(file, at, `no region covers the keys ${keys}`);
}

const named = (key: Uint8Array): string => `"${readableKey(key)}"`;

function boundAt(at: string, text = '', file: string): Uint8Array | undefined {
  if (text === '') return undefined;
  const key = unescapeText(text);
  if (key === undefined) {
    throw invalid(file, at, 'a backslash must begin one of \\n \\r \\t \\0 \\\\ \\xNN');
  }
  if (key.length <= KEY_BYTES_MAX) return key;
  throw invalid(file, at, `it has more than ${KEY_BYTES_MAX} bytes`);
}

const HINT = 'Correct the file; "nokv config validate" checks it, "nokv config init" makes one';

export function invalid(
  file: string,
  at: string,
  reason: string,
  { hint } = { hint: HINT },
): NokvError {
  const where = at === '' ? file : `${file}, ${at}`;
  return new NokvError('NOKV_INVALID', `Cannot use ${where}: ${reason}`, {
    details: { file, at },
    hint,
  });
}
