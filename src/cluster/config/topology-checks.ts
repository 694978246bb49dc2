/**
 * Checks that the fields of a topology are consistent: ids and addresses are unique, and each key belongs to exactly
 * one region.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { WHOLE_REGION } from '../../base/cluster-ids.js';
import { byStart, compareStarts, type UserRange } from '../../base/key-range.js';
import { KEY_BYTES_MAX } from '../../base/limits.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { hostOf, isWildcard } from '../rpc/address.js';
import { isLoopback } from '../rpc/net/server.js';
import { PD_REGION } from '../rpc/pd-region.js';
import { InvalidField } from './topology-text.js';
import { keyOfBound, pdMembersOf, type Topology, type TopologyRegion, withEmptyOpenBounds } from './topology.js';

/** The maximum number of stores in a topology. */
export const STORES_MAX = 99;
/** The maximum number of initial regions. */
export const REGIONS_MAX = 10_000;

/** @throws InvalidField */
export function checkTopology(topology: Topology): void {
  const { cluster_id: clusterId, stores } = topology;
  const regions = withEmptyOpenBounds(topology.regions ?? []);
  if (!/^[\x21-\x7e]{1,64}$/.test(clusterId)) {
    throw new InvalidField('cluster_id', 'it must be 1 to 64 printable ASCII characters without spaces');
  }
  if (stores.length === 0) throw new InvalidField('stores', 'it is empty');
  if (stores.length > STORES_MAX) throw new InvalidField('stores', `it has more than ${STORES_MAX}`);
  checkIds(stores.map(({ store_id: id }, i) => [`stores[${i}].store_id`, id]));
  checkPd(topology);
  checkAddresses(topology);
  if (regions.length > REGIONS_MAX) {
    throw new InvalidField('regions', `it has more than ${REGIONS_MAX}`);
  }
  const storeIds = new Set(stores.map(({ store_id: id }) => id));
  regions.forEach((region, i) => {
    checkPeers(region, `regions[${i}]`, storeIds);
  });
  if (regions.length === 1) checkWhole(regions[0] as TopologyRegion);
  if (regions.length < 2) return;
  checkIds(regions.map(({ id }, i) => [`regions[${i}].id`, id]));
  checkRanges(regions);
}

/** Checks that ids are in range and unique. Each id comes with the path of its field. */
function checkIds(ids: readonly (readonly [string, number])[]): void {
  const seen = new Set<number>();
  for (const [at, id] of ids) {
    if (id === 0) throw new InvalidField(at, 'it must be greater than 0');
    // The ids from PD_REGION on are reserved for PD.
    if (id >= PD_REGION) throw new InvalidField(at, 'it is too large');
    if (seen.has(id)) throw new InvalidField(at, `${id} is used twice`);
    seen.add(id);
  }
}

const OF_MEMBERS = 'with "members", set it on each member';

function checkPd({ pd }: Topology): void {
  if (pd === undefined) return;
  const { members, ...own } = pd;
  if (members === undefined) {
    if (pd.addr === undefined) throw new InvalidField('pd', '"addr" is missing');
    return;
  }
  const [field] = Object.keys(own);
  if (field !== undefined) throw new InvalidField(`pd.${field}`, OF_MEMBERS);
  if (members.length !== 1 && members.length !== 3) {
    throw new InvalidField('pd.members', `it has ${members.length}, not one or three`);
  }
  checkIds(members.map(({ id }, i) => [`pd.members[${i}].id`, id]));
}

/**
 * An advertised address must be unique in the cluster. A wildcard or loopback address on which a node only listens must
 * be unique on its machine, which is the host of the node's `addr`.
 */
function checkAddresses({ stores, pd }: Topology): void {
  const before: { at: string; address: string; machine: string | undefined }[] = [];
  const check = (node: string, addr: string, name: string, address: string | undefined): void => {
    if (address === undefined) return;
    const isAdvertised = name === 'addr' || name === 'docker_addr';
    const isLocal = !isAdvertised && (isWildcard(address) || isLoopback(hostOf(address)));
    const own = isLoopback(hostOf(addr)) ? '' : hostOf(addr).toLowerCase();
    const [at, machine] = [`${node}.${name}`, isLocal ? own : undefined];
    const other = before.find(
      (one) =>
        one.address === address && (machine === undefined || one.machine === undefined || one.machine === machine),
    );
    if (other !== undefined) throw new InvalidField(at, `${address} is also used by ${other.at}`);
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
): void {
  if (peers.length === 0) throw new InvalidField(`${at}.peers`, 'it is empty');
  const seen = new Set<number>();
  peers.forEach(({ store_id: id }, j) => {
    const place = `${at}.peers[${j}].store_id`;
    if (!storeIds.has(id)) throw new InvalidField(place, `there is no store ${id}`);
    if (seen.has(id)) throw new InvalidField(place, `${id} is used twice`);
    seen.add(id);
  });
  // The Go system writes 0 for a region without a preferred leader.
  if (leader !== undefined && leader !== 0 && !seen.has(leader)) {
    throw new InvalidField(`${at}.leader_store_id`, `store ${leader} is not among the peers`);
  }
}

function checkWhole({ id, start_key: start = '', end_key: end = '' }: TopologyRegion) {
  if (id !== WHOLE_REGION) throw new InvalidField('regions[0].id', 'a single region must have the id 1');
  if (start === '' && end === '') return;
  const reason = 'a single region must cover all keys: leave out start_key and end_key';
  throw new InvalidField('regions[0]', reason);
}

/** A region's key range, with the path of the region in the file. An undefined bound is open. */
interface Range extends UserRange {
  readonly at: string;
}

/** Checks that the regions cover the key space: in key order, each one starts where the previous one ends. */
function checkRanges(regions: readonly TopologyRegion[]): void {
  const ranges = regions.map((region, i): Range => {
    const at = `regions[${i}]`;
    const start = boundAt(`${at}.start_key`, region.start_key);
    const end = boundAt(`${at}.end_key`, region.end_key);
    const isEmpty = start !== undefined && end !== undefined && compareArrays(start, end) >= 0;
    if (isEmpty) throw new InvalidField(`${at}.end_key`, 'it must be greater than start_key');
    return { at, start, end };
  });
  ranges.sort(byStart);
  let before: Range | undefined;
  for (const range of ranges) {
    // A start after the previous region's end is a gap, and a start before it is an overlap.
    const isAfter = before === undefined || before.end !== undefined;
    const order = isAfter ? compareStarts(before?.end, range.start) : 1;
    if (order < 0) throw gap(`${range.at}.start_key`, before?.end, range.start);
    if (order > 0) {
      const from = range.start === undefined ? 'the first keys' : `the keys from ${named(range.start)} on`;
      throw new InvalidField(range.at, `it overlaps ${before?.at ?? ''} in ${from}`);
    }
    before = range;
  }
  if (before?.end !== undefined) throw gap(`${before.at}.end_key`, before.end, undefined);
}

/** Returns the error for a range that no region covers. An undefined bound is open. */
function gap(at: string, from?: Uint8Array, to?: Uint8Array): InvalidField {
  const before = to === undefined ? undefined : `before ${named(to)}`;
  const behind = before === undefined ? 'on' : `to ${before}`;
  const keys = from === undefined ? (before ?? '') : `from ${named(from)} ${behind}`;
  return new InvalidField(at, `no region covers the keys ${keys}`);
}

const named = (key: Uint8Array): string => `"${readableKey(key)}"`;

function boundAt(at: string, text = ''): Uint8Array | undefined {
  if (text === '') return undefined;
  const key = keyOfBound(text);
  if (key === undefined && text.startsWith('hex:')) {
    throw new InvalidField(
      at,
      'pairs of hexadecimal digits must follow hex:. For a key with that text, write \\\\x68ex:',
    );
  }
  if (key === undefined) {
    throw new InvalidField(at, 'a backslash must begin one of \\n \\r \\t \\0 \\\\ \\xNN');
  }
  if (key.length <= KEY_BYTES_MAX) return key;
  throw new InvalidField(at, `it has more than ${KEY_BYTES_MAX} bytes`);
}
