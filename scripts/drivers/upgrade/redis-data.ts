/** Redis keys of every type, small and large, that one release writes and that later releases read and change. */

import { outcomeOf, type RedisConnection } from '../chaos/redis.js';
import { check, checkEqual, padded, range } from '../chaos/run.js';

type Command = (string | number)[];
/** Sends one command, and resolves to its reply, in which bulk strings are text. */
export type Call = (name: string, ...args: Command) => Promise<unknown>;

/** A key holds the elements with consecutive numbers. */
interface RedisType {
  add(key: string, numbers: readonly number[]): Command[];
  /** Removes the elements with the lowest numbers. Absent for a type that only grows. */
  remove?(key: string, numbers: readonly number[]): Command[];
  check(call: Call, key: string, numbers: readonly number[]): Promise<void>;
}

/** A small collection is packed into the row of its key, and a large one has element rows. */
const SIZES = { small: 3, large: 600 };
/** A change adds so many elements that a small collection becomes a large one. */
const ADDED = 120;
/** With these, the large string and the large bitmap have 300 KB each. */
const [STRING_PART_BYTES, BIT_DISTANCE] = [500, 4001];
const DAY_MS = 86_400_000;

const member = (i: number): string => `member ${padded(i, 4)}`;
const stringOf = (numbers: readonly number[]): string =>
  numbers.map((i) => member(i).padEnd(STRING_PART_BYTES, '.')).join('');
const setBits = (key: string, numbers: readonly number[], bit: number): Command[] => [
  ['BITFIELD', key, ...numbers.flatMap((i) => ['SET', 'u1', i * BIT_DISTANCE, bit])],
];
const idOf = (i: number): string => `${i + 1}-1`;
const removing =
  (command: string) =>
  (key: string, numbers: readonly number[]): Command[] => [[command, key, ...numbers.map(member)]];

const TYPES: Readonly<Record<string, RedisType>> = {
  string: {
    add: (key, numbers) => [['APPEND', key, stringOf(numbers)]],
    check: async (call, key, numbers) => checkEqual(await call('GET', key), stringOf(numbers), key),
  },
  bitmap: {
    add: (key, numbers) => setBits(key, numbers, 1),
    remove: (key, numbers) => setBits(key, numbers, 0),
    async check(call, key, numbers) {
      const gets = numbers.flatMap((i) => ['GET', 'u1', i * BIT_DISTANCE]);
      const bits = (await call('BITFIELD_RO', key, ...gets)) as number[];
      checkEqual([bits.indexOf(0), await call('BITCOUNT', key)], [-1, numbers.length], key);
    },
  },
  hyperloglog: {
    add: (key, numbers) => [['PFADD', key, ...numbers.map(member)]],
    async check(call, key, { length }) {
      const count = (await call('PFCOUNT', key)) as number;
      check(Math.abs(count - length) <= length / 30, () => `${key} counts ${count} of ${length}`);
    },
  },
  hash: {
    add: (key, numbers) => [['HSET', key, ...numbers.flatMap((i) => [member(i), i])]],
    remove: removing('HDEL'),
    async check(call, key, numbers) {
      const values = await call('HMGET', key, ...numbers.map(member));
      checkEqual([await call('HLEN', key), values], [numbers.length, numbers.map(String)], key);
    },
  },
  list: {
    add: (key, numbers) => [['RPUSH', key, ...numbers.map(member)]],
    remove: (key, { length }) => [['LTRIM', key, length, -1]],
    check: async (call, key, numbers) => checkEqual(await call('LRANGE', key, 0, -1), numbers.map(member), key),
  },
  set: {
    add: (key, numbers) => [['SADD', key, ...numbers.map(member)]],
    remove: removing('SREM'),
    check: async (call, key, numbers) =>
      checkEqual(((await call('SMEMBERS', key)) as string[]).sort(), numbers.map(member), key),
  },
  zset: {
    add: (key, numbers) => [['ZADD', key, ...numbers.flatMap((i) => [i, member(i)])]],
    remove: (key, { length }) => [['ZREMRANGEBYRANK', key, 0, length - 1]],
    check: async (call, key, numbers) =>
      checkEqual(await call('ZRANGEBYSCORE', key, numbers[0]!, '+inf'), numbers.map(member), key),
  },
  geo: {
    add: (key, numbers) => [['GEOADD', key, ...numbers.flatMap((i) => [i / 1000, 0, member(i)])]],
    remove: removing('ZREM'),
    async check(call, key, numbers) {
      const around = ['FROMLONLAT', 0, 0, 'BYRADIUS', 1000, 'km', 'ASC'];
      checkEqual(await call('GEOSEARCH', key, ...around), numbers.map(member), key);
    },
  },
  // Every entry is also pending in a consumer group.
  stream: {
    add: (key, numbers) => [
      ...(numbers[0] === 0 ? [['XGROUP', 'CREATE', key, 'group', 0, 'MKSTREAM']] : []),
      ...numbers.map((i) => ['XADD', key, idOf(i), 'field', member(i)]),
      ['XREADGROUP', 'GROUP', 'group', 'consumer', 'STREAMS', key, '>'],
    ],
    remove: (key, numbers) => [
      ['XACK', key, 'group', ...numbers.map(idOf)],
      ['XTRIM', key, 'MINID', idOf(numbers.at(-1)! + 1)],
    ],
    async check(call, key, numbers) {
      const entries = numbers.map((i) => [idOf(i), ['field', member(i)]]);
      checkEqual(await call('XRANGE', key, '-', '+'), entries, key);
      const pending = (await call('XPENDING', key, 'group', '-', '+', 10_000)) as string[][];
      checkEqual(
        pending.map(([id]) => id),
        numbers.map(idOf),
        `the pending entries of ${key}`,
      );
    },
  },
};

interface Item {
  readonly type: RedisType;
  key: string;
  numbers: number[];
}

/** The methods that write must be called while no node is down, because their commands cannot be repeated. */
export class RedisData {
  readonly #items: readonly Item[];
  readonly #expiresAt: number;

  constructor(prefix: string, expiresAt = Date.now() + DAY_MS, large = SIZES.large) {
    this.#expiresAt = expiresAt;
    this.#items = Object.entries(TYPES).flatMap(([name, type]) =>
      Object.entries({ ...SIZES, large }).map(([size, count]) => {
        return { type, key: `${prefix}:${name}:${size}`, numbers: range(count) };
      }),
    );
  }

  write(gateway: RedisConnection): Promise<void> {
    return this.#forAll(gateway, ({ type, key, numbers }, connection) =>
      send(connection, [...type.add(key, numbers), ['PEXPIREAT', key, this.#expiresAt]]),
    );
  }

  /** Renames every key into another region, removes a third of its elements, and adds new ones. */
  change(gateway: RedisConnection, prefix: string): Promise<void> {
    return this.#forAll(gateway, (item, connection) =>
      changeItem(item, prefix, (commands) => send(connection, commands)),
    );
  }

  verify(gateway: RedisConnection): Promise<void> {
    return this.#forAll(gateway, (item, connection) =>
      connection.retry((redis) => this.#check(item, (name, ...args) => redis.call(name, ...args))),
    );
  }

  /** Like `change`, for a connection that meets no faults. */
  async changeWith(call: Call, prefix: string): Promise<void> {
    for (const item of this.#items) {
      await changeItem(item, prefix, async (commands) => {
        for (const [name, ...args] of commands) await call(String(name), ...args);
      });
    }
  }

  /** Like `verify`, for a connection that meets no faults. */
  async verifyWith(call: Call): Promise<void> {
    for (const item of this.#items) await this.#check(item, call);
  }

  async #check({ type, key, numbers }: Item, call: Call): Promise<void> {
    await type.check(call, key, numbers);
    // The leader converts wall time to cluster time, so the stored expiry may differ a little from the requested one.
    const expiresAt = (await call('PEXPIRETIME', key)) as number;
    check(
      Math.abs(expiresAt - this.#expiresAt) < 1000,
      () => `${key} expires at ${expiresAt}, not at ${this.#expiresAt}`,
    );
  }

  /**
   * The keys share round trips, which are slow under load. The PING replaces a connection whose gateway has been
   * restarted.
   */
  async #forAll(
    gateway: RedisConnection,
    work: (item: Item, connection: RedisConnection) => Promise<void>,
  ): Promise<void> {
    await gateway.retry((redis) => redis.ping());
    await gateway.forAll(this.#items, work);
  }
}

async function changeItem(
  item: Item,
  prefix: string,
  run: (commands: readonly Command[]) => Promise<void>,
): Promise<void> {
  const { type, numbers } = item;
  const key = `${prefix}:${item.key}`;
  const removed = type.remove === undefined ? [] : numbers.slice(0, numbers.length / 3);
  const added = range(ADDED).map((i) => numbers.at(-1)! + 1 + i);
  await run([['RENAME', item.key, key]]);
  await run([...(type.remove?.(key, removed) ?? []), ...type.add(key, added)]);
  item.key = key;
  item.numbers = [...numbers.slice(removed.length), ...added];
}

/** Sends the commands as one transaction, and repeats it only after a refusal. */
async function send(gateway: RedisConnection, commands: readonly Command[]): Promise<void> {
  const lines = commands.map(([name, ...args]) => ['call', name, ...args]);
  const what = `${commands[0]![0]} ${commands[0]![1]}`;
  const replies = await gateway.retry((redis) =>
    redis
      .multi(lines)
      .exec()
      .catch((error: unknown) => {
        check(outcomeOf(error) === 'none', () => `${what} has an unknown outcome: ${String(error)}`);
        throw error;
      }),
  );
  checkEqual(
    replies?.flatMap(([error]) => error?.message ?? []),
    [],
    `the errors of ${what}`,
  );
}
