/**
 * A Redis gateway on the simulated cluster, and clients that count with INCR, MULTI and WATCH, and flush a database
 * within MULTI.
 */

import { reachCluster } from '../../../library/client/reach-cluster.js';
import { DATABASES } from '../../../redis/rows/row-keys.js';
import type { RespReply, RedisConnection } from '../../redis-import/redis-connection.js';
import { Counter } from '../check/counter.js';
import type { Outcome } from '../counts.js';
import { connectToRedis, outcomeOfReply, serveRedis } from '../nodes/gateway.js';
import { pick } from '../pick.js';
import { commitMsOf } from '../plan.js';
import { insist } from '../retry.js';
import type { Actor } from '../run.js';
import { Violation } from '../violation.js';
import { REDIS_PREFIX, secondaryOf } from '../workloads/keys.js';
import { PATIENT_MS, type ApiRun } from './api-run.js';

const PAUSE_MS = 800;
const FLUSH_PAUSE_MS = 1000;
/** More than any value of the knob `clearRowsMax`. */
const FLUSHED_KEYS_MAX = 12;

/** The clients run on the gateway's machine, so only the gateway's own connections meet faults. */
export function startRedis(api: ApiRun): void {
  api.run.startUser('redis', async (actor) => {
    const { env, random } = actor;
    const timeoutMs = pick(random, api.run.plan.timeoutMs, PATIENT_MS, PATIENT_MS);
    const { addresses } = api.run.cluster;
    const cluster = await insist(env, () => reachCluster(env, addresses, { timeoutMs }));
    const gateway = await serveRedis(env, cluster);
    const pairs = [1, 2, 3].map((i) => `${REDIS_PREFIX}${i}`).map((key) => [key, secondaryOf(key)]);
    const counting = [...pairs, [`${REDIS_PREFIX}4`]].map((keys) => count(api, actor, new Counter(keys)));
    await Promise.all([...counting, flush(api, actor)]);
    await gateway.close();
  });
}

/** An error reply that the faults explain. */
class Refusal extends Error {
  readonly outcome: Outcome;

  constructor(outcome: Outcome) {
    super(`the gateway reports the outcome "${outcome}"`);
    this.outcome = outcome;
  }
}

class Session {
  readonly #api: ApiRun;
  readonly #connection: RedisConnection;

  static async open(api: ApiRun, { env }: Actor): Promise<Session> {
    return new Session(api, await connectToRedis(env));
  }

  constructor(api: ApiRun, connection: RedisConnection) {
    this.#api = api;
    this.#connection = connection;
  }

  /** Sends a command whose words are separated by spaces. @throws Refusal; Violation for any other error reply */
  async call(command: string): Promise<RespReply> {
    const call = command.split(' ');
    const reply = await this.#connection.call(call);
    const outcome = outcomeOfReply(call, reply);
    if (outcome === 'done') return reply;
    throw new Refusal(outcome);
  }

  /** Runs commands between MULTI and EXEC. Returns null if a watched key has changed. @throws as `call` */
  async exec(commands: readonly string[]): Promise<RespReply> {
    for (const command of ['MULTI', ...commands]) await this.call(command);
    return this.call('EXEC');
  }

  /** Returns the outcome of `work`, which returns false if EXEC answered nil. @throws Violation */
  async attempt(work: () => Promise<unknown>): Promise<Outcome> {
    try {
      return this.#api.run.counts.tally((await work()) === false ? 'none' : 'done');
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      await this.call('UNWATCH');
      return this.#api.run.counts.tally(error.outcome);
    }
  }
}

const numbersOf = (answer: RespReply): number[] =>
  (Array.isArray(answer) ? answer : [answer]).map((one) => Number(Buffer.isBuffer(one) ? one.toString() : one));

async function count(api: ApiRun, actor: Actor, counter: Counter): Promise<void> {
  const session = await Session.open(api, actor);
  const { keys } = counter;
  const read = async (): Promise<number> => counter.check(numbersOf(await session.call(`MGET ${keys.join(' ')}`)));
  const increment = async (): Promise<void> => {
    const commands = keys.map((key) => `INCR ${key}`);
    const [only = ''] = commands;
    const answer = await (commands.length === 1 ? session.call(only) : session.exec(commands));
    counter.check(numbersOf(answer).map((value) => value - 1));
  };
  const compareAndSet = async (): Promise<boolean> => {
    await session.call(`WATCH ${keys.join(' ')}`);
    const value = await read();
    return (await session.exec(keys.map((key) => `SET ${key} ${value + 1}`))) !== null;
  };
  while (!api.isOver) {
    const outcome = await session.attempt(actor.random.chance(1, 3) ? compareAndSet : increment);
    counter.end(outcome);
    if (outcome === 'done') api.run.counts.increments++;
    await api.pauseUnlessRushed(actor, PAUSE_MS, commitMsOf(api.run.plan));
  }
  while ((await session.attempt(read)) !== 'done') await actor.sleep(200);
}

/** A write of unknown outcome may still arrive, so the client then moves on to the next database. */
async function flush(api: ApiRun, actor: Actor): Promise<void> {
  const [session, rival] = [await Session.open(api, actor), await Session.open(api, actor)];
  for (let database = 1; database < DATABASES && !api.isOver; database++) {
    for (const one of [session, rival]) await one.call(`SELECT ${database}`);
    let outcome: Outcome = 'done';
    while (outcome !== 'unknown' && !api.isOver) {
      outcome = await session.attempt(() => flushOnce(api, actor, session, rival));
      await api.pause(actor, FLUSH_PAUSE_MS);
    }
  }
}

/** A transaction with FLUSHDB either runs its commands in their order, or deletes nothing. */
async function flushOnce(api: ApiRun, { random }: Actor, session: Session, rival: Session) {
  const fill = Array.from({ length: 1 + random.below(FLUSHED_KEYS_MAX) }, (_, i) => `key${i} x`);
  await session.call(`MSET ${fill.join(' ')} total 1`);
  const before = await session.call('DBSIZE');
  const isWatched = random.chance(2, 3);
  const hasRival = isWatched && random.chance(1, 3);
  if (isWatched) await session.call('WATCH total');
  if (hasRival) await rival.call(pick(random, 'SET total 2', 'INCR total'));
  const exec: { answer: RespReply } = { answer: null };
  const outcome = await session.attempt(async () => {
    exec.answer = await session.exec(['GET total', 'FLUSHDB', 'SET total 3']);
    return exec.answer !== null;
  });
  if (outcome === 'unknown') throw new Refusal(outcome);
  const [total] = numbersOf(exec.answer);
  if (outcome === 'done' && (hasRival || total !== 1)) {
    const what = hasRival ? 'ran although its watched key had changed' : `read ${total} for 1`;
    throw new Violation('transactions', `a MULTI with GET and FLUSHDB ${what}`);
  }
  const [had, has] = numbersOf([before, await session.call('DBSIZE')]);
  if (has !== (outcome === 'done' ? 1 : had)) {
    const text = `a MULTI with FLUSHDB and SET has the outcome "${outcome}", and left ${has} of ${had} keys`;
    throw new Violation('outcomes', text);
  }
  api.run.counts.flushes++;
}
