/** Remembers, for the status of a store, why its leaders could not send their Raft snapshots. */

import type { Peer } from '../peer.js';

/** A failure is forgotten after this long, unless the leader still tries to send the snapshot. */
const KEPT_TICKS = 50;

export interface SendFailure {
  readonly leader: Peer;
  readonly toStore: number;
  readonly problem: string;
  ticks: number;
}

export class SendFailures {
  readonly #failures = new Map<string, SendFailure>();

  get all(): Iterable<SendFailure> {
    return this.#failures.values();
  }

  record(leader: Peer, toStore: number, problem: string): void {
    this.#failures.set(keyOf(leader, toStore), { leader, toStore, problem, ticks: 0 });
  }

  /** Returns the reason of the last failure, or ''. */
  problemOf(leader: Peer, toStore: number): string {
    return this.#failures.get(keyOf(leader, toStore))?.problem ?? '';
  }

  /** Keeps a failure for longer, because the next attempt has not got anywhere yet. */
  renew(leader: Peer, toStore: number): void {
    const failure = this.#failures.get(keyOf(leader, toStore));
    if (failure !== undefined) failure.ticks = 0;
  }

  clear(leader: Peer, toStore: number): void {
    this.#failures.delete(keyOf(leader, toStore));
  }

  tick(): void {
    for (const [key, failure] of this.#failures) {
      if (++failure.ticks > KEPT_TICKS) this.#failures.delete(key);
    }
  }
}

const keyOf = ({ regionId }: Peer, toStore: number): string => `${regionId} ${toStore}`;
