/** Builds the checks of an import from its flags, and the merger that the checks share with the writer. */

import type { RowCodec } from '../decoded-rows/app-view.js';
import { openRowCodec } from '../decoded-rows/open-view.js';
import type { ColumnType } from '../json-lines/import-format.js';
import type { RowMerger } from '../merge/row-merger.js';
import type { RowStore } from '../row-store/row-store.js';
import type { CollectionImportFlags } from './collection-import.js';
import { BAD_LINE_FIX, ImportCheck, type RowJudge } from './import-check.js';
import { type ImportInput, shownKey } from './import-input.js';
import type { ImportOptions } from './import.js';
import type { RowCheck } from './row-check.js';
import { SourceVersions } from './source-versions.js';
import type { DefinedImport } from './stored-key-import.js';

export interface CheckedSource {
  readonly name: string;
  readonly input: ImportInput;
  /** Opens the source once more, at its first byte. A pipe does not have this function. */
  readonly reopen: (() => Promise<ImportInput>) | undefined;
  /** True if the source matches the checksum of an export. */
  readonly isExport: boolean;
  readonly signal: AbortSignal;
  readonly nowMs: () => number;
}

export interface ImportChecks {
  readonly options: Pick<Partial<ImportOptions>, 'parse' | 'check' | 'checkAhead'>;
  /** Only a merge has this property. */
  readonly merger?: RowMerger | undefined;
}

interface Comparison {
  readonly rows: RowCheck;
  readonly merger: RowMerger | undefined;
  readonly types: ReadonlyMap<string, ColumnType>;
}

/**
 * Also gives the columns of `source.input` their types, so call it before a line is read. `flags` come from
 * `flagsOfImport`. @throws (rejects) as `storedTypeOf`
 */
export async function openImportChecks(
  store: RowStore,
  flags: CollectionImportFlags,
  source: CheckedSource,
  defined?: DefinedImport,
): Promise<ImportChecks> {
  const { name, input, reopen } = source;
  const allowsRepeatedKeys = flags.allow?.includes('repeated-keys') === true;
  // The lines of an export without encodings are whole stored rows, which have no fields to compare.
  const hasFields =
    input.format !== undefined || flags.merge === true || (flags['value-encoding'] ?? 'bytes') !== 'bytes';
  if (!hasFields && (source.isExport || (allowsRepeatedKeys && defined === undefined))) return { options: {} };
  const codec = await openRowCodec(flags);
  const comparison = hasFields ? await openComparison(store, flags, codec, source) : undefined;
  // A cell that does not fit the type of the stored rows is an invalid line.
  const typeFix = comparison?.types.size
    ? '. To give a column another type than that of the stored rows, give --column-type'
    : '';
  const checkOf = ({ options, table }: ImportInput, isAhead: boolean): ImportCheck => {
    const isFirstPass = isAhead || reopen === undefined;
    const judge: RowJudge | undefined = comparison && ((rows, seen) => comparison.rows.judge(rows, seen, isFirstPass));
    const { collection, rowVersion: version, upgrading } = flags;
    const versions = new SourceVersions(name, flags['row-version']);
    return new ImportCheck({
      source: name,
      parse: options.parse,
      onLine: (row, reader) => {
        if (collection !== undefined) versions.addTo(collection, { version, upgrading }, row, reader);
        if (isFirstPass) defined?.definitions.add(row, reader);
      },
      judge,
      allowsRepeatedKeys,
      skipsRepeats: !isFirstPass,
      badLineFix: isAhead && table !== undefined && flags['skip-bad'] !== true ? BAD_LINE_FIX + typeFix : undefined,
      isAhead: isAhead || flags['dry-run'] === true,
      showKey: (key) => shownKey(codec, key),
      nowMs: source.nowMs,
    });
  };
  const check = checkOf(input, false);
  const options: ImportChecks['options'] = {
    parse: check.parse,
    check: (text, linesDone) => check.passed(text, linesDone),
    checkAhead:
      reopen &&
      (async (textOf, linesDone) => {
        const again = await reopen();
        try {
          again.table?.setTypes(comparison?.types ?? new Map());
          for await (const _ of checkOf(again, true).passed(textOf(again.lines), linesDone)) {
            source.signal.throwIfAborted();
          }
          await defined?.checkAhead();
        } finally {
          await again.close();
        }
      }),
  };
  return { options, merger: comparison?.merger };
}

async function openComparison(
  store: RowStore,
  flags: CollectionImportFlags,
  codec: RowCodec,
  { input, signal }: CheckedSource,
): Promise<Comparison> {
  const [{ StoredShape }, { storedTypeOf }, { RowCheck }, { RowMerger }, { RowFields }] = await Promise.all([
    import('../decoded-rows/stored-shape.js'),
    import('../decoded-rows/column-types.js'),
    import('./row-check.js'),
    import('../merge/row-merger.js'),
    import('../decoded-rows/row-fields.js'),
  ]);
  const layer = flags.isDefined === true ? await import('../decoded-rows/index-rows.js') : undefined;
  const indexes = (await (await layer?.openCollection(store, flags.collection ?? []))?.indexes()) ?? [];
  const [isDeep, isUpdateOnly] = [flags.merge === true && flags.deep !== false, flags['update-only'] === true];
  const { header = [], keyFields = [] } = input.fields ?? {};
  const shape = new StoredShape(store, flags, signal);
  await shape.readMore();
  const types = new Map<string, ColumnType>();
  for (const use of input.table?.untyped ?? []) {
    const type = await storedTypeOf(shape, use, { indexes, isDeep, isUpdateOnly });
    if (type !== undefined) types.set(use.name, type);
  }
  input.table?.setTypes(types);
  const merger =
    flags.merge === true
      ? new RowMerger(new RowFields(flags['value-encoding']), {
          isDeep,
          keyFields,
          omitsBlankElements: header.length > 0,
          containerAt: (path) => {
            const found = shape.value.at(path)?.types;
            return (['arrays', 'objects'] as const).find((type) => found?.has(type));
          },
        })
      : undefined;
  const rows = new RowCheck(store, shape, {
    flags,
    codec,
    indexes,
    allowed: flags.allow ?? [],
    merger,
    isDeep,
    isUpdateOnly,
    isReplacing: flags.replace === true,
    isSkippingBad: flags['skip-bad'] === true,
    header,
    keyFields,
    inferred: new Set(types.keys()),
  });
  return { rows, merger, types };
}
