/** Compares hashes and sets with a Map, and counts the rows that each command reads and writes. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { type View, watchName } from '../../../src/redis/backend.js';
import { type DataCommand, runData } from '../../../src/redis/command.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { Keyspace } from '../../../src/redis/keyspace/keyspace.js';
import { RedisError, type Reply, ReplyMap, ReplySet } from '../../../src/redis/protocol/reply.js';
import { ELEMENT_ROWS } from '../../../src/redis/rows/row-keys.js';
import { MemberTable, type TableType } from '../../../src/redis/types/table/member-table.js';
import { seeds } from '../../support/depth.js';
import { MemoryBackend } from '../memory-backend.js';

const COMMANDS = new Map(DATA_COMMANDS.map((command) => [command.name, command]));

function plain(reply: Reply): unknown {
  if (reply instanceof Uint8Array) return watchName(reply);
  if (reply instanceof ReplyMap) return plain(reply.entries);
  if (reply instanceof ReplySet) return plain(reply.members);
  return Array.isArray(reply) ? (reply as Reply[]).map(plain) : reply;
}

class Store {
  /** The cost of the last command. `unannounced` counts the rows that a cluster would fetch one by one. */
  cost = { reads: 0, writes: 0, bytes: 0, unannounced: 0 };
  readonly #backend = new MemoryBackend();
  readonly #rows = new Map<string, Uint8Array>();

  get elementRows(): number {
    const prefix = watchName(ELEMENT_ROWS.start);
    return [...this.#rows.keys()].filter((name) => name.startsWith(prefix)).length;
  }

  run(name: string, ...words: string[]): unknown {
    const args = [name, ...words].map((word) => Buffer.from(word, 'latin1'));
    const command = COMMANDS.get(name) as DataCommand;
    const body = (view: View): unknown => plain(runData(command, new Keyspace(this.#counted(view), 0, 3), args));
    return this.#backend.update([], body);
  }

  list(name: string, ...words: string[]): string[] {
    return this.run(name, ...words) as string[];
  }

  /** Makes a table that counts more members than it has rows for. */
  pretendSize(key: string, type: TableType, size: number): void {
    void this.#backend.update([], (view) => {
      const table = MemberTable.open(new Keyspace(view, 0, 3), Buffer.from(key), type);
      table.add(Buffer.alloc(1000));
      table.rows!.size = size;
      table.save();
    });
  }

  #counted(view: View): View {
    const cost = (this.cost = { reads: 0, writes: 0, bytes: 0, unannounced: 0 });
    const known = new Set<string>();
    return Object.assign<View, Partial<View>>(view, {
      prefetch: (keys) => keys.forEach((key) => known.add(watchName(key))),
      getRow: (key) => {
        const value = this.#rows.get(watchName(key));
        cost.reads++;
        cost.bytes += value?.length ?? 0;
        if (!known.has(watchName(key))) cost.unannounced++;
        return value;
      },
      putRow: (key, value) => {
        cost.writes++;
        cost.bytes += value.length;
        known.add(watchName(key));
        this.#rows.set(watchName(key), value);
      },
      deleteRow: (key) => {
        cost.writes++;
        this.#rows.delete(watchName(key));
      },
    });
  }
}

const numbered = (count: number, prefix = 'm'): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);

function storeWithSet(members: readonly string[]): Store {
  const store = new Store();
  store.run('sadd', 's', ...members);
  return store;
}

describe('a hash', () => {
  it.each(seeds(1, 3))('equals a Map and leaks no row, seed %i', (seed) => {
    const random = new Prng(seed);
    const store = new Store();
    const model = new Map([['stays', '']]);
    store.run('hset', 'h', 'stays', '');
    for (let step = 0; step < 2000; step++) {
      const isLong = step > 300 && random.chance(1, 5);
      const field = String(random.below(20 + (step >> 3))).padStart(isLong ? 255 + random.below(3) : 0, 'f');
      expect(store.run('hget', 'h', field)).toBe(model.get(field) ?? null);
      if (random.chance(1, 3)) {
        expect(store.run('hdel', 'h', field)).toBe(Number(model.delete(field)));
      } else {
        const value = String(step).padEnd(step > 300 ? 998 + random.below(4) : random.below(9), 'v');
        expect(store.run('hset', 'h', field, value)).toBe(Number(!model.has(field)));
        model.set(field, value);
      }
    }
    expect(store.list('hgetall', 'h').sort()).toEqual([...model].sort());
    expect(store.cost.unannounced).toBe(0);
    model.delete('stays');
    expect(store.run('hdel', 'h', ...model.keys())).toBe(model.size);
    expect(store.cost.unannounced).toBe(0);
    expect(store.elementRows).toBe(2);
  });

  it('has no rows while it is small', () => {
    const store = new Store();
    store.run('hset', 'h', ...numbered(100));
    expect(store.elementRows).toBe(0);
  });

  it('keeps the order of insertion in rows, too, while Redis would', () => {
    const store = new Store();
    const fields = numbered(512);
    store.run('hset', 'h', ...fields.flatMap((field) => [field, 'v']));
    store.run('hdel', 'h', 'm0', 'm1');
    store.run('hset', 'h', 'm0', 'v', 'm2', 'v');
    const expected = [...fields.slice(2), 'm0'];
    expect(store.run('hkeys', 'h')).toEqual(expected);
    expect(store.run('hscan', 'h', '0')).toEqual(['0', expected.flatMap((field) => [field, 'v'])]);
  });

  it('moves a long field without reading or writing it', () => {
    const store = new Store();
    const long = 'x'.repeat(100_000);
    store.run('hset', 'h', 'a', '1', long, long);
    store.run('hdel', 'h', 'a');
    expect(store.cost.bytes).toBeLessThan(1000);
    expect(store.run('hstrlen', 'h', long)).toBe(long.length);
    expect(store.cost.bytes).toBeLessThan(10);
    expect(store.run('hrandfield', 'h', '-1', 'withvalues')).toEqual([[long, long]]);
  });
});

describe('a table too large for one reply', () => {
  it.each(['smembers', 'spop 15000000', 'srandmember 30000000', 'hkeys', 'hvals', 'hgetall'])(
    'refuses %s before it reads a row',
    (call) => {
      const [name = '', ...rest] = call.split(' ');
      const store = new Store();
      store.pretendSize('k', name.startsWith('h') ? 'hash' : 'set', 20_000_000);
      expect(() => store.run(name, 'k', ...rest)).toThrow(
        expect.objectContaining({ text: expect.stringContaining('a reply has at most') }),
      );
      expect(store.cost.reads).toBe(0);
    },
  );
});

describe('a set', () => {
  it.each([200, 5000])('of %i members reads and writes only a few rows to access one member', (size) => {
    const store = storeWithSet(numbered(size));
    const bounds = {
      'sadd new': [1, 2],
      'sadd m1': [1, 0],
      'srem m1': [4, 4],
      'sismember m2': [1, 0],
      spop: [5, 4],
      srandmember: [1, 0],
      scard: [0, 0],
      del: [0, 2],
    } as const;
    for (const [call, [reads, writes]] of Object.entries(bounds)) {
      const [name = '', ...rest] = call.split(' ');
      store.run(name, 's', ...rest);
      expect(store.cost.reads, call).toBeLessThanOrEqual(reads);
      expect(store.cost.writes, call).toBeLessThanOrEqual(writes);
    }
  });

  it('returns every remaining member to a scan, while others are added and removed', () => {
    const store = storeWithSet(numbered(1000));
    const unseen = new Set(numbered(1000));
    let cursor = '0';
    do {
      const step = store.run('sscan', 's', cursor) as [string, string[]];
      [cursor] = step;
      expect(step[1].length).toBeLessThanOrEqual(10);
      for (const member of [...step[1], ...store.list('spop', 's', '7')]) unseen.delete(member);
      store.run('sadd', 's', ...numbered(3, `new${cursor}-`));
    } while (cursor !== '0');
    expect([...unseen]).toEqual([]);
  });

  it.each(['100', '-100'])('draws members evenly with the count %s', (count) => {
    const store = storeWithSet(numbered(200));
    const hits = new Map(numbered(200).map((member) => [member, 0]));
    for (let i = 0; i < 200; i++) {
      const drawn = store.list('srandmember', 's', count);
      expect(new Set(drawn).size === 100).toBe(count === '100');
      for (const member of drawn) hits.set(member, hits.get(member)! + 1);
    }
    expect(Math.min(...hits.values())).toBeGreaterThan(60);
    expect(Math.max(...hits.values())).toBeLessThan(140);
  });

  it.each(['-9223372036854775807', '-10000001', '-6000'])('refuses a huge reply to the count %s', (count) => {
    const store = storeWithSet(['x'.repeat(100_000)]);
    expect(() => store.run('srandmember', 's', count)).toThrow(expect.any(RedisError));
  });

  it.each([2, 6])('is combined with %i others', (count) => {
    const all = numbered(1500);
    const store = storeWithSet(all);
    const keys = numbered(count, 'k');
    const others = keys.map((_, k) => new Set(numbered(1800).filter((_name, i) => i % (k + 2) === 0)));
    for (const [k, key] of keys.entries()) store.run('sadd', key, ...others[k]!);
    const expected = {
      sinter: all.filter((member) => others.every((set) => set.has(member))),
      sdiff: all.filter((member) => !others.some((set) => set.has(member))),
      sunion: [...new Set([...all, ...others.flatMap((set) => [...set])])],
    };
    for (const [name, members] of Object.entries(expected)) {
      expect(store.list(name, 's', ...keys).sort(), name).toEqual(members.sort());
      expect(store.cost.unannounced, name).toBe(0);
    }
    store.run('sdiffstore', 's', 's', ...keys);
    expect(store.list('smembers', 's').sort()).toEqual(expected.sdiff);
  });
});
