/** The wire format of the calls that ingest tables and large values (docs/internals/formats/rpc.md). */

import { bytes, int, list, u8, variant, type Variants } from '../../../base/bytes/schema.js';
import type { BulkCall, PieceResult } from './ingest.js';
import { CALL_ASSEMBLE, CALL_INGEST, CALL_PIECE, RESULT_PIECE } from './tags.js';

export const BULK_CALLS: Variants<BulkCall, 'kind'> = {
  ingest: variant(CALL_INGEST, { family: u8, first: bytes, last: bytes, table: bytes }),
  piece: variant(CALL_PIECE, { key: bytes, bytes }),
  assemble: variant(CALL_ASSEMBLE, { family: u8, key: bytes, expiresAt: int, pieces: list(int) }),
};

export const BULK_RESULTS: Variants<PieceResult, 'kind'> = {
  piece: variant(RESULT_PIECE, { version: int }),
};
