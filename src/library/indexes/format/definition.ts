/**
 * The stored definition of a collection: one JSON row with its encodings and indexes. docs/internals/indexes.md has the
 * format.
 */

import { hasCode, NokvError } from '../../../base/errors.js';
import type { EncodingName } from '../../encoding/encoding.js';
import type { IndexState } from '../types.js';
import { faultOfKind, type IndexKind, isOrdinary, isSameKind, KIND_OPTIONS } from './index-kinds.js';

export const DEFINITION_FORMAT = 1;
/** The format while any index is not ordinary. */
const KINDS_FORMAT = 2;
/** The format of a collection with the encoding `object`, a key or a version. Release 0.10.0 refuses it. */
const FORM_FORMAT = 3;
/** All properties that a definition and an index may have from format 2 on. */
const PROPERTIES = [
  ...'format keyEncoding valueEncoding generation nextId indexes garbage failedIds isAdopting'.split(' '),
  ...'key version upgrading'.split(' '),
];
const INDEX_PROPERTIES = [...'name fields unique id state previousId healthyRebuildId'.split(' '), ...KIND_OPTIONS];
export const KEY_ENCODINGS: readonly unknown[] = ['bytes', 'utf8', 'ordered', 'json', 'msgpack'];
export const VALUE_ENCODINGS: readonly unknown[] = ['json', 'msgpack', 'object'];
const STATES: readonly unknown[] = ['building', 'ready', 'rebuilding', 'stale'];

export interface Encodings {
  readonly keyEncoding: EncodingName;
  readonly valueEncoding: 'json' | 'msgpack' | 'object';
}

/** The form of the rows of a collection, on which a handle and the stored definition must agree. */
export interface RowForm extends Encodings {
  /** The path of the field that is the key of a row, or the paths of the fields whose values form a tuple key. */
  readonly key?: string | readonly string[] | undefined;
  /** The version of the rows. Absent for 1. */
  readonly version?: number | undefined;
}

export const needsFormFormat = ({ valueEncoding, key, version }: RowForm): boolean =>
  valueEncoding === 'object' || key !== undefined || version !== undefined;

/** Stands in for the encodings of a collection in calls that decode no row. Their code is always loaded. */
export const NO_ENCODINGS: Encodings = { keyEncoding: 'bytes', valueEncoding: 'json' };

export interface IndexShape extends IndexKind {
  readonly name: string;
  readonly fields: readonly string[];
  readonly unique: boolean;
}

export interface StoredIndex extends IndexShape {
  /** Names the nested collection of the entries. A rebuild takes a new id, and no id is used twice. */
  readonly id: number;
  readonly state: IndexState;
  /**
   * The id that the index had before its unfinished rebuild. Writers maintain those entries too, because the new ones
   * can neither serve reads nor refuse a duplicate of a row that the backfill has not reached.
   */
  readonly previousId?: number | undefined;
  /**
   * Equals `id` if this rebuild began from a healthy index, so that the entries of `previousId` are complete. It is no
   * boolean, because a definition that 0.7.0 has marked and rebuilt keeps this field beside a new id, which voids it.
   */
  readonly healthyRebuildId?: number | undefined;
}

export interface Definition extends RowForm {
  readonly format: number;
  /**
   * A random number that tells this definition from a dropped one, whose index ids it uses again. Definitions that
   * 0.7.0 has created lack it.
   */
  readonly generation?: number | undefined;
  readonly nextId: number;
  readonly indexes: readonly StoredIndex[];
  /** The ids whose entries have yet to be deleted. */
  readonly garbage: readonly number[];
  /** The ids of the latest new indexes that have been dropped because a row stopped their backfill. */
  readonly failedIds?: readonly number[] | undefined;
  /** True while the rows of the plain collection are being moved. */
  readonly isAdopting: boolean;
  /** Present while only some of the rows have `version`. */
  readonly upgrading?: Upgrading | undefined;
}

/** The position of an unfinished upgrade. */
export interface Upgrading {
  /** The version of the rows that no step has rewritten. */
  readonly from: number;
  /** The number of rewritten rows. */
  readonly rows: number;
  /** The key of the last rewritten row in Base64, without the prefix of the rows. */
  readonly after?: string | undefined;
  /**
   * The positions of the unfinished upgrades that this one has taken over, newest first. A row after `after` has the
   * version of the first of them that has reached it, or else `from`.
   */
  readonly earlier?: readonly EarlierUpgrade[] | undefined;
}

export interface EarlierUpgrade {
  readonly version: number;
  /** The key of the last row that got this version, encoded like `Upgrading.after`. */
  readonly last: string;
}

/** Chooses the oldest format that can hold the encoding and the indexes, whatever `definition.format` says. */
export function encodeDefinition(definition: Definition): Uint8Array {
  const hasForm = needsFormFormat(definition);
  if (!hasForm && definition.indexes.every(isOrdinary)) {
    return Buffer.from(JSON.stringify({ ...definition, format: DEFINITION_FORMAT }));
  }
  // Format 1 may have carried unknown properties, which would make format 2 unreadable.
  const indexes = definition.indexes.map((index) => only(INDEX_PROPERTIES, index));
  const format = hasForm ? FORM_FORMAT : KINDS_FORMAT;
  return Buffer.from(JSON.stringify({ ...only(PROPERTIES, definition), format, indexes }));
}

const only = (names: readonly string[], object: object): object =>
  Object.fromEntries(Object.entries(object).filter(([name]) => names.includes(name)));

const hasOnly = (names: readonly string[], object: object): boolean =>
  Object.keys(object).every((name) => names.includes(name));

/** `collection` is the name for errors. @throws NokvError NOKV_FORMAT, NOKV_CORRUPTION */
export function decodeDefinition(bytes: Uint8Array, collection: string): Definition {
  const found = parsed(bytes);
  if (found !== undefined && isWellFormed(found) && fitsItsFormat(found)) return found;
  const details = { collection };
  const what = `Cannot read the definition of collection "${collection}"`;
  // Whatever this release does not understand from format 2 on may come from a newer one, and proves no corruption.
  if (typeof found?.format === 'number' && found.format !== DEFINITION_FORMAT) {
    throw new NokvError('NOKV_FORMAT', `${what}: it has an unknown format`, {
      details: { format: found.format, ...details },
      hint: 'Use the release of nokv that defined this collection, or a newer one',
    });
  }
  throw new NokvError('NOKV_CORRUPTION', `${what}: it is malformed`, {
    details,
    hint: 'A raw write has changed the definition; restore it from a backup',
  });
}

/**
 * Like `decodeDefinition`, but takes a malformed definition for an absent one, because a command may be about to
 * replace it.
 */
export function definitionIfReadable(bytes: Uint8Array | undefined, collection: string): Definition | undefined {
  try {
    return bytes && decodeDefinition(bytes, collection);
  } catch (error) {
    if (hasCode(error, 'NOKV_CORRUPTION')) return undefined;
    throw error;
  }
}

function parsed(bytes: Uint8Array): Partial<Definition> | undefined {
  try {
    return (JSON.parse(Buffer.from(bytes).toString()) as Partial<Definition> | null) ?? undefined;
  } catch {
    return undefined;
  }
}

function fitsItsFormat(definition: Definition): boolean {
  const { format, indexes } = definition;
  const hasForm = needsFormFormat(definition);
  if (format === DEFINITION_FORMAT) return !hasForm && indexes.every(isOrdinary);
  return (
    format === (hasForm ? FORM_FORMAT : KINDS_FORMAT) &&
    hasOnly(PROPERTIES, definition) &&
    indexes.every((index) => hasOnly(INDEX_PROPERTIES, index) && faultOfKind(index) === undefined)
  );
}

function isWellFormed(found: Partial<Definition>): found is Definition {
  return (
    KEY_ENCODINGS.includes(found.keyEncoding) &&
    VALUE_ENCODINGS.includes(found.valueEncoding) &&
    Number.isInteger(found.generation ?? 0) &&
    Number.isInteger(found.nextId) &&
    hasValidVersion(found) &&
    isListOf(found.garbage, Number.isInteger) &&
    isListOf(found.failedIds ?? [], Number.isInteger) &&
    isListOf(found.indexes, (index) => isIndex(index ?? {}))
  );
}

function hasValidVersion({ version, upgrading }: Partial<Definition>): boolean {
  if (version === undefined) return upgrading === undefined;
  if (!Number.isSafeInteger(version) || version < 2) return false;
  if (upgrading === undefined) return true;
  const { from = 0, rows, after = '', earlier = [] } = Object(upgrading) as Partial<Upgrading>;
  const isEarlier = (item: unknown): boolean => {
    const { version: reached = 0, last } = Object(item) as Partial<EarlierUpgrade>;
    return Number.isSafeInteger(reached) && reached > from && reached < version && typeof last === 'string';
  };
  return (
    [from, rows].every(Number.isSafeInteger) &&
    from >= 1 &&
    from < version &&
    typeof after === 'string' &&
    isListOf(earlier, isEarlier)
  );
}

function isIndex({ name, id, previousId = 0, fields, unique, state }: Partial<StoredIndex>): boolean {
  return (
    typeof name === 'string' &&
    [id, previousId].every(Number.isInteger) &&
    isListOf(fields, (field) => typeof field === 'string') &&
    typeof unique === 'boolean' &&
    STATES.includes(state)
  );
}

const isListOf = (list: unknown, isItem: (item: unknown) => boolean): boolean =>
  Array.isArray(list) && list.every(isItem);

export function isSameShape(a: IndexShape, b: IndexShape): boolean {
  return (
    a.unique === b.unique &&
    a.fields.length === b.fields.length &&
    a.fields.every((field, i) => field === b.fields[i]) &&
    isSameKind(a, b)
  );
}

export const isSameEncodings = (a: Encodings, b: Encodings): boolean =>
  a.keyEncoding === b.keyEncoding && a.valueEncoding === b.valueEncoding;

export const withStaleIndexes = (
  definition: Definition,
  isSelected: (index: StoredIndex) => boolean = () => true,
): Definition => ({
  ...definition,
  indexes: definition.indexes.map((index): StoredIndex => (isSelected(index) ? { ...index, state: 'stale' } : index)),
});

/** Returns the ids under which an index has entries. */
export const idsOf = ({ id, previousId }: StoredIndex): number[] =>
  previousId === undefined ? [id] : [id, previousId];

/** Returns the id of the entries that are known to be complete, or undefined if the index cannot be read. */
export function readableIdOf({ state, id, previousId, healthyRebuildId }: StoredIndex): number | undefined {
  if (state === 'ready') return id;
  return state === 'rebuilding' && healthyRebuildId === id ? previousId : undefined;
}

/**
 * True for a unique index whose entries may be missing or wrong. A `building` index promises nothing yet: a duplicate
 * drops it.
 */
export const needsRowCheck = (index: StoredIndex): boolean =>
  index.unique && index.state !== 'building' && readableIdOf(index) === undefined;

/** Stops the reads of the previous entries of the selected indexes. */
export const withUnhealthyRebuilds = (
  definition: Definition,
  isSelected: (index: StoredIndex) => boolean,
): Definition => ({
  ...definition,
  indexes: definition.indexes.map((index) => (isSelected(index) ? { ...index, healthyRebuildId: undefined } : index)),
});

export const isBackfilling = ({ state }: StoredIndex): boolean => state === 'building' || state === 'rebuilding';
