/**
 * Checks how long managed transactions wait (docs/internals/waiting.md#how-long-a-transaction-waits). The programs
 * share a healthy database of any form. They pause at random times, as in a garbage collection, and they create and
 * drop indexes while their transactions run.
 */

import type { Clock } from '../../../base/env.js';
import type { Prng } from '../../../base/prng.js';
import type { DefinedCollection } from '../../../library/types/database.js';
import { pick } from '../pick.js';
import { Violation } from '../violation.js';

const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
/**
 * The bound on a wait counts this many more rivals, for the commits that pass during the transaction's own attempts and
 * backoffs.
 */
const EXTRA_RIVALS = 5;
const COMMITS_PER_LOOP = 2;
const UNRELATED = 12;
const UNRELATED_MS = 200;
/** A retry may wait for a change of the definition, and that change for the attempts that are running. */
const RETRY_WAIT_MS_MAX = 3 * UNRELATED_MS;

export interface WaitingProgram {
  readonly db: { define(name: string, encodings: typeof ENCODINGS): Promise<unknown> };
  readonly clock: Pick<Clock, 'sleep'>;
  /** Blocks the program's event loop. */
  pause(ms: number): void;
}

/** A clock that no pause stops. */
export interface Observer {
  nowMs(): number;
  sleep(ms: number): Promise<void>;
}

interface Player extends WaitingProgram {
  readonly rows: DefinedCollection<string, { n: number }>;
  pausedUntilMs: number;
  /** The commits of all programs on the hot row, without those that have happened while this program was paused. */
  commitsSeen: number;
}

/** Plays one random history. @throws (rejects) Violation */
export async function checkWaits(programs: readonly WaitingProgram[], observer: Observer, random: Prng): Promise<void> {
  const players: Player[] = [];
  for (const program of programs) {
    const rows = (await program.db.define('waiting', ENCODINGS)) as Player['rows'];
    players.push({ rows, pausedUntilMs: 0, commitsSeen: 0, ...program });
  }
  const history = new History(players, observer, random);
  await history.shareHotRow();
  await history.writeUnrelatedRows();
}

const times = <T>(length: number, run: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, i) => run(i)));

class History {
  readonly #players: readonly Player[];
  readonly #observer: Observer;
  readonly #random: Prng;
  /** The total length of all pauses so far. */
  #pausedMs = 0;
  #hasIndex = false;

  constructor(players: readonly Player[], observer: Observer, random: Prng) {
    this.#players = players;
    this.#observer = observer;
    this.#random = random;
  }

  /**
   * Loops increment one row until each has had its commits. No call may be overtaken by more than two rounds of its
   * rivals.
   */
  async shareHotRow(): Promise<void> {
    const [players, random] = [this.#players, this.#random];
    const loops = players.map((player) => ({ player, count: pick(random, 2, 12, 20) }));
    let unserved = loops.reduce((sum, { count }) => sum + count, 0);
    const running = loops.map(({ player, count }) =>
      times(count, async () => {
        const bound = 2 * players.length * (count + EXTRA_RIVALS);
        for (let commits = 1; unserved > 0; commits++) {
          await this.#incrementHotRow(player, bound);
          if (commits === COMMITS_PER_LOOP) unserved--;
        }
      }),
    );
    // Only now are all functions of a program running at once. Later, most of its transactions are waiting.
    for (const player of players) if (random.chance(1, 2)) this.#pause(player);
    await Promise.all([...running, this.#pauseSometimes(30), this.#changeIndex(random.below(60))]);
  }

  async #incrementHotRow(player: Player, bound: number): Promise<void> {
    const before = player.commitsSeen;
    await player.rows.transaction(async (txn) => {
      const n = (await txn.get('hot'))?.n ?? 0;
      await player.clock.sleep(2 + this.#random.below(3));
      txn.put('hot', { n: n + 1 });
    });
    const overtaken = player.commitsSeen - before;
    if (overtaken > bound) {
      throw new Violation('progress', `a transaction waits for ${overtaken} commits, not ${bound}`);
    }
    const nowMs = this.#observer.nowMs();
    for (const other of this.#players) if (other.pausedUntilMs <= nowMs) other.commitsSeen++;
  }

  /**
   * Slow transactions each write a row of their own. A change of the indexes makes them retry, but they must not wait
   * for each other.
   */
  async writeUnrelatedRows(): Promise<void> {
    const random = this.#random;
    const player = pick(random, ...this.#players);
    const changeIndexes = async (): Promise<void> => {
      for (let left = 1 + random.below(2); left > 0; left--) await this.#changeIndex(random.below(UNRELATED_MS));
    };
    await Promise.all([
      times(UNRELATED, (i) => this.#writeOwnRow(player, `own ${i}`)),
      changeIndexes(),
      this.#pauseSometimes(UNRELATED_MS),
    ]);
  }

  async #writeOwnRow({ rows, clock }: Player, key: string): Promise<void> {
    let ended: { atMs: number; pausedMs: number } | undefined;
    await rows.transaction(async (txn) => {
      const waitedMs = ended ? this.#observer.nowMs() - ended.atMs : 0;
      if (ended && waitedMs > RETRY_WAIT_MS_MAX + this.#pausedMs - ended.pausedMs) {
        throw new Violation('progress', `a retry waits ${waitedMs} ms for unrelated transactions`);
      }
      txn.put(key, { n: ((await txn.get(key))?.n ?? 0) + 1 });
      await clock.sleep(UNRELATED_MS);
      ended = { atMs: this.#observer.nowMs(), pausedMs: this.#pausedMs - this.#pauseLeftMs() };
    });
  }

  async #changeIndex(afterMs: number): Promise<void> {
    const { rows, clock } = pick(this.#random, ...this.#players);
    await clock.sleep(afterMs);
    this.#hasIndex = !this.#hasIndex;
    await (this.#hasIndex ? rows.index('n', { fields: ['n'] }) : rows.dropIndex('n'));
  }

  /** Pauses one program, or none. */
  async #pauseSometimes(withinMs: number): Promise<void> {
    await this.#observer.sleep(this.#random.below(withinMs));
    if (this.#random.chance(1, 2)) this.#pause(pick(this.#random, ...this.#players));
  }

  /** The longer pause outlasts a lease. */
  #pause(player: Player): void {
    const ms = pick(this.#random, 80, 80, 700);
    player.pause(ms);
    player.pausedUntilMs = Math.max(player.pausedUntilMs, this.#observer.nowMs()) + ms;
    this.#pausedMs += ms;
  }

  #pauseLeftMs(): number {
    const nowMs = this.#observer.nowMs();
    return Math.max(0, ...this.#players.map(({ pausedUntilMs }) => pausedUntilMs - nowMs));
  }
}
