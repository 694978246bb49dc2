/**
 * Imports the stored keys of defined collections, as an export of a whole database has them
 * (docs/internals/indexes.md).
 *
 * - If the target defines the collection, the rows go through the index layer. The entries and the definition of the
 *   source are skipped. Both sides must have the same version (source-versions.ts).
 * - Otherwise all keys are copied, and the definition is held back until every batch has succeeded. It is stored with
 *   its indexes marked for a rebuild. The mark is removed once a check has passed, because the source may be partial,
 *   salvaged or edited. For the same reason, it is not stored if a row contradicts its key.
 * - Until then, the target records the version of the copied rows (copied-version.ts), and takes no other version.
 * - A definition is not stored beside the target's plain rows of that name, because neither `collection` nor `define`
 *   could open them. A source that has such stray rows itself is copied as it is, because it may be the only copy of
 *   the collection.
 * - If neither side has the definition, no program can read the copied rows. The import then fails, unless the source
 *   is known to be a whole export (source-definitions.ts) or the user skips what is bad.
 */

import { hasCode, NokvError } from '../../base/errors.js';
import { splitCollectionKey } from '../../base/rows/collection-key.js';
import { isCollectionKey } from '../../library/encoding/collection-prefix.js';
import type { CollectionKeys } from '../../library/indexes/collection-keys.js';
import { olderReleaseOf } from '../../library/indexes/define-key.js';
import {
  decodeDefinition,
  type Definition,
  encodeDefinition,
  isSameEncodings,
  isSameShape,
  needsFormFormat,
  withStaleIndexes,
  withUnhealthyRebuilds,
} from '../../library/indexes/format/definition.js';
import { indexedValue } from '../../library/indexes/format/entries.js';
import { internalPrefixOf } from '../../library/indexes/format/layout.js';
import type { ByteTransaction } from '../../library/indexes/host.js';
import { check } from '../../library/indexes/maintenance/check.js';
import { hasRows, stepsOf } from '../../library/indexes/maintenance/steps.js';
import {
  copiedVersionKeyOf,
  decodeCopiedVersion,
  encodeCopiedVersion,
  isCopiedVersion,
  isSameState,
  type RowsVersion,
  shownVersion,
} from '../../library/indexes/tools/copied-version.js';
import { keysAt, storedDefinitions } from '../../library/indexes/tools/stored-definitions.js';
import { type StoredChange, StoredWriter } from '../../library/indexes/tools/stored-writer.js';
import { classifyKey, type DefinedKey, markCollection, type MarkedIndexes } from '../../library/indexes/tools/tools.js';
import { formatPath } from '../decoded-rows/collections.js';
import { definitionChanged } from '../decoded-rows/definitions.js';
import { fieldBytes, type ParsedRow } from '../json-lines/row-line.js';
import { SourceDefinitions } from './source-definitions.js';
import { SourceVersions } from './source-versions.js';

export interface DefinedImportOptions {
  /** Opens the target for the index layer. It is called only if the source has a collection. */
  readonly openPlace: () => Promise<object>;
  readonly source: string;
  readonly isSkippingBad: boolean;
  /** True if the source matches the checksum of an export. */
  readonly isExport?: boolean;
  /** The version of the rows of a collection for which the source states none. */
  readonly rowVersion?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Called for each row that an index or the encodings refuse. `problem` is a sentence. */
  readonly onLeftOut: (line: number, problem: string) => void;
  readonly onMarked: (marked: MarkedIndexes) => void;
  readonly onWarning: (text: string) => void;
}

/** A line of the source that belongs to a defined collection. */
export interface DefinedLine extends StoredChange {
  readonly value: Uint8Array;
  readonly line: number;
  readonly part: DefinedKey;
  readonly row: ParsedRow;
  /** The version that the source or the user states for this line. */
  readonly stated: RowsVersion | undefined;
}

interface Collection {
  readonly path: readonly string[];
  readonly keys: CollectionKeys;
  /** The definition that the target had at the first line of the collection. */
  readonly target: Definition | undefined;
  readonly writer: StoredWriter<DefinedLine>;
  source?: Definition;
  /** The version that the target has recorded for the copied rows. */
  copied: RowsVersion | undefined;
}

export class DefinedImport {
  /** The number of rows that have been left out. */
  leftOut = 0;
  /**
   * True once a row has been deferred or left out. A checkpoint beyond its line would make a resumed import lose that
   * row.
   */
  isBehind = false;
  /** The first pass over the source adds its lines here. */
  readonly definitions: SourceDefinitions;
  /** The import adds its lines here before it passes them to `lineOf`. */
  readonly versions: SourceVersions;
  readonly #options: DefinedImportOptions;
  readonly #collections = new Map<string, Collection>();
  /** The plain collections of the current batch. */
  readonly #plain = new Map<string, { readonly path: readonly string[]; readonly line: number }>();
  /** The paths of the plain collections that have rows in the source, as JSON. */
  readonly #plainInSource = new Set<string>();
  /** The prefix of the latest plain collection, which spares its other rows the parsing of their keys. */
  #plainPrefix: Buffer | undefined;
  #place: Promise<object> | undefined;

  constructor(options: DefinedImportOptions) {
    this.#options = options;
    this.definitions = new SourceDefinitions(options.source, options.rowVersion);
    this.versions = new SourceVersions(options.source, options.rowVersion);
  }

  /** Call it after a first pass that has written nothing. @throws (rejects) NokvError NOKV_INVALID */
  async checkAhead(): Promise<void> {
    const lacking = this.definitions.lacking.map(({ path }) => path);
    if (lacking.length === 0 || this.#mayLackDefinitions) return;
    const found = await storedDefinitions(await this.#openPlace(), lacking);
    const paths = lacking.filter((_, i) => found[i] === undefined);
    if (paths.length > 0) throw this.#cutOff(paths, 'Nothing was written');
  }

  /** Returns the line if it belongs to a defined collection. */
  lineOf(row: ParsedRow, line: number): DefinedLine | undefined {
    const { key, expiresAt } = row;
    if (typeof key === 'string' || !isCollectionKey(key)) return undefined;
    const known = this.#plainPrefix;
    if (known !== undefined && key.length >= known.length && known.compare(key, 0, known.length) === 0) {
      return undefined;
    }
    const part = classifyKey(key);
    if (part !== undefined) {
      return {
        key,
        value: fieldBytes(row.value),
        expiresAt,
        line,
        part,
        row,
        stated: this.versions.versionAt(part.path),
      };
    }
    const split = splitCollectionKey(key);
    if (split === undefined) return undefined;
    this.#plainPrefix = Buffer.from(key.subarray(0, key.length - split.key.length));
    this.#plainInSource.add(JSON.stringify(split.names));
    this.#plain.set(this.#plainPrefix.toString('latin1'), { path: split.names, line });
    return undefined;
  }

  /** Writes the lines of a batch that go through the layer, and returns the rows that the batch has to copy. */
  async write(lines: readonly DefinedLine[]): Promise<ParsedRow[]> {
    await this.#refuseStrays();
    const copied: ParsedRow[] = [];
    const layered = new Map<Collection, DefinedLine[]>();
    for (const line of lines) {
      const collection = await this.#collectionOf(line, true);
      const { kind } = line.part;
      const { path, target } = collection;
      if (kind === 'row' && target !== undefined) this.versions.mustFit(path, line.stated, target, line.line);
      if (kind === 'definition') {
        this.#hold(collection, line);
      } else if (collection.target === undefined) {
        await this.#admit(collection, line);
        // An export repeats the record of its source in a version line.
        if (!isCopiedVersion(line.part)) copied.push(line.row);
      } else if (kind === 'row' && this.#isDecodable(collection, line)) {
        if (!layered.has(collection)) layered.set(collection, []);
        layered.get(collection)?.push(line);
      }
    }
    for (const [{ writer }, some] of layered) {
      await writer.write(some);
      this.isBehind ||= writer.hasDeferred;
    }
    return copied;
  }

  /** Takes lines that an earlier run has imported, to find the definitions that it has held back. */
  async replay(lines: readonly DefinedLine[]): Promise<void> {
    for (const line of lines) {
      const collection = await this.#collectionOf(line, false);
      if (line.part.kind === 'definition') this.#hold(collection, line);
    }
  }

  /** Writes the deferred rows and the definitions. Call it when all batches have succeeded. */
  async finish(): Promise<void> {
    const withheld: string[] = [];
    const lacking: (readonly string[])[] = [];
    let refusal: NokvError | undefined;
    for (const collection of this.#collections.values()) {
      await collection.writer.finish();
      const misplaced = collection.target === undefined ? await this.#findMisplacedRows(collection) : undefined;
      if (collection.target !== undefined) this.#noteDifferences(collection, collection.target);
      else if (misplaced !== undefined) refusal ??= misplaced;
      else if (!(await this.#publish(collection))) withheld.push(formatPath(collection.path));
      const { keys, path, source } = collection;
      const stored = await keys.readableDefinition(keys.host.store);
      if (stored === undefined && source === undefined) lacking.push(path);
      const stale = (stored?.indexes ?? []).filter(({ state }) => state === 'stale').map(({ name }) => name);
      if (stale.length > 0) this.#options.onMarked({ path, indexes: stale });
    }
    if (refusal !== undefined) throw refusal;
    if (lacking.length > 0 && !this.#mayLackDefinitions) {
      throw this.#cutOff(lacking, 'The lines are imported, but no program can read those rows yet');
    }
    if (withheld.length === 0) return;
    const message = `Cannot import the definition of ${withheld.join(', ')}: a plain collection of the same name has rows`;
    throw new NokvError('NOKV_INVALID', message, {
      hint: 'Save and delete the plain rows, and import again',
      details: { source: this.#options.source },
    });
  }

  get #mayLackDefinitions(): boolean {
    return this.#options.isExport === true || this.#options.isSkippingBad || this.definitions.isWhole;
  }

  #cutOff(paths: readonly (readonly string[])[], state: string): NokvError {
    const { source } = this.#options;
    const collections = paths.map((path) => formatPath(path)).join(', ');
    const message = `Cannot import ${source}: it lacks the definition of ${collections}, so it may be cut off`;
    return new NokvError('NOKV_INVALID', message, {
      hint: `${state}. Import the whole export. For a key range whose definition you import later, give --skip-bad`,
      details: { source, collections },
    });
  }

  #openPlace(): Promise<object> {
    return (this.#place ??= this.#options.openPlace());
  }

  /** Rows in the plain collection of a defined name would be invisible, and would make the next `define` fail. */
  async #refuseStrays(): Promise<void> {
    const plain = [...this.#plain.values()];
    if (plain.length === 0) return;
    this.#plain.clear();
    const found = await storedDefinitions(
      await this.#openPlace(),
      plain.map(({ path }) => path),
    );
    const stray = plain.find((_, i) => found[i] !== undefined);
    if (stray === undefined) return;
    throw this.#refusal(stray.line, stray.path, 'is plain in the source, but defined in the target');
  }

  /**
   * With `isClaiming`, a collection without a definition gets the record of its version in the transaction that has
   * found none. From then on `define` refuses the collection, so no program can create an index that the copied
   * rows would bypass.
   */
  async #collectionOf(line: DefinedLine, isClaiming: boolean): Promise<Collection> {
    const { path, kind } = line.part;
    const id = JSON.stringify(path);
    const known = this.#collections.get(id);
    if (known !== undefined) return known;
    const place = await this.#openPlace();
    const bare = keysAt(place, path);
    const version = isClaiming && kind !== 'definition' ? (line.stated ?? {}) : undefined;
    const target = await bare.transaction(async (transaction) => {
      const found = await bare.readableDefinition(transaction);
      if (found !== undefined || !isClaiming) return found;
      // After an earlier run, the plain rows may be those of an unfinished adoption in the source, so `#publish`
      // decides.
      if (
        (await hasRows(transaction, bare.plainPrefix)) &&
        !(await hasRows(transaction, internalPrefixOf(bare.plainPrefix)))
      ) {
        throw this.#refusal(line.line, path, 'is defined in the source, but plain in the target');
      }
      if (version !== undefined) await this.#recordVersion(transaction, bare, path, version);
      return found;
    });
    const keys = keysAt(place, path, target);
    const writer = new StoredWriter<DefinedLine>(keys, {
      onEnd: (one, outcome) => {
        if (typeof outcome === 'object') this.#leaveOut(one.line, outcome.message);
      },
      onBypass: () => this.#options.onMarked({ path, indexes: target?.indexes.map(({ name }) => name) ?? [] }),
    });
    const collection = { path, keys, target, writer, copied: version };
    this.#collections.set(id, collection);
    return collection;
  }

  /** Refuses a line to copy if its version is not that of the other copied rows. */
  async #admit(collection: Collection, { stated = {} }: DefinedLine): Promise<void> {
    const { keys, path, copied } = collection;
    if (copied !== undefined && isSameState(copied, stated)) return;
    await keys.transaction(async (transaction) => {
      if ((await keys.readableDefinition(transaction)) !== undefined) {
        throw definitionChanged({ collection: [...path] });
      }
      await this.#recordVersion(transaction, keys, path, stated);
    });
    collection.copied = stated;
  }

  /** Records the version of the rows that the import is about to copy into a collection without a definition. */
  async #recordVersion(
    transaction: ByteTransaction,
    keys: CollectionKeys,
    path: readonly string[],
    version: RowsVersion,
  ): Promise<void> {
    const key = copiedVersionKeyOf(keys.plainPrefix);
    const recorded = decodeCopiedVersion(await transaction.get(key));
    if (recorded !== undefined) {
      if (!isSameState(recorded, version)) throw this.#otherVersion(path, version, recorded);
    } else if (!isSameState({}, version) && (await hasRows(transaction, keys.format.prefix))) {
      throw this.#otherVersion(path, version, undefined);
    } else {
      transaction.put(key, encodeCopiedVersion(version));
    }
  }

  /** Rows without a `recorded` version come from release 0.10.0 or an ingest, or have lost their definition. */
  #otherVersion(path: readonly string[], own: RowsVersion, recorded: RowsVersion | undefined): NokvError {
    const { source } = this.#options;
    const collection = formatPath(path);
    const theirs = `rows of ${recorded === undefined ? 'an unknown version' : shownVersion(recorded)}`;
    const problem = `it has ${shownVersion(own)} of the collection ${collection}, but the target has ${theirs} without a definition`;
    const step =
      recorded === undefined
        ? 'First give those rows their definition, as "A lost definition" in docs/operations/disasters.md describes'
        : 'First finish the import that has left those rows';
    return new NokvError('NOKV_INVALID', `Cannot import ${source}: ${problem}`, {
      hint: `${step}, or import into an empty database`,
      details: { source, collection },
    });
  }

  /**
   * Returns an error if a copied row contradicts the key in the definition of the source. Queries trust that key, so
   * `where` would return such a row for another tenant. No row is deleted, because the target may have had it before.
   */
  async #findMisplacedRows({ path, source: definition }: Collection): Promise<NokvError | undefined> {
    if (definition?.key === undefined) return undefined;
    const { source, signal } = this.#options;
    const { upgrading } = definition;
    // The key holds only for the rows that an upgrade has rewritten. The upgrade checks the others itself.
    if (upgrading !== undefined && upgrading.after === undefined) return undefined;
    const keys = keysAt(await this.#openPlace(), path, definition);
    const lte = upgrading?.after === undefined ? undefined : keys.rowKey(Buffer.from(upgrading.after, 'base64'));
    let first: NokvError | undefined;
    let rows = 0;
    for await (const step of stepsOf(keys.host, { prefix: keys.format.prefix, ...(lte && { lte }) }, { signal })) {
      for (const { key, value } of step) {
        const refusal = keys.ownKey?.refusalOf(key, indexedValue(keys, value));
        if (refusal !== undefined) rows++;
        first ??= refusal;
      }
    }
    if (first === undefined) return undefined;
    const collection = formatPath(path);
    const problem = first.message.replace(/^Cannot/, 'cannot') + (rows > 1 ? `, and ${rows - 1} more` : '');
    return new NokvError('NOKV_INVALID', `Cannot import the definition of ${collection}: ${problem}`, {
      hint:
        'The rows are imported, but no program can read them yet. Correct their values, and import with --restart. ' +
        'To change their keys or to leave them out, import the corrected file into an empty database',
      details: { ...first.details, source, collection, rows },
    });
  }

  #hold(collection: Collection, { value, line }: DefinedLine): void {
    const { keys, path, target } = collection;
    collection.source = decodeDefinition(value, keys.name);
    if (target !== undefined && !isSameEncodings(target, collection.source) && !this.#options.isSkippingBad) {
      throw this.#refusal(line, path, 'has other encodings in the target');
    }
  }

  /** The definition of the source follows its rows, so only the rows themselves can show other encodings in time. */
  #isDecodable({ keys: { format }, path }: Collection, { key, value, line }: DefinedLine): boolean {
    try {
      format.valueFrom(value, format.keyFrom(key));
      return true;
    } catch (error) {
      if (!hasCode(error, 'NOKV_ENCODING')) throw error;
      if (!this.#options.isSkippingBad) throw this.#refusal(line, path, 'has other encodings in the target');
      this.#leaveOut(line, (error as Error).message);
      return false;
    }
  }

  #leaveOut(line: number, problem: string): void {
    this.leftOut++;
    this.isBehind = true;
    this.#options.onLeftOut(line, problem);
  }

  #refusal(line: number, path: readonly string[], problem: string): NokvError {
    const { source } = this.#options;
    const message = `Cannot import line ${line} of ${source}: the collection ${formatPath(path)} ${problem}`;
    return new NokvError('NOKV_INVALID', message, {
      hint: 'Export that collection with --collection and its encodings, and import it with --collection',
      details: { source, line },
    });
  }

  #noteDifferences({ path, source }: Collection, target: Definition): void {
    for (const index of source?.indexes ?? []) {
      if (target.indexes.some((one) => one.name === index.name && isSameShape(one, index))) continue;
      this.#options.onWarning(
        `the collection ${formatPath(path)} keeps its own indexes, so the index "${index.name}" of the source is not imported`,
      );
    }
  }

  /** Stores the definition of the source. Returns false if plain rows prevent that. */
  async #publish({ keys: bare, path, source }: Collection): Promise<boolean> {
    const { signal, onWarning } = this.#options;
    const place = await this.#openPlace();
    if (source !== undefined && needsFormFormat(source) && !(await bare.host.allowsObjectRows())) {
      const [reason, step] = olderReleaseOf(bare.host);
      throw new NokvError('NOKV_FORMAT', `Cannot import the definition of ${formatPath(path)}: ${reason}`, {
        hint: `That release cannot read the collection. ${step}, and import again`,
        details: { source: this.#options.source, collection: formatPath(path) },
      });
    }
    const marked = source && encodeDefinition(withStaleIndexes(source));
    const isPlainToo = this.#plainInSource.has(JSON.stringify(path));
    const found = await bare.transaction(async (transaction) => {
      if ((await bare.readableDefinition(transaction)) !== undefined) return 'definition';
      if (source?.isAdopting === false && !isPlainToo && (await hasRows(transaction, bare.plainPrefix))) {
        return 'plain rows';
      }
      if (source === undefined || marked === undefined) return 'nothing';
      const recordKey = copiedVersionKeyOf(bare.plainPrefix);
      const recorded = decodeCopiedVersion(await transaction.get(recordKey));
      if (recorded !== undefined && !isSameState(recorded, source)) throw this.#otherVersion(path, source, recorded);
      if (recorded !== undefined) transaction.del(recordKey);
      transaction.put(bare.definitionKey, marked);
      return 'nothing';
    });
    if (found === 'plain rows') return false;
    if (source?.isAdopting === false && isPlainToo) {
      onWarning(
        `the source has stray rows in the collection ${formatPath(path)}, so define refuses it; "nokv index check" says how to reach them`,
      );
    }
    if (found === 'definition') {
      await markCollection(place, path);
    } else if (source === undefined) {
      if (!this.#mayLackDefinitions) return true;
      onWarning(
        `the source lacks the definition of the collection ${formatPath(path)}, so define refuses it until that is imported`,
      );
    } else if (source.indexes.length > 0) {
      const keys = keysAt(place, path, source);
      // Entries under an id that the definition does not know change it here, so that its indexes stay marked.
      await markCollection(place, path);
      const { indexes } = await check(keys, signal ? { signal } : {});
      const isSound = indexes.every(({ missing, extra }) => missing + extra === 0);
      // The check has not seen the previous entries of an unfinished rebuild.
      const checked = withUnhealthyRebuilds(source, () => true);
      if (isSound) await keys.alter((now) => (Buffer.from(marked ?? []).equals(encodeDefinition(now)) ? checked : now));
    }
    return true;
  }
}
