/**
 * Runs random commands on the embedded backend and on a simple model. Each run of the simulated machine ends with a
 * kill or a power loss at a random disk operation. The recovered data must be a state of the history that includes all
 * acknowledged writes, and the key count must be right.
 */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import { openDb } from '../../../../src/engine/db.js';
import { startJob } from '../../../../src/engine/jobs.js';
import { ALL_KEYS } from '../../../../src/redis/backend.js';
import { type EmbeddedBackend, openEmbeddedBackend } from '../../../../src/redis/backend/embedded/embedded-backend.js';
import type { MemFs } from '../../../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../../../src/tools/sim/env/sim-clock.js';
import { createSimEnv, type SimEnv } from '../../../../src/tools/sim/env/sim-env.js';
import { TINY, WORKDIR } from '../../../engine/db-fixture.js';
import { seeds } from '../../../support/depth.js';

const LIVES = 4;
const COMMANDS = 120;

interface Row {
  readonly value: string;
  readonly expiresAt: number;
}
type State = ReadonlyMap<string, Row>;

function liveRows(state: State, nowMs: number): string[] {
  return [...state]
    .filter(([, { expiresAt }]) => expiresAt === 0 || expiresAt > nowMs)
    .map(([key, { value, expiresAt }]) => `${key}=${value}@${expiresAt}`)
    .sort();
}

/** Returns every key with its value and expiry, as a client sees them. */
function foundRows(backend: EmbeddedBackend): string[] | Promise<string[]> {
  return backend.update(ALL_KEYS, (view) =>
    Array.from(view.keysAfter(0, undefined), (key) => {
      const { bytes, expiresAt } = view.get(key) ?? { bytes: key, expiresAt: -1 };
      return `${Buffer.from(key).toString('latin1')}=${Buffer.from(bytes).toString('latin1')}@${expiresAt}`;
    }).sort(),
  );
}

/** Counts all rows in a result of `liveRows`, and those with an expiry. */
function countsOf(rows: readonly string[]): [number, number] {
  return [rows.length, rows.filter((row) => !row.endsWith('@0')).length];
}

function foundCounts(backend: EmbeddedBackend): [number, number] | Promise<[number, number]> {
  return backend.update(ALL_KEYS, (view) => [view.size(0), view.expiring(0)]);
}

/** Records all states so far, and the last one that was acknowledged. */
class History {
  readonly states: State[] = [new Map()];
  acknowledged = 0;

  get newest(): State {
    return this.states.at(-1) as State;
  }

  push(state: State): void {
    this.states.push(state);
  }

  /** Restarts the history from the state that a crash has left. */
  reset(state: State): void {
    this.states.splice(0, this.states.length, state);
    this.acknowledged = 0;
  }
}

class Life {
  readonly #backend: EmbeddedBackend;
  readonly #env: SimEnv;
  readonly #random: Prng;
  readonly #history: History;
  readonly #unanswered: Promise<unknown>[] = [];

  constructor(backend: EmbeddedBackend, env: SimEnv, random: Prng, history: History) {
    this.#backend = backend;
    this.#env = env;
    this.#random = random;
    this.#history = history;
  }

  async run(): Promise<void> {
    for (let i = 0; i < COMMANDS; i++) {
      this.#command();
      if (this.#random.chance(1, 6)) await this.#env.clock.nextTurn();
      if (this.#random.chance(1, 20)) await Promise.all(this.#unanswered.splice(0));
      if (this.#random.chance(1, 10)) this.#env.clock.advance(this.#random.below(400));
    }
    await Promise.all(this.#unanswered.splice(0));
  }

  #key(): string {
    const number = this.#random.below(14);
    return number === 0 ? '' : number === 1 ? '\xff\0key' : `key${number}`;
  }

  #command(): void {
    const choice = this.#random.below(100);
    if (choice < 55) this.#set();
    else if (choice < 75) this.#delete();
    else if (choice < 80) this.#several();
    else if (choice < 82) this.#clear();
    else if (choice < 86) void this.#backend.expireSome();
    else if (choice < 93) this.#checkSize();
    else this.#checkRows();
  }

  /** Applies a change to both the store and the model. */
  #change(rows: (state: Map<string, Row>) => void, body: Parameters<EmbeddedBackend['update']>[1]): void {
    const state = new Map(this.#history.newest);
    rows(state);
    const done = this.#backend.update(ALL_KEYS, body);
    this.#history.push(state);
    const index = this.#history.states.length - 1;
    const acknowledge = (): void => {
      this.#history.acknowledged = Math.max(this.#history.acknowledged, index);
    };
    if (done instanceof Promise) this.#unanswered.push(done.then(acknowledge));
  }

  #put(state: Map<string, Row>, key: string, row: Row): void {
    const isLive = row.expiresAt === 0 || row.expiresAt > this.#env.clock.nowMs();
    if (isLive) state.set(key, row);
    else state.delete(key);
  }

  #row(): Row {
    const value = String(this.#random.u32()).repeat(1 + this.#random.below(20));
    const hasExpiry = this.#random.chance(1, 2);
    // Some expiry times are already in the past.
    const expiresAt = this.#env.clock.nowMs() + this.#random.below(600) - 10;
    return { value, expiresAt: hasExpiry ? expiresAt : 0 };
  }

  #set(): void {
    const key = this.#key();
    const row = this.#row();
    this.#change(
      (state) => this.#put(state, key, row),
      (view) => view.set(Buffer.from(key, 'latin1'), Buffer.from(row.value), row.expiresAt),
    );
  }

  #delete(): void {
    const key = this.#key();
    this.#change(
      (state) => state.delete(key),
      (view) => view.delete(Buffer.from(key, 'latin1')),
    );
  }

  #several(): void {
    const rows = Array.from({ length: 4 }, () => [this.#key(), this.#row()] as const);
    this.#change(
      (state) => {
        for (const [key, row] of rows) this.#put(state, key, row);
      },
      (view) => {
        for (const [key, { value, expiresAt }] of rows) {
          view.set(Buffer.from(key, 'latin1'), Buffer.from(value), expiresAt);
        }
      },
    );
  }

  #clear(): void {
    this.#change(
      (state) => state.clear(),
      (view) => view.clear(0),
    );
  }

  #checkSize(): void {
    const wanted = countsOf(liveRows(this.#history.newest, this.#env.clock.nowMs()));
    const found = foundCounts(this.#backend);
    this.#unanswered.push(Promise.resolve(found).then((counts) => expect(counts).toEqual(wanted)));
  }

  #checkRows(): void {
    const wanted = liveRows(this.#history.newest, this.#env.clock.nowMs());
    const found = Promise.resolve(foundRows(this.#backend));
    this.#unanswered.push(found.then((rows) => expect(rows).toEqual(wanted)));
  }
}

interface Crash {
  readonly disk: MemFs;
  readonly acknowledged: number;
}

/** Runs commands until the crash or the end of the run, and returns the disk in that state. */
async function live(env: SimEnv, random: Prng, history: History, isPowerCut: boolean): Promise<Crash> {
  let crash: Crash | undefined;
  const copy = (): Crash => ({
    disk: isPowerCut ? env.fs.crashClone({ seed: random.u32() }) : env.fs.killClone(),
    acknowledged: history.acknowledged,
  });
  const crashAt = env.fs.operationCount + 1 + random.below(220);
  env.fs.onOperation = ({ index }, when) => {
    if (when === 'before' && index === crashAt) crash = copy();
  };
  const db = await openDb(env, WORKDIR, { ...TINY, durability: isPowerCut ? 'disk' : 'os' });
  const backend = await openEmbeddedBackend(env, db);
  await new Life(backend, env, random, history).run();
  crash ??= copy();
  await backend.close();
  await db.close();
  return crash;
}

/** Opens the crashed disk, finds its state in the history, and resets the history to that state. */
async function check(env: SimEnv, history: History, acknowledged: number): Promise<void> {
  const db = await openDb(env, WORKDIR, TINY);
  const backend = await openEmbeddedBackend(env, db);
  const nowMs = env.clock.nowMs();
  const found = await foundRows(backend);
  const candidates = history.states.slice(acknowledged);
  const state = candidates.find((one) => liveRows(one, nowMs).join('|') === found.join('|'));
  expect(state, `found ${found.join(' ')}`).toBeDefined();
  expect(await foundCounts(backend)).toEqual(countsOf(found));
  history.reset(state as State);
  await backend.close();
  await db.close();
}

describe('random commands across several restarts', () => {
  it.each(seeds(6, 30))('seed %i', async (seed) => {
    const random = new Prng(seed);
    const history = new History();
    const clock = new SimClock();
    const process = (disk?: MemFs): SimEnv => createSimEnv(seed, disk, { startJob, clock });
    let env = process();
    for (let life = 0; life < LIVES; life++) {
      const isPowerCut = random.chance(1, 3);
      const { disk, acknowledged } = await live(env, random, history, isPowerCut);
      env = process(disk);
      await check(env, history, acknowledged);
      env = process(env.fs);
    }
  });
});
