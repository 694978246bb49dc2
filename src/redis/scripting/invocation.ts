/**
 * One call of a script or a function by a client. On a cluster it takes many runs: each ends at a row that is not
 * fetched yet.
 */

import type { Script } from '../script.js';
import type { FunctionCall } from './functions/library.js';

export class Invocation {
  /** The runs so far, and their time. */
  runs = 0;
  spentMs = 0;
  /** How many commands and log lines earlier runs have reported. They are not reported twice. */
  reported = 0;
  /** The microseconds within the millisecond that TIME returns. They are the same in every run. */
  microseconds: number | undefined;

  constructor(public script: Script | FunctionCall) {}
}
