/**
 * Tells the user of a data command about the rows that its flags hide: the collections that an encoding leaves out, and
 * a collection whose name may be misspelt. A search that fails, for example for lack of permission, never fails the
 * command.
 */

import { NokvError } from '../../base/errors.js';
import { COLLECTIONS_MARK } from '../../base/rows/collection-key.js';
import type { FamilyName } from '../../engine/options.js';
import type { ShownRange, ViewFlags } from './app-view.js';
import {
  type CollectionPath,
  collectionPathOf,
  collectionsIn,
  comparePaths,
  firstRows,
  formatPath,
  isOpenEnded,
  prefixOfPath,
  type ScanSource,
} from './collections.js';
import { sampleOr } from './encoding-sample.js';
import { isPlain, isRedisView } from './open-view.js';

/** A note names at most this many collections. */
const NAMED_MAX = 20;

interface Found {
  /** At most NAMED_MAX collections. */
  readonly paths: readonly CollectionPath[];
  readonly hasMore: boolean;
  /** True if the range of the collections also has other keys. */
  readonly hasStrays: boolean;
}

/** What an export lacks. */
export interface Omissions {
  /** The object of a sentence, such as "the collection users". */
  readonly what: string;
  /** The fields for --json. */
  readonly fields: { readonly omitted_collections?: readonly CollectionPath[] };
}

/**
 * Returns the notes for a command that reads `range`. `hasRows` is true if the command has seen a row of its
 * collection.
 */
export async function collectionNotes(
  source: ScanSource,
  flags: ViewFlags,
  range: ShownRange,
  hasRows: boolean,
): Promise<string[]> {
  const { collection = [] } = flags;
  const { columnFamily = 'default' } = range;
  try {
    if (collection.length > 0) {
      return hasRows || flags.isDefined === true ? [] : await ifEmpty(source, collection, columnFamily);
    }
    if (isPlain(flags) || !isOpenEnded(range)) return [];
    const omitted = described(await find(source, [], columnFamily));
    if (omitted === '') return [];
    if (flags.record !== undefined) return [`the result leaves out ${omitted}; give --collection NAME to read one`];
    return [`an encoding leaves out ${omitted}; give --collection, or no encodings for all rows`];
  } catch (error) {
    if (error instanceof NokvError) return [];
    throw error;
  }
}

/** The end of a listing, and the note that names the collections behind it. */
export interface HiddenCollections {
  readonly bound: { readonly lt: Uint8Array };
  readonly note: string;
}

/**
 * Keeps the stored keys of collections, which include index entries, out of a scan or count. Returns undefined if
 * `range` does not run into any collection, or if the range or an explicit key encoding of bytes asks for their keys.
 * `advice` says how to select a collection.
 */
export async function hideCollections(
  source: ScanSource,
  flags: ViewFlags,
  range: ShownRange,
  advice = 'Give --collection NAME to read a collection, or --key-encoding bytes --value-encoding bytes for all stored keys',
): Promise<HiddenCollections | undefined> {
  const asksForStoredKeys = flags['key-encoding'] === 'bytes' && flags.record === undefined;
  if (asksForStoredKeys || !isPlain(flags) || isRedisView(flags) || !isOpenEnded(range)) return undefined;
  const found = await sampleOr<Found | undefined>(undefined, find(source, [], range.columnFamily ?? 'default'));
  if (found === undefined || found.paths.length === 0) return undefined;
  return {
    bound: { lt: COLLECTIONS_MARK },
    note: `the result leaves out ${described(found)}. ${advice}`,
  };
}

/** Finds the collections that a user could expect in the export of `range`, but that its flags leave out. */
export async function exportOmissions(
  source: ScanSource,
  flags: ViewFlags,
  range: ShownRange,
): Promise<Omissions | undefined> {
  if (isPlain(flags) || !isOpenEnded(range)) return undefined;
  try {
    const found = await find(source, flags.collection ?? [], range.columnFamily ?? 'default');
    const what = described(found);
    return what === '' ? undefined : { what, fields: { omitted_collections: found.paths } };
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    const kind = flags.collection === undefined ? 'collections' : 'nested collections';
    return { what: `any ${kind}, which cannot be listed (${error.code})`, fields: {} };
  }
}

async function ifEmpty(source: ScanSource, path: CollectionPath, columnFamily: FamilyName): Promise<string[]> {
  const rows = await firstRows(source, { prefix: prefixOfPath(path), columnFamily, limit: 1 });
  if (rows.length > 0) return [];
  return [`the collection ${formatPath(path)} has no rows; "nokv collections" lists those that have`];
}

async function find(source: ScanSource, parent: CollectionPath, columnFamily: FamilyName): Promise<Found> {
  const paths: CollectionPath[] = [];
  let [hasMore, hasStrays] = [false, false];
  for await (const stored of collectionsIn(source, parent, columnFamily)) {
    hasStrays ||= stored === undefined;
    const path = stored && collectionPathOf(stored);
    if (path === undefined || [parent, ...paths].some((seen) => comparePaths(seen, path) === 0)) continue;
    hasMore = paths.length === NAMED_MAX;
    if (hasMore) break;
    paths.push(path);
  }
  return { paths: paths.sort(comparePaths), hasMore, hasStrays };
}

/** Returns the object of a sentence, or '' if nothing was found. */
function described({ paths, hasMore, hasStrays }: Found): string {
  const names = paths.map(formatPath).join(', ');
  const more = hasMore ? ' and more, which "nokv collections" lists' : '';
  return [
    ...(paths.length > 0 ? [`the collection${paths.length > 1 ? 's' : ''} ${names}${more}`] : []),
    ...(hasStrays ? ['rows outside collections whose keys begin with \\xff\\xff'] : []),
  ].join(', and ');
}
