/**
 * A cursor for one sequential pass over a table, which needs only the block offsets of the index. A searchable index is
 * three times as large, and a compaction would hold one for each L0 run.
 */

import { unreachable } from '../../base/assert.js';
import type { BlockCache } from '../cache/block-cache.js';
import type { CachedTable } from '../cache/cached-table.js';
import type { BlockIndex } from './block-index.js';
import { TableCursor, type TableCursorOptions } from './table-cursor.js';
import type { TableFile } from './table-file.js';

const NOTHING_SHARED = (): void => undefined;

export class TablePass extends TableCursor {
  /** Made by TableReader.newPass. `blocks` needs no separators. */
  constructor(
    file: TableFile,
    blocks: BlockIndex,
    cache: BlockCache,
    cachedTable: CachedTable,
    seqBase: number,
    options: TableCursorOptions,
  ) {
    super(file, { blocks, release: NOTHING_SHARED }, cache, cachedTable, seqBase, options);
  }

  override seek(): never {
    return unreachable('table pass: it cannot seek');
  }

  override seekBefore(): never {
    return unreachable('table pass: it cannot seek');
  }

  override nextKey(): never {
    return unreachable('table pass: it cannot skip blocks');
  }
}
