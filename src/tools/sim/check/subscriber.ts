/**
 * A client that only watches, and must receive each acknowledged write within a deadline. A client that also reads or
 * writes would wake a hibernating leader and refresh its own routes, and would thereby hide a watch that has gone
 * silent.
 */

import { connectWithEnv } from '../../../library/client/index.js';
import type { SimRun } from '../run.js';
import { Violation } from '../violation.js';
import { decodeValue } from '../workloads/values.js';

export class Subscriber {
  readonly #run: SimRun;
  readonly #received = new Set<string | undefined>();

  /**
   * Starts to watch the keys with this prefix. The cluster must serve already, and no two writes may have the same
   * value.
   */
  constructor(run: SimRun, prefix: string) {
    this.#run = run;
    run.start(run.newMachine('subscriber'), async (env) => {
      const db = await connectWithEnv(env, run.cluster.addresses);
      for await (const change of db.watch({ prefix })) {
        if (change.type === 'put') this.#received.add(decodeValue(change.value));
      }
    });
  }

  hasReceived(value: string): boolean {
    return this.#received.has(value);
  }

  /**
   * Waits for the delivery of a write that has just been acknowledged. @throws Violation if that takes longer than `ms`
   */
  async mustReceive(value: string, ms: number, circumstances: string): Promise<void> {
    await this.#run.pass(ms, () => this.hasReceived(value));
    if (this.hasReceived(value)) return;
    const text = `${circumstances}, and a watch has not delivered a write ${ms / 1000} s after its acknowledgement`;
    throw new Violation('watch', text);
  }
}
