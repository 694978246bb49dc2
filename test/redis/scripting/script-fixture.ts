/**
 * Gateways for tests of scripts. Each look at their clock takes `tickMs`, so a script uses up its time by its work
 * alone.
 */

import { type Clock, type Env, SILENT_LOG } from '../../../src/base/env.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import type { Backend } from '../../../src/redis/backend.js';
import type { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { request } from '../gateway-fixture.js';
import { type Peer, Peers } from '../push/peers.js';

export class ScriptFixture {
  readonly peers: Peers;
  readonly client: Peer;
  tickMs = 0;
  /** Each ends a pause of a script. */
  readonly #pauses: (() => void)[] = [];

  constructor(env: Env, backend: Backend) {
    let ms = 0;
    const clock: Clock = {
      nowMs: () => env.clock.nowMs(),
      monotonicMs: () => (ms += this.tickMs),
      setTimer: (delayMs, callback) => env.clock.setTimer(delayMs, callback),
      sleep: () => new Promise((resolve) => this.#pauses.push(resolve)),
      nextTurn: () => env.clock.nextTurn(),
    };
    this.peers = new Peers({ ...env, clock }, backend, clock.nextTurn);
    this.client = this.peers.connect();
  }

  static async embedded(): Promise<ScriptFixture> {
    const { env, backend } = await serve();
    return new ScriptFixture(env, backend);
  }

  static async on(cluster: OneNodeCluster): Promise<ScriptFixture> {
    return new ScriptFixture(createNodeEnv({ log: SILENT_LOG }), await cluster.serve());
  }

  send(...args: (string | Uint8Array)[]): void {
    this.client.socket.send(request(...args));
  }

  ask(...args: (string | Uint8Array)[]): Promise<string> {
    this.send(...args);
    return this.client.read();
  }

  eval(script: string, ...values: (string | Uint8Array)[]): Promise<string> {
    return this.ask('EVAL', script, '0', ...values);
  }

  /** Waits for the next pause of a script. Returns the function that ends it. */
  async pause(): Promise<() => void> {
    while (this.#pauses.length === 0) await this.peers.step();
    return this.#pauses.shift()!;
  }
}
