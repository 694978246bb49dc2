/**
 * What the parts of this layer know about one defined collection: its host, its key prefixes, and its latest
 * definition.
 */

import { OWN_SYNC, stepOptionsOf } from '../../base/arguments/checks.js';
import type { Awaitable } from '../../base/awaitable.js';
import { copyBytes } from '../../base/bytes/bytes.js';
import { pooledBytes } from '../../base/bytes/pooled-bytes.js';
import { ConflictError, NokvError } from '../../base/errors.js';
import { KEY_BYTES_MAX } from '../../base/limits.js';
import { BYTE_ROWS } from '../encoding/call-options.js';
import { collectionPrefix } from '../encoding/collection-prefix.js';
import type { RowFormat } from '../encoding/row-format.js';
import {
  decodeDefinition,
  type Definition,
  definitionIfReadable,
  encodeDefinition,
  type Encodings,
  type IndexShape,
  idsOf,
  KEY_ENCODINGS,
  needsRowCheck,
  readableIdOf,
  type RowForm,
  type StoredIndex,
  VALUE_ENCODINGS,
} from './format/definition.js';
import { definitionKeyOf, ENTRIES_NAME, META_NAME, ROWS_NAME } from './format/layout.js';
import { isSameKey, otherKey, RowKey } from './format/row-key.js';
import { otherVersion, unfinishedUpgrade, versionOf } from './format/row-version.js';
import type { ByteReads, ByteTransaction, IndexHost, RunOptions } from './host.js';
import type { StandardSchema } from './standard-schema.js';
import type { SeenClaims } from './write/claim-filter.js';

/** A transaction of this layer may hold the calls of many callers, so it retries more often than the default. */
const RETRIES = 100;

/** A stored index, prepared for computing its entries. */
export interface LiveIndex extends StoredIndex {
  /** The generation of the definition, or 0. Only together with it does the id identify the entries. */
  readonly generation: number;
  /** True if the entries under this id are complete. */
  readonly isReadable: boolean;
  /** True if only the rows can show a duplicate (row-claims.ts). */
  readonly needsRowCheck: boolean;
  readonly paths: readonly (readonly string[])[];
  /** Bit `i` is set if the field at position `i` ignores case. */
  readonly foldedBits: number;
  /** The position of the field of `each`, or -1. */
  readonly eachAt: number;
  /** Ascends in the results of `indexesOf` and `maintainedOf`. */
  readonly rank: number;
  /** The key prefix of the entries. */
  readonly prefix: Uint8Array;
  /** The length of the key prefix of the rows, which an entry leaves out. */
  readonly rowPrefixLength: number;
  /** Adds the prefix to the encoded bounds of a range of entries. */
  readonly format: RowFormat;
}

/** What a writer must obey under one definition: the indexes to maintain, and the key of its rows if it has one. */
export type Maintained = readonly LiveIndex[] & { readonly key?: RowKey };

/** Returns bytes as a string, for use as the key of a map. */
export const idOf = (bytes: Uint8Array): string =>
  (Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes)).toString('latin1');

/** All that is needed to compute the rows and entries of a collection. The owner of a shared database knows no more. */
export class CollectionLayout {
  readonly name: string;
  readonly encodings: Encodings;
  /** The encodings, with the key and the version that this handle expects. */
  readonly form: RowForm;
  /** The prefix of the plain collection with the same name. */
  readonly plainPrefix: Uint8Array;
  readonly definitionKey: Uint8Array;
  /** The prefix and the encodings of the rows. */
  readonly format: RowFormat;
  /** Identifies the collection and its form, also to the owner of a shared database. */
  readonly description: string;
  /** The cache of row-claims.ts. It is freed when this handle reads another definition. */
  seenClaims: SeenClaims | undefined = undefined;
  /**
   * The number of indexes with `each` in the definition that this handle has read last. It is only a hint for the size
   * of a run.
   */
  arrayIndexes = 0;
  #definitionBytes: Uint8Array | undefined;
  #indexes: readonly LiveIndex[] = [];
  #maintained: Maintained = [];

  /**
   * `parent` is the key prefix of the collection that contains this one. @throws TypeError, RangeError for a bad name
   */
  constructor(parent: Uint8Array, name: string, { keyEncoding, valueEncoding, key, version }: RowForm) {
    this.name = name;
    this.encodings = { keyEncoding, valueEncoding };
    this.form = { keyEncoding, valueEncoding, key, version };
    this.plainPrefix = collectionPrefix(parent, name);
    // An owner of release 0.10.0 knows only the short description.
    const rest = key === undefined && version === undefined ? [] : [{ key, version }];
    this.description = JSON.stringify([idOf(parent), name, keyEncoding, valueEncoding, ...rest]);
    this.definitionKey = definitionKeyOf(this.plainPrefix);
    this.format = BYTE_ROWS.with(this.encodings, collectionPrefix(this.plainPrefix, ROWS_NAME));
  }

  /** The inverse of `description`. Returns undefined if the text is malformed. */
  static describedBy(description: string): CollectionLayout | undefined {
    try {
      const [parent, name, keyEncoding, valueEncoding, rest = {}] = JSON.parse(description) as unknown[];
      if (typeof parent !== 'string' || parent.length > KEY_BYTES_MAX) return undefined;
      if (!KEY_ENCODINGS.includes(keyEncoding) || !VALUE_ENCODINGS.includes(valueEncoding)) return undefined;
      const { key, version } = rest as RowForm;
      if (key !== undefined && ![key].flat().every((field) => typeof field === 'string')) return undefined;
      if (version !== undefined && !Number.isSafeInteger(version)) return undefined;
      const form = { keyEncoding, valueEncoding, key, version } as RowForm;
      const layout = new CollectionLayout(Buffer.from(parent, 'latin1'), name as string, form);
      return layout.description === description ? layout : undefined;
    } catch {
      return undefined;
    }
  }

  entriesPrefix(id: number): Uint8Array {
    return collectionPrefix(this.plainPrefix, `${ENTRIES_NAME}${id}`);
  }

  positionKey(id: number): Uint8Array {
    return Buffer.concat([collectionPrefix(this.plainPrefix, META_NAME), Buffer.from(`at${id}`)]);
  }

  /** Returns the stored key of a row. `own` is the encoded key without a prefix. */
  rowKey(own: Uint8Array): Uint8Array {
    return joined(this.format.prefix, own);
  }

  /** Returns the decoded key of a row as text, for errors. */
  shownKey(stored: Uint8Array): string {
    return this.format.nameOf(stored) ?? idOf(stored.subarray(this.format.prefix.length));
  }

  /** Decodes a stored definition, and checks that it still has the form of this handle. */
  definitionOf(bytes: Uint8Array | undefined): Definition {
    const what = `Cannot use collection "${this.name}"`;
    const details = { collection: this.name };
    if (bytes === undefined) {
      throw new NokvError('NOKV_NOT_FOUND', `${what}: its definition has been deleted`, {
        details,
        hint: 'Call define and index again',
      });
    }
    const definition = decodeDefinition(bytes, this.name);
    if (definition.version !== this.form.version) throw otherVersion(this.name, definition, versionOf(this.form));
    this.arrayIndexes = definition.indexes.filter(({ each }) => each !== undefined).length;
    // A handle without a key may outlive the addition of one. Its writes are then checked against the stored key.
    const { key } = this.form;
    if (key !== undefined && !isSameKey(key, definition.key)) throw otherKey(this.name, definition.key);
    const { keyEncoding, valueEncoding } = definition;
    if (keyEncoding === this.encodings.keyEncoding && valueEncoding === this.encodings.valueEncoding) return definition;
    throw new NokvError('NOKV_INVALID', `${what}: it is defined with other encodings`, {
      details: { keyEncoding, valueEncoding, ...details },
      hint: `Pass keyEncoding "${keyEncoding}" and valueEncoding "${valueEncoding}" to define`,
    });
  }

  /** Reads the definition, whatever its encodings. Returns undefined if it is absent or malformed. */
  async readableDefinition(reads: ByteReads): Promise<Definition | undefined> {
    return definitionIfReadable(await reads.get(this.definitionKey), this.name);
  }

  /** Returns the indexes of a stored definition. It decodes the definition only if its bytes have changed. */
  indexesOf(bytes: Uint8Array | undefined): readonly LiveIndex[] {
    const known = this.#definitionBytes;
    if (bytes !== undefined && known !== undefined && Buffer.compare(bytes, known) === 0) return this.#indexes;
    const definition = this.definitionOf(bytes);
    if (definition.isAdopting) throw unfinishedAdoption(this.name);
    if (definition.upgrading !== undefined) throw unfinishedUpgrade(this.name, definition);
    this.#indexes = definition.indexes.map((index, at) => this.#prepare(definition, index, index.id, at));
    let rank = 0;
    this.#maintained = definition.indexes.flatMap((index) =>
      idsOf(index).map((id) => this.#prepare(definition, index, id, rank++)),
    );
    if (definition.key !== undefined) Object.assign(this.#maintained, { key: new RowKey(this, definition.key) });
    this.seenClaims = undefined;
    this.#definitionBytes = bytes && new Uint8Array(bytes);
    return this.#indexes;
  }

  /** Like `indexesOf`, but lists an index once for each id under which writers must maintain it. */
  maintainedOf(bytes: Uint8Array | undefined): Maintained {
    this.indexesOf(bytes);
    return this.#maintained;
  }

  /** The result of `maintainedOf` for the definition that this handle has read last. */
  get lastMaintained(): Maintained {
    return this.#maintained;
  }

  #prepare({ generation = 0 }: Definition, index: StoredIndex, id: number, rank: number): LiveIndex {
    const { fields, ignoreCase = [], each } = index;
    const prefix = this.entriesPrefix(id);
    const paths = fields.map((field) => field.split('.'));
    return {
      ...index,
      id,
      generation,
      isReadable: readableIdOf(index) === id,
      needsRowCheck: needsRowCheck(index),
      paths,
      foldedBits: ignoreCase.reduce((bits, field) => bits | (1 << fields.indexOf(field)), 0),
      eachAt: each === undefined ? -1 : fields.indexOf(each),
      rank,
      prefix,
      rowPrefixLength: this.format.prefix.length,
      format: BYTE_ROWS.with({}, prefix),
    };
  }
}

/** A collection in a particular database. */
export class CollectionKeys extends CollectionLayout {
  readonly host: IndexHost;
  /** The schema that the writes of this handle must pass. It is not stored, so other handles may have another one. */
  readonly schema: StandardSchema | undefined;
  /** Derives the key of a row. Undefined if the collection had no key when this handle was created. */
  readonly ownKey: RowKey | undefined;
  /** The indexes that the `define` of this handle has declared, in their order. */
  declared: readonly IndexShape[] = [];

  /** @throws TypeError, RangeError for a bad name */
  constructor(host: IndexHost, name: string, form: RowForm, schema?: StandardSchema) {
    super(host.prefix, name, form);
    this.host = host;
    this.schema = schema;
    this.ownKey = form.key === undefined ? undefined : new RowKey(this, form.key);
  }

  /**
   * Reads one snapshot, so `fn` must not write. A region may refuse that snapshot after an outage of PD, when others
   * have served it. The read is then repeated in a transaction, which retries.
   */
  read<T>(fn: (transaction: ByteTransaction) => Awaitable<T>): Awaitable<T> {
    const result = this.host.store.view(fn);
    if (!(result instanceof Promise)) return result;
    return result.catch((error: unknown) => {
      if (!(error instanceof ConflictError)) throw error;
      return this.transaction(fn);
    });
  }

  /**
   * Runs a serializable transaction. Under snapshot isolation, a writer would not notice that the definition has
   * changed.
   */
  transaction<T>(fn: (transaction: ByteTransaction) => Awaitable<T>, options?: RunOptions): Promise<T> {
    const settings = { retries: RETRIES, ...options, isolation: 'serializable' } as const;
    const { store } = this.host;
    // The function of a program's transaction may call `define` or `index`.
    return store.strayWrites.exempt(() => store.transaction(fn, settings));
  }

  /** Returns the options for the steps of a call, which share the sync of `syncCommits` or of a later write. */
  stepOptions(durability = this.host.durability): RunOptions {
    return stepOptionsOf(this.host.isEmbedded ? durability : undefined);
  }

  /** Makes the steps durable that were committed with `stepOptions`. A cluster has synced each of them. */
  async syncCommits(): Promise<void> {
    if (this.host.isEmbedded) await this.transaction(() => undefined, OWN_SYNC);
  }

  /**
   * Replaces the definition durably by the result of `change`, which may run several times. Returns the new definition.
   */
  alter(change: (definition: Definition) => Definition): Promise<Definition> {
    return this.transaction(async (transaction) => {
      const before = this.definitionOf(await transaction.get(this.definitionKey));
      const after = change(before);
      if (after !== before) transaction.put(this.definitionKey, encodeDefinition(after));
      return after;
    }, OWN_SYNC);
  }
}

/** Returns `prefix` followed by the first `length` bytes of `rest`, in pooled memory. */
export function joined(prefix: Uint8Array, rest: Uint8Array, length = rest.length): Buffer {
  const whole = pooledBytes(prefix.length + length);
  whole.set(prefix);
  copyBytes(rest, 0, whole, prefix.length, length);
  return whole;
}

export function unfinishedAdoption(collection: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot use collection "${collection}": its adoption has not finished`, {
    details: { collection },
    hint: 'Call define with adopt: true to finish it',
  });
}
