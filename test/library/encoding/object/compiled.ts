/** Makes the decoder of `object` compile the shapes of a row. */

import { decodeObject } from '../../../../src/library/encoding/object/decode.js';
import { LITERAL_USES, OBJECT_COMPILER } from '../../../../src/library/encoding/object/shape-list.js';
import { TRACE_USES } from '../../../../src/library/encoding/shaped/compiler.js';

/** A longer row would take too much time. */
const ROW_BYTES_MAX = 600;

export function compileShapesOf(row: Uint8Array, stage: 'literals' | 'traces'): void {
  if (row.length > ROW_BYTES_MAX) return;
  for (let i = 0; i < LITERAL_USES + (stage === 'traces' ? TRACE_USES : 0) + 2; i++) {
    OBJECT_COMPILER.refill();
    decodeObject(row);
  }
}
