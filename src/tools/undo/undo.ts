/**
 * Puts the keys of a prefix back as they were at an earlier time, with ordinary writes (docs/operations/undo.md).
 *
 * An undo compares three snapshots: `before` the mistake, `after` it, and the `present` at the start of the undo.
 * Without an end of the mistake, the last two are the same. A key that differs between `before` and `after` is written
 * back, on the condition that it has not been written since `after`. The undo keeps no state: a second run finds that
 * the keys which are back need nothing.
 *
 * `before` may come from a backup. So may `after`, if the cluster no longer has it. The cluster then cannot tell
 * whether a key was written since, so the undo compares the key's content with the present instead, and requires that
 * it has not been written since the present.
 *
 * A cluster that an earlier release has migrated does not know when its history begins, and shows the migrated rows at
 * any earlier time. So the change log of the embedded database takes precedence there. If it does not cover `after`, no
 * migrated row is overwritten.
 */

import { familyOf } from '../../base/arguments/families.js';
import { assert } from '../../base/assert.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import type { RowRange } from '../../base/key-range.js';
import { timeText } from '../../base/text/time-text.js';
import { lastTimestampOf, TIMESTAMP_MIN } from '../../base/time/timestamp.js';
import type { ClusterRecord } from '../../cluster/rpc/messages/cluster-record.js';
import { historyMsOf } from '../../cluster/rpc/messages/history-window.js';
import {
  type FoundValue,
  type ReadSnapshot,
  type RowOperation,
  WRITE_BYTES_MAX,
} from '../../cluster/rpc/messages/kv.js';
import { migrationTimeOf } from '../../cluster/rpc/messages/restore-state.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM } from '../../engine/key.js';
import type { FamilyName } from '../../engine/options.js';
import { ClusterClient } from '../../library/client/cluster-client.js';
import { type HistoryHold, holdHistory, isHistoryGone } from '../../library/client/history-hold.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';
import { atWallTime } from '../../library/client/scan-in-region.js';
import { bytePlaceOf } from '../../library/client/typed/byte-place.js';
import type { Encodings } from '../../library/indexes/format/definition.js';
import { classifyKey, type MarkedIndexes, rebuildMarked } from '../../library/indexes/tools/tools.js';
import { databaseOf, keyOfRow, NO_DATABASE } from '../../redis/rows/row-keys.js';
import { checkAt, CollectionCopy, hasLargeElement, idIn, isSameContent, type KeyState } from './collections.js';
import { definedRanges, type DefinedReason, DefinedUndo } from './defined-collections.js';
import { type Fix, FixWriter } from './fix-writer.js';
import { RestoredState, type Restorer, type UndoBackups, withRestorer } from './restored-states.js';
import { selectedRows } from './spans.js';
import { bytesOfAll, isSameRow, pairsOf, putOf, type RowPair, type State, UndoCalls } from './undo-calls.js';

export interface UndoOptions {
  readonly prefix: Uint8Array;
  /** An exclusive upper bound of the rows. */
  readonly end?: Uint8Array | undefined;
  /**
   * The collection that `prefix` lies in. If it is or was defined, its rows are selected instead, by the result of
   * `prefixOf`: an encoded key prefix, or undefined for the whole collection.
   */
  readonly collection?:
    | {
        readonly path: readonly string[];
        readonly prefixOf: (encodings: Encodings) => Promise<Uint8Array | undefined>;
      }
    | undefined;
  /** The Redis database of the keys. By default the prefix selects rows, as in a scan. */
  readonly database?: number | undefined;
  readonly columnFamily?: FamilyName;
  /**
   * The wall time to return to, in milliseconds. Only `backups` have a default, which is the time of the full backup.
   */
  readonly asOf?: number | undefined;
  /** Takes the state of `asOf` from backups instead of from the cluster's history. */
  readonly backups?: UndoBackups | undefined;
  /** The wall time at which the mistake ended. Default: the start of the undo. */
  readonly until?: number | undefined;
  /** Counts and lists, but writes nothing. */
  readonly isDryRun?: boolean;
  /**
   * Leaves a key alone if its old value does not fit into a write. By default, such a key makes the undo refuse before
   * it writes.
   */
  readonly skipTooLarge?: boolean;
  /**
   * If set, the undo counts first, and passes the counts to this function unless there is nothing to write. It rejects
   * to cancel.
   */
  readonly confirm?: ((counts: UndoCounts) => Promise<void>) | undefined;
  /** Called once before the first read, with the two times of `UndoResult`. */
  readonly onStart?: (untilMs: number, asOfMs: number) => void;
  /** Called for every key that is left alone although the mistake has changed it. The undo waits for the result. */
  readonly onLeftAlone?: (key: LeftKey) => Promise<unknown>;
  /** Called at the end, also after a failure, for the indexes that the undo has marked but could not rebuild. */
  readonly onMarked?: (marked: MarkedIndexes) => void;
  readonly onProgress?: (counts: UndoCounts) => void;
  readonly bytesPerSecond?: number | undefined;
  readonly signal?: AbortSignal;
}

export interface LeftKey {
  /** The key as clients know it. */
  readonly key: Uint8Array;
  readonly database: number;
  /**
   * The key was or may have been written after the mistake, or its old value, or one of its elements, does not fit into
   * one write.
   */
  readonly reason: 'too-large' | DefinedReason;
  /** The message with which an index has refused the old row. */
  readonly problem?: string | undefined;
}

/** Numbers of keys. A Redis collection is one key. */
export interface UndoCounts {
  examined: number;
  /** Keys that got their old value back. */
  restored: number;
  /** Keys that were deleted, because they did not exist then or would have expired since. */
  deleted: number;
  writtenLater: number;
  tooLarge: number;
  /** Rows that an index or the definition of their collection has refused. It is absent if there are none. */
  refused?: number;
}

export interface UndoResult extends UndoCounts {
  /** The wall time that counted as the end of the mistake. */
  readonly untilMs: number;
  /** The wall time of the state that was put back. */
  readonly asOfMs: number;
}

interface Snapshots {
  readonly before: State;
  readonly after: State;
  readonly present: ReadSnapshot;
  /** The version of `after`, or that of `present` if `after` comes from a backup. */
  readonly since: number;
  /** True if `after` is a snapshot of the cluster, and nothing proves that it is later than the migration. */
  readonly mayPrecedeMigration?: boolean;
}

/** The state at the end of the mistake. */
type End = Omit<Snapshots, 'before' | 'present'>;

/** The number of collections that are compared or copied at a time. */
const PARALLEL_KEYS = 8;
/** How far the clock of the caller may be ahead of the cluster's. */
const CLOCK_SKEW_MS = 5_000;
/** The safe point advances in steps, so a time this far before the history window may still be readable. */
const SAFE_POINT_LAG_MS = 600_000;

/**
 * Runs an undo. Each key changes atomically, but the range as a whole does not.
 * @throws (rejects) NokvError NOKV_INVALID for times in the wrong order, NOKV_CHANGED if the cluster no longer has the
 * state of `asOf`; NOKV_REFUSED for a value that is too large, or a doubtful backup; the errors of cluster calls; the
 * reason of `signal`
 */
export async function undoRange(env: Env, cluster: ReachedCluster, options: UndoOptions): Promise<UndoResult> {
  const { asOf, until = Infinity, backups, signal } = options;
  const { record } = cluster.nodes;
  const now = await holdHistory(env, cluster.calls, { isChecked: false });
  let hold: HistoryHold | undefined;
  try {
    const calls = new UndoCalls(env.clock, cluster, now.offsetMs, options);
    // This client shares the connections of `cluster`, which the caller closes.
    const place = bytePlaceOf(new ClusterClient(env, cluster.calls, cluster.nodes));
    checkUntil(asOf ?? 0, options.until, now.wallMs);
    const untilMs = Math.min(until, now.wallMs);
    const end =
      until < now.wallMs
        ? { after: atWallTime(until), since: lastTimestampOf(until + now.offsetMs) }
        : { after: now.at, since: now.at.version };
    const run = async (past: Omit<Snapshots, 'present'>, asOfMs: number): Promise<UndoResult> => {
      options.onStart?.(untilMs, asOfMs);
      return {
        ...(await runPasses(env, place, calls, { ...past, present: now.at }, options)),
        untilMs,
        asOfMs,
      };
    };
    /** Holds a past time, and so all later ones. Returns false if the cluster has certainly discarded it. */
    const holdFrom = async (timeMs: number): Promise<boolean> => {
      // A young cluster serves every time before its start, as a state without any key.
      if (timeMs < now.wallMs - historyMsOf(record) - SAFE_POINT_LAG_MS) return false;
      hold = await holdHistory(env, cluster.calls, {
        asOf: timeMs,
        isChecked: backups !== undefined,
      });
      return true;
    };
    if (backups === undefined) {
      assert(asOf !== undefined, 'undo: only backups have a default time');
      checkMigration(record, asOf + now.offsetMs);
      if (!(await holdFrom(asOf).catch(explain))) throw historyGone();
      return await run({ ...end, before: atWallTime(asOf) }, asOf);
    }
    const hasAfter = end.after === now.at || (await holdFrom(until).catch(falseIfGone));
    const trustBackup = backups.trustBackup === true || options.isDryRun === true;
    return await withRestorer(env, record, { ...backups, trustBackup }, signal, async (restore: Restorer) => {
      const before = await restore(asOf);
      checkUntil(before.wallMs, options.until, now.wallMs);
      const restoreEnd = async (): Promise<End> => {
        return { after: await restore(until), since: now.at.version };
      };
      const isDated = end.after === now.at || before.isOfCluster || knowsItsStart(record);
      const chosen = await chooseEnd(hasAfter ? end : undefined, isDated, restoreEnd);
      return run({ ...chosen, before }, before.wallMs);
    });
  } finally {
    hold?.release();
    now.release();
  }
}

/** Refuses a cluster time before the migration, which no history window can reach. */
function checkMigration({ restore }: ClusterRecord, timeMs: number): void {
  const migratedMs = migrationTimeOf(restore);
  if (timeMs >= migratedMs) return;
  const message = `Cannot undo: the history of the cluster begins with its migration at ${timeText(migratedMs)}`;
  const hint = 'For an earlier time, give --from with the backups of the embedded database';
  throw new NokvError('NOKV_CHANGED', message, { hint });
}

/** True if the cluster refuses the times before it got its first rows. */
function knowsItsStart({ restore }: ClusterRecord): boolean {
  return migrationTimeOf(restore) > 0 || restore.finishedTs > 0;
}

/**
 * Chooses between the cluster and the change log. `isDated` is true if the cluster provably existed at the end of the
 * mistake.
 */
async function chooseEnd(ofCluster: End | undefined, isDated: boolean, restoreEnd: () => Promise<End>): Promise<End> {
  if (ofCluster === undefined) return restoreEnd();
  if (isDated) return ofCluster;
  return restoreEnd().catch((error: unknown) => {
    if (!hasCode(error, 'NOKV_NOT_FOUND')) throw error;
    return { ...ofCluster, mayPrecedeMigration: true };
  });
}

/** Counts and confirms if the options require it, writes, and then rebuilds the indexes that it has marked. */
async function runPasses(
  env: Env,
  place: object,
  calls: UndoCalls,
  snapshots: Snapshots,
  options: UndoOptions,
): Promise<UndoCounts> {
  const { prefix, end, database, columnFamily = 'default', collection, confirm } = options;
  const { before } = snapshots;
  const defined =
    collection && columnFamily === 'default'
      ? await definedRanges({ place, calls, before }, collection.path, collection.prefixOf).catch(explain)
      : undefined;
  const ranges = defined ?? selectedRows(familyOf({ columnFamily }), prefix, database, end);
  const pass = (more: Partial<PassOptions>): Promise<UndoCounts> =>
    new UndoPass(env, place, calls, snapshots, { ...options, ...more }).run(ranges).catch(explain);
  const isStrict = options.skipTooLarge !== true;
  if ((isStrict || confirm !== undefined) && options.isDryRun !== true) {
    const onLeftAlone = async (left: LeftKey): Promise<unknown> =>
      isStrict && left.reason === 'too-large' ? options.onLeftAlone?.(left) : undefined;
    const planned = await pass({ isDryRun: true, skipsIndexes: true, onLeftAlone });
    if (isStrict && planned.tooLarge > 0) throw tooLarge(planned.tooLarge);
    if (planned.restored + planned.deleted > 0) await confirm?.(planned);
  }
  const marked = new Map<string, MarkedIndexes>();
  try {
    const counts = await pass({ onMarked: (one) => marked.set(JSON.stringify(one.path), one) });
    for (const [id, { path }] of options.isDryRun === true ? [] : marked) {
      const indexes = await rebuildMarked(place, path, options.signal);
      if (indexes.length === 0) marked.delete(id);
      else marked.set(id, { path, indexes });
    }
    return counts;
  } finally {
    for (const one of marked.values()) options.onMarked?.(one);
  }
}

function falseIfGone(error: unknown): false {
  if (isHistoryGone(error)) return false;
  throw error;
}

/** Refuses times that are probably mistyped, because they would make the undo reverse far more than was meant. */
function checkUntil(asOf: number, until: number | undefined, nowMs: number): void {
  if (until !== undefined && (until <= asOf || until > nowMs + CLOCK_SKEW_MS)) {
    throw new NokvError('NOKV_INVALID', 'Cannot undo: --until must lie between --as-of and now', {
      hint: 'A relative time in the past has a minus sign: -5m',
    });
  }
}

function tooLarge(count: number): NokvError {
  const keys = count === 1 ? '1 key' : `${count} keys`;
  const message = `Cannot undo: the old data of ${keys} exceeds the 16 MiB of one write. Nothing was changed`;
  return new NokvError('NOKV_REFUSED', message, {
    hint:
      'Save each listed key with "nokv export --as-of", and give --skip-too-large to undo the others. Then load the saved rows with ' +
      '"nokv sst build" and "nokv sst ingest --cluster"; see docs/operations/undo.md',
    details: { too_large: count },
  });
}

function explain(error: unknown): never {
  if (!isHistoryGone(error)) throw error;
  if (!(error as Error).message.includes('no consistent snapshot')) throw historyGone(error);
  throw new NokvError(
    'NOKV_CHANGED',
    'Cannot undo: PD had an outage at that time, or both before and after it, and regions have merged since',
    {
      hint: 'Choose a time outside of the outages, or give --from with your backups',
      cause: error,
    },
  );
}

function historyGone(cause?: unknown): NokvError {
  return new NokvError('NOKV_CHANGED', 'Cannot undo: the cluster no longer has the state of that time', {
    hint: '"nokv cluster history" shows how long it keeps old versions. For an earlier time, give --from with your backups',
    cause,
  });
}

interface PassOptions extends UndoOptions {
  /**
   * For the dry run that precedes every undo: it does not test the rows against the indexes, which would double the
   * reads.
   */
  readonly skipsIndexes?: boolean;
}

/** One walk over the selected keys. */
class UndoPass {
  readonly #env: Env;
  readonly #calls: UndoCalls;
  readonly #snapshots: Snapshots;
  readonly #options: PassOptions;
  readonly #writer: FixWriter;
  readonly #defined: DefinedUndo;
  readonly #counts: UndoCounts = {
    examined: 0,
    restored: 0,
    deleted: 0,
    writtenLater: 0,
    tooLarge: 0,
  };
  /** The keys that have not been passed to `onLeftAlone` yet. */
  readonly #left: LeftKey[] = [];
  #lastLeft: Pick<Fix, 'family' | 'key'> | undefined;

  constructor(env: Env, place: object, calls: UndoCalls, snapshots: Snapshots, options: PassOptions) {
    this.#env = env;
    this.#calls = calls;
    this.#snapshots = snapshots;
    this.#options = options;
    this.#writer = new FixWriter(calls, snapshots.since);
    this.#defined = new DefinedUndo({
      place,
      calls,
      before: snapshots.before,
      since: snapshots.since,
      dryRun: options.isDryRun === true ? { hasLaterWrites: snapshots.after !== snapshots.present } : undefined,
      onRestored: (isDeleted) => this.#counts[isDeleted ? 'deleted' : 'restored']++,
      onLeft: (key, reason, problem) => this.#leave(FAMILY_DEFAULT, key, reason, problem),
      onMarked: options.onMarked,
    });
  }

  async run(ranges: readonly RowRange[]): Promise<UndoCounts> {
    const calls = this.#calls;
    const { before, after, present } = this.#snapshots;
    for (const range of ranges) {
      const hasElements = (row: FoundValue | undefined): boolean =>
        isRedisFamily(range.family) && idIn(row) !== undefined;
      for await (const page of pairsOf(calls.pages(range, before), calls.pages(range, after))) {
        const isDefault = range.family === FAMILY_DEFAULT;
        // The collections of the library lie among the keys of Redis database 0.
        const pairs =
          isDefault && this.#options.database === 0 ? page.filter(({ key }) => databaseOf(key) === 0) : page;
        const changed = pairs.filter(({ first, second }) => !isSameRow(first, second) || hasElements(first));
        await this.#undoPage(range.family, isDefault ? await this.#defined.begin(changed) : changed);
        await this.#defined.write();
        this.#counts.examined += (isDefault ? pairs.filter(isCounted) : pairs).length;
        await this.#report();
      }
    }
    await this.#defined.finish();
    await this.#writer.flush();
    // Below the safe point every condition fails. This read reports a lapsed hold, which would otherwise look like
    // later writes.
    const last = this.#lastLeft;
    const oldest = [before, after].find((one): one is ReadSnapshot => !(one instanceof RestoredState)) ?? present;
    if (last !== undefined) await calls.values(last.family, [last.key], oldest);
    await this.#report();
    return this.#counts;
  }

  async #report(): Promise<void> {
    for (const key of this.#left.splice(0)) await this.#options.onLeftAlone?.(key);
    this.#options.onProgress?.(this.#counts);
  }

  async #undoPage(family: number, pairs: readonly RowPair[]): Promise<void> {
    const { after, present, mayPrecedeMigration } = this.#snapshots;
    for (let rest = pairs; rest.length > 0;) {
      const keys = rest.map(({ key }) => key);
      const values =
        after === present
          ? rest.map(({ second }) => second)
          : await this.#calls.values(family, keys, present, mayPrecedeMigration);
      const page = rest;
      await forEachIndex(values.length, (i) => this.#undoKey(family, page[i] as RowPair, values[i]));
      rest = rest.slice(values.length);
    }
  }

  async #undoKey(family: number, { key, first, second }: RowPair, third: FoundValue | undefined): Promise<void> {
    const snapshots = this.#snapshots;
    const { nowMs } = this.#calls;
    // A row that has expired by now counts as absent in every snapshot.
    const stateOf = (row: FoundValue | undefined, at: State): KeyState => {
      return {
        row: row !== undefined && (row.expiresAt === 0 || row.expiresAt > nowMs) ? row : undefined,
        at,
      };
    };
    const [before, after] = [stateOf(first, snapshots.before), stateOf(second, snapshots.after)];
    if (await this.#isSame(family, before, after)) return;
    if (snapshots.after !== snapshots.present) {
      const present = stateOf(third, snapshots.present);
      if (await this.#isSame(family, before, present)) return;
      const isUntouched =
        after.at instanceof RestoredState
          ? await this.#isSame(family, after, present)
          : isSameRow(after.row, present.row);
      const isMigrated = present.row !== undefined && (present.row.version ?? 0) < TIMESTAMP_MIN;
      const mayBeLater = isMigrated && snapshots.mayPrecedeMigration === true;
      if (!isUntouched || mayBeLater) return this.#leave(family, key, 'written-later');
      return this.#putBack(family, key, before.row, present.row);
    }
    await this.#putBack(family, key, before.row, after.row);
  }

  async #isSame(family: number, a: KeyState, b: KeyState): Promise<boolean> {
    return isRedisFamily(family) ? isSameContent(this.#calls, a, b) : isSameRow(a.row, b.row);
  }

  async #putBack(
    family: number,
    key: Uint8Array,
    wanted: FoundValue | undefined,
    replaced: FoundValue | undefined,
  ): Promise<void> {
    const { after, present } = this.#snapshots;
    if (this.#defined.isRedefined(key)) return this.#leave(family, key, 'redefined');
    const operation: RowOperation =
      wanted === undefined ? { type: 'del', family, key } : putOf(family, key, wanted.value, wanted.expiresAt);
    const [wantedId, replacedId] = isRedisFamily(family) ? [idIn(wanted), idIn(replaced)] : [];
    const release = (): RowOperation[] => (replacedId === undefined ? [] : [checkAt(this.#calls.nowMs, replacedId)]);
    if (bytesOfAll([operation, ...release()]) > WRITE_BYTES_MAX) return this.#leave(family, key, 'too-large');
    const onEnd = (isApplied: boolean): void => {
      if (isApplied) this.#counts[wanted === undefined ? 'deleted' : 'restored']++;
      else this.#leave(family, key, 'written-later');
    };
    if (this.#options.skipsIndexes !== true && this.#defined.take(key, wanted)) return;
    if (this.#options.isDryRun === true) {
      if (wantedId !== undefined && (await hasLargeElement(this.#calls, wantedId, this.#snapshots.before))) {
        return this.#leave(family, key, 'too-large');
      }
      // A write without operations only checks that the key is untouched.
      return after === present ? onEnd(true) : this.#writer.add({ family, key, operations: [], onEnd });
    }
    const fixOf = (operations: readonly RowOperation[]): Fix => {
      return { family, key, operations: [...operations, ...release()], onEnd };
    };
    if (wanted === undefined || wantedId === undefined) return this.#writer.add(fixOf([operation]));
    // A later write to a collection may have left its head as it was. This check saves a copy that could not be
    // published.
    if (after !== present && replacedId !== undefined && !(await this.#writer.isUntouched(family, key))) {
      return onEnd(false);
    }
    const copy = new CollectionCopy(this.#env, this.#calls, rowOf(family, key), wanted);
    const publication = (): Fix => fixOf(copy.publication(family, key, rowOf(family, key)));
    if (!(await this.#copy(copy, publication))) this.#leave(family, key, 'too-large');
  }

  /** Returns false if an element does not fit into a write. */
  async #copy(copy: CollectionCopy, fixOf: () => Fix): Promise<boolean> {
    const onProgress = (): void => this.#options.onProgress?.(this.#counts);
    let isPublished = false;
    try {
      if (!(await copy.copyFrom(this.#snapshots.before, onProgress))) return false;
      if (copy.isStaged) isPublished = await this.#writer.publish(fixOf(), copy.conditions);
      else await this.#writer.add(fixOf());
      return true;
    } finally {
      if (!isPublished) await copy.abandon();
    }
  }

  #leave(family: number, key: Uint8Array, reason: LeftKey['reason'], problem?: string): void {
    const counts = this.#counts;
    if (reason === 'too-large') counts.tooLarge++;
    else if (reason === 'written-later') counts.writtenLater++;
    else counts.refused = (counts.refused ?? 0) + 1;
    if (reason === 'written-later') this.#lastLeft = { family, key };
    const row = rowOf(family, key);
    const database = isRedisFamily(family) ? databaseOf(row) : NO_DATABASE;
    const place = database === NO_DATABASE ? { key, database: 0 } : { key: keyOfRow(row), database };
    this.#left.push({ ...place, reason, ...(problem !== undefined && { problem }) });
  }
}

/** Index entries, definitions and the positions of backfills are not keys of the application. */
const isCounted = ({ key }: RowPair): boolean => (classifyKey(key)?.kind ?? 'row') === 'row';

/** Redis keys are in the default family, except for the empty key of database 0. */
const isRedisFamily = (family: number): boolean => family === FAMILY_DEFAULT || family === FAMILY_REPLICATED_SYSTEM;

/** The row key by which the gateway knows a stored key. */
const rowOf = (family: number, key: Uint8Array): Uint8Array =>
  family === FAMILY_REPLICATED_SYSTEM ? EMPTY_BYTES : key;

/**
 * Runs `step` for 0 to `count` - 1, several at a time. After a failure it starts no more steps, and waits for the
 * running ones.
 */
async function forEachIndex(count: number, step: (index: number) => Promise<void>): Promise<void> {
  const failures: unknown[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count && failures.length === 0) await step(next++).catch((error: unknown) => failures.push(error));
  };
  await Promise.all(Array.from({ length: PARALLEL_KEYS }, work));
  if (failures.length > 0) throw failures[0];
}
