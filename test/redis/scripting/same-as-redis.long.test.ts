/**
 * Compares the reply to each script with that of a real redis-server. The replies to scripts.lua are also recorded, for
 * machines without one.
 */

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { repetitions, SEED } from '../../support/depth.js';
import type { Answer } from '../commands/command-runner.js';
import { hasRedis, RedisProcess } from '../commands/redis-process.js';
import { randomScript } from './random-script.js';
import { ScriptFixture } from './script-fixture.js';

const ALL_BYTES = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));

/** Formats a reply as Peer does. */
function shown(answer: Answer): string {
  if (answer === null) return 'nil';
  if (typeof answer !== 'object') return String(answer);
  if (answer instanceof Uint8Array) return Buffer.from(answer).toString('latin1');
  if ('status' in answer) return shown(Buffer.from(answer.status));
  if ('error' in answer) return shown(Buffer.from(answer.error));
  return `[${answer.map(shown).join(' ')}]`;
}

const SCRIPTS = readFileSync(new URL('scripts.lua', import.meta.url), 'utf8')
  .trim()
  .split('\n');

it('answers scripts.lua with the recorded replies of Redis', async () => {
  const fixture = await ScriptFixture.embedded();
  let answers = '';
  for (const script of SCRIPTS) {
    const answer = await fixture.eval(script, ALL_BYTES);
    answers += `${JSON.stringify(Buffer.from(answer, 'latin1').toString())}\n`;
  }
  await expect(answers).toMatchFileSnapshot('answers.txt');
});

describe.runIf(hasRedis())('compared with redis-server', () => {
  let redis: RedisProcess;
  beforeAll(async () => {
    redis = await RedisProcess.start();
  });
  afterAll(() => redis.stop());

  async function compare(fixture: ScriptFixture, script: string, value: Buffer): Promise<void> {
    const ours = await fixture.eval(script, value);
    const words = ['EVAL', script, '0'].map((word) => Buffer.from(word));
    const theirs = await redis.run([...words, value]);
    expect.soft(ours, `${script} with ${value.toString('hex', 0, 40)}`).toBe(shown(theirs));
  }

  it('answers scripts.lua as Redis does', async () => {
    const fixture = await ScriptFixture.embedded();
    for (const script of SCRIPTS) await compare(fixture, script, ALL_BYTES);
  });

  it('answers random calls of the libraries as Redis does', async () => {
    const fixture = await ScriptFixture.embedded();
    const random = new Prng(SEED);
    for (let i = 0; i < repetitions(300, 1000); i++) await compare(fixture, ...randomScript(random));
  });
});
