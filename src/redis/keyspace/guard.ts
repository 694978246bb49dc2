/**
 * What a command closure knows of a caller that may not do everything. Scripts check each of their commands against it.
 */

import type { Denial } from '../protocol/denial.js';
import type { NamedCommand } from './events.js';

/** The part of `Rights` that a closure uses. */
export interface ScriptRights {
  readonly encoded: Buffer;
  denialOf(command: NamedCommand, args: readonly Buffer[]): Denial | undefined;
}

export interface Guard<R extends ScriptRights = ScriptRights> {
  readonly rights: R;
  /**
   * Reports a command that a script was denied. It throws where the denial cannot be logged, so that the gateway runs
   * the script.
   */
  onScriptDenied(denial: Denial): void;
}
