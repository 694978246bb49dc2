/**
 * Creates, rebuilds and drops indexes while other programs write.
 *
 * An index is stored before its backfill starts. Every writer validates the definition at its commit, so from then on
 * all writes maintain the index, and the backfill needs to visit only the rows up to the key that was then the last.
 * Each step is a transaction that also stores its position, so any program can resume the backfill. Of several that run
 * it at once, one works (backfill-position.ts). The steps share one sync at the end.
 */

import { hasCode, NokvError } from '../../../base/errors.js';
import { INDEXES_MAX } from '../../../base/limits.js';
import { type CollectionKeys, idOf, type LiveIndex } from '../collection-keys.js';
import {
  type Definition,
  encodeDefinition,
  idsOf,
  type IndexShape,
  isBackfilling,
  isSameShape,
  readableIdOf,
  type StoredIndex,
  withUnhealthyRebuilds,
} from '../format/definition.js';
import { addEntries, duplicate, type Entry, indexedValue, unindexable } from '../format/entries.js';
import { kindOf } from '../format/index-kinds.js';
import type { ByteTransaction } from '../host.js';
import { missingIndex, unreadableIndex } from '../index-errors.js';
import type { IndexInfo, StepOptions } from '../types.js';
import { entryBytesIn } from '../write/array-load.js';
import { fixedExpiry } from '../write/writes.js';
import { BackfillWorker, type Position, positionOf } from './backfill-position.js';
import { sweep } from './clear.js';
import { readStep, type Step, STEP_ROWS, type StepPlan, type StepRow } from './steps.js';
import { alterWithStoredIds } from './stored-ids.js';

/** Bounds the size of the definition. A worker that has missed more failures reports its index as missing. */
const FAILED_IDS_MAX = 64;

/**
 * The position after a step. `overtaken` means that the step has done nothing, because another worker has advanced the
 * position.
 */
interface StepResult {
  readonly id: number;
  readonly rows: number;
  readonly outcome: 'advanced' | 'overtaken' | 'done';
}

/**
 * Stores the index unless it exists, and backfills it until `mayLeave` or the end. It writes nothing if the index is
 * ready or stale.
 */
export async function ensureIndex(keys: CollectionKeys, shape: IndexShape, options: StepOptions): Promise<void> {
  const stored = keys.indexesOf(await keys.host.store.get(keys.definitionKey));
  const add = (before: Definition): Definition => withIndex(keys, before, shape);
  const index =
    declaredIn(keys, stored, shape) ?? declaredIn(keys, (await alterWithStoredIds(keys, add)).indexes, shape);
  if (index === undefined || !isBackfilling(index)) return;
  const worker = new BackfillWorker(keys, index, 'index');
  try {
    await backfill(keys, index, options, worker);
  } catch (error) {
    if (lacksWriteAccess(error) && readableIdOf(index) !== undefined) return;
    // The other worker drops a new index if a row stops it. This call must name that row too, but must not undo a
    // `dropIndex`.
    if (index.state === 'building' && isMissingIndex(error)) {
      const { failedIds = [] } = keys.definitionOf(await keys.host.store.get(keys.definitionKey));
      if (failedIds.includes(index.id)) return ensureIndex(keys, shape, options);
    }
    // After a drop of the collection, another index may have this id.
    const isOwn = (one: StoredIndex): boolean =>
      one.id === index.id && one.name === index.name && isSameShape(one, index);
    if (isCausedByRow(error)) await drop(keys, (one) => isOwn(one) && one.state === 'building', true);
    throw error;
  }
}

/** Returns the stored index with the name of `shape`. @throws NokvError NOKV_INVALID if it has other options */
function declaredIn(keys: CollectionKeys, indexes: readonly StoredIndex[], shape: IndexShape): StoredIndex | undefined {
  const stored = indexes.find(({ name }) => name === shape.name);
  if (stored === undefined || isSameShape(stored, shape)) return stored;
  throw otherShape(keys, stored);
}

/** Returns the error for a declaration that differs from the stored index of its name. */
export function otherShape(keys: CollectionKeys, stored: StoredIndex): NokvError {
  const { name, fields, unique } = stored;
  const { ignoreCase, ...others } = kindOf(stored);
  const kind = { ...others, ...(ignoreCase && { ignoreCase: ignoreCase.join(', ') }) };
  return new NokvError('NOKV_INVALID', `Cannot declare index "${name}": it exists with other options`, {
    details: { collection: keys.name, index: name, fields: fields.join(', '), unique, ...kind },
    hint: 'Give the new index another name, and drop the old one when no program declares it',
  });
}

function withIndex(keys: CollectionKeys, definition: Definition, shape: IndexShape): Definition {
  const { indexes, nextId } = definition;
  if (declaredIn(keys, indexes, shape) !== undefined) return definition;
  if (indexes.length >= INDEXES_MAX) {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot create index "${shape.name}": a collection may have at most ${INDEXES_MAX} indexes`,
      { details: { collection: keys.name, index: shape.name }, hint: 'Drop an index first' },
    );
  }
  const index: StoredIndex = { ...shape, id: nextId, state: 'building' };
  return { ...definition, nextId: nextId + 1, indexes: [...indexes, index] };
}

/** True if a row is a duplicate or cannot be indexed, so that another attempt would fail too. */
export const isCausedByRow = (error: unknown): boolean =>
  error instanceof NokvError && (hasCode(error, 'NOKV_DUPLICATE') || 'field' in error.details);

const isMissingIndex = (error: unknown): boolean =>
  error instanceof NokvError && error.code === 'NOKV_NOT_FOUND' && 'index' in error.details;

const lacksWriteAccess = (error: unknown): boolean => hasCode(error, 'NOKV_READ_ONLY') || hasCode(error, 'NOKV_DENIED');

async function backfill(
  keys: CollectionKeys,
  index: StoredIndex,
  options: StepOptions,
  worker = new BackfillWorker(keys, index, 'rebuild'),
): Promise<void> {
  try {
    await worker.run(() => runSteps(keys, index, options, worker));
  } catch (error) {
    // Such a row has bypassed the index, so the previous entries are not complete after all.
    if (isCausedByRow(error) && readableIdOf(index) !== undefined) {
      await keys.alter((now) => withUnhealthyRebuilds(now, ({ name }) => name === index.name));
    }
    throw error;
  }
}

async function runSteps(
  keys: CollectionKeys,
  index: StoredIndex,
  { signal, onProgress }: StepOptions,
  worker: BackfillWorker,
): Promise<void> {
  const report = (rows: number): void => onProgress?.({ index: index.name, rows });
  for (;;) {
    signal?.throwIfAborted();
    if (await worker.mayLeave()) return;
    const step = await keys.transaction(
      (transaction) => backfillStep(keys, index, worker, transaction),
      keys.stepOptions(),
    );
    if (step === undefined) return keys.syncCommits();
    report(step.rows);
    if (step.outcome === 'done') break;
    worker.note(step.id, step.rows);
    if (step.outcome === 'overtaken') await worker.wait(step.id, signal, report);
    else await keys.host.env.clock.nextTurn();
  }
  await keys.syncCommits();
  await sweep(keys, keys.definitionOf(await keys.host.store.get(keys.definitionKey)));
}

/** Indexes the next rows. Returns undefined if another program has finished the backfill. */
async function backfillStep(
  keys: CollectionKeys,
  wanted: StoredIndex,
  worker: BackfillWorker,
  transaction: ByteTransaction,
): Promise<StepResult | undefined> {
  const bytes = await transaction.get(keys.definitionKey);
  // A concurrent rebuild gives the index a new id, under which this backfill continues.
  const index = keys.indexesOf(bytes).find(({ name }) => name === wanted.name);
  if (index === undefined || !isSameShape(index, wanted)) throw missingIndex(keys, wanted.name);
  if (index.state === 'ready') return undefined;
  if (index.state === 'stale') throw unreadableIndex(keys, index);
  const { id } = index;
  const positionKey = keys.positionKey(id);
  const position = positionOf(await transaction.get(positionKey));
  const before = position?.rows ?? 0;
  if (worker.note(id, before)) return { id, rows: before, outcome: 'overtaken' };
  const end = position?.end ?? (await lastKeyOf(keys));
  const limit = keys.host.env.simulation?.knob('backfillRows', STEP_ROWS);
  const extraBytes = entryBytesIn(keys, [index]);
  const step = await readBetween(keys, transaction, position?.after, end, { limit, extraBytes });
  await putEntries(keys, index, step.rows, transaction);
  const rows = before + step.rows.length;
  if (step.last !== undefined) {
    const rebuilt = worker.leads(id) ? rows : position?.rebuilt;
    const next: Position = { after: base64Of(keys, step.last), rows, end, rebuilt };
    transaction.put(positionKey, Buffer.from(JSON.stringify(next)));
    return { id, rows, outcome: 'advanced' };
  }
  const definition = keys.definitionOf(bytes);
  const indexes = definition.indexes.map((one): StoredIndex =>
    one.id === index.id ? { ...one, state: 'ready', previousId: undefined, healthyRebuildId: undefined } : one,
  );
  const garbage = [...definition.garbage, ...idsOf(index).slice(1)];
  transaction.put(keys.definitionKey, encodeDefinition({ ...definition, indexes, garbage }));
  transaction.del(positionKey);
  return { id, rows, outcome: 'done' };
}

const base64Of = ({ format }: CollectionKeys, stored: Uint8Array): string =>
  Buffer.from(stored.subarray(format.prefix.length)).toString('base64');

/**
 * Returns the key of the last row in Base64. The read has its own snapshot, because in the transaction of a step it
 * would conflict with every append. That snapshot is later than the one in which the step has found the index, so all
 * rows beyond the key get their entries.
 */
async function lastKeyOf(keys: CollectionKeys): Promise<string | undefined> {
  const options = { prefix: keys.format.prefix, reverse: true, limit: 1, keysOnly: true };
  const [row] = await keys.read((reads) => reads.scan(options).take(1));
  return row && base64Of(keys, row.key);
}

/** Reads the first rows in the range (after, end]. Without `end`, the collection was empty. */
async function readBetween(
  keys: CollectionKeys,
  transaction: ByteTransaction,
  after: string | undefined,
  end: string | undefined,
  plan: StepPlan,
): Promise<Step> {
  const [gt, lte] = [after, end].map((key) =>
    key === undefined ? undefined : keys.rowKey(Buffer.from(key, 'base64')),
  );
  if (lte === undefined || (gt !== undefined && Buffer.compare(gt, lte) >= 0)) return { rows: [], last: undefined };
  return readStep(transaction, { prefix: keys.format.prefix, lte }, gt, plan);
}

async function putEntries(
  keys: CollectionKeys,
  index: LiveIndex,
  rows: readonly StepRow[],
  transaction: ByteTransaction,
): Promise<void> {
  const planned: { row: StepRow; own: Uint8Array; entry: Entry }[] = [];
  for (const row of rows) {
    const own = row.key.subarray(keys.format.prefix.length);
    const value = indexedValue(keys, row.value);
    const entries: Entry[] = [];
    const fault = addEntries(entries, index, row.key, value);
    if (fault !== undefined) throw unindexable(keys, index, row.key, value, fault);
    for (const entry of entries) planned.push({ row, own, entry });
  }
  const claims = planned.filter(({ entry }) => entry.claim !== undefined);
  const stored = await transaction.getMany(claims.map(({ entry }) => entry.key));
  const claimants = new Map<string, Uint8Array>();
  for (const [i, { row, own, entry }] of claims.entries()) {
    const claim = entry.claim as string;
    const claimant = claimants.get(claim) ?? stored[i];
    if (claimant !== undefined && idOf(claimant) !== idOf(own)) {
      throw duplicate(keys, index, row.key, keys.rowKey(claimant));
    }
    claimants.set(claim, own);
  }
  for (const { row, own, entry } of planned) transaction.put(entry.key, own, fixedExpiry(row.expiresAt));
}

/** Removes the selected indexes from the definition, and deletes their entries. Returns false if there were none. */
export async function drop(
  keys: CollectionKeys,
  isSelected: (index: StoredIndex) => boolean,
  hasFailed = false,
): Promise<boolean> {
  let ids: number[] = [];
  const after = await keys.alter((definition) => {
    ids = definition.indexes.filter(isSelected).flatMap(idsOf);
    if (ids.length === 0) return definition;
    const indexes = definition.indexes.filter(({ id }) => !ids.includes(id));
    const failedIds = hasFailed
      ? [...(definition.failedIds ?? []), ...ids].slice(-FAILED_IDS_MAX)
      : definition.failedIds;
    return { ...definition, indexes, failedIds, garbage: [...definition.garbage, ...ids] };
  });
  await sweep(keys, after);
  return ids.length > 0;
}

/**
 * Backfills one index, or all, under new ids. If a row stops one backfill, the others still finish before the error is
 * thrown.
 */
export async function rebuild(keys: CollectionKeys, name: string | undefined, options: StepOptions): Promise<void> {
  options.signal?.throwIfAborted();
  const isSelected = (index: StoredIndex): boolean => name === undefined || index.name === name;
  const after = await alterWithStoredIds(keys, (definition) => {
    if (name !== undefined && !definition.indexes.some(isSelected)) throw missingIndex(keys, name);
    let { nextId } = definition;
    const garbage = [...definition.garbage];
    const indexes = definition.indexes.map((index): StoredIndex => {
      if (!isSelected(index)) return index;
      const [id, previousId] = [nextId++, readableIdOf(index)];
      garbage.push(...idsOf(index).filter((old) => old !== previousId));
      const healthyRebuildId = previousId === undefined ? undefined : id;
      return { ...index, id, state: 'rebuilding', previousId, healthyRebuildId };
    });
    return { ...definition, nextId, indexes, garbage };
  });
  await sweep(keys, after);
  const failures: unknown[] = [];
  for (const index of after.indexes.filter(isSelected)) {
    await backfill(keys, index, options).catch((error: unknown) => {
      // Another program has dropped this index. The remaining ones still need their backfills.
      if (name === undefined && isMissingIndex(error)) return;
      if (!isCausedByRow(error)) throw error;
      failures.push(error);
    });
  }
  if (failures.length > 0) throw failures[0];
}

/** Finishes an interrupted drop, unless this program may only read. */
export async function resumeSweep(keys: CollectionKeys, definition: Definition): Promise<void> {
  await sweep(keys, definition).catch((error: unknown) => {
    if (!lacksWriteAccess(error)) throw error;
  });
}

export async function listIndexes(keys: CollectionKeys): Promise<IndexInfo[]> {
  return keys.read(async (transaction) => {
    const indexes = keys.indexesOf(await transaction.get(keys.definitionKey));
    const positions = await transaction.getMany(indexes.map(({ id }) => keys.positionKey(id)));
    return indexes.map((index, i) => ({
      name: index.name,
      fields: [...index.fields],
      unique: index.unique,
      ...kindOf(index),
      state: index.state,
      backfilledRows: isBackfilling(index) ? (positionOf(positions[i])?.rows ?? 0) : undefined,
    }));
  });
}
