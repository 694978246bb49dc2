/** Implements `estimate`, which approximates the size of a range without reading rows. */
import { ClosedError } from '../base/errors.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { Db as EngineDb } from '../engine/db.js';
import { estimateRange, type RangeEstimate } from '../engine/read/range-estimate.js';
import { familyOf, NAMES, rangeOf } from '../engine/requests.js';
import { storedRange } from '../encoding/call-options.js';

/** `format` encodes the bounds of the range. @throws TypeError, RangeError, ClosedError */
export function estimate(db: EngineDb, format: RowFormat, given: object = {}): RangeEstimate {
  const state = db.parts.state();
  if (state === undefined) throw new ClosedError('estimate');
  const range = storedRange(format, given);
  return estimateRange(state, rangeOf(familyOf(range, NAMES.range), range));
}
