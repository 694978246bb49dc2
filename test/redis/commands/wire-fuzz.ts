/**
 * Sends one seed of random commands over sockets to nokv and to a real Redis. It uses RESP2 or RESP3 and two databases,
 * and runs commands directly, in MULTI and in scripts. scripts/drivers/redis-fuzz.mjs runs it.
 */

import { Prng } from '../../../src/base/prng.js';
import { quoted } from './command-runner.js';
import { comparable } from './comparable.js';
import { key, KEYS, pick } from './draws.js';
import { commandsOfSeed } from './random-command.js';
import type { Received, RespClient } from './resp-client.js';

export { RespClient } from './resp-client.js';

const PIPELINES = 8;
const PIPELINE_CALLS = 50;
const SCRIPT = 'return redis.pcall(unpack(ARGV))';

/** The request that is sent, and the command whose reply it returns. */
interface Call {
  readonly sent: readonly Buffer[];
  readonly meant: readonly Buffer[];
}

const wordsOf = (...words: string[]): Buffer[] => words.map((word) => Buffer.from(word, 'latin1'));
const plain = (...words: string[]): Call => ({ sent: wordsOf(...words), meant: wordsOf(...words) });

function drawCalls(random: Prng, seed: number): Call[] {
  const db = pick(random, ['0', '7']);
  const chance = random.below(200);
  if (chance === 0) return [plain('SELECT', db)];
  if (chance === 1) return [plain('MOVE', key(random), db)];
  if (chance === 2) return [plain('COPY', key(random), key(random), 'DB', db, 'REPLACE')];
  if (chance === 3) return [random.chance(1, 4) ? plain('FLUSHDB') : plain('SWAPDB', '0', db)];
  const meant = commandsOfSeed(seed)(random);
  // Redis counts expired keys until they are accessed.
  if (String(meant[0]) === 'DBSIZE') return [plain('TOUCH', ...KEYS), plain('DBSIZE')];
  // Redis' SORT checks an errno that an earlier command may have left. Parsing a score clears it.
  if (/^sort/i.test(String(meant[0]))) return [plain('ZADD', 'none', 'XX', '1.5', 'm'), { sent: meant, meant }];
  if (chance < 14) return [{ sent: [...wordsOf('EVAL', SCRIPT, '0'), ...meant], meant }];
  if (chance < 24) return [plain('MULTI'), { sent: meant, meant: [] }, { sent: wordsOf('EXEC'), meant }];
  return [{ sent: meant, meant }];
}

function textOf({ sent, meant }: Call, { answer, types }: Received): string {
  const isOfExec = String(sent[0]) === 'EXEC' && Array.isArray(answer);
  return `${comparable(meant, isOfExec ? (answer[0] as typeof answer) : answer)}\n${types}`;
}

/** Sends the commands in pipelines of `depth`. */
async function answersOf(client: RespClient, calls: readonly Call[], depth: number): Promise<Received[]> {
  const answers: Received[] = [];
  for (let at = 0; at < calls.length; at += depth) {
    answers.push(...(await client.pipeline(calls.slice(at, at + depth).map(({ sent }) => sent))));
  }
  return answers;
}

/**
 * Returns the first difference, or undefined. Deletes all data of both servers. `depth` limits the pipelines that nokv
 * gets.
 */
export async function compareSeed(
  seed: number,
  ours: RespClient,
  theirs: RespClient,
  depth = Infinity,
): Promise<string | undefined> {
  const random = new Prng(seed);
  const both = (calls: readonly Call[]): Promise<[Received[], Received[]]> =>
    Promise.all([answersOf(ours, calls, depth), answersOf(theirs, calls, Infinity)]);
  await both([plain('HELLO', pick(random, ['2', '3'])), plain('SELECT', '0'), plain('FLUSHALL')]);
  for (let round = 0; round < PIPELINES; round++) {
    const calls = Array.from({ length: PIPELINE_CALLS }, () => drawCalls(random, seed)).flat();
    const [got, wanted] = await both(calls);
    for (const [i, call] of calls.entries()) {
      const [a, b] = [textOf(call, got[i]!), textOf(call, wanted[i]!)];
      if (a === b) continue;
      const command = `${String(call.sent[0])}: ${call.meant.slice(0, 20).map(quoted).join(' ')}`;
      return `seed ${seed}, ${command}\n  nokv:  ${JSON.stringify(a)}\n  Redis: ${JSON.stringify(b)}`;
    }
  }
  return undefined;
}
