/** SET and its relatives, and GETEX: values with options of time and condition. */

import { arg, isWord } from '../arguments/data-arguments.js';
import { futureArg, goneAfter, lastMsOf } from '../arguments/expiry-time.js';
import { COUNT_NONE, COUNT_VALUES, NO_EXPIRY } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { EVENT_EXPIRED, EVENT_GENERIC, EVENT_STRING } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../protocol/error-text.js';
import { OK, type Reply } from '../protocol/reply.js';
import { GROW, GROW_FAST, keyCommand, ONE_KEY, WRITE_FAST } from './command-specs.js';

/** The option bits. The expiry options are mutually exclusive. */
const NX = 1;
const XX = 2;
const GET = 4;
const KEEPTTL = 8;
const PERSIST = 16;
const EX = 32;
const PX = 64;
const EXAT = 128;
const PXAT = 256;
const TIMES = EX | PX | EXAT | PXAT;

/** The bit of a word that both SET and GETEX know, or 0. */
function timeOption(word: Uint8Array): number {
  if (isWord(word, 'ex')) return EX;
  if (isWord(word, 'px')) return PX;
  if (isWord(word, 'exat')) return EXAT;
  if (isWord(word, 'pxat')) return PXAT;
  return 0;
}

/** Returns the bit of a SET option, or 0 if the option is unknown or conflicts with an earlier one. */
function setOption(word: Uint8Array, before: number): number {
  if (isWord(word, 'nx')) return (before & XX) === 0 ? NX : 0;
  if (isWord(word, 'xx')) return (before & NX) === 0 ? XX : 0;
  if (isWord(word, 'get')) return GET;
  if (isWord(word, 'keepttl')) return (before & TIMES) === 0 ? KEEPTTL : 0;
  const time = timeOption(word);
  return (before & (TIMES | KEEPTTL) & ~time) === 0 ? time : 0;
}

/** The bit of a word of GETEX, or 0. */
function getexOption(word: Uint8Array, before: number): number {
  if (isWord(word, 'persist')) return (before & TIMES) === 0 ? PERSIST : 0;
  const time = timeOption(word);
  return (before & (TIMES | PERSIST) & ~time) === 0 ? time : 0;
}

/** Parses the options from argument `first` on. `timeAt` is the index of the value of the last expiry option. */
class Options {
  bits = 0;
  timeAt = 0;

  constructor(args: readonly Buffer[], first: number, optionOf: (word: Uint8Array, before: number) => number) {
    for (let i = first; i < args.length; i++) {
      const bit = optionOf(arg(args, i), this.bits);
      if (bit === 0) throw SYNTAX_ERROR;
      this.bits |= bit;
      if ((bit & TIMES) === 0) continue;
      if (++i === args.length) throw SYNTAX_ERROR;
      this.timeAt = i;
    }
  }

  get isRelative(): boolean {
    return (this.bits & (EX | PX)) !== 0;
  }

  /** Wall milliseconds, or NO_EXPIRY when no time was given. */
  expiresAt(args: readonly Buffer[], nowMs: number, command: string): number {
    if (this.timeAt === 0) return NO_EXPIRY;
    const isSeconds = (this.bits & (EX | EXAT)) !== 0;
    const baseMs = this.isRelative ? nowMs : 0;
    return goneAfter(futureArg(args, this.timeAt, isSeconds, baseMs, command));
  }
}

/** Writes a string, with its event. */
export function setString(keyspace: Keyspace, key: Buffer, value: Buffer, expiresAt = NO_EXPIRY): void {
  keyspace.set(key, value, expiresAt);
  keyspace.notify(EVENT_STRING, 'set', key);
}

function set(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length === 3) {
    setString(keyspace, arg(args, 1), arg(args, 2));
    return OK;
  }
  const key = arg(args, 1);
  const options = new Options(args, 3, setOption);
  const { bits } = options;
  const expiresAt = options.expiresAt(args, keyspace.nowMs, 'set');
  if ((bits & GET) !== 0) keyspace.view.counting = COUNT_VALUES;
  const needsOld = (bits & GET) !== 0;
  const old = needsOld ? keyspace.get(key) : undefined;
  const refused = (bits & GET) === 0 ? null : (old?.bytes ?? null);
  if ((bits & (NX | XX)) !== 0) {
    const isThere = needsOld ? old !== undefined : keyspace.has(key);
    if (isThere === ((bits & NX) !== 0)) return refused;
  }
  const keptAt = (bits & KEEPTTL) === 0 ? expiresAt : (keyspace.facts(key)?.expiresAt ?? NO_EXPIRY);
  setString(keyspace, key, arg(args, 2), keptAt);
  if (expiresAt !== NO_EXPIRY) {
    if (options.isRelative) keyspace.onRelativeExpiry(expiresAt);
    keyspace.notify(EVENT_GENERIC, 'expire', key);
    // Redis stores a key with a past expiry and lets it expire. Here it is never stored, so active expiry cannot report
    // it.
    if (expiresAt <= keyspace.nowMs) keyspace.notify(EVENT_EXPIRED, 'expired', key);
  }
  return (bits & GET) === 0 ? OK : refused;
}

function setnx(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  if (keyspace.has(key)) return 0;
  setString(keyspace, key, arg(args, 2));
  return 1;
}

const setWithTime =
  (command: string, isSeconds: boolean) =>
  (keyspace: Keyspace, args: readonly Buffer[]): Reply => {
    const expiresAt = goneAfter(futureArg(args, 2, isSeconds, keyspace.nowMs, command));
    setString(keyspace, arg(args, 1), arg(args, 3), expiresAt);
    keyspace.onRelativeExpiry(expiresAt);
    keyspace.notify(EVENT_GENERIC, 'expire', arg(args, 1));
    return OK;
  };

function getset(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  const old = keyspace.get(key)?.bytes ?? null;
  setString(keyspace, key, arg(args, 2));
  return old;
}

function getex(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  const options = new Options(args, 2, getexOption);
  const old = keyspace.get(key);
  if (old === undefined) return null;
  const expiresAt = options.expiresAt(args, keyspace.nowMs, 'getex');
  // The change of the expiry looks the key up again, which must not count as a second hit.
  keyspace.view.counting = COUNT_NONE;
  // An expiry that is not in the future deletes the key, even if it is the current millisecond.
  if (options.timeAt !== 0) {
    const isOver = lastMsOf(expiresAt) <= keyspace.nowMs;
    keyspace.expire(key, isOver ? keyspace.nowMs : expiresAt);
    if (options.isRelative) keyspace.onRelativeExpiry(expiresAt);
    keyspace.notify(EVENT_GENERIC, isOver ? 'del' : 'expire', key);
  } else if ((options.bits & PERSIST) !== 0 && old.expiresAt !== NO_EXPIRY) {
    keyspace.expire(key, NO_EXPIRY);
    keyspace.notify(EVENT_GENERIC, 'persist', key);
  }
  return old.bytes;
}

export const SET_COMMANDS: readonly KeyCommand[] = [
  keyCommand('set', -3, GROW, ONE_KEY, set),
  keyCommand('setnx', 3, GROW_FAST, ONE_KEY, setnx),
  keyCommand('setex', 4, GROW, ONE_KEY, setWithTime('setex', true)),
  keyCommand('psetex', 4, GROW, ONE_KEY, setWithTime('psetex', false)),
  keyCommand('getset', 3, GROW_FAST, ONE_KEY, getset),
  keyCommand('getex', -2, WRITE_FAST, ONE_KEY, getex),
];
