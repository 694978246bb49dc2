/**
 * A counter that all members increment, read and watch. Its values are 1, 2, 3 and so on, so every gap and every
 * repetition shows.
 */

import { hasCode } from '../../../../base/errors.js';
import type { Db } from '../../../../library/types/embedded.js';
import { Violation } from '../../violation.js';
import { call, numberOf, type User, type Workload } from './user.js';

/** Where the watch of a slot stands. The next process of the slot may continue from there. */
interface Position {
  token: string | undefined;
  value: number;
  /**
   * Until its first change, a new watch may stand at any value from this one to `value`, because it also delivers the
   * writes that were visible and waited for their sync.
   */
  least: number;
}

export class SharedCounter implements Workload {
  readonly #key: string;
  readonly #results = new Set<number>();
  /** The increments that have begun, and have not failed with the outcome "none". */
  #most = 0;
  /** The highest value that any call has shown. */
  #least = 0;
  /** The highest value that an increment has returned, or a watch has delivered. */
  #reported = 0;
  readonly #positions = new Map<number, Position>();

  constructor(prefix: string) {
    this.#key = `${prefix}counter`;
  }

  async step(user: User): Promise<void> {
    const least = this.#least + 1;
    this.#most++;
    const result = await call(user, () => user.db.add(this.#key, 1));
    if (result.outcome === 'none') this.#most--;
    if (result.outcome !== 'done') return;
    if (this.#results.has(result.value)) {
      throw new Violation('outcomes', `two increments have returned ${result.value}`);
    }
    this.#results.add(result.value);
    this.#reported = Math.max(this.#reported, result.value);
    this.#saw(`an increment of ${user.name}`, result.value, least);
    user.counts.increments++;
  }

  look({ name, db }: Pick<User, 'name'> & { db: Pick<Db, 'get'> }): number {
    return this.#saw(`a read of ${name}`, numberOf(db.get(this.#key)), this.#least);
  }

  audit(db: Db): void {
    this.look({ name: 'the audit', db });
  }

  auditSurvivors(db: Db): void {
    const value = numberOf(db.get(this.#key));
    if (value >= this.#reported) return;
    throw new Violation('fresh-reads', `a power loss takes the counter from ${this.#reported} back to ${value}`);
  }

  /** True if the watch of the slot has delivered every increment. */
  hasDelivered(slot: number): boolean {
    return (this.#positions.get(slot)?.value ?? -1) >= this.#least;
  }

  /** Watches the counter until the member leaves. Some watches are slow, so that they read the change history. */
  async watch(user: User): Promise<void> {
    const { db, random, slot, name, clock } = user;
    const earlier = this.#positions.get(slot);
    const position =
      earlier !== undefined && random.chance(2, 3)
        ? earlier
        : { token: undefined, least: this.#reported, value: this.look(user) };
    const after = position.token === undefined ? {} : { after: position.token };
    const changes = db.watch({ prefix: this.#key, ...after });
    position.token = changes.token;
    this.#positions.set(slot, position);
    try {
      for await (const change of changes) {
        const value = change.type === 'put' ? numberOf(change.value) : Number.NaN;
        const isNext = value > position.least && value <= position.value + 1;
        if (!isNext) throw new Violation('watch', `${name} gets ${value} after ${position.value}`);
        [position.token, position.least, position.value] = [change.token, value, value];
        // A member that has been told of a change can read it.
        this.#least = Math.max(this.#least, value);
        this.#reported = Math.max(this.#reported, value);
        user.counts.changes++;
        if (random.chance(1, 40)) await clock.sleep(random.below(1000));
      }
    } catch (error) {
      if (!user.isLeaving || !hasCode(error, 'NOKV_CLOSED')) throw error;
    }
    if (!user.isLeaving) throw new Violation('watch', `the watch of ${name} has ended`);
  }

  #saw(what: string, value: number, least: number): number {
    if (value < least) throw new Violation('fresh-reads', `${what} shows ${value} instead of at least ${least}`);
    if (value > this.#most) throw new Violation('outcomes', `${what} shows ${value} after ${this.#most} increments`);
    this.#least = Math.max(this.#least, value);
    return value;
  }
}
