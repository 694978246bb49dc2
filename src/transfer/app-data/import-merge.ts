/**
 * Builds the parts of `import --merge` from its flags: the merger, the report of its effects, and the check of
 * --update-only.
 */

import { readableKey } from '../../base/text/escaped-text.js';
import { decodeUtf8 } from '../../encoding/utf8.js';
import type { RowStore } from '../rows/row-store.js';
import type { RowCodec, ViewFlags } from './app-view.js';
import { prefixOfRows } from './collections.js';
import type { ImportInput, MergeFlags } from './import-input.js';
import { KnownColumns } from './known-columns.js';
import { MergeReport } from './merge-report.js';
import { openRowCodec } from './open-view.js';
import { RowFields } from './row-fields.js';
import { RowMerger } from './row-merger.js';

/** The number of characters of a key that a warning shows. */
const SHOWN_KEY_LENGTH = 60;

export interface ImportMerge {
  readonly merger: RowMerger;
  readonly report: MergeReport;
  /** Only an import with --update-only has this property. */
  readonly columns: KnownColumns | undefined;
}

/** `flags` come from `flagsOfImport`. */
export async function openImportMerge(
  store: RowStore,
  flags: ViewFlags & MergeFlags & { readonly 'dry-run'?: boolean | undefined },
  { fields }: ImportInput,
): Promise<ImportMerge> {
  const [isDeep, isUpdateOnly] = [flags.deep === true, flags['update-only'] === true];
  const { header = [], keyFields = [] } = fields ?? {};
  const [format, codec] = [new RowFields(flags['value-encoding']), await openRowCodec(flags)];
  return {
    // A plain --merge has always written its rows unverified.
    merger: new RowMerger(format, {
      isDeep,
      isVerified: isDeep || isUpdateOnly,
      ignored: isUpdateOnly ? keyFields : [],
    }),
    report: new MergeReport({
      isDryRun: flags['dry-run'] === true,
      isDeep,
      areColumnsKnown: isUpdateOnly,
      hasCells: header.length > 0,
      keyFields,
      showKey: (key) => shownKey(codec, key),
    }),
    columns: isUpdateOnly
      ? new KnownColumns(store, format, { prefix: prefixOfRows(flags), isDeep, header, keyFields })
      : undefined,
  };
}

function shownKey(codec: RowCodec, stored: Uint8Array): string {
  const { key } = codec.shownRow({ key: stored, value: stored, expiresAt: 0 }, true);
  const text = codec.isKeyJson === true ? decodeUtf8(key) : readableKey(key);
  return text.length > SHOWN_KEY_LENGTH ? `${text.slice(0, SHOWN_KEY_LENGTH)}...` : text;
}
