/** Implements `estimate` for an embedded database. */

import { familyOf } from '../../base/arguments/families.js';
import { NAMES } from '../../base/arguments/option-names.js';
import { ClosedError } from '../../base/errors.js';
import type { Db as EngineDb } from '../../engine/db.js';
import { estimateRange, type RangeEstimate } from '../../engine/estimate/range-estimate.js';
import { rangeOf } from '../../engine/requests.js';

/** Approximates the size of a range of stored keys without reading rows. @throws TypeError, RangeError, ClosedError */
export function estimate(db: EngineDb, range: object = {}): RangeEstimate {
  db.parts.core.member?.catchUp();
  const state = db.parts.state();
  if (state === undefined) throw new ClosedError('estimate');
  return estimateRange(state, rangeOf(familyOf(range, NAMES.range), range));
}
