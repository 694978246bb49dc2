/**
 * Chooses how an import with `--collection` writes: in plain batches, or in transactions for indexes, a merge or a dry
 * run.
 */

import { hasCode, NokvError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import type { ViewFlags } from '../decoded-rows/app-view.js';
import { definedWriterOf, definitionChanged, mustKnowIfDefined } from '../decoded-rows/definitions.js';
import { openRowCodec } from '../decoded-rows/open-view.js';
import { mustKnowEncodings, namesNothing, withEncodings } from '../decoded-rows/recorded-encodings.js';
import type { Allowance } from '../json-lines/import-format.js';
import type { RowMerger } from '../merge/row-merger.js';
import { openRowsInMemory, openRowsToRead, type RowPlace } from '../row-store/open-rows.js';
import { placeOf, type RowStore } from '../row-store/row-store.js';
import type { MergeFlags } from './import-input.js';
import type { ImportPreview } from './import-preview.js';
import type { ImportOptions } from './import.js';

/** The layer writes more slowly than a batch does, so smaller batches keep the checkpoint close and Ctrl-C quick. */
const BATCH_BYTES = 64 * KIB;

export interface CollectionImportFlags extends ViewFlags, MergeFlags {
  readonly 'dry-run'?: boolean | undefined;
  readonly 'skip-bad'?: boolean | undefined;
  readonly 'row-version'?: number | undefined;
  readonly replace?: boolean | undefined;
  readonly allow?: readonly Allowance[] | undefined;
}

export interface CollectionImport {
  readonly options: Partial<ImportOptions>;
  /** Only a dry run has this property. */
  readonly preview?: ImportPreview | undefined;
}

/**
 * Like `withEncodings`, but it opens the target by itself and read-only. An import needs the encodings to check its
 * input, and does that before it creates or locks a database.
 */
export async function flagsOfImport<F extends RowPlace & CollectionImportFlags>(given: F): Promise<F> {
  checkFlags(given);
  const flags = given['update-only'] === true ? { ...given, merge: true } : given;
  if (namesNothing(flags)) return flags;
  // This refuses a bad name.
  await openRowCodec(flags);
  const store = await openRowsToRead(flags).catch((error: unknown) => {
    // The open for writing creates the workdir or explains what is wrong with it. `openCollectionImport` then looks
    // again.
    if (flags.cluster === undefined && error instanceof NokvError) return undefined;
    throw error;
  });
  try {
    const known = store === undefined ? flags : await withEncodings(store, flags);
    await mustKnowEncodings(store, known, 'import', 'rows');
    mustKnowIfDefined(known, 'import');
    return known;
  } finally {
    await store?.close();
  }
}

function checkFlags(flags: CollectionImportFlags): void {
  const isMerge = flags.merge === true || flags['update-only'] === true;
  if (flags.replace === true && isMerge) {
    throw new NokvError('NOKV_INVALID', 'Cannot use --replace: a merge keeps the stored fields', {
      hint: 'Omit --replace, or --merge and --update-only',
    });
  }
  if (flags['update-only'] === true && flags.allow?.includes('new-rows') === true) {
    throw new NokvError('NOKV_INVALID', 'Cannot use --allow new-rows: --update-only creates no row', {
      hint: 'Give --merge instead of --update-only',
    });
  }
  if (flags.deep === true && !isMerge) {
    throw new NokvError('NOKV_INVALID', 'Cannot use --deep: it applies only to a merge', {
      hint: 'Give --merge or --update-only too',
    });
  }
  const flag = (['merge', 'update-only', 'dry-run'] as const).find((name) => flags[name] === true);
  if (flag === undefined) return;
  if (flags.collection === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot use --${flag}: it applies only to a collection`, {
      hint: 'Give --collection NAME',
    });
  }
  if ((flags['column-family'] ?? 'default') !== 'default') {
    throw new NokvError('NOKV_INVALID', `Cannot use --${flag}: it applies only to the default column family`, {
      hint: 'Omit --column-family',
    });
  }
}

/**
 * Opens the target of a dry run read-only. An empty database in memory stands in for one that the import would create.
 */
export async function openRowsToPreview(
  place: RowPlace & { readonly 'among-files': boolean },
  onWarning: (text: string) => void,
): Promise<RowStore> {
  try {
    return await openRowsToRead(place);
  } catch (error) {
    if (place.cluster !== undefined || !hasCode(error, 'NOKV_NOT_FOUND')) throw error;
    const store = await openRowsInMemory(place, place['among-files']);
    onWarning(`there is no database in ${place.workdir}, so all rows are new`);
    return store;
  }
}

/**
 * `flags` come from `flagsOfImport`. @throws (rejects) NokvError NOKV_CHANGED if the collection has been defined since
 */
export async function openCollectionImport(
  store: RowStore,
  flags: CollectionImportFlags,
  merger: RowMerger | undefined,
  onWarning: (text: string) => void,
): Promise<CollectionImport> {
  const defined = await definedWriterOf(store, flags);
  const isDefined = defined !== undefined;
  if (!isDefined) {
    const known = namesNothing(flags) ? flags : await withEncodings(store, flags);
    if (known.isDefined === true) throw definitionChanged(flags);
    mustKnowIfDefined(known, 'import');
    if (flags.merge !== true && flags['dry-run'] !== true) return { options: {} };
  }
  const [{ ImportWriter }, { ImportPreview }, { keysAt }] = await Promise.all([
    import('./import-writer.js'),
    import('./import-preview.js'),
    import('../../library/indexes/tools/stored-definitions.js'),
  ]);
  const keys = defined?.keys ?? keysAt(await placeOf(store), flags.collection ?? []);
  const preview = flags['dry-run'] === true ? await ImportPreview.open(keys, isDefined, onWarning) : undefined;
  const writer = new ImportWriter(preview?.keys ?? keys, {
    isDefined,
    merger,
    isUpdateOnly: flags['update-only'] === true,
    createsRows: merger === undefined || flags.allow?.includes('new-rows') === true,
    onWritten: preview?.count,
  });
  const options = {
    writeRows: writer.writeRows.bind(writer),
    batchBytes: BATCH_BYTES,
    isHoldingHeads: false,
    isImported: merger?.includes.bind(merger),
    isDryRun: preview !== undefined,
  };
  return { options, preview };
}
