/**
 * Replays the hash commands that Redis 8 and Valkey 9 log, but that the gateway lacks. Redis logs every HINCRBYFLOAT as
 * HSETEX, and Valkey logs the increments of a field with an expiry time that way. Both log HGETEX as older commands.
 */

import { word } from '../../redis/arguments/arguments.js';
import { RedisError, type Reply } from '../../redis/protocol/reply.js';

/** Runs a command of the gateway. @throws RedisError */
type Handler = (args: Buffer[]) => Reply;

/** The command that does the work of each expiry option of HSETEX. */
const EXPIRY_COMMANDS: ReadonlyMap<string, string> = new Map([
  ['EX', 'HEXPIRE'],
  ['PX', 'HPEXPIRE'],
  ['EXAT', 'HEXPIREAT'],
  ['PXAT', 'HPEXPIREAT'],
]);
/** A server logs HSETEX only if its conditions have held. */
const CONDITIONS: ReadonlySet<string> = new Set(['FNX', 'FXX', 'NX', 'XX']);
const SYNTAX = new RedisError('ERR syntax error');

/** Each function replays a command through `run`. @throws RedisError */
export const HASH_REPLAYS: ReadonlyMap<string, (args: readonly Buffer[], run: Handler) => void> = new Map([
  ['HSETEX', replayHsetex],
  ['HGETDEL', replayHgetdel],
]);

/** The options may stand before or after the fields. */
function replayHsetex(args: readonly Buffer[], run: Handler): void {
  const key = args[1] as Buffer;
  let pairs: Buffer[] | undefined;
  let expiry: { readonly command: string; readonly time: Buffer } | undefined;
  let keepsExpiry = false;
  for (let at = 2; at < args.length; at++) {
    const option = word(args[at]);
    const command = EXPIRY_COMMANDS.get(option);
    if (option === 'FIELDS' && pairs === undefined) {
      pairs = fieldsAt(args, at, 2);
      at += 1 + pairs.length;
    } else if (command !== undefined && at + 1 < args.length) {
      expiry = { command, time: args[++at] as Buffer };
    } else if (option === 'KEEPTTL') {
      keepsExpiry = true;
    } else if (!CONDITIONS.has(option)) {
      throw SYNTAX;
    }
  }
  if (pairs === undefined || (keepsExpiry && expiry !== undefined)) throw SYNTAX;
  const fields = pairs.filter((_, i) => i % 2 === 0);
  // HSET removes the expiry times, so those to keep are read first. A negative reply means that a field has none.
  const keptMs = keepsExpiry ? (run([bytes('HPEXPIRETIME'), key, ...listOf(fields)]) as number[]) : [];
  run([bytes('HSET'), key, ...pairs]);
  if (expiry !== undefined) run([bytes(expiry.command), key, expiry.time, ...listOf(fields)]);
  for (const [i, ms] of keptMs.entries()) {
    if (ms >= 0) run([bytes('HPEXPIREAT'), key, bytes(ms), ...listOf(fields.slice(i, i + 1))]);
  }
}

function replayHgetdel(args: readonly Buffer[], run: Handler): void {
  const fields = fieldsAt(args, 2, 1);
  if (args.length !== 4 + fields.length) throw SYNTAX;
  run([bytes('HDEL'), args[1] as Buffer, ...fields]);
}

/** Returns the arguments of the list `FIELDS count ...` that begins at `at`, with `width` arguments for each field. */
function fieldsAt(args: readonly Buffer[], at: number, width: number): Buffer[] {
  const length = width * Number(/^\d+$/.exec(word(args[at + 1]))?.[0] ?? 0);
  if (word(args[at]) !== 'FIELDS' || length === 0 || at + 2 + length > args.length) throw SYNTAX;
  return args.slice(at + 2, at + 2 + length);
}

function listOf(fields: readonly Buffer[]): Buffer[] {
  return [bytes('FIELDS'), bytes(fields.length), ...fields];
}

function bytes(value: string | number): Buffer {
  return Buffer.from(String(value));
}
