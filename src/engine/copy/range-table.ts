/**
 * Reads the next table of a cluster's backup from a store's database. A worker reads the rows (range-table-job.ts).
 * This thread only pins the sources and lists the memtable entries of the range, in short steps. Nothing is flushed.
 *
 * The range is shortened until the job's description is small, because one region may hold all the data of a store.
 */

import { compareArrays, compareBytes, detach } from '../../base/bytes/bytes.js';
import type { Clock } from '../../base/env.js';
import type { EncodedRange } from '../../base/key-range.js';
import { tableSettings } from '../background/compaction-runner.js';
import type { CompactionJobInput, ValueLogSource } from '../compaction/job-spec.js';
import type { Core } from '../core/core.js';
import { reportedRangeOf } from '../corruption/findings.js';
import { rangesMeet } from '../encoded-ranges.js';
import { newIdentity } from '../files/unique-identity.js';
import { encodeKey, userKeyOf } from '../key.js';
import type { ListedEntries } from '../memtable/listed-cursor.js';
import type { Memtable } from '../memtable/memtable.js';
import type { RangeTombstone } from '../range-tombstones.js';
import type { ReadState } from '../read-state/read-view.js';
import type { RangeTable, RangeTableJob, RangeTablePlan } from './range-table-job.js';

const LANE = 'range-table';
/** One job takes at most this many tables of each sorted level. */
const LEVEL_TABLES_MAX = 16;
/** One job takes at most this many keys of each memtable. */
const MEMTABLE_KEYS_MAX = 65_536;
/** The memtable entries that are visited in one turn of the event loop. */
const TURN_ENTRIES = 2048;

/**
 * Reads from `state` as it is at this call. `range` lies within one column family, and `seqMax` is the newest visible
 * sequence number.
 * @throws (rejects) CorruptionError, IoError, ClosedError
 */
export async function readRangeTable(
  core: Core,
  { state, seqMax }: { readonly state: ReadState; readonly seqMax: number },
  range: EncodedRange,
  plan: RangeTablePlan,
): Promise<RangeTable> {
  const { env, tree } = core;
  const { lower } = range;
  if (compareArrays(lower, range.upper) >= 0) return { table: undefined, next: undefined };
  state.retain();
  try {
    let upper = limitByTables(state, range);
    const memtables: ListedEntries[] = [];
    for (const { memtable } of [state.active, ...state.sealed]) {
      const listed = await listEntries(env.clock, memtable, { lower, upper }, seqMax, plan.version);
      if (listed.offsets.length > 0) memtables.push({ data: memtable.arena.data, offsets: listed.offsets });
      ({ upper } = listed);
    }
    const rest = upper === range.upper ? undefined : userKeyOf(upper);
    const inputs = inputsOf(core, state, { lower, upper });
    if (memtables.length + inputs.length === 0) return { table: undefined, next: rest };
    const job: RangeTableJob = {
      kind: 'range-table',
      ...{ ...plan, lower, upper, seqMax, memtables, inputs },
      valueLog: segmentsOf(core, state, inputs),
      tombstones: tombstonesIn(state, { lower, upper }),
      table: tableSettings(core),
      identity: newIdentity(env.random),
    };
    const { table, next } = (await tree.runJob(() => env.executor.run(LANE, job))) as RangeTable;
    return { table, next: next ?? rest };
  } finally {
    state.release();
  }
}

/** Returns the upper bound of the range, or an encoded key before which no sorted level has too many tables. */
function limitByTables({ tree }: ReadState, range: EncodedRange): Uint8Array {
  let { upper } = range;
  for (const metas of tree.version.levels.slice(1)) {
    const beyond = metas.filter((meta) => rangesMeet(meta, range))[LEVEL_TABLES_MAX];
    if (beyond === undefined) continue;
    // The bound of a table need not be an encoded key.
    const key = encodeKey(range.lower[0] as number, reportedRangeOf(beyond.lower, beyond.upper).lower);
    if (compareArrays(key, range.lower) > 0 && compareArrays(key, upper) < 0) upper = key;
  }
  return upper;
}

/**
 * Lists the newest visible entry of each key. `upper` is the range's bound, or the encoded key at which the list had to
 * end.
 */
async function listEntries(
  clock: Clock,
  memtable: Memtable,
  { lower, upper }: EncodedRange,
  seqMax: number,
  versionMax: number,
): Promise<{ readonly offsets: Uint32Array; readonly upper: Uint8Array }> {
  const cursor = memtable.newCursor();
  const offsets: number[] = [];
  try {
    cursor.seek(lower, 0, lower.length);
    for (let visited = 1; cursor.valid; visited++) {
      const { keyBytes, keyStart, keyLength } = cursor;
      if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) break;
      if (offsets.length === MEMTABLE_KEYS_MAX) {
        return { offsets: Uint32Array.from(offsets), upper: detach(keyBytes, keyStart, keyLength) };
      }
      if (cursor.seq > seqMax || cursor.version > versionMax) {
        cursor.next();
      } else {
        offsets.push(cursor.at);
        cursor.nextKey();
      }
      if (visited % TURN_ENTRIES === 0) await clock.nextTurn();
    }
    return { offsets: Uint32Array.from(offsets), upper };
  } finally {
    cursor.close();
  }
}

function inputsOf(core: Core, { tree }: ReadState, range: EncodedRange): CompactionJobInput[] {
  return tree.version.levels.flatMap((metas, level) =>
    metas
      .filter((meta) => rangesMeet(meta, range))
      .map((meta) => ({ level, meta, path: core.tree.tablePath(meta.fileNumber) })),
  );
}

/** Returns the value-log segments into which the inputs or the memtables may point. */
function segmentsOf(core: Core, state: ReadState, inputs: readonly CompactionJobInput[]): ValueLogSource[] {
  const named = new Set(inputs.flatMap(({ meta }) => meta.valueLog.map((one) => one.fileNumber)));
  const firstInMemory = state.minValueLogInMemory();
  return [...state.tree.version.valueLog]
    .filter(([fileNumber]) => fileNumber >= firstInMemory || named.has(fileNumber))
    .map(([fileNumber, { bucket, identity }]) => {
      return { fileNumber, identity, path: core.tree.segmentPath(fileNumber, bucket) };
    });
}

function tombstonesIn(state: ReadState, range: EncodedRange): RangeTombstone[] {
  const fragments = state.rangeTombstones().flatMap((set) => [...set.clip(range.lower, range.upper)]);
  return fragments.flatMap(({ lower, upper, versions, seqs }) =>
    seqs.map((seq, i) => ({ lower, upper, seq, version: versions[i] as number })),
  );
}
