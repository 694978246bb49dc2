/** Commands that set and read the expiry of keys. */

import { arg, isWord } from '../arguments/data-arguments.js';
import { goneAfter, lastMsOf, timeArg } from '../arguments/expiry-time.js';
import { NO_EXPIRY } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { EVENT_GENERIC } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import { keyCommand, ONE_KEY, READ_FAST, WRITE_FAST } from './command-specs.js';

const NX = 1;
const XX = 2;
const GT = 4;
const LT = 8;

const NX_AND_OTHERS = new RedisError('ERR NX and XX, GT or LT options at the same time are not compatible');
const GT_AND_LT = new RedisError('ERR GT and LT options at the same time are not compatible');

/** Returns the bit of the option NX, XX, GT or LT, and 0 for any other word. */
export function conditionOf(word: Buffer): number {
  if (isWord(word, 'nx')) return NX;
  if (isWord(word, 'xx')) return XX;
  if (isWord(word, 'gt')) return GT;
  return isWord(word, 'lt') ? LT : 0;
}

function conditionsOf(args: readonly Buffer[]): number {
  let bits = 0;
  for (let i = 3; i < args.length; i++) {
    const bit = conditionOf(arg(args, i));
    if (bit === 0) throw new RedisError(`ERR Unsupported option ${oneLine(arg(args, i))}`);
    bits |= bit;
  }
  if ((bits & NX) !== 0 && (bits & (XX | GT | LT)) !== 0) throw NX_AND_OTHERS;
  if ((bits & GT) !== 0 && (bits & LT) !== 0) throw GT_AND_LT;
  return bits;
}

/** An error is one line. */
function oneLine(word: Buffer): string {
  return word.toString().replaceAll(/[\r\n]/g, ' ');
}

/**
 * True if the options (NX, XX, GT, LT) allow replacing the expiry `nowAt` with `at`. No expiry counts as infinitely
 * late.
 */
export function isAllowed(bits: number, at: number, nowAt: number): boolean {
  const isSet = nowAt !== NO_EXPIRY;
  if ((bits & NX) !== 0 && isSet) return false;
  if ((bits & XX) !== 0 && !isSet) return false;
  if ((bits & GT) !== 0 && (!isSet || at <= nowAt)) return false;
  return (bits & LT) === 0 || !isSet || at < nowAt;
}

function setter(command: string, isSeconds: boolean, isRelative: boolean): KeyCommand {
  return keyCommand(command, -3, WRITE_FAST, ONE_KEY, (keyspace, args): Reply => {
    const conditions = conditionsOf(args);
    const lastMs = timeArg(args, 2, isSeconds, isRelative ? keyspace.nowMs : 0, command);
    const key = arg(args, 1);
    const value = keyspace.facts(key);
    if (value === undefined || !isAllowed(conditions, lastMs, lastMsOf(value.expiresAt))) return 0;
    const isPast = lastMs <= keyspace.nowMs;
    if (isPast) keyspace.delete(key);
    else keyspace.expire(key, goneAfter(lastMs));
    if (isRelative && !isPast) keyspace.onRelativeExpiry(goneAfter(lastMs));
    keyspace.notify(EVENT_GENERIC, isPast ? 'del' : 'expire', key);
    return 1;
  });
}

function getter(command: string, isSeconds: boolean, isAbsolute: boolean): KeyCommand {
  return keyCommand(command, 2, READ_FAST, ONE_KEY, (keyspace, args): Reply => {
    const value = keyspace.readFacts(arg(args, 1));
    if (value === undefined) return -2;
    if (value.expiresAt === NO_EXPIRY) return -1;
    const lastMs = lastMsOf(value.expiresAt);
    const ms = isAbsolute ? lastMs : lastMs - keyspace.nowMs;
    return isSeconds ? Math.floor((ms + 500) / 1000) : ms;
  });
}

function persist(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const value = keyspace.facts(arg(args, 1));
  if (value === undefined || value.expiresAt === NO_EXPIRY) return 0;
  keyspace.expire(arg(args, 1), NO_EXPIRY);
  keyspace.notify(EVENT_GENERIC, 'persist', arg(args, 1));
  return 1;
}

export const EXPIRE_COMMANDS: readonly KeyCommand[] = [
  setter('expire', true, true),
  setter('pexpire', false, true),
  setter('expireat', true, false),
  setter('pexpireat', false, false),
  getter('ttl', true, false),
  getter('pttl', false, false),
  getter('expiretime', true, true),
  getter('pexpiretime', false, true),
  keyCommand('persist', 2, WRITE_FAST, ONE_KEY, persist),
];
