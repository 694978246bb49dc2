/**
 * Tests the aspects of sorted sets that a comparison with Redis cannot show: incremental scans, randomness, events and
 * RESP3.
 */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { ALL_KEYS } from '../../../src/redis/backend.js';
import { Keyspace } from '../../../src/redis/keyspace/keyspace.js';
import { Double } from '../../../src/redis/protocol/reply.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { runOn } from '../types/metered-store.js';
import { type Answer, runCommand } from './command-runner.js';

const NAMES = Array.from({ length: 300 }, (_, i) => `m${i}`);

async function largeSet(): Promise<(...words: (string | number)[]) => Promise<Answer>> {
  const { backend } = await serve();
  const run = (...words: (string | number)[]): Promise<Answer> =>
    runCommand(
      backend,
      words.map((word) => Buffer.from(String(word))),
    );
  await run('ZADD', 'z', ...NAMES.flatMap((name, i) => [i, name]));
  return run;
}

describe('a large sorted set', () => {
  it('gives ZSCAN every member that stays, while scores change and others come and go', async () => {
    const run = await largeSet();
    const random = new Prng(1);
    const missed = new Set(NAMES);
    let cursor = '0';
    do {
      const [next, found] = (await run('ZSCAN', 'z', cursor, 'COUNT', 5)) as [Buffer, Buffer[]];
      expect(found.length).toBeLessThanOrEqual(10);
      cursor = String(next);
      const leaving = NAMES[random.below(NAMES.length)]!;
      for (const name of [...found, leaving]) missed.delete(String(name));
      await run('ZREM', 'z', leaving);
      await run('ZADD', 'z', 0, `new${cursor}`, ...[...missed].flatMap((name) => [random.below(999), name]));
    } while (cursor !== '0');
    expect([...missed]).toEqual([]);
  });

  it('lets ZRANDMEMBER draw every member, and repeat only with a negative count', async () => {
    const run = await largeSet();
    const draw = async (count: number) => ((await run('ZRANDMEMBER', 'z', count)) as Buffer[]).map(String);
    expect(new Set(await draw(299)).size).toBe(299);
    expect(new Set(await draw(-10_000))).toEqual(new Set(NAMES));
  });
});

/** Runs commands for a client of RESP3. */
async function observe(...lines: string[]): Promise<{ replies: unknown[]; events: string[] }> {
  const { backend } = await serve();
  const events: string[] = [];
  const listener = {
    eventClasses: ~0,
    onEvent: (event: string) => events.push(event),
    onCollectionChanged: () => {},
    onCleared: () => {},
    onStringSet: () => {},
    onCommand: () => {},
    publish: () => 0,
  };
  const replies = await backend.update(ALL_KEYS, (view) => {
    const keyspace = new Keyspace(view, 0, 3, listener);
    return lines.map((line) => runOn(keyspace, line.split(' ')));
  });
  return { replies, events };
}

describe('commands of sorted sets', () => {
  it('send events for changes only, and "new" only for a key that was not there', async () => {
    const { events } = await observe(
      'zadd z 1 a',
      'zadd z 1 a',
      'zunionstore z 1 z',
      'zrangestore y z 0 0',
      'zpopmax z',
    );
    expect(events.join(' ')).toBe('new zadd zunionstore new zrangestore zpopmax del');
  });

  it('reply pairs in RESP3, except for a pop without a count', async () => {
    const { replies } = await observe('zadd z 1 a 2 b', 'zrevrange z 0 -1 withscores', 'zpopmin z', 'zpopmin z 1');
    const a = ['a', new Double(1)];
    const b = ['b', new Double(2)];
    expect(replies).toEqual([2, [b, a], a, [b]]);
  });
});
