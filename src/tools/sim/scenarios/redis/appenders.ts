/**
 * A workload of the scenario `redis`. Pipelining clients of both gateways, a client that uses WATCH, and a native
 * client append to the same few strings.
 */

import { NokvError } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { RedisError } from '../../../../redis/protocol/reply.js';
import { GROUP_READS_MIN } from '../../../../redis/session/read-groups.js';
import type { Call, RespReply } from '../../../redis-import/redis-connection.js';
import { pick } from '../../pick.js';
import { Ledger, type Operation } from './ledger.js';
import type { Site, Workload } from './site.js';

/** The first two lie in one region and the others in a second, if the cluster has a PD. */
const KEYS = ['a1', 'a2', 'z1', 'z2'] as const;
const CLIENTS_PER_GATEWAY = 3;
const PAUSE_MS = 150;

/**
 * The second key is not declared, so the leader may find out only after a write and a message that it lies in another
 * region.
 */
const APPEND_TWICE = `local first = redis.call('APPEND', KEYS[1], ARGV[1])
redis.call('PUBLISH', ARGV[3], ARGV[1])
return {first, redis.call('APPEND', ARGV[2], ARGV[1])}`;
const FAIL_MIDWAY = `redis.call('APPEND', KEYS[1], ARGV[1]) error('midway')`;

export class Appenders implements Workload {
  readonly #site: Site;
  readonly #ledger = new Ledger();
  #running: Promise<unknown> = Promise.resolve();
  #isOver = false;

  constructor(site: Site) {
    this.#site = site;
  }

  async start(onFailure: (error: unknown) => void): Promise<void> {
    const clients = [this.#appendNatively(), this.#appendWatching()];
    for (const gateway of [0, 1] as const) {
      await this.#subscribe(gateway);
      for (let i = 0; i < CLIENTS_PER_GATEWAY; i++) clients.push(this.#pipeline(gateway, i));
    }
    this.#running = Promise.all(clients).catch(onFailure);
  }

  async finish(): Promise<void> {
    this.#isOver = true;
    await this.#running;
    const values = await this.#site.call(await this.#site.connect(0), 'MGET', ...KEYS);
    const texts = (values as (Buffer | null)[]).map((value) => value?.toString() ?? '');
    this.#ledger.check(new Map(KEYS.map((key, i) => [key, texts[i] as string])));
  }

  async #subscribe(gateway: 0 | 1): Promise<void> {
    const connection = await this.#site.connect(gateway);
    await connection.call(['SUBSCRIBE', `channel${gateway}`]);
    const listen = async (): Promise<never> => {
      for (;;) this.#ledger.onMessage(String(((await connection.reply()) as Buffer[])[2]));
    };
    listen().catch(() => (this.#ledger.hasGap = true));
  }

  /** The client sends further commands while earlier ones are on their way. */
  async #pipeline(gateway: 0 | 1, number: number): Promise<void> {
    const site = this.#site;
    const name = `client ${gateway}.${number}`;
    const random = site.run.world.random(name);
    const connection = await site.connect(gateway);
    while (!this.#isOver) {
      const sent: (readonly [Operation, readonly Call[]])[] = [];
      const home = pick(random, ...KEYS);
      for (let left = 1 + random.below(4); left > 0; left--) {
        const key = random.chance(3, 4) ? home : pick(random, ...KEYS);
        const drawn = random.chance(1, 10)
          ? this.#drawGroup(random, name, random.chance(1, 3) ? [key] : KEYS)
          : [this.#draw(random, name, key, `channel${gateway}`)];
        connection.send(drawn.flatMap(([, calls]) => calls));
        sent.push(...drawn);
        if (random.chance(1, 2)) await site.sleep(random.below(3));
      }
      for (const [operation, calls] of sent) {
        for (let i = 1; i < calls.length; i++) await connection.reply();
        this.#end(operation, calls[0] as Call, await connection.reply());
      }
      await site.sleep(random.below(2 * PAUSE_MS));
    }
  }

  /** Returns enough reads for the gateway to submit them as one group. */
  #drawGroup(random: Prng, client: string, keys: readonly string[]): [Operation, Call[]][] {
    return Array.from({ length: GROUP_READS_MIN }, () => this.#read(client, pick(random, ...keys)));
  }

  #read(client: string, key: string): [Operation, Call[]] {
    return [this.#ledger.begin(client, [key], 'read'), [['STRLEN', key]]];
  }

  #draw(random: Prng, client: string, key: string, channel: string): [Operation, Call[]] {
    const other = pick(random, ...KEYS.filter((one) => one !== key));
    const kind = pick(random, 'read', 'read', 'append', 'append', 'append', 'exec', 'eval', 'fail');
    if (kind === 'read') return this.#read(client, key);
    const keys = kind === 'exec' || kind === 'eval' ? [key, other] : [key];
    const operation = this.#ledger.begin(client, keys, kind === 'eval' ? 'publish' : 'write');
    const { token = '' } = operation;
    const appends = keys.map((one) => ['APPEND', one, token]);
    if (kind === 'append') return [operation, appends];
    if (kind === 'exec') return [operation, [['MULTI'], ...appends, ['EXEC']]];
    const script = kind === 'eval' ? APPEND_TWICE : FAIL_MIDWAY;
    return [operation, [['EVAL', script, '1', key, token, other, channel]]];
  }

  #end(operation: Operation, call: Call, reply: RespReply): void {
    const isError = reply instanceof RedisError;
    const outcome = this.#site.outcomeOf(call, isError && reply.text.includes('midway') ? null : reply);
    this.#ledger.end(operation, outcome, isError ? [] : ([reply].flat() as number[]));
  }

  /**
   * The client overwrites the whole string, so an EXEC that misses a change of its key loses the token of another
   * client.
   */
  async #appendWatching(): Promise<void> {
    const site = this.#site;
    const random = site.run.world.random('watching client');
    const connection = await site.connect(1);
    while (!this.#isOver) {
      const key = pick(random, ...KEYS);
      const operation = this.#ledger.begin('the watching client', [key], 'write');
      await site.call(connection, 'UNWATCH');
      await site.call(connection, 'WATCH', key);
      const before = (await site.call(connection, 'GET', key)) as Buffer | null;
      const text = `${before?.toString() ?? ''}${operation.token}`;
      await site.sleep(random.below(30));
      for (const call of [['MULTI'], ['SET', key, text]]) await connection.call(call);
      const reply = await connection.call(['EXEC']);
      if (Array.isArray(reply)) this.#end(operation, ['EXEC'], text.length);
      else if (reply instanceof RedisError) this.#end(operation, ['EXEC'], reply);
      else this.#ledger.end(operation, 'none');
      await site.sleep(random.below(PAUSE_MS));
    }
  }

  async #appendNatively(): Promise<void> {
    const site = this.#site;
    const random = site.run.world.random('native client');
    while (!this.#isOver) {
      const keys = [...new Set([pick(random, ...KEYS), pick(random, ...KEYS)])];
      const operation = this.#ledger.begin('the native client', keys, 'write');
      try {
        const lengths = await site.client.update(async (transaction) => {
          const values = await transaction.getMany(keys);
          return keys.map((key, i) => {
            const text = `${Buffer.from(values[i] ?? []).toString()}${operation.token}`;
            transaction.put(key, text);
            return text.length;
          });
        });
        this.#ledger.end(operation, 'done', lengths);
        site.run.counts.transactions++;
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        this.#ledger.end(operation, error.outcome);
      }
      await site.sleep(random.below(PAUSE_MS));
    }
  }
}
