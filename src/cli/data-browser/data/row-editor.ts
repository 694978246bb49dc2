/**
 * Edits, adds and deletes single rows, and reverts the last edit. Each change is one serializable transaction, which
 * writes only if the row still has the revision that the user has seen. A row keeps its expiry time unless the edit
 * names another, and a defined collection keeps its indexes current.
 */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { formatBytes } from '../../../base/text/units.js';
import type { StoredRow } from '../../../engine/read/row.js';
import type { ByteTransaction } from '../../../library/indexes/host.js';
import { hostOf } from '../../../library/indexes/tools/tools.js';
import { fixedExpiry } from '../../../library/indexes/write/writes.js';
import { isHead } from '../../../redis/rows/head.js';
import { definedWriterOf, mustKnowIfDefined, plainCheckOf } from '../../../tools/decoded-rows/definitions.js';
import { placeOf, type RowStore } from '../../../tools/row-store/row-store.js';
import { cut } from '../shared/json-tree.js';
import { VALUE_BYTES_MAX } from '../shared/limits.js';
import type { Calls, Edit, LastEdit, Place, Preview, Problem, RowDetail } from '../shared/messages.js';
import { CollectionTable } from './collection-table.js';
import { doubtsOf } from './encoding-doubts.js';
import { parseExpiry } from './expiry.js';
import { revisionOf, rowDetail } from './row-display.js';
import { decodeId, encodeId, openTable } from './row-listing.js';
import type { Target } from './target.js';
import { contentOf } from './value-text.js';

const WITHOUT_WRITE: Problem = {
  code: 'NOKV_READ_ONLY',
  message: 'Edits are off',
  hint: 'Start "nokv ui" with --write to edit rows',
};
const OF_REDIS: Problem = {
  code: 'NOKV_READ_ONLY',
  message: 'Redis keys are read-only here',
  hint: 'Change them with a Redis client',
};

type Content = Pick<StoredRow, 'value' | 'expiresAt'>;

/** The replacement of one row. An undefined content stands for an absent row. */
interface Change {
  readonly id: Uint8Array;
  readonly revision: string;
  /** Computes the new content from the current one, and may refuse. It can run several times. */
  readonly next: (current: StoredRow | undefined) => Content | undefined;
}

interface Applied {
  readonly place: Place;
  readonly summary: LastEdit;
  readonly before: Content | undefined;
  readonly after: Content | undefined;
}

export class RowEditor {
  readonly #target: Target;
  readonly #clock: Clock;
  readonly #mayWrite: boolean;
  #last: Applied | undefined;
  #edits = 0;
  /** The end of the latest change. A second open for writing would find the workdir locked. */
  #lastWork: Promise<unknown> = Promise.resolve();

  constructor(target: Target, clock: Clock, mayWrite: boolean) {
    this.#target = target;
    this.#clock = clock;
    this.#mayWrite = mayWrite;
  }

  get lastEdit(): LastEdit | undefined {
    return this.#last?.summary;
  }

  /** Explains why no row can be edited now. */
  refusal(): Problem | undefined {
    return this.#mayWrite ? this.#target.refusal() : WITHOUT_WRITE;
  }

  /** Returns a row for the panel, with the reason why it is read-only in itself. */
  read(place: Place, id: string, from?: number): Promise<RowDetail | null> {
    return this.#target.read(async (store) => {
      const table = await openTable(store, place);
      const row = await table.get(decodeId(id));
      const shown = row && (await table.show(row, from));
      if (row === undefined || shown === undefined) return null;
      const refusal = table instanceof CollectionTable ? refusalOfRow(table, row) : OF_REDIS;
      return { ...rowDetail(table, row, shown), refusal };
    });
  }

  /** Returns the row as the application would read it after the edit. @throws (rejects) NokvError NOKV_INVALID */
  preview(edit: Edit): Promise<Preview> {
    return this.#target.read(async (store) => {
      const table = await tableToEdit(store, edit.place);
      const key = table.storedKey(await idOf(table, edit));
      const current = 'id' in edit.row ? await store.get(key) : undefined;
      const value = storedValue(table, key, edit) ?? new Uint8Array(0);
      const row = { key, value, expiresAt: this.#expiryOf(edit, current) };
      const isCertain = table.info.isDefined || (current !== undefined && keepsValue(table, current, value));
      const doubts = isCertain ? [] : await doubtsOf(store, edit.place, table.info, current);
      return { ...rowDetail(table, row, table.shownValue(row)), doubts };
    });
  }

  #expiryOf({ expiry, row }: Edit, current: Content | undefined): number {
    if (expiry !== undefined) return parseExpiry(expiry, this.#clock.nowMs());
    return current?.expiresAt ?? ('key' in row ? (row.expiresAt ?? 0) : 0);
  }

  /** @throws (rejects) NokvError NOKV_CHANGED if the row has changed, NOKV_DUPLICATE, NOKV_INVALID, NOKV_READ_ONLY */
  save(edit: Edit): Promise<LastEdit> {
    return this.#serially(async (store) => {
      const table = await tableToEdit(store, edit.place);
      const id = await idOf(table, edit);
      const key = table.storedKey(id);
      const value = storedValue(table, key, edit);
      const next: Change['next'] = (current) => {
        const refusal = current && refusalOfRow(table, current);
        if (refusal !== undefined) throw errorOf(refusal);
        if (value === undefined) return undefined;
        // An edit of the expiry alone keeps the stored bytes, including the white space of JSON.
        const isSame = current !== undefined && keepsValue(table, current, value);
        return { value: isSame ? current.value : value, expiresAt: this.#expiryOf(edit, current) };
      };
      const revision = 'id' in edit.row ? edit.row.revision : '';
      const { before, after } = await apply(store, table, { id, revision, next });
      const summary: LastEdit = {
        number: ++this.#edits,
        kind: before === undefined ? 'added' : after === undefined ? 'deleted' : 'edited',
        path: edit.place.path,
        id: encodeId(id),
        key: cut(table.keyText({ key })),
      };
      this.#last = { place: edit.place, summary, before, after };
      return summary;
    });
  }

  /**
   * Returns the row as it is, and as `revert` would leave it. @throws (rejects) NokvError NOKV_CHANGED if `revert`
   * would refuse
   */
  previewRevert(number: number): Promise<ReturnType<Calls['previewRevert']>> {
    return this.#target.read(async (store) => {
      const { place, summary, before, after } = this.#revertible(number);
      const table = await tableToEdit(store, place);
      const key = table.storedKey(decodeId(summary.id));
      const current = await store.get(key);
      if (revisionOf(current) !== revisionOf(after)) throw changed(revisionOf(after), current);
      const detailOf = (content: Content | undefined): RowDetail | null => {
        const row = content && { ...content, key };
        return row ? rowDetail(table, row, table.shownValue(row)) : null;
      };
      return { current: detailOf(after), restored: detailOf(before) };
    });
  }

  /** Forgets an edit if it is still the last one, so that it can no longer be reverted. */
  dismiss(number: number): void {
    if (this.#last?.summary.number === number) this.#last = undefined;
  }

  #revertible(number: number): Applied {
    if (this.#last?.summary.number !== number) {
      throw new NokvError('NOKV_CHANGED', 'Cannot revert: this is no longer the last edit', {
        hint: 'Nothing was written. Edit the row by hand',
      });
    }
    const expiresAt = this.#last.before?.expiresAt ?? 0;
    if (expiresAt === 0 || expiresAt > this.#clock.nowMs()) return this.#last;
    throw new NokvError('NOKV_CHANGED', 'Cannot revert: the earlier expiry time of the row has passed', {
      hint: 'Nothing was written. Edit the row by hand, or add it again if it is still needed',
    });
  }

  /**
   * Restores the stored bytes and the expiry time from before an edit, unless the row has changed since. @throws
   * (rejects) as `save`
   */
  revert(number: number): Promise<LastEdit> {
    return this.#serially(async (store) => {
      const { place, summary, before, after } = this.#revertible(number);
      const change = { id: decodeId(summary.id), revision: revisionOf(after), next: () => before };
      await apply(store, await tableToEdit(store, place), change);
      this.#last = undefined;
      return summary;
    });
  }

  #serially<T>(work: (store: RowStore) => Promise<T>): Promise<T> {
    const result = this.#lastWork.then(() => {
      const refusal = this.refusal();
      if (refusal !== undefined) throw errorOf(refusal);
      return this.#target.write(work);
    });
    this.#lastWork = result.catch((error: unknown) => {
      // The failed change may have been written, so the remembered edit may no longer be the last one.
      if (error instanceof NokvError && error.outcome === 'unknown') this.#last = undefined;
    });
    return result;
  }

  /** Resolves when the changes that have begun are complete. */
  async settled(): Promise<void> {
    await this.#lastWork;
  }
}

/** The text of an edit has a meaning only in the encodings that the page has shown. */
async function tableToEdit(store: RowStore, place: Place): Promise<CollectionTable> {
  if (place.redis !== undefined) throw errorOf(OF_REDIS);
  const table = await CollectionTable.open(store, place);
  const { keyEncoding, valueEncoding } = table.info;
  if (keyEncoding === place.keyEncoding && valueEncoding === place.valueEncoding) return table;
  throw new NokvError('NOKV_INVALID', 'Cannot save: the collection now has other encodings', {
    hint: 'Nothing was written. Copy your text, and reload the page',
  });
}

async function idOf(table: CollectionTable, { row, value }: Edit): Promise<Uint8Array> {
  const derived =
    'key' in row && row.key === '' && value ? table.derivedId(contentOf(value.form, value.text)) : undefined;
  const id = derived ?? ('id' in row ? decodeId(row.id) : await table.parseNewKey(row.key));
  if (id.length > 0) return id;
  throw new NokvError('NOKV_INVALID', 'Cannot save: the key is empty', { hint: 'Give a key' });
}

/** Returns undefined for a delete. It refuses a value that the page could not show and edit again. */
function storedValue(table: CollectionTable, key: Uint8Array, edit: Edit): Uint8Array | undefined {
  if (edit.value === undefined) return undefined;
  const { view } = table;
  const shownKey = view.shownRow({ key, value: key, expiresAt: 0 }, true).key;
  const value = view.storedValue(contentOf(edit.value.form, edit.value.text), shownKey);
  const refusal = refusalOfRow(table, { key, value, expiresAt: 0 });
  if (refusal === undefined) return value;
  throw new NokvError('NOKV_INVALID', `Cannot use the value: ${refusal.reason}`, {
    hint: 'Change the value, or write it from a program',
  });
}

/** Returns a refusal for a row whose other fields an edit could change by accident. */
function refusalOfRow(table: CollectionTable, row: StoredRow): (Problem & { readonly reason: string }) | undefined {
  if (table.flags.collection === undefined && isHead(row.value)) {
    return { ...OF_REDIS, reason: 'it has the form of a Redis key' };
  }
  const reason =
    row.value.length > VALUE_BYTES_MAX
      ? `it is larger than ${formatBytes(VALUE_BYTES_MAX)}`
      : survivesRoundTrip(table, row)
        ? undefined
        : 'it would not survive decoding and encoding';
  if (reason === undefined) return undefined;
  const hint = 'Use "nokv put" or "nokv del" to replace or delete it';
  return {
    code: 'NOKV_READ_ONLY',
    message: `This row is read-only, because ${reason}`,
    hint,
    reason,
  };
}

/** Returns the bytes that a save of the unchanged text would store, or undefined if the row cannot be decoded. */
function reencoded({ view }: CollectionTable, row: StoredRow): Uint8Array | undefined {
  try {
    const shown = view.shownRow(row, false);
    return view.storedValue(shown.value, shown.key);
  } catch {
    return undefined;
  }
}

/** True if `value` comes from the unchanged text of the row. */
function keepsValue(table: CollectionTable, row: StoredRow, value: Uint8Array): boolean {
  const again = reencoded(table, row);
  return again !== undefined && Buffer.compare(again, value) === 0;
}

/** JSON is edited as text, so it can lose nothing but white space. */
function survivesRoundTrip(table: CollectionTable, row: StoredRow): boolean {
  return table.info.valueEncoding === 'json' ? reencoded(table, row) !== undefined : keepsValue(table, row, row.value);
}

const errorOf = ({ code, message, hint }: Problem): NokvError =>
  new NokvError(code as NokvError['code'], message, { hint });

async function apply(
  store: RowStore,
  table: CollectionTable,
  { id, revision, next }: Change,
): Promise<Pick<Applied, 'before' | 'after'>> {
  const key = table.storedKey(id);
  const writer = await definedWriterOf(store, table.flags);
  const change = async (transaction: ByteTransaction): ReturnType<typeof apply> => {
    const entry = await transaction.getEntry(key);
    const before = entry && { key, value: entry.value, expiresAt: entry.expiresAt };
    if (revisionOf(before) !== revision) throw changed(revision, before);
    const after = next(before);
    if (writer !== undefined) {
      const write = after && ({ type: 'put', key, ...after } as const);
      const refusal = await writer.writerIn(transaction)([write ?? { type: 'del', key }]);
      if (refusal !== undefined) throw refusal;
      return { before, after };
    }
    // A change of an existing row reaches the row that the page shows, and adds no stray row.
    if (before === undefined) mustKnowIfDefined(table.flags, 'add the row');
    // Within the transaction, this read also makes a concurrent `define` conflict with the write.
    await plainCheckOf({ get: async (at) => transaction.getEntry(at) }, table.flags)();
    if (after === undefined) transaction.del(key);
    else transaction.put(key, after.value, fixedExpiry(after.expiresAt));
    return { before, after };
  };
  return hostOf(await placeOf(store)).store.transaction(change, { isolation: 'serializable' });
}

function changed(expected: string, current: Content | undefined): NokvError {
  if (expected === '') {
    return new NokvError('NOKV_CHANGED', 'A row with this key exists', {
      hint: 'Nothing was written. Use another key, or edit that row',
    });
  }
  const what = current === undefined ? 'has been deleted, or has expired' : 'has changed meanwhile';
  return new NokvError('NOKV_CHANGED', `The row ${what}`, { hint: 'Nothing was written' });
}
