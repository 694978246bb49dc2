/**
 * The wait queues for hot keys within one process. A managed transaction (attempts.ts) that has had a conflict waits for its turn on its
 * keys, and then runs again without a rival. Embedded and cluster transactions share this code. See docs/internals/waiting.md.
 *
 * A turn is only advice, and every commit is validated as usual. These rules keep the lines moving:
 *
 * - A ticket gets all its keys at once, and holds none while it waits, so there is no deadlock.
 * - Lines are ordered by the age of their tickets, and a ticket keeps its age when it waits again, so none starves.
 * - A ticket holds a key that it only reads in shared mode, as with a read-write lock. Otherwise one change of a row that all transactions
 *   read, such as the definition of a collection, would make their retries run one at a time.
 * - A transaction that has not waited for a key yields to the holder of that key: its commit fails with a conflict.
 * - The holder's function has a lease, because it may hang, or wait for a transaction that is in line behind it.
 */
import type { Clock } from '../../base/env.js';

/** One conflict makes a transaction wait for at most this many of the keys that it has written, and as many that it has read. */
export const CONTENDED_KEYS_MAX = 100;
/** A lease lasts this long, plus a multiple of the time that the function took in an earlier attempt. */
const LEASE_MS_MIN = 500;
const LEASE_FACTOR = 3;
/** The interval at which leases are checked while a ticket waits. */
const POLL_MS = 50;

/** Returns the lease of a function that has taken `attemptMs` in an earlier attempt. */
export const leaseMsFor = (attemptMs: number): number => LEASE_MS_MIN + LEASE_FACTOR * attemptMs;

export interface Turn {
  readonly age: number;
  /** The keys that the turn holds exclusively. */
  readonly keys: readonly string[];
  /** The keys that the turn holds together with other readers. None of them is in `keys`. */
  readonly sharedKeys?: readonly string[];
  /** Ends the wait. */
  readonly start: () => void;
  /** The end of the lease on the monotonic clock. */
  untilMs: number;
}

interface Line {
  /** The turn that holds the key exclusively. */
  holder: Turn | undefined;
  /** The number of turns that hold the key in shared mode. */
  readers: number;
  /** The turns that wait for the exclusive mode, oldest first. */
  waiting: Turn[];
  /** The turns that wait for the shared mode, oldest first. */
  waitingReaders: Turn[];
}

const NO_KEYS: readonly string[] = [];

const isHeld = ({ holder, readers }: Line): boolean => holder !== undefined || readers > 0;

/** True if `turn` is older than all of the sorted `others`. */
const isAheadOf = (others: readonly Turn[], turn: Turn): boolean =>
  others[0] === undefined || turn.age < others[0].age;

function insertByAge(turns: Turn[], turn: Turn): void {
  turns.splice(turns.findLastIndex(({ age }) => age < turn.age) + 1, 0, turn);
}

/** The lines of one database or client. Keys are strings that identify rows. Callers use it through a Ticket. */
export class WaitLines {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  /** Only keys with a holder or a waiter have a line. */
  readonly #lines = new Map<string, Line>();
  readonly #holders = new Set<Turn>();
  #waiting = 0;
  #lastAge = 0;
  #isPolling = false;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'sleep'>) {
    this.clock = clock;
  }

  get isEmpty(): boolean {
    return this.#lines.size === 0;
  }

  nextAge(): number {
    return ++this.#lastAge;
  }

  /** True if the key has a holder or a waiter. */
  has(key: string): boolean {
    return this.#lines.has(key);
  }

  /** True if a turn holds the key exclusively, or waits for that. */
  hasWriter(key: string): boolean {
    const line = this.#lines.get(key);
    return line !== undefined && (line.holder !== undefined || line.waiting.length > 0);
  }

  isHeld(key: string): boolean {
    const line = this.#lines.get(key);
    return line !== undefined && isHeld(line);
  }

  /** Returns true if the turn has started at once. */
  join(turn: Turn): boolean {
    for (const key of turn.keys) insertByAge(this.#open(key).waiting, turn);
    for (const key of turn.sharedKeys ?? NO_KEYS) insertByAge(this.#open(key).waitingReaders, turn);
    this.#waiting++;
    this.#grant(turn);
    if (!this.#isPolling) void this.#poll();
    return this.#holders.has(turn);
  }

  /** Does nothing if the turn has already ended. */
  release(turn: Turn): void {
    if (!this.#holders.delete(turn)) return;
    const { keys, sharedKeys = NO_KEYS } = turn;
    for (const key of keys) this.#lineOf(key).holder = undefined;
    for (const key of sharedKeys) this.#lineOf(key).readers--;
    for (const key of keys) this.#admitReaders(key);
    for (const key of keys) this.#admitWriter(key);
    for (const key of sharedKeys) this.#admitWriter(key);
  }

  /** Ends the wait of all tickets in these lines, without giving them a turn. */
  dissolve(keys: Iterable<string>): void {
    const lines = [...keys].flatMap((key) => this.#lines.get(key) ?? []);
    const turns = new Set(lines.flatMap((line) => [...line.waiting, ...line.waitingReaders]));
    const affected = new Set([...turns].flatMap((turn) => turn.keys.concat(turn.sharedKeys ?? [])));
    for (const key of affected) {
      const line = this.#lineOf(key);
      line.waiting = line.waiting.filter((turn) => !turns.has(turn));
      line.waitingReaders = line.waitingReaders.filter((turn) => !turns.has(turn));
    }
    this.#waiting -= turns.size;
    for (const turn of turns) turn.start();
    for (const key of affected) this.#admitReaders(key);
    for (const key of affected) this.#admitWriter(key);
  }

  /** Tries to start the waiting readers that are older than all waiting writers. */
  #admitReaders(key: string): void {
    const { waiting, waitingReaders } = this.#lineOf(key);
    if (waitingReaders.length === 0) return;
    const end = waitingReaders.findIndex((reader) => !isAheadOf(waiting, reader));
    for (const reader of waitingReaders.slice(0, end < 0 ? undefined : end)) this.#grant(reader);
  }

  /** Tries to start the oldest waiting writer, or deletes the line if it is unused. */
  #admitWriter(key: string): void {
    const line = this.#lineOf(key);
    if (line.waiting[0] !== undefined) this.#grant(line.waiting[0]);
    else if (!isHeld(line) && line.waitingReaders.length === 0) this.#lines.delete(key);
  }

  /** Starts a waiting turn if all its keys are available. */
  #grant(turn: Turn): void {
    const { keys, sharedKeys = NO_KEYS } = turn;
    for (const key of keys) {
      const line = this.#lineOf(key);
      if (isHeld(line) || line.waiting[0] !== turn || !isAheadOf(line.waitingReaders, turn)) return;
    }
    for (const key of sharedKeys) {
      const { holder, waiting } = this.#lineOf(key);
      if (holder !== undefined || !isAheadOf(waiting, turn)) return;
    }
    for (const key of keys) {
      const line = this.#lineOf(key);
      line.holder = line.waiting.shift();
    }
    for (const key of sharedKeys) {
      const line = this.#lineOf(key);
      line.waitingReaders.splice(line.waitingReaders.indexOf(turn), 1);
      line.readers++;
    }
    this.#holders.add(turn);
    this.#waiting--;
    turn.start();
  }

  #open(key: string): Line {
    let line = this.#lines.get(key);
    if (line === undefined) {
      line = { holder: undefined, readers: 0, waiting: [], waitingReaders: [] };
      this.#lines.set(key, line);
    }
    return line;
  }

  #lineOf(key: string): Line {
    return this.#lines.get(key) as Line;
  }

  /** Unlike a timer, the sleep keeps the process alive for the waiting callers. */
  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#waiting > 0) {
      await this.clock.sleep(POLL_MS);
      const nowMs = this.clock.monotonicMs();
      for (const turn of [...this.#holders]) if (turn.untilMs <= nowMs) this.release(turn);
    }
    this.#isPolling = false;
  }
}

/** The place of one caller in the lines, through all its attempts. */
export class Ticket {
  /** The queues of the defined collections whose clears the transaction has waited for. It waits once for each, so it cannot starve. */
  awaitedQueues: Set<object> | undefined = undefined;
  readonly #lines: WaitLines;
  /** The keys to wait for. Undefined before the first conflict. */
  #keys: Set<string> | undefined = undefined;
  /** The keys to wait for in shared mode. Undefined until the transaction has lost on a key that it only reads. */
  #readKeys: Set<string> | undefined = undefined;
  #age: number;
  #turn: Turn | undefined = undefined;
  #hasQueued = false;
  #mayRetry = false;
  #startedMs = 0;
  /** It does not grow with later attempts, whose time may include a wait for this very lease. */
  #leaseMs = 0;

  /** `age` comes from `lines.nextAge`. Without it, the ticket gets its age when it first waits. */
  constructor(lines: WaitLines, age = 0) {
    this.#lines = lines;
    this.#age = age;
  }

  /** True if the latest `waitForTurn` has had to wait for another ticket. */
  get hasQueued(): boolean {
    return this.#hasQueued;
  }

  /** False for the last attempt. */
  get mayRetry(): boolean {
    return this.#mayRetry;
  }

  /** False if `mustYield` is false for every key, which is the common case. The last attempt never yields. */
  get mayHaveToYield(): boolean {
    return this.#mayRetry && !this.#lines.isEmpty;
  }

  /** True if a commit that writes the key must fail with a conflict, because it would overtake the holder of that key. */
  mustYield(key: string): boolean {
    if (!this.#mayRetry || !this.#lines.isHeld(key)) return false;
    return this.#keys?.has(key) !== true && this.#readKeys?.has(key) !== true;
  }

  /** Adds a key to those that `waitForTurn` waits for. */
  want(key: string): void {
    (this.#keys ??= new Set()).add(key);
  }

  /** Like `want`, for a key that the transaction only reads, and that another write has changed. */
  wantToRead(key: string): void {
    this.#keys ??= new Set();
    (this.#readKeys ??= new Set()).add(key);
  }

  /**
   * Resolves when this ticket holds all its keys, or when its lines are dissolved. The caller must then call `leave`. `touched` has the
   * keys that the failed attempts have read or written.
   */
  waitForTurn(touched: Iterable<string> = NO_KEYS): Promise<void> | undefined {
    if (this.#keys === undefined) return undefined;
    const [keys, sharedKeys] = [[...this.#keys], this.#sharedKeys(touched)];
    const age = (this.#age ||= this.#lines.nextAge());
    return new Promise((start) => {
      this.#turn = { age, keys, sharedKeys, start, untilMs: Infinity };
      this.#hasQueued = !this.#lines.join(this.#turn);
    });
  }

  /**
   * Transactions that have lost on the same read may also read what the others write, and would then keep losing if they ran together.
   * Such a transaction therefore also waits for those of its reads that another ticket is going to write.
   */
  #sharedKeys(touched: Iterable<string>): readonly string[] {
    if (this.#readKeys === undefined) return NO_KEYS;
    const shared = new Set(this.#readKeys);
    for (const key of touched) if (this.#lines.hasWriter(key)) shared.add(key);
    return [...shared].filter((key) => this.#keys?.has(key) !== true);
  }

  /** Starts the lease, before the caller's function runs. `mayRetry` is false for the last attempt. */
  startLease(mayRetry: boolean): void {
    this.#mayRetry = mayRetry;
    this.#startedMs = this.#lines.clock.monotonicMs();
    if (this.#turn !== undefined) this.#turn.untilMs = this.#startedMs + this.#leaseMs;
  }

  /** Called when the function has ended. The turn then lasts until `leave`, because a commit ends by itself, even on a slow disk. */
  stopLease(): void {
    this.#leaseMs ||= leaseMsFor(this.#lines.clock.monotonicMs() - this.#startedMs);
    if (this.#turn !== undefined) this.#turn.untilMs = Infinity;
  }

  /** Called after a timeout of the cluster. The callers in line would otherwise time out one after another. */
  dissolveLines(): void {
    if (this.#keys !== undefined) this.#lines.dissolve(this.#keys);
  }

  /** Ends the turn, if there is one. */
  leave(): void {
    if (this.#turn !== undefined) this.#lines.release(this.#turn);
    this.#turn = undefined;
  }
}
