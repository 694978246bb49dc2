/**
 * Creates, rebuilds and drops indexes while other programs write.
 *
 * An index is stored before its backfill starts. Every writer validates the definition at its commit, so from then on all writes
 * maintain the index, and the backfill needs to visit each row only once. Each step is a transaction that also stores its position, so
 * any program can resume the backfill, and several can run it at once.
 */
import { hasCode, NokvError } from '../base/errors.js';
import { INDEXES_MAX } from '../base/limits.js';
import { type CollectionKeys, idOf, type LiveIndex } from './collection-keys.js';
import {
  type Definition,
  encodeDefinition,
  idsOf,
  type IndexShape,
  isBackfilling,
  isSameShape,
  type StoredIndex,
} from './definition.js';
import { duplicate, entryOf, indexedValue, unindexable } from './entries.js';
import type { ByteTransaction } from './host.js';
import { missingIndex, unreadableIndex } from './index-errors.js';
import { readStep, STEP_ROWS, type StepRow } from './steps.js';
import { alterWithStoredIds } from './stored-ids.js';
import type { IndexInfo, StepOptions } from './types.js';
import { fixedExpiry } from './writes.js';

/** The progress of a backfill. It has a row of its own, because a write of the definition would make all writers conflict. */
interface Position {
  /** The encoded key of the last indexed row, in Base64. */
  readonly after: string;
  readonly rows: number;
}

const positionOf = (bytes: Uint8Array | undefined): Position | undefined =>
  bytes && (JSON.parse(Buffer.from(bytes).toString()) as Position);

/** Stores the index unless it exists, and finishes its backfill. It writes nothing if the index is ready or stale. */
export async function ensureIndex(
  keys: CollectionKeys,
  shape: IndexShape,
  options: StepOptions,
): Promise<void> {
  const stored = keys.indexesOf(await keys.host.store.get(keys.definitionKey));
  const add = (before: Definition): Definition => withIndex(keys, before, shape);
  const index =
    declaredIn(keys, stored, shape) ??
    declaredIn(keys, (await alterWithStoredIds(keys, add)).indexes, shape);
  if (index === undefined || !isBackfilling(index)) return;
  try {
    await backfill(keys, index, options);
  } catch (error) {
    if (isCausedByRow(error))
      await drop(keys, ({ id, state }) => id === index.id && state === 'building');
    throw error;
  }
}

/** Returns the stored index with the name of `shape`. @throws NokvError NOKV_INVALID if it has other fields */
function declaredIn(
  keys: CollectionKeys,
  indexes: readonly StoredIndex[],
  shape: IndexShape,
): StoredIndex | undefined {
  const stored = indexes.find(({ name }) => name === shape.name);
  if (stored === undefined || isSameShape(stored, shape)) return stored;
  const { name, fields, unique } = stored;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot declare index "${name}": it exists with other options`,
    {
      details: { collection: keys.name, index: name, fields: fields.join(', '), unique },
      hint: 'Give the new index another name, and drop the old one when no program declares it',
    },
  );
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
const isCausedByRow = (error: unknown): boolean =>
  error instanceof NokvError && (hasCode(error, 'NOKV_DUPLICATE') || 'field' in error.details);

const isMissingIndex = (error: unknown): boolean =>
  error instanceof NokvError && error.code === 'NOKV_NOT_FOUND' && 'index' in error.details;

async function backfill(
  keys: CollectionKeys,
  index: StoredIndex,
  { signal, onProgress }: StepOptions,
): Promise<void> {
  for (let isDone = false; !isDone;) {
    signal?.throwIfAborted();
    const step = await keys.transaction((transaction) => backfillStep(keys, index, transaction));
    if (step === undefined) return;
    onProgress?.({ index: index.name, rows: step.rows });
    isDone = step.isDone;
    if (!isDone) await keys.host.env.clock.nextTurn();
  }
  await sweep(keys, keys.definitionOf(await keys.host.store.get(keys.definitionKey)));
}

/** Indexes the next rows. Returns undefined if another program has finished the backfill. */
async function backfillStep(
  keys: CollectionKeys,
  wanted: StoredIndex,
  transaction: ByteTransaction,
): Promise<{ readonly rows: number; readonly isDone: boolean } | undefined> {
  const bytes = await transaction.get(keys.definitionKey);
  // A concurrent rebuild gives the index a new id, under which this backfill continues.
  const index = keys.indexesOf(bytes).find(({ name }) => name === wanted.name);
  if (index === undefined || !isSameShape(index, wanted)) throw missingIndex(keys, wanted.name);
  if (index.state === 'ready') return undefined;
  if (index.state === 'stale') throw unreadableIndex(keys, index);
  const positionKey = keys.positionKey(index.id);
  const position = positionOf(await transaction.get(positionKey));
  const { prefix } = keys.format;
  const after = position && keys.rowKey(Buffer.from(position.after, 'base64'));
  const limit = keys.host.env.simulation?.knob('backfillRows', STEP_ROWS);
  const step = await readStep(transaction, { prefix }, after, undefined, limit);
  await putEntries(keys, index, step.rows, transaction);
  const rows = (position?.rows ?? 0) + step.rows.length;
  if (step.last !== undefined) {
    const next = { after: Buffer.from(step.last.subarray(prefix.length)).toString('base64'), rows };
    transaction.put(positionKey, Buffer.from(JSON.stringify(next)));
    return { rows, isDone: false };
  }
  const definition = keys.definitionOf(bytes);
  const indexes = definition.indexes.map((one): StoredIndex =>
    one.id === index.id ? { ...one, state: 'ready', previousId: undefined } : one,
  );
  const garbage = [...definition.garbage, ...idsOf(index).slice(1)];
  transaction.put(keys.definitionKey, encodeDefinition({ ...definition, indexes, garbage }));
  transaction.del(positionKey);
  return { rows, isDone: true };
}

async function putEntries(
  keys: CollectionKeys,
  index: LiveIndex,
  rows: readonly StepRow[],
  transaction: ByteTransaction,
): Promise<void> {
  const planned = rows.map((row) => {
    const own = row.key.subarray(keys.format.prefix.length);
    const value = indexedValue(keys, row.value);
    const entry = entryOf(index, row.key, value);
    if (entry === undefined) throw unindexable(keys, index, row.key, value);
    return { row, own, entry };
  });
  const claims = planned.filter(({ entry }) => entry.claim !== undefined);
  const stored = await transaction.getMany(claims.map(({ entry }) => entry.key));
  const owners = new Map<string, Uint8Array>();
  for (const [i, { row, own, entry }] of claims.entries()) {
    const claim = entry.claim as string;
    const owner = owners.get(claim) ?? stored[i];
    if (owner !== undefined && idOf(owner) !== idOf(own))
      throw duplicate(keys, index, row.key, keys.rowKey(owner));
    owners.set(claim, own);
  }
  for (const { row, own, entry } of planned)
    transaction.put(entry.key, own, fixedExpiry(row.expiresAt));
}

/** Removes the selected indexes from the definition, and deletes their entries. Returns false if there were none. */
export async function drop(
  keys: CollectionKeys,
  isSelected: (index: StoredIndex) => boolean,
): Promise<boolean> {
  let ids: number[] = [];
  const after = await keys.alter((definition) => {
    ids = definition.indexes.filter(isSelected).flatMap(idsOf);
    if (ids.length === 0) return definition;
    const indexes = definition.indexes.filter(({ id }) => !ids.includes(id));
    return { ...definition, indexes, garbage: [...definition.garbage, ...ids] };
  });
  await sweep(keys, after);
  return ids.length > 0;
}

/** Deletes the entries of the ids that the definition lists as garbage. No transaction that writes to them can commit any more. */
export async function sweep(keys: CollectionKeys, { garbage }: Definition): Promise<void> {
  if (garbage.length === 0) return;
  for (const id of garbage) {
    const position = keys.positionKey(id);
    await keys.host.store.clear({ prefix: keys.entriesPrefix(id) });
    await keys.host.store.clear({ gte: position, lte: position });
  }
  await keys.alter((definition) => ({
    ...definition,
    garbage: definition.garbage.filter((id) => !garbage.includes(id)),
  }));
}

/** Backfills one index, or all, under new ids. If a row stops one backfill, the others still finish before the error is thrown. */
export async function rebuild(
  keys: CollectionKeys,
  name: string | undefined,
  options: StepOptions,
): Promise<void> {
  options.signal?.throwIfAborted();
  const isSelected = (index: StoredIndex): boolean => name === undefined || index.name === name;
  const after = await alterWithStoredIds(keys, (definition) => {
    if (name !== undefined && !definition.indexes.some(isSelected)) throw missingIndex(keys, name);
    let { nextId } = definition;
    const garbage = [...definition.garbage];
    const indexes = definition.indexes.map((index): StoredIndex => {
      if (!isSelected(index)) return index;
      const previousId = index.unique ? (index.previousId ?? index.id) : undefined;
      if (previousId !== index.id) garbage.push(index.id);
      return { ...index, id: nextId++, state: 'rebuilding', previousId };
    });
    return { ...definition, nextId, indexes, garbage };
  });
  await sweep(keys, after);
  const failures: unknown[] = [];
  for (const index of after.indexes.filter(isSelected)) {
    await backfill(keys, index, options).catch((error: unknown) => {
      // Another program has dropped this index. The remaining ones cannot be read until their backfills have run.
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
    if (!hasCode(error, 'NOKV_READ_ONLY') && !hasCode(error, 'NOKV_DENIED')) throw error;
  });
}

export async function listIndexes(keys: CollectionKeys): Promise<IndexInfo[]> {
  return keys.host.store.view(async (transaction) => {
    const indexes = keys.indexesOf(await transaction.get(keys.definitionKey));
    const positions = await transaction.getMany(indexes.map(({ id }) => keys.positionKey(id)));
    return indexes.map((index, i) => ({
      name: index.name,
      fields: [...index.fields],
      unique: index.unique,
      state: index.state,
      backfilledRows: isBackfilling(index) ? (positionOf(positions[i])?.rows ?? 0) : undefined,
    }));
  });
}
