/**
 * The workload on a defined collection. Each step is a new writer that makes one round of calls (defined-rounds.ts).
 * After some calls, it puts their number into a plain row without awaiting them. Such a *checkpoint* must never be
 * visible before those calls.
 */

import type { Db } from '../../../../library/types/embedded.js';
import {
  checkIndexes,
  checkResult,
  checkRows,
  claimAddress,
  definePeople,
  type People,
  ROUND_CALLS,
  startCall,
  withIndexes,
} from './defined-rounds.js';
import { call, numberOf, type User, type Workload } from './user.js';

interface Progress {
  started: number;
  acknowledged: number;
}

export class DefinedPipelines implements Workload {
  readonly #name: string;
  readonly #handles = new WeakMap<User, People>();
  /**
   * A writer is removed if a timeout or a close fails one of its calls, because the later calls then have other
   * results.
   */
  readonly #writers = new Map<string, Progress>();
  #steps = 0;

  constructor(epoch: number) {
    this.#name = `people${epoch}`;
  }

  async step(user: User): Promise<void> {
    if (!this.#handles.has(user)) {
      await call(user, async () => this.#handles.set(user, await withIndexes(await definePeople(user.db, this.#name))));
    }
    const people = this.#handles.get(user);
    if (people === undefined) return;
    const id = ++this.#steps;
    await Promise.all([this.#round(user, people, `w${id}`), call(user, () => claimAddress(people, id))]);
  }

  look(user: User): void {
    const people = this.#handles.get(user);
    if (people !== undefined) this.#check(user.db, people, `w${this.#steps}`);
  }

  async audit(db: Db): Promise<void> {
    if (this.#steps === 0) return;
    const people = await definePeople(db, this.#name);
    for (const writer of this.#writers.keys()) this.#check(db, people, writer);
    await checkIndexes(people);
  }

  async #round(user: User, people: People, writer: string): Promise<void> {
    const progress = { started: 0, acknowledged: 0 };
    this.#writers.set(writer, progress);
    const calls: Promise<unknown>[] = [];
    while (progress.started < ROUND_CALLS) {
      const number = ++progress.started;
      const checked = call(user, () => startCall(people, writer, number)).then((result) => {
        if (result.outcome !== 'done') this.#writers.delete(writer);
        else if (this.#writers.has(writer)) checkResult(writer, number, result.value);
        progress.acknowledged = Math.max(progress.acknowledged, number);
      });
      const checkpoint = (): Promise<void> => user.db.put(this.#checkpointOf(writer), String(number));
      const both = Promise.all([checked, user.random.chance(1, 4) ? call(user, checkpoint) : undefined]);
      // The failure is reported below.
      both.catch(() => undefined);
      calls.push(both);
      if (user.random.chance(1, 4)) await user.clock.nextTurn();
    }
    await Promise.all(calls);
    this.#check(user.db, people, writer);
  }

  #checkpointOf(writer: string): string {
    return `checkpoint/${this.#name}/${writer}`;
  }

  #check(db: Db, people: People, writer: string): void {
    const progress = this.#writers.get(writer);
    if (progress === undefined) return;
    const checkpoint = numberOf(db.get(this.#checkpointOf(writer)));
    checkRows(people, writer, Math.max(progress.acknowledged, checkpoint), progress.started);
  }
}
