/**
 * Writes stored rows of one defined collection, as an undo or an import finds them, and maintains the indexes.
 *
 * The rows arrive in key order, so a row may need a unique value that a later row has yet to give up, and rows may
 * exchange their values. A row that is refused as a duplicate is therefore deferred. `finish` writes the deferred rows
 * in groups that can succeed together.
 */

import { hasCode, type NokvError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import { mayBeTooLarge } from '../cluster/collection-write-queue.js';
import { CollectionKeys, idOf } from '../collection-keys.js';
import { encodeDefinition, withStaleIndexes } from '../format/definition.js';
import { indexedValue } from '../format/entries.js';
import { mustKeepVersion } from '../format/row-version.js';
import type { ByteTransaction } from '../host.js';
import { IndexedRowWriter } from '../write/row-writer.js';
import { fixedExpiry, plainWrite, type Write } from '../write/writes.js';
import { groupsOf } from './claim-groups.js';

/** The limits of one transaction. A single row or group may exceed them. */
const STEP_CALLS = 200;
const STEP_BYTES = MIB;
/** The memory for deferred rows. While it is used up, a duplicate is refused at once. */
const DEFERRED_BYTES_MAX = 64 * MIB;
const BYTES_PER_DEFERRED = 512;

export interface StoredChange {
  readonly key: Uint8Array;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  /** The wall time at which the row expires, or 0. */
  readonly expiresAt: number;
}

/**
 * An error says why an index or the key of the definition has refused the row.
 * `changed` means that the row has failed the test of `areUnchanged`.
 */
export type Outcome = 'written' | 'changed' | Error;

export interface StoredWriterOptions<C> {
  /**
   * Tests a precondition of each row. The transaction has read the rows by then, so its commit proves that the result
   * still holds.
   */
  readonly areUnchanged?: (changes: readonly C[]) => Promise<readonly boolean[]>;
  /** Called once for each change, unless a later change of the same row replaces it. */
  readonly onEnd: (change: C, outcome: Outcome) => void;
  /** Called when rows have bypassed the indexes of a definition, which are then marked for a rebuild. */
  readonly onBypass: () => void;
}

type Group<C> = readonly C[];
type Apply<C> = (transaction: ByteTransaction, groups: readonly Group<C>[]) => Promise<readonly (Error | undefined)[]>;

export class StoredWriter<C extends StoredChange> {
  readonly #keys: CollectionKeys;
  readonly #options: StoredWriterOptions<C>;
  readonly #deferred = new Map<string, C>();
  #deferredBytes = 0;

  constructor(keys: CollectionKeys, options: StoredWriterOptions<C>) {
    this.#keys = keys;
    this.#options = options;
  }

  get hasDeferred(): boolean {
    return this.#deferred.size > 0;
  }

  /** Writes the changes in order, each atomically with its entries. */
  async write(changes: readonly C[]): Promise<void> {
    await this.#inSteps(
      changes.map((change) => [change]),
      (change, outcome) => {
        const id = idOf(change.key);
        const replaced = this.#deferred.get(id);
        if (replaced !== undefined) this.#deferredBytes -= bytesOf([replaced]);
        this.#deferred.delete(id);
        if (!hasCode(outcome, 'NOKV_DUPLICATE') || this.#deferredBytes >= DEFERRED_BYTES_MAX) {
          return this.#options.onEnd(change, outcome);
        }
        // A view would keep the whole page or chunk of its source in memory.
        const [key, value] = [Buffer.from(change.key), change.value && Buffer.from(change.value)];
        this.#deferred.set(id, { ...change, key, value });
        this.#deferredBytes += bytesOf([change]);
      },
    );
  }

  /** Writes the deferred rows, or reports them as duplicates. */
  async finish(): Promise<void> {
    const deferred = [...this.#deferred.values()];
    if (deferred.length === 0) return;
    this.#deferred.clear();
    this.#deferredBytes = 0;
    await this.#inSteps(await groupsOf(this.#keys, deferred), this.#options.onEnd);
  }

  /**
   * Writes the changes without entries. If the collection has a definition, each transaction also marks its indexes for
   * a rebuild, so no crash can separate the rows from the mark.
   */
  async bypass(changes: readonly C[], onEnd = this.#options.onEnd): Promise<void> {
    const keys = this.#keys;
    let isMarked = false;
    const apply: Apply<C> = async (transaction, groups) => {
      const definition = await keys.readableDefinition(transaction);
      if (definition !== undefined) mustKeepVersion(keys, definition);
      isMarked = definition !== undefined && definition.indexes.length > 0;
      if (definition !== undefined && isMarked) {
        transaction.put(keys.definitionKey, encodeDefinition(withStaleIndexes(definition)));
      }
      // The collection may have been defined since this writer was created, so `keys` may lack the encodings.
      const layout = definition?.key === undefined ? undefined : new CollectionKeys(keys.host, keys.name, definition);
      return groups.map(([change]) => {
        if (change === undefined) return undefined;
        const { key, value, expiresAt } = change;
        const refusal = value && layout?.ownKey?.refusalOf(key, indexedValue(layout, value));
        if (value === undefined) transaction.del(key);
        else if (refusal === undefined) transaction.put(key, value, fixedExpiry(expiresAt));
        return refusal;
      });
    };
    for (const step of stepsOfGroups(changes.map((change) => [change]))) {
      await this.#commit(step, apply, onEnd);
      if (isMarked) this.#options.onBypass();
    }
  }

  async #inSteps(groups: readonly Group<C>[], onEnd: StoredWriterOptions<C>['onEnd']): Promise<void> {
    const apply: Apply<C> = async (transaction, step) =>
      new IndexedRowWriter(this.#keys, transaction).apply(
        step.map((group) => group.map(writeOf)),
        step.length > 1,
      );
    for (const step of stepsOfGroups(groups)) {
      try {
        await this.#commit(step, apply, onEnd);
      } catch (error) {
        if (!mayBeTooLarge(error) || isAboutDefinition(error as NokvError)) throw error;
        const half = step.length >> 1;
        if (half === 0) await this.bypass(step[0] as Group<C>, onEnd);
        else for (const part of [step.slice(0, half), step.slice(half)]) await this.#inSteps(part, onEnd);
      }
    }
  }

  /** Applies the unchanged rows of the groups in one transaction, and reports all outcomes after its commit. */
  async #commit(groups: readonly Group<C>[], apply: Apply<C>, onEnd: StoredWriterOptions<C>['onEnd']): Promise<void> {
    const outcomes = await this.#keys.transaction(async (transaction) => {
      const changed = await this.#changedAmong(groups.flat(), transaction);
      const kept = groups.map((group) => group.filter((change) => !changed.has(change)));
      const refusals = await apply(transaction, kept);
      return groups.flatMap((group, i) =>
        group.map((one): [C, Outcome] => [one, changed.has(one) ? 'changed' : (refusals[i] ?? 'written')]),
      );
    });
    for (const [change, outcome] of outcomes) onEnd(change, outcome);
  }

  async #changedAmong(changes: readonly C[], transaction: ByteTransaction): Promise<Set<C>> {
    const { areUnchanged } = this.#options;
    if (areUnchanged === undefined) return new Set();
    await transaction.getMany(changes.map(({ key }) => key));
    const results = await areUnchanged(changes);
    return new Set(changes.filter((_, i) => results[i] !== true));
  }
}

const isAboutDefinition = ({ details }: NokvError): boolean => 'collection' in details && !('index' in details);

function writeOf({ key, value, expiresAt }: StoredChange): Write {
  return { ...plainWrite(Buffer.from(key), value), expiry: fixedExpiry(expiresAt) };
}

const bytesOf = (group: Group<StoredChange>): number =>
  group.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0) + BYTES_PER_DEFERRED, 0);

function* stepsOfGroups<C extends StoredChange>(groups: readonly Group<C>[]): Generator<Group<C>[]> {
  let step: Group<C>[] = [];
  let bytes = 0;
  for (const group of groups) {
    const size = bytesOf(group);
    if (step.length === STEP_CALLS || (step.length > 0 && bytes + size > STEP_BYTES)) {
      yield step;
      [step, bytes] = [[], 0];
    }
    step.push(group);
    bytes += size;
  }
  if (step.length > 0) yield step;
}
