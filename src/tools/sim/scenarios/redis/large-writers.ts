/**
 * The large writes of the scenario `redis`, which small thresholds make cheap. Each transaction appends a token to many
 * strings and to a busy one, and adds members to a sorted set. Its gateway is sometimes killed in the middle of the
 * commit. Readers on another gateway must see each transaction completely or not at all, and the ledger checks that it
 * took effect as often as its outcome allows.
 */

import type { Env } from '../../../../base/env.js';
import type { Prng } from '../../../../base/prng.js';
import { reachCluster } from '../../../../library/client/reach-cluster.js';
import { RedisError } from '../../../../redis/protocol/reply.js';
import type { Call, RedisConnection, RespReply } from '../../../redis-import/redis-connection.js';
import type { Outcome } from '../../counts.js';
import { connectToRedis, inlineWorkers, outcomeOfReply, serveRedis } from '../../nodes/gateway.js';
import { pick } from '../../pick.js';
import { insist } from '../../retry.js';
import { Violation } from '../../violation.js';
import type { Machine } from '../../world/machine.js';
import { Ledger, type Operation } from './ledger.js';
import type { Site, Workload } from './site.js';

export const LARGE_WRITE_KNOBS = { largeWriteRows: 40, transactionStepRows: 8 } as const;

/** The strings lie on both sides of each key at which the scenario splits a region. */
const KEYS = ['a1', 'a3', 'z1', 'z3'].flatMap((prefix) => [0, 1, 2, 3, 4].map((i) => `${prefix}-large-${i}`));
const BUSY_KEY = 'a1-large-busy';
/** A key that the transactions only read, so that their commit has something to validate. */
const READ_KEY = 'z3-large-read';
const SET_KEY = 'a3-large-set';
const MEMBERS = 4;
const PAUSE_MS = 600;
/** The locks of a dead gateway hold up the other clients for five seconds, so a seed has time for few deaths. */
const DEATHS_MAX = 2;

export class LargeWriters implements Workload {
  readonly #site: Site;
  readonly #random: Prng;
  readonly #machine: Machine;
  readonly #ledger = new Ledger();
  #running: Promise<unknown> = Promise.resolve();
  #isOver = false;

  constructor(site: Site) {
    this.#site = site;
    this.#random = site.run.world.random('large writes');
    this.#machine = site.run.newMachine('gateway-of-large-writes');
  }

  /**
   * Starts the clients. It first checks that a large write gets its turn at a key that another client writes without a
   * pause.
   */
  async start(onFailure: (error: unknown) => void): Promise<void> {
    const [writer, other] = [await this.#startGateway(), await this.#site.connect(0)];
    const state = { isDone: false };
    const writing = this.#write(writer).finally(() => (state.isDone = true));
    while (!state.isDone) await this.#appendToBusyKey(other);
    if ((await writing) !== 'done') throw new Violation('progress', 'a large write fails beside a busy key');
    this.#running = Promise.all([this.#keepWriting(writer), this.#keepReading(other)]).catch(onFailure);
  }

  /** Stops the clients, and checks everything that they have seen. @throws Violation */
  async finish(): Promise<void> {
    this.#isOver = true;
    await this.#running;
    const connection = await this.#site.connect(1);
    let texts: readonly string[] | undefined;
    while (texts === undefined) texts = await this.#read(connection);
    const values = new Map([...KEYS, BUSY_KEY].map((key, i) => [key, texts[i] as string]));
    this.#ledger.check(values);
  }

  async #startGateway(): Promise<RedisConnection> {
    const env: Env = this.#machine.start().env;
    const cluster = await insist(env, () => reachCluster(env, this.#site.run.cluster.addresses));
    await serveRedis(env, cluster, false, this.#random.chance(3, 4) ? inlineWorkers(env, cluster) : undefined);
    return connectToRedis(env);
  }

  async #keepWriting(first: RedisConnection): Promise<void> {
    const [site, random] = [this.#site, this.#random];
    let [connection, deaths, usualMs] = [first, 0, Infinity];
    while (!this.#isOver) {
      await site.sleep(random.below(2 * PAUSE_MS));
      const startMs = site.env.clock.monotonicMs();
      const writing = this.#write(connection);
      if (deaths < DEATHS_MAX && usualMs < Infinity && random.chance(1, 5)) {
        await Promise.race([writing, site.sleep(random.below(Math.ceil(usualMs)))]);
        deaths++;
        site.run.counts.kills++;
        this.#machine.die({ kind: 'kill' });
        connection = await this.#startGateway();
      } else if ((await writing) === 'done') {
        usualMs = Math.min(usualMs, 1 + site.env.clock.monotonicMs() - startMs);
      }
    }
  }

  /** A small write follows in the same pipeline, and must not overtake the transaction. */
  async #write(connection: RedisConnection): Promise<Outcome> {
    const keys = [...KEYS, BUSY_KEY];
    const large = this.#ledger.begin('the large writer', keys, 'write');
    const small = this.#ledger.begin('the large writer', [BUSY_KEY], 'write');
    const { token = '' } = large;
    const members = Array.from({ length: MEMBERS }, (_, i) => [`${i}`, `${token}${i}`.padEnd(100, '.')]);
    const queued = [
      ...keys.map((key) => ['APPEND', key, token]),
      ['ZADD', SET_KEY, ...members.flat()],
      ['GET', READ_KEY],
    ];
    connection.send([['MULTI'], ...queued, ['EXEC'], ['APPEND', BUSY_KEY, small.token ?? '']]);
    for (let i = 0; i <= queued.length; i++) await connection.reply();
    this.#end(large, ['EXEC'], await connection.reply());
    this.#end(small, ['APPEND'], await connection.reply());
    return large.outcome;
  }

  async #appendToBusyKey(connection: RedisConnection): Promise<void> {
    const operation = this.#ledger.begin('the small writer', [BUSY_KEY], 'write');
    const call = ['APPEND', BUSY_KEY, operation.token ?? ''];
    this.#end(operation, call, await connection.call(call));
  }

  /**
   * Single reads run at the leaders. The ledger checks that none of them misses a transaction that an earlier read has
   * seen.
   */
  async #keepReading(connection: RedisConnection): Promise<void> {
    while (!this.#isOver) {
      await this.#site.sleep(this.#random.below(PAUSE_MS / 2));
      await this.#read(connection);
      await this.#appendToBusyKey(connection);
      const key = pick(this.#random, ...KEYS);
      const read = this.#ledger.begin('the reader', [key], 'read');
      this.#end(read, ['STRLEN'], await connection.call(['STRLEN', key]));
    }
  }

  /**
   * Returns the strings and the busy key at one snapshot, or undefined after a fault. @throws Violation if they
   * disagree
   */
  async #read(connection: RedisConnection): Promise<string[] | undefined> {
    const operation = this.#ledger.begin('the reader', KEYS, 'read');
    connection.send([['MULTI'], ['MGET', ...KEYS, BUSY_KEY], ['ZRANGE', SET_KEY, '0', '-1'], ['EXEC']]);
    for (let i = 0; i < 3; i++) await connection.reply();
    const reply = await connection.reply();
    if (reply instanceof RedisError) {
      this.#end(operation, ['EXEC'], reply);
      return undefined;
    }
    const [values, members] = reply as [(Buffer | null)[], RespReply];
    const texts = values.map((value) => value?.toString() ?? '');
    const [first = ''] = texts;
    const isWhole = Array.isArray(members) && members.length === MEMBERS * (first.split('<').length - 1);
    if (!isWhole || KEYS.some((_, i) => texts[i] !== first)) {
      throw new Violation('transactions', 'a snapshot shows a part of a large write');
    }
    this.#ledger.end(
      operation,
      'done',
      KEYS.map(() => first.length),
    );
    return texts;
  }

  #end(operation: Operation, call: Call, reply: RespReply): void {
    const outcome = outcomeOfReply(call, reply);
    const lengths = outcome === 'done' ? ([reply].flat() as number[]) : [];
    this.#ledger.end(operation, outcome, lengths.slice(0, operation.keys.length));
  }
}
