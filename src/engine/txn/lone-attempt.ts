/** How `modify` offers a cheap stand-in for its first transaction (api/lone-transaction.ts) to the retry loop of an embedded database. */
import type { Oracle } from './oracle.js';
import type { Reservation } from './reservation.js';
import type { Transaction } from './transaction.js';

export interface LoneAttempt {
  /** Returns the stand-in, or undefined if the database is busy, so that the attempt needs a real transaction. */
  begin(oracle: Oracle, reservation: Reservation): Transaction | undefined;
  /** Begins the real transaction in place of the stand-in. It does nothing unless the stand-in is open. */
  promote(): void;
}

/** The key of the `LoneAttempt` in the options of a transaction. As a symbol, it passes the checks of option names. */
export const LONE = Symbol('lone attempt');

export interface LoneOptions {
  readonly [LONE]?: LoneAttempt | undefined;
}
