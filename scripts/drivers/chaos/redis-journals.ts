/**
 * Single-key Redis writes of every type, from several gateways to the same keys. Each write records its id in a way
 * that would show a repetition. In the end every acknowledged write must be there exactly once, and no refused write at
 * all.
 */

import type { Redis } from 'ioredis';
import { Ledger } from './ledger.js';
import type { Load, Outcome } from './load.js';
import { outcomeOf, RedisConnection } from './redis.js';
import { checkEqual, padded, range } from './run.js';

/** With entries of this length, a collection outgrows the row of its key after about 20 writes. */
const ENTRY_BYTES = 40;
/** A journal moves to a new key after this many writes, so that collections are created and grow throughout a run. */
const WRITES_PER_KEY = 50;
const PUSH_SCRIPT = "redis.call('rpush', KEYS[1], ARGV[1]) return redis.call('llen', KEYS[1])";

interface JournalType {
  write(redis: Redis, key: string, entry: string): Promise<unknown>;
  /** Returns each entry as often as it was written. */
  read(redis: Redis, key: string): Promise<string[]>;
}

/** Expands a flat list of entries and their counts. */
const repeated = (pairs: readonly string[]): string[] =>
  pairs.flatMap((entry, i) => (i % 2 === 0 ? range(Number(pairs[i + 1])).map(() => entry) : []));

/** The names are key prefixes, and fall into all four regions of an evenly split cluster. */
const TYPES: Readonly<Record<string, JournalType>> = {
  '0-string': {
    write: (redis, key, entry) => redis.append(key, `${entry},`),
    read: async (redis, key) => ((await redis.get(key)) ?? '').split(',').slice(0, -1),
  },
  eval: {
    write: (redis, key, entry) => redis.eval(PUSH_SCRIPT, 1, key, entry),
    read: (redis, key) => redis.lrange(key, 0, -1),
  },
  hash: {
    write: (redis, key, entry) => redis.hincrby(key, entry, 1),
    read: async (redis, key) => repeated(Object.entries(await redis.hgetall(key)).flat()),
  },
  list: {
    write: (redis, key, entry) => redis.rpush(key, entry),
    read: (redis, key) => redis.lrange(key, 0, -1),
  },
  // A set cannot hold an entry twice, but a repeated SADD would reply 0.
  members: {
    write: async (redis, key, entry) => checkEqual(await redis.sadd(key, entry), 1, `SADD ${key}`),
    read: (redis, key) => redis.smembers(key),
  },
  stream: {
    write: (redis, key, entry) => redis.xadd(key, '*', 'entry', entry),
    read: async (redis, key) => (await redis.xrange(key, '-', '+')).map(([, [, entry]]) => entry!),
  },
  zset: {
    write: (redis, key, entry) => redis.zincrby(key, 1, entry),
    read: async (redis, key) => repeated(((await redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')) as string[]).flat()),
  },
};

class Journal {
  readonly #name: string;
  readonly #type: JournalType;
  readonly #ledger: Ledger;
  #keyCount = 0;

  constructor(name: string, type: JournalType) {
    this.#name = name;
    this.#type = type;
    this.#ledger = new Ledger(`Redis journal ${name}`);
  }

  async write(redis: Redis): Promise<Outcome> {
    const id = this.#ledger.begin();
    const index = Math.floor(id / WRITES_PER_KEY);
    this.#keyCount = index + 1;
    const written = this.#type.write(redis, this.#keyOf(index), padded(id, ENTRY_BYTES));
    const outcome = await written.then((): Outcome => 'acknowledged', outcomeOf);
    this.#ledger.end(id, outcome);
    return outcome;
  }

  async verify(connection: RedisConnection): Promise<void> {
    const required = this.#ledger.committed;
    const ids: number[] = [];
    for (const index of range(this.#keyCount)) {
      const entries = await connection.retry((redis) => this.#type.read(redis, this.#keyOf(index)));
      ids.push(...entries.map(Number));
    }
    this.#ledger.verify(ids, required, 'the final state');
  }

  #keyOf(index: number): string {
    return `${this.#name}:journal:${index}`;
  }
}

/**
 * Starts one worker for each gateway. The returned function checks the journals through every gateway, once the load
 * has stopped.
 */
export function startJournals(load: Load, ports: readonly number[]): () => Promise<void> {
  const journals = Object.entries(TYPES).map(([name, type]) => new Journal(name, type));
  const connections = ports.map((port, i) => {
    const connection = new RedisConnection(load.run, port);
    const client = { name: `gateway ${i + 1}`, isHasty: false };
    load.expect('Redis journals', client);
    load.spawn(async () => {
      const outcomes = await connection.forAll(journals, async (journal, used) => journal.write(await used.open()));
      for (const outcome of outcomes) load.count('Redis journals', client, outcome);
    });
    return connection;
  });
  return async () => {
    for (const connection of connections) {
      for (const journal of journals) await journal.verify(connection);
      connection.close();
    }
  };
}
