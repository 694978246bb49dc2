/**
 * The large reads of the scenario `redis`. A gateway with tiny steps and a slow link takes seconds for each of them.
 * Meanwhile a writer replaces all values with those of the next generation, the reaper deletes the rows of replaced
 * hashes, a leader dies and a region splits.
 */

import { hasCode } from '../../../../base/errors.js';
import type { Call as StoreCall } from '../../../../cluster/rpc/messages/calls.js';
import type { ClusterCalls } from '../../../../library/client/cluster-calls.js';
import { reachCluster } from '../../../../library/client/reach-cluster.js';
import type { Call, RedisConnection, RespReply } from '../../../redis-import/redis-connection.js';
import { connectToRedis, serveRedis } from '../../nodes/gateway.js';
import { pick } from '../../pick.js';
import { attempt, insist } from '../../retry.js';
import { Violation } from '../../violation.js';
import { type Site } from './site.js';
import { linksBetween } from './strikes.js';

const STEP_BYTES = 512;
const LINK_DELAY_US = 100_000;
const WRITE_PAUSE_MS = 400;
/** Longer than the reaper takes to find a deleted hash. */
const FAULTS_MS = 3000;
const HASH = 'a-large';
const FIELDS = Array.from({ length: 16 }, (_, i) => `field${i}`);
const KEYS = ['a', 'z'].flatMap((region) => FIELDS.map((field) => `${region}-${field}`));
/** With values of this length, the hash has element rows. */
const VALUE_BYTES = 80;

export async function largeReads(site: Site): Promise<void> {
  const { cluster } = site.run;
  const machine = site.run.newMachine('gateway-3');
  const { env } = machine.start();
  const reached = await insist(env, () => reachCluster(env, cluster.addresses));
  const witness = new SnapshotWitness(reached.calls);
  await serveRedis(env, reached, false, undefined, { stepBytes: STEP_BYTES });
  const workload = new Generations(site);
  const writer = await site.connect(0);
  while (workload.acknowledged === 0) await workload.write(writer);
  const leader = await site.gatherLeaders();
  for (const link of linksBetween(site, cluster.stores, [machine.address])) {
    link.options = { ...link.options, delayUs: LINK_DELAY_US };
  }
  let isOver = false;
  const write = async (): Promise<void> => {
    for (; !isOver; await site.sleep(WRITE_PAUSE_MS)) await workload.write(writer);
  };
  const strike = async (): Promise<void> => {
    await site.sleep(site.random.below(FAULTS_MS));
    cluster.kill(leader, { kind: 'kill' }, 500);
  };
  const split = async (): Promise<void> => {
    await site.sleep(site.random.below(FAULTS_MS));
    if (site.hasPd) await attempt(site.env, () => site.operator.split(pick(site.random, HASH, ...KEYS)));
  };
  // Only HGETALL is excused. The keys of the MGET are usually in two regions, and it then needs a timestamp before its
  // reply begins. The part of a reply that has arrived before the connection closes is not checked.
  const readHash = async (connection: RedisConnection): Promise<void> => {
    try {
      await workload.readHash(connection, () => witness.reset());
    } catch (error) {
      if (!witness.hasLostSnapshot || !hasCode(error, 'NOKV_IO')) throw error;
      await readHash(await connectToRedis(env));
    }
  };
  const read = async (): Promise<void> => {
    const [first, second] = [await connectToRedis(env), await connectToRedis(env)];
    await Promise.all([readHash(first), workload.readKeys(second)]);
    isOver = true;
  };
  await Promise.all([write(), strike(), split(), read()]);
  cluster.net.healAll();
}

/**
 * Detects the one case in which the gateway may close the connection of the large HGETALL. If PD does not respond in
 * time, a read within one region uses that region's newest version as its snapshot. The leader refuses that snapshot
 * for a row that was locked at that version and has been committed since. The protocol cannot report an error in the
 * middle of a reply, so the gateway closes the connection.
 */
class SnapshotWitness {
  /**
   * True if, since `reset`, the gateway has lacked a timestamp and a leader has then refused to read a locked row of
   * the hash.
   */
  hasLostSnapshot = false;
  /** True if the gateway's latest request for a timestamp has failed. */
  #lacksTimestamp = false;
  /** True if `#lacksTimestamp` has been true at any time since `reset`. */
  #hasLackedTimestamp = false;

  constructor(calls: ClusterCalls) {
    const [snapshot, run] = [calls.snapshot.bind(calls), calls.run.bind(calls)];
    calls.snapshot = (timeoutMs) => {
      const taken = snapshot(timeoutMs);
      taken.then(
        () => (this.#lacksTimestamp = false),
        () => (this.#hasLackedTimestamp = this.#lacksTimestamp = true),
      );
      return taken;
    };
    calls.run = (name, call, ...rest) => {
      const result = run(name, call, ...rest);
      result.catch((error: unknown) => {
        const wasLocked = hasCode(error, 'NOKV_CHANGED') && String(error).includes('a transaction was being committed');
        this.hasLostSnapshot ||= wasLocked && this.#hasLackedTimestamp && readsHashInRegion(call);
      });
      return result;
    };
  }

  /** Begins a new read. An earlier failure still counts, because the gateway avoids PD until a probe has succeeded. */
  reset(): void {
    this.hasLostSnapshot = false;
    this.#hasLackedTimestamp = this.#lacksTimestamp;
  }
}

/**
 * True for a read of the hash at a snapshot that is the version of one region. The key of each of its rows contains
 * HASH.
 */
function readsHashInRegion(call: StoreCall): boolean {
  if (call.kind !== 'get' && call.kind !== 'scan') return false;
  const key = call.kind === 'get' ? call.keys[0] : call.start;
  return (call.at?.regionId ?? 0) !== 0 && key !== undefined && Buffer.from(key).includes(HASH);
}

class Generations {
  /** The newest generation whose write was acknowledged. */
  acknowledged = 0;
  readonly #site: Site;
  #sent = 0;
  /** The generations whose write may still arrive at any time. */
  readonly #inDoubt = new Set<number>();

  constructor(site: Site) {
    this.#site = site;
  }

  /** Writes the next generation atomically, either in place or into a new hash. */
  async write(connection: RedisConnection): Promise<void> {
    const generation = ++this.#sent;
    const value = `${generation}`.padStart(VALUE_BYTES, '0');
    const calls: Call[] = [
      ['MULTI'],
      ...(generation % 3 === 0 ? [['DEL', HASH]] : []),
      ['HSET', HASH, ...FIELDS.flatMap((field) => [field, value])],
      ['MSET', ...KEYS.flatMap((key) => [key, value])],
    ];
    for (const call of calls) await connection.call(call);
    const outcome = this.#site.outcomeOf(['EXEC'], await connection.call(['EXEC']));
    if (outcome === 'done') this.acknowledged = generation;
    if (outcome === 'unknown') this.#inDoubt.add(generation);
  }

  /** Repeats HGETALL until it succeeds, and calls `onAttempt` before each attempt. */
  async readHash(connection: RedisConnection, onAttempt: () => void): Promise<void> {
    for (const call = ['HGETALL', HASH]; ; await this.#site.sleep(100)) {
      onAttempt();
      const floor = this.acknowledged;
      const reply = await connection.call(call);
      if (this.#site.outcomeOf(call, reply) !== 'done') continue;
      const items = (reply as Buffer[]).map(String);
      const names = items.filter((_, i) => i % 2 === 0);
      if (names.sort().join() !== FIELDS.toSorted().join()) {
        throw new Violation('fresh-reads', `a large HGETALL has the fields ${names.join()}`);
      }
      return this.#check(
        'HGETALL',
        items.filter((_, i) => i % 2 === 1),
        floor,
      );
    }
  }

  /** Repeats MGET until it succeeds. Its last key is written just before and after it, in the same pipeline. */
  async readKeys(connection: RedisConnection): Promise<void> {
    for (let round = 0; ; round++) {
      const floor = this.acknowledged;
      const mark = `a-mark${round}`;
      const calls = [
        ['SET', mark, 'before'],
        ['MGET', ...KEYS, mark],
        ['SET', mark, 'after'],
      ];
      connection.send(calls);
      const replies = [await connection.reply(), await connection.reply(), await connection.reply()];
      const [before, read] = calls.map((call, i) => this.#site.outcomeOf(call, replies[i] as RespReply));
      if (before !== 'done' || read !== 'done') continue;
      const values = (replies[1] as Buffer[]).map(String);
      if (values.pop() !== 'before') {
        throw new Violation('client-order', 'a large MGET has lost its place in its pipeline');
      }
      return this.#check('MGET', values, floor);
    }
  }

  #check(name: string, values: readonly string[], floor: number): void {
    const generations = [...new Set(values.map(Number))];
    const [generation = 0] = generations;
    if (generations.length !== 1) {
      throw new Violation('transactions', `a large ${name} mixes the generations ${generations.join()}`);
    }
    if (generation < floor && !this.#inDoubt.has(generation)) {
      throw new Violation('fresh-reads', `a large ${name} has generation ${generation} after ${floor}`);
    }
  }
}
