/**
 * What the driver and its processes agree on. A *life* is one process, from its start to its end, and has a number.
 *
 *   account:N        a balance
 *   transfers:LIFE   the number of transfers that the life has committed
 *   count:LIFE       a counter that only this life increments
 *   total            a counter that all lives increment and watch
 *   share:LIFE       the life's part of that total
 *   checkpoint:LIFE  the number of calls to the defined collection that the life had started before this put
 *   filler:N         rows that cause flushes and compactions
 *
 * Each life is also a writer of a defined collection (src/tools/sim/scenarios/members/defined-rounds.ts).
 */

import { Prng } from '../../../src/base/prng.js';
import type { Durability } from '../../../src/index.js';

export const ACCOUNTS = 20;
export const OPENING_BALANCE = 1000;

export const OPTIONS = {
  multiProcess: true,
  keyEncoding: 'utf8',
  valueEncoding: 'json',
  memtableBytes: 2 ** 20,
  cacheBytes: 2 ** 20,
} as const;

/** The kinds of writes that a row counts. */
export const KINDS = ['transfers', 'count', 'share'] as const;
export type Kind = (typeof KINDS)[number] | 'defined';

/** The last value of `total` that a watch has delivered, and the token of that change. */
export interface Position {
  value: number;
  token: string | undefined;
}

/**
 * A life rewrites its journal before it starts a write, and after each result. One small write to a file is atomic
 * under SIGKILL.
 */
export interface Journal {
  readonly started: Record<Kind, number>;
  readonly acknowledged: Record<Kind, number>;
  readonly watch: Position;
}

export interface Plan {
  readonly library: string;
  readonly workdir: string;
  readonly journalPath: string;
  readonly seed: number;
  readonly life: number;
  readonly rate: number;
  /** Undefined for the default of the library. */
  readonly durability: Durability | undefined;
  /** Where the watch of the life's predecessor has ended. */
  readonly watch: Position;
}

/**
 * `run` ends the pause after `open` or `rest`. `rest` finishes the open writes. `reopen` closes the database, and opens
 * it again.
 */
export type Command =
  | { readonly name: 'run' | 'rest' | 'reopen' | 'report' | 'close' }
  | { readonly name: 'read'; readonly key: string };

export interface Status {
  /** The longest wait for an increment since the last report. */
  readonly pauseMs: number;
  /**
   * The number of this life's last acknowledged increment of its own counter, and the value that its watch has reached.
   */
  readonly count: number;
  readonly watched: number;
  /** The result of `read`. */
  readonly value: number;
}

/** Returns the transfer with this number in a life, so that the driver can compute the final balances. */
export function transferOf(seed: number, life: number, number: number): { from: number; to: number; amount: number } {
  const random = new Prng((seed + life * 1_000_003 + number) >>> 0);
  const from = random.below(ACCOUNTS);
  return {
    from,
    to: (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS,
    amount: 1 + random.below(99),
  };
}
