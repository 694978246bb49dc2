/**
 * Undoes the rows of defined collections (docs/internals/indexes.md). An old index entry may contradict a row that is
 * left alone, so an undo never writes one. The state of the collection decides what happens instead:
 *
 * - It is defined now: its rows go through the index layer, and its definition stays as it is.
 * - It has no definition now: its rows are written alone. The old definition follows them, with its indexes marked for
 *   a rebuild.
 * - It has been adopted or upgraded, or has got other encodings since: its rows are left alone, because the old ones
 *   do not fit the definition.
 */

import { hasCode } from '../../base/errors.js';
import { prefixEnd, type RowRange, successorOf } from '../../base/key-range.js';
import { splitCollectionKey } from '../../base/rows/collection-key.js';
import type { FoundValue } from '../../cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { type CollectionKeys, idOf } from '../../library/indexes/collection-keys.js';
import {
  type Definition,
  definitionIfReadable,
  encodeDefinition,
  type Encodings,
  isSameEncodings,
  withStaleIndexes,
} from '../../library/indexes/format/definition.js';
import { internalPrefixOf } from '../../library/indexes/format/layout.js';
import { isSameVersion } from '../../library/indexes/format/row-version.js';
import { DryRun } from '../../library/indexes/tools/dry-run.js';
import { keysAt, storedDefinitions } from '../../library/indexes/tools/stored-definitions.js';
import { type Outcome, type StoredChange, StoredWriter } from '../../library/indexes/tools/stored-writer.js';
import { classifyKey, type MarkedIndexes } from '../../library/indexes/tools/tools.js';
import { FixWriter } from './fix-writer.js';
import { putOf, type RowPair, type State, type UndoCalls } from './undo-calls.js';

/** Why a row of a defined collection is left alone. */
export type DefinedReason = 'written-later' | 'duplicate' | 'unindexable' | 'redefined';

export interface DefinedUndoOptions {
  /** The client through which the index layer writes. */
  readonly place: object;
  readonly calls: UndoCalls;
  readonly before: State;
  readonly since: number;
  /** If set, nothing is written. Without `hasLaterWrites`, no row can have been written since the mistake. */
  readonly dryRun: { readonly hasLaterWrites: boolean } | undefined;
  readonly onRestored: (isDeleted: boolean) => void;
  readonly onLeft: (key: Uint8Array, reason: DefinedReason, problem?: string) => void;
  readonly onMarked: ((marked: MarkedIndexes) => void) | undefined;
}

interface Collection {
  readonly path: readonly string[];
  readonly keys: CollectionKeys;
  readonly present: Definition | undefined;
  readonly isRedefined: boolean;
  readonly writer: StoredWriter<StoredChange>;
  readonly dry: DryRun | undefined;
  readonly changes: StoredChange[];
  /** The old definition, if the undo is to put it back. */
  restored?: Definition | undefined;
}

const rangeOf = (prefix: Uint8Array): RowRange => {
  return { family: FAMILY_DEFAULT, start: prefix, end: prefixEnd(prefix) };
};

async function firstIn(calls: UndoCalls, range: RowRange, at: State): Promise<FoundValue | undefined> {
  for await (const [row] of calls.pages(range, at)) return row;
  return undefined;
}

async function definitionAt(
  calls: UndoCalls,
  { definitionKey: start, name }: CollectionKeys,
  at: State,
): Promise<Definition | undefined> {
  const row = await firstIn(calls, { family: FAMILY_DEFAULT, start, end: successorOf(start) }, at);
  return definitionIfReadable(row?.value, name);
}

/**
 * Returns the rows that `--collection` selects if the collection is defined now or was defined `before`, and otherwise
 * undefined. `prefixOf` returns the encoded key prefix, without that of the collection.
 */
export async function definedRanges(
  { place, calls, before }: Pick<DefinedUndoOptions, 'place' | 'calls' | 'before'>,
  path: readonly string[],
  prefixOf: (encodings: Encodings) => Promise<Uint8Array | undefined>,
): Promise<RowRange[] | undefined> {
  const keys = keysAt(place, path);
  const [bytes] = await storedDefinitions(place, [path]);
  const definition =
    definitionIfReadable(bytes, keys.name) ??
    (await definitionAt(calls, keys, before).catch((error: unknown) => {
      if (hasCode(error, 'NOKV_DENIED')) return undefined;
      throw error;
    }));
  if (definition === undefined) return undefined;
  const prefix = await prefixOf(definition);
  if (prefix !== undefined) return [rangeOf(keys.rowKey(prefix))];
  const all = rangeOf(internalPrefixOf(keys.plainPrefix));
  // The entries precede the rows, and need not be read.
  return [{ ...all, start: keys.format.prefix }, rangeOf(keys.plainPrefix)];
}

/** The part of one pass that concerns defined collections. It expects the pages in key order. */
export class DefinedUndo {
  readonly #options: DefinedUndoOptions;
  /** The collections of the current page, by their plain prefix. */
  readonly #open = new Map<string, Collection>();
  /** The keys of the current page that lie in the plain collection of a defined name. */
  readonly #strays = new Set<Uint8Array>();
  readonly #parts = new Map<Uint8Array, { collection: Collection; kind: string }>();

  constructor(options: DefinedUndoOptions) {
    this.#options = options;
  }

  /** Prepares a page of changed rows of the default column family, and returns those that the undo has to consider. */
  async begin(pairs: readonly RowPair[]): Promise<RowPair[]> {
    this.#parts.clear();
    const kept: RowPair[] = [];
    const used = new Set<Collection>();
    for (const pair of pairs) {
      const found = classifyKey(pair.key);
      if (found === undefined) {
        kept.push(pair);
        continue;
      }
      const collection = await this.#collectionAt(found.path);
      used.add(collection);
      const { kind } = found;
      // Without a definition, the undo also deletes the leftovers of an unfinished import.
      const isUndone = kind === 'definition' || pair.first === undefined;
      if (kind !== 'row' && (collection.present !== undefined || !isUndone)) continue;
      this.#parts.set(pair.key, { collection, kind });
      kept.push(pair);
    }
    if (pairs.length > 0) await this.finish(used);
    await this.#findStrays(kept);
    return kept;
  }

  /** True if the key must be left alone, because the collection's definition does not fit its old row. */
  isRedefined(key: Uint8Array): boolean {
    return this.#strays.has(key) || this.#parts.get(key)?.collection.isRedefined === true;
  }

  /** Takes over the write of a key of the current page, or returns false if an ordinary write will do. */
  take(key: Uint8Array, wanted: FoundValue | undefined): boolean {
    const { collection, kind } = this.#parts.get(key) ?? {};
    if (collection === undefined) return false;
    if (this.#options.dryRun !== undefined && (kind !== 'row' || collection.dry?.isFull !== false)) return false;
    if (kind === 'row') {
      collection.changes.push({ key, value: wanted?.value, expiresAt: wanted?.expiresAt ?? 0 });
      return true;
    }
    if (kind !== 'definition') return false;
    collection.restored = definitionIfReadable(wanted?.value, collection.keys.name);
    return collection.restored !== undefined;
  }

  /** Writes the rows that it has taken from the current page. */
  async write(): Promise<void> {
    for (const { changes, present, writer } of this.#open.values()) {
      const some = changes.splice(0);
      await (present === undefined ? writer.bypass(some) : writer.write(some));
    }
  }

  /** Completes the collections, except for those that the current page continues. */
  async finish(continued?: ReadonlySet<Collection>): Promise<void> {
    for (const [id, collection] of this.#open) {
      if (continued?.has(collection) === true) continue;
      this.#open.delete(id);
      await collection.writer.finish();
      if (collection.restored !== undefined) await this.#restore(collection, collection.restored);
    }
  }

  async #restore({ keys, path }: Collection, definition: Definition): Promise<void> {
    const { calls, since, onRestored, onLeft } = this.#options;
    const [family, key] = [FAMILY_DEFAULT, keys.definitionKey];
    const operations = [putOf(family, key, encodeDefinition(withStaleIndexes(definition)))];
    const onEnd = (isApplied: boolean): void => {
      if (!isApplied) return onLeft(key, 'written-later');
      onRestored(false);
      this.#noteMark(path, definition);
    };
    const writer = new FixWriter(calls, since);
    await writer.add({ family, key, operations, onEnd });
    await writer.flush();
  }

  #noteMark(path: readonly string[], definition: Definition | undefined): void {
    const indexes = definition?.indexes.map(({ name }) => name) ?? [];
    if (definition === undefined || indexes.length > 0) this.#options.onMarked?.({ path, indexes });
  }

  /** A row that is put back into the plain collection of a defined name would make the next `define` fail. */
  async #findStrays(pairs: readonly RowPair[]): Promise<void> {
    this.#strays.clear();
    const plain = new Map<string, { path: readonly string[]; keys: Uint8Array[] }>();
    for (const { key, first } of pairs) {
      const split = first && !this.#parts.has(key) ? splitCollectionKey(key) : undefined;
      if (split === undefined) continue;
      const id = idOf(key.subarray(0, key.length - split.key.length));
      if (!plain.has(id)) plain.set(id, { path: split.names, keys: [] });
      plain.get(id)?.keys.push(key);
    }
    const collections = [...plain.values()];
    const paths = collections.map(({ path }) => path);
    for (const [i, bytes] of (await storedDefinitions(this.#options.place, paths)).entries()) {
      if (bytes !== undefined) for (const key of collections[i]?.keys ?? []) this.#strays.add(key);
    }
  }

  async #collectionAt(path: readonly string[]): Promise<Collection> {
    const id = JSON.stringify(path);
    const known = this.#open.get(id);
    if (known !== undefined) return known;
    const { place, dryRun } = this.#options;
    const bare = keysAt(place, path);
    const present = await bare.readableDefinition(bare.host.store);
    const keys = keysAt(place, path, present);
    const dry = dryRun && present && new DryRun(keys, present);
    const writer = new StoredWriter<StoredChange>(dry?.keys ?? keys, {
      ...(dryRun?.hasLaterWrites !== false && {
        areUnchanged: (changes) => this.#areUnchanged(changes),
      }),
      onEnd: (change, outcome) => {
        const isDoubtful = dry?.isFull === true && hasCode(outcome, 'NOKV_DUPLICATE');
        this.#end(change, isDoubtful ? 'written' : outcome);
      },
      onBypass: () => this.#noteMark(path, present),
    });
    const isRedefined = present !== undefined && !(await this.#fitsOldRows(keys, present));
    const collection = { path, keys, present, isRedefined, writer, dry, changes: [] };
    this.#open.set(id, collection);
    return collection;
  }

  async #fitsOldRows(keys: CollectionKeys, present: Definition): Promise<boolean> {
    const { calls, before } = this.#options;
    if (present.isAdopting || present.upgrading !== undefined) return false;
    const old = await definitionAt(calls, keys, before);
    if (old !== undefined) return !old.isAdopting && isSameEncodings(old, present) && isSameVersion(old, present);
    // An adoption has moved the plain rows. Deleting them here would lose them.
    return (await firstIn(calls, rangeOf(keys.plainPrefix), before)) === undefined;
  }

  /**
   * A version in a transaction would not show that an absent row has been put and deleted since, so the stores test the
   * keys.
   */
  async #areUnchanged(changes: readonly StoredChange[]): Promise<boolean[]> {
    const { calls, since } = this.#options;
    await calls.pace(changes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0));
    const results: boolean[] = [];
    const writer = new FixWriter(calls, since);
    for (const [i, { key }] of changes.entries()) {
      const onEnd = (isUnchanged: boolean): void => void (results[i] = isUnchanged);
      await writer.add({ family: FAMILY_DEFAULT, key, operations: [], onEnd });
    }
    await writer.flush();
    return results;
  }

  #end({ key, value }: StoredChange, outcome: Outcome): void {
    const { onRestored, onLeft } = this.#options;
    if (outcome === 'written') onRestored(value === undefined);
    else if (outcome === 'changed') onLeft(key, 'written-later');
    else onLeft(key, hasCode(outcome, 'NOKV_DUPLICATE') ? 'duplicate' : 'unindexable', outcome.message);
  }
}
