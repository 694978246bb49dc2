/** What the fields of a topology must say together: names and addresses are there once, and each key belongs to one region. */
import { compareArrays } from '../base/bytes.js';
import { NokvError } from '../base/errors.js';
import { readableKey, unescapeText } from '../base/escaped-text.js';
import { KEY_BYTES_MAX } from '../base/limits.js';
import { PD_REGION } from '../rpc/pd-region.js';
import { WHOLE_REGION } from '../raftstore/region/initial-regions.js';
import { compareStarts, pdMembersOf, type Topology, type TopologyRegion } from './topology.js';

/** Stores of one cluster, at most. */
export const STORES_MAX = 99;
/** Regions with which one begins, at most. */
export const REGIONS_MAX = 10_000;

/** @throws NokvError NOKV_INVALID naming file and place */
export function checkTopology(topology: Topology, file: string): void {
  const { cluster_id: clusterId, stores, regions = [], pd } = topology;
  if (!/^[\x21-\x7e]{1,64}$/.test(clusterId)) {
    throw invalid(file, 'cluster_id', 'it is not 1 to 64 letters without spaces');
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
      'Add "pd": { "addr": "127.0.0.1:20270", "work_dir": "./nokv-pd" }: the clock that orders writes of several regions. ' +
      `Its process is: nokv pd --config ${file} --id 1 --init`,
  });
}

/** `ids`: with their places. */
function checkIds(ids: readonly (readonly [string, number])[], file: string): void {
  const seen = new Set<number>();
  for (const [at, id] of ids) {
    if (id === 0) throw invalid(file, at, 'it must be greater than 0');
    // Higher ones belong to the control plane.
    if (id >= PD_REGION) throw invalid(file, at, 'it is too large');
    if (seen.has(id)) throw invalid(file, at, `${id} is there twice`);
    seen.add(id);
  }
}

const OF_MEMBERS = 'it belongs to each of the members';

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

function checkAddresses({ stores, pd }: Topology, file: string): void {
  const before = new Map<string, string>();
  const check = (at: string, address: string | undefined): void => {
    if (address === undefined) return;
    const other = before.get(address);
    if (other !== undefined) throw invalid(file, at, `${address} is that of ${other}, too`);
    before.set(address, at);
  };
  stores.forEach((store, i) => {
    for (const name of ['addr', 'docker_addr', 'metrics_addr', 'redis_addr'] as const) {
      check(`stores[${i}].${name}`, store[name]);
    }
  });
  pdMembersOf(pd).forEach((member, i) => {
    const at = pd?.members === undefined ? 'pd' : `pd.members[${i}]`;
    for (const name of ['addr', 'docker_addr', 'http_addr'] as const) {
      check(`${at}.${name}`, member[name]);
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
    if (seen.has(id)) throw invalid(file, place, `${id} is there twice`);
    seen.add(id);
  });
  if (leader !== undefined && !seen.has(leader)) {
    throw invalid(file, `${at}.leader_store_id`, `store ${leader} is no member`);
  }
}

function checkWhole(
  { id, start_key: start = '', end_key: end = '' }: TopologyRegion,
  file: string,
) {
  if (id !== WHOLE_REGION) throw invalid(file, 'regions[0].id', 'the one region has the id 1');
  if (start === '' && end === '') return;
  const reason = 'the one region covers all keys: leave out start_key and end_key';
  throw invalid(file, 'regions[0]', reason);
}

/** A region with its place in the file. undefined: no bound. */
interface Range {
  readonly at: string;
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
}

/** In the order of their keys, each begins where the one before it ends. */
function checkRanges(regions: readonly TopologyRegion[], file: string): void {
  const ranges = regions.map((region, i): Range => {
    const at = `regions[${i}]`;
    const start = boundAt(`${at}.start_key`, region.start_key, file);
    const end = boundAt(`${at}.end_key`, region.end_key, file);
    const isEmpty = start !== undefined && end !== undefined && compareArrays(start, end) >= 0;
    if (isEmpty) throw invalid(file, `${at}.end_key`, 'it is not behind start_key');
    return { at, start, end };
  });
  ranges.sort((a, b) => compareStarts(a.start, b.start));
  let before: Range | undefined;
  for (const range of ranges) {
    // Where the one before ends: a gap, or keys of both.
    const isAfter = before === undefined || before.end !== undefined;
    const order = isAfter ? compareStarts(before?.end, range.start) : 1;
    if (order < 0) throw gap(file, `${range.at}.start_key`, before?.end, range.start);
    if (order > 0) {
      const from =
        range.start === undefined ? 'the first ones' : `those from ${named(range.start)} on`;
      throw invalid(file, range.at, `it has keys of ${before?.at ?? ''}, too: ${from}`);
    }
    before = range;
  }
  if (before?.end !== undefined) throw gap(file, `${before.at}.end_key`, before.end, undefined);
}

/** undefined: from the first one on, to the last one. */
function gap(file: string, at: string, from?: Uint8Array, to?: Uint8Array): NokvError {
  const before = to === undefined ? undefined : `before ${named(to)}`;
  const behind = before === undefined ? 'on' : `to ${before}`;
  const keys = from === undefined ? (before ?? '') : `from ${named(from)} ${behind}`;
  return invalid(file, at, `no region has the keys ${keys}`);
}

const named = (key: Uint8Array): string => `"${readableKey(key)}"`;

function boundAt(at: string, text = '', file: string): Uint8Array | undefined {
  if (text === '') return undefined;
  const key = unescapeText(text);
  if (key === undefined) {
    throw invalid(file, at, 'a backslash begins none of \\n \\r \\t \\0 \\\\ \\xNN');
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
