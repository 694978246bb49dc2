/**
 * CLIENT PAUSE: holds back all commands, or only the writes, of all clients for a while. A session calls `holds` before
 * each command, keeps the command if it must wait, and resumes when it is notified that the pause has ended.
 */

import type { Clock, Timer } from '../../base/env.js';
import type { TableEntry } from '../command-table.js';
import type { CommandSpec } from '../command.js';
import { setLongTimer } from '../long-timer.js';
import type { Transaction } from './transaction.js';

export type PauseMode = 'none' | 'write' | 'all';
type Entry = TableEntry;

export class ClientPause {
  mode: PauseMode = 'none';
  readonly #clock: Clock;
  readonly #onOver: () => void;
  /** Monotonic milliseconds at which it is over. */
  #endMs = 0;
  #timer: Timer | undefined = undefined;

  /** `onOver` is called after every pause, with mode `none`. */
  constructor(clock: Clock, onOver: () => void) {
    this.#clock = clock;
    this.#onOver = onOver;
  }

  /** Starts a pause. If one is already active, the stricter mode and the later end apply. */
  begin(mode: 'write' | 'all', ms: number): void {
    const endMs = this.#clock.monotonicMs() + ms;
    if (this.mode !== 'all') this.mode = mode;
    if (this.#timer !== undefined && endMs <= this.#endMs) return;
    this.#endMs = endMs;
    this.#timer?.cancel();
    this.#timer = setLongTimer(this.#clock, ms, () => this.end());
  }

  /** Ends the pause, if there is one. */
  end(): void {
    if (this.mode === 'none') return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.mode = 'none';
    this.#onOver();
  }

  /** True if this command must wait. CLIENT UNPAUSE never waits. */
  holds(entry: Entry | undefined, args: readonly Buffer[], transaction: Transaction<CommandSpec>): boolean {
    if (this.mode === 'none' || entry === undefined) return false;
    if (this.mode === 'all') return !isUnpause(entry, args);
    return entry.isPausedAsWrite || (entry.name === 'exec' && transaction.queued.some(isWriting));
  }
}

function isWriting({ entry }: { readonly entry: Entry }): boolean {
  return entry.isPausedAsWrite;
}

function isUnpause(entry: Entry, args: readonly Buffer[]): boolean {
  return entry.name === 'client' && args[1]?.toString('latin1', 0, 8).toUpperCase() === 'UNPAUSE';
}
