/**
 * Scripts against a real redis-server, answer by answer. The answers to scripts.lua are also recorded, for machines without
 * one. SEED=n chooses other random scripts, RUNS=n so many.
 */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { Answer } from '../commands/command-runner.js';
import { RedisProcess, redisVersion } from '../commands/redis-process.js';
import { randomScript } from './random-script.js';
import { ScriptFixture } from './script-fixture.js';

const SEED = Number(process.env['SEED'] ?? '1');
const RUNS = Number(process.env['RUNS'] ?? '1000');
const ALL_BYTES = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));

let redis: RedisProcess | undefined;
beforeAll(async () => {
  if (redisVersion()?.startsWith('7.0.') === true) redis = await RedisProcess.start();
});
afterAll(() => redis?.stop());

/** As Peer shows a reply. */
function shown(answer: Answer): string {
  if (answer === null) return 'nil';
  if (typeof answer !== 'object') return String(answer);
  if (answer instanceof Uint8Array) return Buffer.from(answer).toString('latin1');
  if ('status' in answer) return shown(Buffer.from(answer.status));
  if ('error' in answer) return shown(Buffer.from(answer.error));
  return `[${answer.map(shown).join(' ')}]`;
}

async function compared(fixture: ScriptFixture, script: string, value: Buffer): Promise<string> {
  const ours = await fixture.eval(script, value);
  const theirs = await redis?.run([
    ...['EVAL', script, '0'].map((word) => Buffer.from(word)),
    value,
  ]);
  const call = `${script} with ${value.toString('hex', 0, 40)}`;
  if (theirs === undefined) expect(ours, call).not.toMatch(/^ERR (internal error|Script stopped)/);
  else expect.soft(ours, call).toBe(shown(theirs));
  return ours;
}

it('answers scripts.lua as Redis does', async () => {
  const fixture = await ScriptFixture.embedded();
  const scripts = readFileSync(new URL('scripts.lua', import.meta.url), 'utf8')
    .trim()
    .split('\n');
  let answers = '';
  for (const script of scripts) {
    const answer = await compared(fixture, script, ALL_BYTES);
    answers += `${JSON.stringify(Buffer.from(answer, 'latin1').toString())}\n`;
  }
  await expect(answers).toMatchFileSnapshot('answers.txt');
});

it('answers random calls of the libraries as Redis does', async () => {
  const fixture = await ScriptFixture.embedded();
  const random = new Prng(SEED);
  for (let i = 0; i < RUNS; i++) await compared(fixture, ...randomScript(random));
});
