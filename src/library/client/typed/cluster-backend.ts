/** Connects the reads of the views (src/library/handles) to the cluster client. */

import { detach } from '../../../base/bytes/bytes.js';
import type { Backend } from '../../handles/backend.js';
import { ChunkSource } from '../../queries/chunk-source.js';
import { encodeCursor } from '../../queries/cursor.js';
import { SKIPPED } from '../../queries/row-source.js';
import type { Row } from '../cluster-scan.js';
import { type ByteScan, decodeRow, decodeTypedRow, DecodingScan } from './typed-scan.js';

export const CLUSTER_BACKEND: Backend<ByteScan> = {
  isAsync: true,
  decodeScan: (scan, format, isKeysOnly) => new DecodingScan(scan, format, isKeysOnly),
  async readPage(scan, format, plan) {
    const stored = await scan.take(plan.limit + 1).finally(() => scan.close());
    const last = stored.length > plan.limit ? stored[plan.limit - 1] : undefined;
    // The cursor comes first, because a custom decoder may modify the bytes that it is given.
    const cursor = last && encodeCursor(plan, last.key);
    // Without encodings, a keys-only row has an empty value, as in a scan of bytes.
    const hasNoValue = plan.scan.keysOnly === true && !format.isPlain;
    const rows = stored.slice(0, plan.limit).map((row) => decodeTypedRow(row, format, hasNoValue));
    return { rows, cursor };
  },
  listRows(scan, format, plan, maxRead) {
    const hasNoValue = plan.scan.keysOnly === true && !format.isPlain;
    // The cursor needs the stored key, which a custom decoder or the filter could modify.
    const sharesKeys = format.hasCustomKeys || format.hasByteKeys;
    return new ChunkSource(scan, plan, maxRead, (chunk) => (at) => {
      const row = chunk[at] as Row;
      if (plan.mayMatch?.(row.value, 0, row.value.length) === false) return SKIPPED;
      const own = sharesKeys ? { ...row, key: detach(row.key, 0, row.key.length) } : row;
      return decodeRow(own, format, hasNoValue);
    });
  },
};
