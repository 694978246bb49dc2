/**
 * Replays transcripts/*.txt, in which each `> command` is followed by the reply of Redis 7.4.7. Every transcript begins
 * with an empty keyspace. REWRITE=1 records the replies again from a real server (redis-process.ts).
 */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Backend } from '../../../src/redis/backend.js';
import { splitInline } from '../../../src/redis/protocol/inline-split.js';
import { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { answerLines, runCommand } from './command-runner.js';
import { hasRedis, RedisProcess } from './redis-process.js';

const DIRECTORY = join(import.meta.dirname, 'transcripts');
const FILES = readdirSync(DIRECTORY).filter((name) => name.endsWith('.txt'));
const REWRITE = process.env['REWRITE'] === '1';

type Run = (args: readonly Buffer[]) => Promise<readonly string[]>;

/** Returns the transcript with the replies of `run`. */
async function transcribe(text: string, run: Run): Promise<string> {
  const lines: string[] = [];
  for (const line of text.split('\n')) {
    if (line.startsWith('> ')) lines.push(line, ...(await run(argsOf(line.slice(2)))));
    else if (line === '' || line.startsWith('#')) lines.push(line);
  }
  return lines.join('\n');
}

function argsOf(line: string): Buffer[] {
  const args = splitInline(Buffer.from(line));
  if (args === undefined) throw new Error(`unbalanced quotes: ${line}`);
  return args;
}

const cluster = OneNodeCluster.forTests();
const BACKENDS = [
  ['a database', async (): Promise<Backend> => (await serve()).backend],
  ['a cluster', (): Promise<Backend> => cluster.serve()],
] as const;

describe.each(BACKENDS)('transcripts on %s', (_, open) => {
  it.each(FILES)('%s: the commands answer as Redis does', async (name) => {
    const text = readFileSync(join(DIRECTORY, name), 'utf8');
    const backend = await open();
    const run: Run = async (args) => answerLines(await runCommand(backend, args));
    expect(await transcribe(text, run)).toBe(text);
  });
});

describe.runIf(hasRedis())('transcripts against redis-server', () => {
  let redis: RedisProcess;
  beforeAll(async () => {
    redis = await RedisProcess.start();
  });
  afterAll(() => redis.stop());

  it.each(FILES)('%s is what Redis answers', async (name) => {
    const path = join(DIRECTORY, name);
    const text = readFileSync(path, 'utf8');
    await redis.run([Buffer.from('FLUSHALL')]);
    const answers = await transcribe(text, async (args) => answerLines(await redis.run(args)));
    if (REWRITE) writeFileSync(path, answers);
    else expect(answers).toBe(text);
  });
});
