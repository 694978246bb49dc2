/**
 * Holds back the heads and the parent rows of Redis collections until an import has read its whole source. A key
 * becomes visible with its head, and the reaper ignores elements without a parent row. Writing both last, in one batch,
 * thus shows a collection only when it is whole, however the import is interrupted.
 *
 * An export writes the parent rows after all elements, so a collection whose parent row is missing comes from a file
 * that was cut off, or from the export of a key range by an earlier release. Memory grows by one head for each
 * collection.
 *
 * A collection that the target already has is stored under another id (stored-collections.ts), which this module puts
 * into all its rows.
 */

import { dueKey, idOfRow, isParentRow, parentRowKey, parentValue } from '../../redis/keyspace/parent-rows.js';
import { COLLECTION_PREFIX_BYTES, collectionIdOf, idOfElementRow, isLocalId } from '../../redis/rows/element-keys.js';
import { typeOfValue, withId } from '../../redis/rows/head.js';
import { DUE_ROWS, FIELD_DUE_ROWS, isInSection, SECTION_BYTES } from '../../redis/rows/row-keys.js';
import { fieldDueKeyOf } from '../../redis/types/table/table-body.js';
import type { ParsedRow } from '../json-lines/row-line.js';
import type { RowWrite } from '../row-store/row-store.js';

/** Bytes are kept as Latin-1 strings, which are compact and keep no input buffer alive. */
interface Head {
  readonly key: string;
  readonly value: string;
  readonly id: string;
  readonly expiresAt: number;
  readonly isRedis: boolean;
  readonly line: number;
}

/** What the source has for one id. */
interface Parts {
  /** The value of the parent row. */
  parent: string | undefined;
  hasHead: boolean;
  /** The key of the first element row. */
  element: string | undefined;
  /** A skipped line was, or may have been, one of the elements. */
  isTorn: boolean;
  /**
   * The first element lies in the part of the source that an earlier run has imported, or the head does and no element
   * has come.
   */
  isReplayed: boolean;
  /** The id in the target, once it has been chosen. */
  storedId: string | undefined;
}

/** A collection whose id in the target has to be chosen. */
export interface NewCollection extends Pick<Parts, 'hasHead' | 'isReplayed'> {
  readonly id: Uint8Array;
  /** The key of its first element row in the source. */
  readonly element: Uint8Array | undefined;
}

export type IdChooser = (collection: NewCollection) => Promise<Uint8Array>;

export interface LackingCollection {
  readonly key: Uint8Array;
  readonly line: number;
  /** The id of the rows that the import has written in vain, or undefined if they belong to another key. */
  readonly unusedId: Uint8Array | undefined;
}

/**
 * The rows that publish one collection. `head` is undefined if the source has only its elements, which the reaper then
 * deletes.
 */
export interface Publication {
  readonly head: (ParsedRow & { readonly key: Uint8Array; readonly line: number }) | undefined;
  /** The key of one of the element rows, if there is any. */
  readonly element?: Uint8Array | undefined;
  readonly parent: ParsedRow & { readonly key: Uint8Array };
  /** True if the collection has another id than in the source. */
  readonly isRenamed: boolean;
}

/** The number of ids that are chosen at a time. */
const PARALLEL_IDS = 100;

const textOf = (field: string | Uint8Array): string => Buffer.from(field).toString('latin1');
const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');
/** Reserved keys are not valid UTF-8, so they never arrive as strings. */
const idOfElement = (key: string | Uint8Array): Uint8Array | undefined =>
  typeof key === 'string' ? undefined : idOfElementRow(key);
/** Names the empty Redis key, which is another key than the plain empty one. No Latin-1 string equals it. */
const EMPTY_KEY_NAME = '\u0100';

/** Returns the key of an element row or a parent row with another id of the same length. */
export function withRowId(row: Uint8Array, id: Uint8Array): Uint8Array {
  const copy = Buffer.from(row);
  copy.set(id, SECTION_BYTES);
  return copy;
}

/**
 * Returns the due rows to write together with a head: those that `HeldHeads.take` has dropped, and those of a new id.
 */
export function dueRowsOf({ value, expiresAt }: ParsedRow, isRenamed: boolean, nowMs: number): ParsedRow[] {
  const head = Buffer.from(value);
  const id = collectionIdOf(head);
  const due = id !== undefined && (isRenamed || isLocalId(id)) && expiresAt !== 0 ? dueKey(expiresAt, id) : undefined;
  return [due, fieldDueKeyOf(head, nowMs)]
    .filter((key) => key !== undefined)
    .map((key) => ({ key, value: new Uint8Array(0), expiresAt: 0 }));
}

export class HeldHeads {
  /** True once the source has had an element row. */
  hasElements = false;
  /** By key. */
  readonly #heads = new Map<string, Head>();
  /** By id. */
  readonly #parts = new Map<string, Parts>();
  /** The collection of the last row, if that was an element. */
  #last: Parts | undefined;
  #isAfterBadLine = false;

  get isEmpty(): boolean {
    return this.#heads.size + this.#parts.size === 0;
  }

  /**
   * Looks at every row that the import takes. Returns true if the row is held back, so that the caller must not write
   * it.
   */
  take(row: ParsedRow, line: number, isReplayed = false): boolean {
    const { key, value, expiresAt } = row;
    const isAfterBadLine = this.#isAfterBadLine;
    this.#isAfterBadLine = false;
    this.#last = undefined;
    // Reserved keys and heads are not valid UTF-8, so they never arrive as strings.
    if (typeof key !== 'string' && key.length >= COLLECTION_PREFIX_BYTES) {
      const elementId = idOfElementRow(key);
      if (elementId !== undefined) {
        this.hasElements = true;
        this.#last = this.#partsOf(elementId);
        if (this.#last.element === undefined) this.#last.isReplayed = isReplayed;
        this.#last.element ??= textOf(key);
        this.#last.isTorn ||= isAfterBadLine;
        return false;
      }
      // A gateway would delete this row while its hash has no parent. The publication derives a new one from the head.
      if (isInSection(FIELD_DUE_ROWS, key)) return true;
      // The due row of a local collection may be stale, and would make a reaper delete the elements before they have an
      // parent.
      if (isInSection(DUE_ROWS, key) && isLocalId(idOfRow(key))) return true;
      // An empty parent row releases the elements of a deleted collection, which the target may still use.
      if (isParentRow(key)) {
        this.#partsOf(idOfRow(key)).parent = textOf(value);
        return true;
      }
    }
    const id = typeof value === 'string' ? undefined : collectionIdOf(value);
    const isRedis = row.isRedis === true;
    if (id === undefined && this.#heads.size === 0) return false;
    const name = isRedis ? EMPTY_KEY_NAME : textOf(key);
    // A later row of the same key wins.
    this.#heads.delete(name);
    if (id === undefined) return false;
    const parts = this.#partsOf(id);
    parts.hasHead = true;
    if (parts.element === undefined) parts.isReplayed = isReplayed;
    this.#heads.set(name, {
      key: isRedis ? '' : name,
      value: textOf(value),
      id: textOf(id),
      expiresAt,
      isRedis,
      line,
    });
    return true;
  }

  /** Records a line that the import skips. If its key is not known, it may have been an element of either neighbour. */
  skip(key: string | Uint8Array | undefined): void {
    if (key === undefined) {
      this.#isAfterBadLine = true;
      if (this.#last !== undefined) this.#last.isTorn = true;
      return;
    }
    const id = idOfElement(key);
    if (id !== undefined) this.#partsOf(id).isTorn = true;
  }

  /** Returns `writes` with the ids that the collections of their elements have in the target. */
  async withStoredIds(writes: readonly RowWrite[], choose: IdChooser): Promise<RowWrite[]> {
    const ids = writes.map(({ key }) => idOfElement(key)).map((id) => id && textOf(id));
    await this.chooseIds(choose, new Set(ids.filter((id) => id !== undefined)));
    return writes.map((write, i) => {
      const id = ids[i];
      const storedId = id && this.#parts.get(id)?.storedId;
      return storedId === undefined || storedId === id
        ? write
        : { ...write, key: withRowId(write.key as Uint8Array, bytesOf(storedId)) };
    });
  }

  /** Chooses the ids that are still open. At the end of the source, the caller does that for all collections. */
  async chooseIds(choose: IdChooser, ids: Iterable<string> = this.#parts.keys()): Promise<void> {
    const open = [...ids].filter((id) => this.#parts.get(id)?.storedId === undefined);
    const chooseOne = async (id: string): Promise<void> => {
      const parts = this.#partsOf(bytesOf(id));
      const element = parts.element === undefined ? undefined : bytesOf(parts.element);
      parts.storedId = textOf(await choose({ ...parts, id: bytesOf(id), element }));
    };
    for (let at = 0; at < open.length; at += PARALLEL_IDS) {
      await Promise.all(open.slice(at, at + PARALLEL_IDS).map(chooseOne));
    }
  }

  /** At the end of the source, drops the heads whose collections are not whole, and returns them. */
  takeLacking(): LackingCollection[] {
    const lacking: LackingCollection[] = [];
    const taken = new Set<string>();
    for (const [name, { key, value, id, line }] of this.#heads) {
      const parts = this.#parts.get(id);
      // A list or a stream keeps its id when its last element row is deleted.
      const needsElements = !['list', 'stream'].includes(typeOfValue(bytesOf(value)));
      const hasElements = parts?.element !== undefined || !needsElements;
      const isWhole = parts?.parent !== undefined && parts.parent !== '' && !parts.isTorn && hasElements;
      // Two keys cannot share elements.
      if (isWhole && !taken.has(id)) {
        taken.add(id);
      } else {
        const unusedId = isWhole ? undefined : bytesOf(parts?.storedId ?? id);
        lacking.push({ key: bytesOf(key), line, unusedId });
        this.#heads.delete(name);
        if (!isWhole) this.#parts.delete(id);
      }
    }
    return lacking;
  }

  /**
   * After `takeLacking`, drops the collections that the target has and whose heads the source lacks, and returns the
   * ids of the copies. The export of the last key range has such elements.
   */
  takeUnusedCopies(): Uint8Array[] {
    const used = new Set(Array.from(this.#heads.values(), ({ id }) => id));
    const unused: Uint8Array[] = [];
    for (const [id, { storedId = id }] of this.#parts) {
      if (storedId === id || used.has(id)) continue;
      unused.push(bytesOf(storedId));
      this.#parts.delete(id);
    }
    return unused;
  }

  /**
   * Yields all rows that are held, after `takeLacking`. A parent row names the key of its head, which may have been
   * edited.
   */
  *publications(): Generator<Publication, void, void> {
    const parentRow = (id: string, value: Uint8Array): Publication['parent'] => ({
      key: parentRowKey(bytesOf(id)),
      value,
      expiresAt: 0,
    });
    for (const { key, value, id, expiresAt, isRedis, line } of this.#heads.values()) {
      const { element: text, storedId = id } = this.#partsOf(bytesOf(id));
      const isRenamed = storedId !== id;
      const head = {
        key: bytesOf(key),
        value: isRenamed ? withId(bytesOf(value), bytesOf(storedId)) : bytesOf(value),
        expiresAt,
        line,
        ...(isRedis ? { isRedis } : {}),
      };
      const element = text === undefined ? undefined : withRowId(bytesOf(text), bytesOf(storedId));
      this.#parts.delete(id);
      yield { head, element, parent: parentRow(storedId, parentValue(head.key)), isRenamed };
    }
    for (const [id, { parent }] of this.#parts) {
      if (parent !== undefined) yield { head: undefined, parent: parentRow(id, bytesOf(parent)), isRenamed: false };
    }
  }

  #partsOf(idBytes: Uint8Array): Parts {
    const id = textOf(idBytes);
    let parts = this.#parts.get(id);
    if (parts === undefined) {
      this.#parts.set(
        id,
        (parts = {
          parent: undefined,
          hasHead: false,
          element: undefined,
          isTorn: false,
          isReplayed: false,
          storedId: undefined,
        }),
      );
    }
    return parts;
  }
}
