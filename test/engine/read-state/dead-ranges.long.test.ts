/**
 * Random programs in which most keys are dead. Every scan must agree with point reads, which know nothing of dead
 * ranges.
 */

import { expect, it } from 'vitest';
import type { BatchInput } from '../../../src/base/arguments/types.js';
import { Prng } from '../../../src/base/prng.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { hasNewerEntry } from '../../../src/engine/read/newer-entries.js';
import type { ReadOptions } from '../../../src/engine/requests.js';
import { attachWith, type Reader } from '../../../src/engine/threads/reader.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { randomSteps } from '../../../src/tools/sim/env/sim-executor.js';
import { seeds } from '../../support/depth.js';
import { unlessHidden } from '../../support/outcomes.js';
import { createDbEnv, text, TINY, WORKDIR } from '../db-fixture.js';
import { SkipHooks } from '../read/skip-hooks.js';
import { ThreadHub, WRITER } from '../threads/thread-hub.js';

const KEYS = Array.from({ length: 100 }, (_, i) => `k${100 + i}`);
const STEPS = 250;

interface View {
  readonly source: Db | Reader;
  readonly options: ReadOptions;
}

class Program {
  readonly #random: Prng;
  readonly #env: SimEnv;
  readonly #db: Db;
  readonly #follower: Db;
  readonly #newest: View[];
  readonly #snapshots: View[] = [];
  readonly #writes: Promise<void>[] = [];
  /** Each function reads one more row of an open scan, and returns false at its end. */
  #scans: (() => Promise<boolean>)[] = [];

  constructor(random: Prng, env: SimEnv, db: Db, follower: Db, reader: Reader) {
    this.#random = random;
    this.#env = env;
    this.#db = db;
    this.#follower = follower;
    this.#newest = [db, db, follower, reader].map((source) => ({ source, options: {} }));
  }

  async step(): Promise<void> {
    const random = this.#random;
    await this.#change();
    if (random.chance(1, 2)) await this.finishWrites();
    if (random.chance(1, 3)) this.#follower.refresh();
    for (let i = 0; i < 3; i++) this.#openScan();
    const open = [];
    for (const advance of this.#scans) {
      let isOpen = true;
      while (isOpen && random.chance(5, 6)) isOpen = await advance();
      if (isOpen) open.push(advance);
    }
    this.#scans = open;
    this.#turnIterator();
    // The invariants check each skip of this search.
    const [lower, upper] = ['k', 'l'].map((key) => encodeKey(FAMILY_DEFAULT, key));
    hasNewerEntry(
      this.#db.parts.state()!,
      lower!,
      upper!,
      this.#db.parts.visibleSeq() - random.below(100),
      () => false,
    );
  }

  async finishWrites(): Promise<void> {
    await Promise.all(this.#writes.splice(0));
  }

  #oneOf<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)]!;
  }

  /** Custom versions lie among the sequence numbers, so a write may sort beneath an earlier one. */
  #version(): { version?: number } {
    if (!this.#random.chance(1, 6)) return {};
    return { version: Math.max(1, this.#db.parts.visibleSeq() + 50 - this.#random.below(300)) };
  }

  async #change(): Promise<void> {
    const [random, db] = [this.#random, this.#db];
    const keys = KEYS.slice(random.below(KEYS.length)).slice(0, 1 + random.below(70));
    const [start, end] = [keys[0]!, `${keys.at(-1)}~`];
    const write = (batch: BatchInput[]): void => {
      const version = this.#version();
      const durability = this.#oneOf(['os', 'disk'] as const);
      this.#writes.push(
        db
          .batch(
            batch.map((one) => ({ ...one, ...version })),
            { durability },
          )
          .catch(unlessHidden),
      );
    };
    const kind = random.below(100);
    if (kind < 35) write([{ type: 'put', key: start, value: 'v' }]);
    else if (kind < 50) write(keys.map((key) => ({ type: 'del', key })));
    else if (kind < 55) write(keys.map((key) => ({ type: 'put', key, value: 'v', ttlMs: 1 + random.below(20) })));
    else if (kind < 58) write([{ type: 'deleteRange', start, end }]);
    else if (kind < 78) this.#env.clock.jumpWall(random.below(70) - 25);
    else if (kind < 86) this.#replaceSnapshot();
    else if (kind < 93) this.#writes.push(db.flush());
    else if (kind < 95) await db.compact();
    else await this.#ingest(start, end);
  }

  #replaceSnapshot(): void {
    const { source } = this.#oneOf(this.#newest);
    this.#snapshots.unshift({ source, options: { snapshot: source.snapshot() } });
    for (const { options } of this.#snapshots.splice(this.#random.below(4))) options.snapshot?.close();
  }

  /** Ingests a row. Like a Raft snapshot, it may replace a whole range. */
  async #ingest(start: string, end: string): Promise<void> {
    await this.finishWrites();
    const writer = new TableWriter(this.#env, `/in${this.#random.u32()}`);
    writer.put(start, 'v');
    const paths = (await writer.finish()).map(({ file }) => file);
    const range = {
      lower: encodeKey(FAMILY_DEFAULT, start),
      upper: encodeKey(FAMILY_DEFAULT, end),
    };
    if (this.#random.chance(1, 2)) await this.#db.ingest(paths).catch(unlessHidden);
    else await this.#db.ingester!.replace([range], this.#random.chance(1, 3) ? [] : paths);
  }

  #openScan(): void {
    const random = this.#random;
    const view = this.#oneOf([...this.#newest, ...this.#snapshots]);
    const options = { ...view.options, ...this.#version() };
    const keys = random.chance(1, 2) ? KEYS : KEYS.slice(random.below(50), 51 + random.below(50));
    const expected = keys.filter((key) => view.source.has(key, options));
    const reverse = random.chance(1, 2);
    const scan = view.source.scan({ gte: keys[0]!, lte: keys.at(-1)!, reverse, ...options });
    const rows = random.chance(1, 4) ? scan[Symbol.asyncIterator]() : scan[Symbol.iterator]();
    this.#scans.push(async () => {
      const next = await rows.next();
      const key = next.done === true ? undefined : text(next.value.key);
      const wanted = reverse ? expected.pop() : expected.shift();
      if (key !== wanted) expect(key).toBe(wanted);
      return key !== undefined;
    });
  }

  #turnIterator(): void {
    const live = KEYS.filter((key) => this.#db.has(key));
    using iterator = this.#db.iterator();
    const target = this.#oneOf(KEYS);
    let at = live.findIndex((key) => key >= target);
    let isValid = iterator.seek(target);
    for (let i = 0; i < 6; i++) {
      expect(isValid ? text(iterator.key) : undefined).toBe(live[at]);
      if (!isValid) return;
      const isForward = this.#random.chance(1, 2);
      isValid = isForward ? iterator.next() : iterator.prev();
      at += isForward ? 1 : -1;
    }
  }
}

it.each(seeds(2, 40))('scans that skip dead ranges agree with point reads, seed %i', async (seed) => {
  const env = createDbEnv(seed, undefined, { policy: randomSteps(seed) });
  const hub = new ThreadHub();
  const hooks = [0, 1, 2].map(() => new SkipHooks([1, 2, 4][seed % 3]));
  const options = { ...TINY, memtable: seed % 2 === 0 ? 'art' : 'skiplist' } as const;
  await using db = await openDb({ ...env, threads: hub.thread(WRITER), simulation: hooks[0]! }, WORKDIR, options);
  const followerEnv = {
    ...createDbEnv(seed + 1, env.fs, { clock: env.clock }),
    simulation: hooks[1]!,
  };
  await using follower = await openDb(followerEnv, WORKDIR, { ...options, readOnly: true });
  using reader = attachWith({ ...env, threads: hub.thread(2), simulation: hooks[2]! }, db.handle, { cacheBytes: 0 });
  const program = new Program(new Prng(seed), env, db, follower, reader);
  for (let i = 0; i < STEPS; i++) await program.step();
  await program.finishWrites();
  for (const { skips } of hooks) expect(skips).toBeGreaterThan(0);
});
