/**
 * Commands on collections that are larger than one write of a cluster. The rows are in memory, and the limit is scaled
 * down.
 */

import { describe, expect, it } from 'vitest';
import { MIB } from '../../../../src/base/limits.js';
import type { StoredValue } from '../../../../src/redis/backend.js';
import { Changes } from '../../../../src/redis/backend/cluster/changes.js';
import { ClusterView, type ViewParts } from '../../../../src/redis/backend/cluster/cluster-view.js';
import { ONE_ENTRY } from '../../../../src/redis/backend/cluster/command-limits.js';
import { MISSING, SnapshotReads, Wants } from '../../../../src/redis/backend/cluster/snapshot-reads.js';
import { type DataCommand, runData } from '../../../../src/redis/command.js';
import { DATA_COMMANDS } from '../../../../src/redis/commands/data-commands.js';
import { Keyspace } from '../../../../src/redis/keyspace/keyspace.js';
import { portionsOf } from '../../../../src/redis/keyspace/portions.js';
import { TOO_MANY_ROWS } from '../../../../src/redis/keyspace/write-limit.js';
import { OVERSIZED } from '../../../../src/redis/oversized.js';
import { ScanCursors } from '../../../../src/redis/scan-cursors.js';

const SIZE = 5000;
const ROWS_MAX = 2000;

class Store {
  /** Rows of the last command. */
  fetched = 0;
  written = 0;

  /** The bytes of strings that the runs of all commands have assembled. */
  assembledBytes = 0;

  constructor(
    readonly rows = new Map<string, StoredValue | undefined>(),
    readonly limits: Pick<ViewParts, 'writeLimits' | 'stepsMax'> = {},
  ) {}

  /** Runs commands as one body. Returns the words of their replies. */
  ask(...lines: string[]): string[] {
    const reads = new SnapshotReads(1000 * (1 + this.rows.size));
    const parts = { reads, before: new Changes(), cursors: new ScanCursors(0), random: () => 0 };
    for (;;) {
      const wants = new Wants();
      const view = new ClusterView({ ...parts, ...this.limits, wants, guesses: 0 });
      const keyspace = new Keyspace(Object.assign(view, { writeRowsMax: ROWS_MAX }), 0, 2);
      this.fetched = reads.rows.size;
      try {
        const replies = lines.map((line) => run(keyspace, line));
        for (const [name, { value }] of view.changes.byName) this.rows.set(name, value);
        this.written = view.changes.byName.size;
        return replies
          .flat(4)
          .map((one) => (Buffer.isBuffer(one) || typeof one === 'string' ? String(one) : JSON.stringify(one)));
      } catch (error) {
        if (error !== MISSING) throw error;
        for (const name of wants.keys.keys()) reads.rows.set(name, this.rows.get(name));
      } finally {
        this.assembledBytes += view.assembledBytes;
      }
    }
  }
}

function run(keyspace: Keyspace, line: string): unknown {
  const words = line.split(' ');
  const command = DATA_COMMANDS.find(({ name }) => name === words[0]) as DataCommand;
  return runData(
    command,
    keyspace,
    words.map((word) => Buffer.from(word)),
  );
}

const each = (make: (i: number) => string, length = SIZE): string[] => Array.from({ length }, (_, i) => make(i));

const filled = new Store();
filled.ask(`sadd s ${each((i) => `m${i}`).join(' ')}`);
filled.ask(`hset h ${each((i) => `m${i} v`).join(' ')}`);
filled.ask(`zadd z ${each((i) => `${(i * 7919) % SIZE} m${i}`).join(' ')}`, 'pexpireat z 9000000000');
filled.ask(`rpush l ${each((i) => String(i).padEnd(60, 'x')).join(' ')}`);
filled.ask(...each((i) => `xadd x ${i + 1} f v`), 'xgroup create x g 0', 'xreadgroup group g c count 9 streams x >');
const copy = (): Store => new Store(new Map(filled.rows));

describe('a command above the limit of one write', () => {
  it.each([
    ...['s', 'h', 'z', 'l', 'x'].map((key) => `copy ${key} to`),
    'sunionstore to none s',
    'sdiffstore to s none',
    'sinterstore to s',
    'spop s 2500',
    'zunionstore to 2 z s',
    'zdiffstore to 2 z none',
    'zrangestore to z 0 -1',
    'zremrangebyscore z 0 2500',
    'zpopmax z 2500',
    'ltrim l 0 2500',
    'rpop l 2500',
    'xtrim x maxlen 2500',
  ])('is refused before it reads the elements: %s', (line) => {
    const store = copy();
    expect(() => store.ask(line)).toThrow(TOO_MANY_ROWS);
    // A list counts the long elements in its chunks.
    expect(store.fetched).toBeLessThan(line.includes(' l ') ? SIZE / 20 : 10);
  });

  it('is stopped at the limit when its size is not known before', () => {
    expect(() => copy().ask('sinterstore to s s')).toThrow(TOO_MANY_ROWS);
    expect(() => copy().ask('zinterstore to 2 z s')).toThrow(TOO_MANY_ROWS);
    expect(() => copy().ask(`sadd to ${each(String, 50_000).join(' ')}`)).toThrow(TOO_MANY_ROWS);
  });

  it('is not refused for the size of its sources', () => {
    expect(copy().ask('sdiffstore to s s', 'zinterstore to 2 z none')).toEqual(['0', '0']);
  });
});

describe('removing most of a collection', () => {
  it.each([
    ['ltrim l 100 1899', ['lrange l 100 1899'], ['lrange l 0 -1']],
    ['xtrim x maxlen 1800', ['xrange x 3201 +', 'xpending x g'], ['xrange x - +', 'xpending x g']],
    ['zpopmin z 4900', ['zrange z 4900 -1'], ['zrange z 0 -1']],
    [
      'zremrangebyrank z 400 -401',
      ['zrange z 0 399 withscores', 'zrange z -400 -1 withscores', 'zscore z m0', 'pexpiretime z'],
      ['zrange z 0 -1 withscores', 'zscore z m0', 'pexpiretime z'],
    ],
  ])('fits one write: %s', (line, before, after) => {
    const store = copy();
    const kept = store.ask(...before);
    store.ask(line);
    expect(store.written).toBeLessThan(ROWS_MAX);
    expect(store.ask(...after)).toEqual(kept);
  });

  it('hides no member from a ZSCAN that is under way', () => {
    const store = copy();
    const [cursor, ...first] = store.ask('zscan z 0 count 4700');
    store.ask('zremrangebyrank z 800 -1');
    const seen = new Set([...first, ...store.ask(`zscan z ${cursor} count 5000`)]);
    expect(store.ask('zrange z 0 -1').filter((member) => !seen.has(member))).toEqual([]);
  });
});

it('the runs of a walk on a cluster add up to a small multiple of its length', () => {
  const ends = Array.from(portionsOf(0, 10_000_000, true), ([, to]) => to);
  expect(ends.reduce((sum, end) => sum + end)).toBeLessThan(30_000_000);
});

describe('BITOP NOT, which fills the holes of a sparse bitmap', () => {
  function sparse(bytes: number, limits: Store['limits']): Store {
    const store = new Store(undefined, limits);
    store.ask(`setbit sparse ${8 * bytes - 1} 1`);
    store.assembledBytes = 0;
    return store;
  }

  it('is refused before it computes a result above the limit of one write', () => {
    const store = sparse(17 * MIB, {});
    expect(() => store.ask('bitop not to sparse')).toThrow(ONE_ENTRY.tooManyBytes);
    expect(store.assembledBytes).toBe(0);
    expect(store.ask('bitop or to sparse')).toEqual([String(17 * MIB)]);
  });

  it("leaves the gateway's thread before it computes a large result", () => {
    const limits = { writeLimits: { ...ONE_ENTRY, bytes: 256 * MIB }, stepsMax: 20_000 };
    const store = sparse(17 * MIB, limits);
    expect(() => store.ask('bitop not to sparse')).toThrow(OVERSIZED);
    expect(store.assembledBytes).toBe(0);
    expect(sparse(MIB, limits).ask('bitop not to sparse', 'bitcount to')).toEqual([MIB, 8 * MIB - 1].map(String));
  });
});
