/** What a comparison with Redis cannot show of sorted sets: scans in steps, and chance. */
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { serve } from '../../server/redis/backend-fixture.js';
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
      await run(
        'ZADD',
        'z',
        0,
        `new${cursor}`,
        ...[...missed].flatMap((name) => [random.below(999), name]),
      );
    } while (cursor !== '0');
    expect([...missed]).toEqual([]);
  });

  it('lets ZRANDMEMBER draw every member, and repeat only with a negative count', async () => {
    const run = await largeSet();
    const draw = async (count: number) =>
      ((await run('ZRANDMEMBER', 'z', count)) as Buffer[]).map(String);
    expect(new Set(await draw(299)).size).toBe(299);
    expect(new Set(await draw(-10_000))).toEqual(new Set(NAMES));
  });
});
