/** Directs an import with `--collection` through the index layer if the collection is defined. */
import { NokvError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import type { ImportOptions } from '../import.js';
import { openRowsToRead, type RowPlace } from '../rows/open-rows.js';
import type { RowStore } from '../rows/row-store.js';
import type { ViewFlags } from './app-view.js';
import { definedWriterOf, definitionChanged, warnIfDenied, withDefinition } from './definitions.js';
import { openRowCodec } from './open-view.js';

/** The layer writes more slowly than a batch does, so smaller batches keep the checkpoint close and Ctrl-C quick. */
const BATCH_BYTES = 64 * KIB;

/**
 * Like `withDefinition`, but it opens the target by itself and read-only. An import needs the encodings to check its input, and does that
 * before it creates or locks a database.
 */
export async function flagsOfImport<F extends RowPlace & ViewFlags>(flags: F): Promise<F> {
  if (flags.collection === undefined) return flags;
  // This refuses a bad name.
  await openRowCodec(flags);
  const store = await openRowsToRead(flags).catch((error: unknown) => {
    // The open for writing creates the workdir or explains what is wrong with it. `definedImportOptions` then looks again.
    if (flags.cluster === undefined && error instanceof NokvError) return undefined;
    throw error;
  });
  try {
    return store === undefined ? flags : await withDefinition(store, flags);
  } finally {
    await store?.close();
  }
}

/** `flags` come from `flagsOfImport`. @throws (rejects) NokvError NOKV_CHANGED if the collection has been defined since */
export async function definedImportOptions(
  store: RowStore,
  flags: ViewFlags,
  onWarning: (text: string) => void,
): Promise<Partial<ImportOptions>> {
  const writer = await definedWriterOf(store, flags);
  if (writer !== undefined) {
    return {
      writeRows: writer.writeRows.bind(writer),
      batchBytes: BATCH_BYTES,
      isHoldingHeads: false,
    };
  }
  const known = await withDefinition(store, flags);
  if (known.isDefined === true) throw definitionChanged(flags);
  warnIfDenied(known, onWarning);
  return {};
}
