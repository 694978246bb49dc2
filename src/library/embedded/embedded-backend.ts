/** Connects the reads of the views (src/library/handles) to the engine. */

import type { Scan } from '../../engine/read/scan.js';
import type { Backend } from '../handles/backend.js';
import { encodeCursor } from '../queries/cursor.js';
import { DecodedScan, decodeRowsOf } from './row-cursors.js';
import { ScanSource, TestedRows } from './scan-source.js';

export const EMBEDDED_BACKEND: Backend<Scan> = {
  isAsync: false,
  decodeScan: (scan, format, isKeysOnly) => new DecodedScan(scan, format, isKeysOnly),
  readPage(scan, format, plan) {
    try {
      const rows = new DecodedScan(scan, format, plan.scan.keysOnly === true).take(plan.limit);
      const last = scan.lastKeyUnlessFinished();
      return { rows, cursor: last && encodeCursor(plan, last) };
    } finally {
      scan.close();
    }
  },
  listRows(scan, format, plan) {
    const { mayMatch } = plan;
    decodeRowsOf(scan, format, plan.scan.keysOnly === true, mayMatch && ((maker) => new TestedRows(maker, mayMatch)));
    return new ScanSource(scan, plan);
  },
};
