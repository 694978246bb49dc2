/**
 * A member of either release that writes rounds of calls to a defined collection
 * (src/tools/sim/scenarios/members/defined-rounds.ts).
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Db } from '../../../src/index.js';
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
} from '../../../src/tools/sim/scenarios/members/defined-rounds.js';
import { range } from '../chaos/run.js';

type Member = Pick<Db, 'define' | 'close'>;

const ROUNDS_BEFORE_CLOSE = 4;
const CLAIMS_PER_WRITER = 2 ** 32;

export class DefinedWriter {
  readonly #db: Member;
  readonly #people: People;
  readonly #name: string;
  #lastCall = 0;
  #lastClaim: number;

  private constructor(db: Member, people: People, number: number) {
    this.#db = db;
    this.#people = people;
    this.#name = `writer${number}`;
    this.#lastClaim = number * CLAIMS_PER_WRITER;
  }

  static async of(db: Member, number: number): Promise<DefinedWriter> {
    return new DefinedWriter(db, await withIndexes(await definePeople(db)), number);
  }

  /** Writes a few rounds, and closes the member while the last one is pending. */
  async writeAndClose(): Promise<void> {
    for (let i = 0; i < ROUNDS_BEFORE_CLOSE; i++) await this.#round();
    await Promise.all([this.#calls(ROUND_CALLS), this.#db.close()]);
  }

  /** Keeps calls in flight until `event` has settled, and then writes one more round. */
  async writeDuring(event: Promise<void>): Promise<void> {
    let isOver = false;
    const loop = async (): Promise<void> => {
      while (!isOver) await this.#round();
    };
    await Promise.all([event.finally(() => (isOver = true)), loop()]);
    await this.#round();
  }

  /** This member must see all calls of the writers, and consistent indexes. */
  async verify(writers: readonly DefinedWriter[]): Promise<void> {
    for (const writer of writers) checkRows(this.#people, writer.#name, writer.#lastCall);
    await checkIndexes(this.#people);
  }

  /** The calls of one tick share a request, so each round divides them differently between two ticks. */
  async #round(): Promise<void> {
    const early = ++this.#lastClaim % ROUND_CALLS;
    await Promise.all([
      claimAddress(this.#people, this.#lastClaim),
      this.#calls(early),
      nextTurn().then(() => this.#calls(ROUND_CALLS - early)),
    ]);
    checkRows(this.#people, this.#name, this.#lastCall);
  }

  #calls(count: number): Promise<unknown> {
    return Promise.all(
      range(count).map(async () => {
        const number = ++this.#lastCall;
        checkResult(this.#name, number, await startCall(this.#people, this.#name, number));
      }),
    );
  }
}
