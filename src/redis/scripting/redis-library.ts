/** The `redis` table of scripts, and `os`, which has only `clock`. */

import type { LogLevel } from '../../base/env.js';
import { integerBytes } from '../arguments/data-arguments.js';
import { REDIS_VERSION } from '../commands/connection.js';
import { formatShortest } from '../protocol/float-text.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';
import { CopyBudget } from './copy-budget.js';
import { NUMBER, STRING } from './lua/c-api.js';
import { beforeZero, type Lua } from './lua/lua.js';
import { pushReply, pushTagged } from './reply-to-lua.js';

/** What one run of a script reaches outside the interpreter. */
export interface ScriptCalls {
  protocol: Protocol;
  /** Runs a command. Its error is returned; an exception ends the script. */
  call(args: readonly Buffer[]): Reply;
  /** True if the script's caller may run the command. Undefined if there is no such command. */
  mayCall(args: readonly Buffer[]): boolean | undefined;
  log(level: LogLevel, message: string): void;
  /** Returns a random number in [0, 1). */
  random(): number;
  /** Returns the monotonic time in seconds, for os.clock. It is absent where Lua code may not read the time. */
  seconds?(): number;
}

export interface LibraryHost {
  /** The calls of the running script. */
  readonly calls: ScriptCalls;
  /** See ScriptCalls.call. */
  call(args: readonly Buffer[]): Reply;
  sha1(bytes: Uint8Array): string;
}

const CONSTANTS = {
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
  REPL_NONE: 0,
  REPL_AOF: 1,
  REPL_SLAVE: 2,
  REPL_REPLICA: 2,
  REPL_ALL: 3,
  REDIS_VERSION,
  REDIS_VERSION_NUM: 0x07_04_07,
};
const LOG_LEVELS: readonly LogLevel[] = ['debug', 'debug', 'info', 'warn'];
const LOG_BYTES_MAX = 4096;

const NO_COMMAND = new RedisError('ERR Please specify at least one argument for this redis lib call');
const BAD_ARGUMENT = new RedisError('ERR Lua redis lib command arguments must be strings or integers');

export function openRedis(lua: Lua, host: LibraryHost): void {
  lua.define('redis', {
    ...CONSTANTS,
    call: () => (call(lua, host) instanceof RedisError ? lua.raiseTop() : 1),
    pcall: () => {
      call(lua, host);
      return 1;
    },
    sha1hex: () => {
      if (lua.top !== 1) fail(lua, 'ERR wrong number of arguments');
      lua.pushText(host.sha1(lua.isString(1) ? lua.bytes(1) : Buffer.alloc(0)));
      return 1;
    },
    error_reply: () => taggedReply(lua, 'err', errorText),
    status_reply: () => taggedReply(lua, 'ok', (text) => text),
    setresp: () => setProtocol(lua, host.calls),
    log: () => log(lua, host.calls),
    acl_check_cmd: () => checkCommand(lua, host.calls),
    set_repl: () => checkReplication(lua),
    // These functions behave as they do in Redis 7 outside its debugger.
    replicate_commands: () => returnBoolean(lua, true),
    breakpoint: () => returnBoolean(lua, false),
    debug: () => 0,
  });
  lua.define('os', {
    clock: () => {
      lua.pushNumber(host.calls.seconds?.() ?? 0);
      return 1;
    },
  });
}

/** Runs the command on the stack, pushes its reply, and also returns it. */
function call(lua: Lua, host: LibraryHost): Reply {
  const args = commandOf(lua);
  const reply = args instanceof RedisError ? args : host.call(args);
  lua.setTop(0);
  pushReply(lua, reply, host.calls.protocol);
  return reply;
}

function commandOf(lua: Lua): Buffer[] | RedisError {
  const { top } = lua;
  if (top === 0) return NO_COMMAND;
  const args: Buffer[] = [];
  const budget = new CopyBudget(lua.limits);
  for (let i = 1; i <= top; i++) {
    const type = lua.type(i);
    if (type !== STRING && type !== NUMBER) return BAD_ARGUMENT;
    const bytes = type === STRING ? lua.bytes(i) : numberBytes(lua.number(i));
    budget.take(bytes.length);
    args.push(bytes);
  }
  return args;
}

function numberBytes(value: number): Buffer {
  const isPlain = Number.isSafeInteger(value) && !Object.is(value, -0);
  return isPlain ? integerBytes(value) : Buffer.from(formatShortest(value), 'latin1');
}

function taggedReply(lua: Lua, tag: string, textOf: (given: string) => string): number {
  if (lua.top === 1 && lua.type(1) === STRING) pushTagged(lua, tag, textOf(lua.text(1)));
  else pushTagged(lua, 'err', 'ERR wrong number or type of arguments');
  return 1;
}

/** The first of several words is the code. Line ends around the rest are dropped. */
function errorText(given: string): string {
  const text = beforeZero(given).replace(/^-/, '');
  const space = text.indexOf(' ');
  const message = /[^\r\n](?:.*[^\r\n])?/s.exec(text.slice(space + 1))?.[0] ?? '';
  return `${space < 0 ? 'ERR' : text.slice(0, space)} ${message}`;
}

function setProtocol(lua: Lua, calls: ScriptCalls): number {
  if (lua.top !== 1) fail(lua, 'ERR redis.setresp() requires one argument.');
  const version = lua.isNumber(1) ? lua.integer(1) : 0;
  if (version !== 2 && version !== 3) fail(lua, 'ERR RESP version must be 2 or 3.');
  calls.protocol = version;
  return 0;
}

function log(lua: Lua, calls: ScriptCalls): number {
  if (lua.top < 2) fail(lua, 'ERR redis.log() requires two arguments or more.');
  if (!lua.isNumber(1)) fail(lua, 'ERR First argument must be a number (log level).');
  const level = LOG_LEVELS[lua.integer(1)] ?? fail(lua, 'ERR Invalid log level.');
  let text = '';
  for (let i = 2; i <= lua.top && text.length < LOG_BYTES_MAX; i++) {
    if (lua.isString(i)) text += ` ${lua.text(i)}`;
  }
  calls.log(level, Buffer.from(text.slice(1, 1 + LOG_BYTES_MAX), 'latin1').toString());
  return 0;
}

/** Implements redis.acl_check_cmd. */
function checkCommand(lua: Lua, calls: ScriptCalls): number {
  const args = commandOf(lua);
  if (args instanceof RedisError) fail(lua, args.text);
  const isAllowed = calls.mayCall(args);
  if (isAllowed === undefined) fail(lua, 'ERR Invalid command passed to redis.acl_check_cmd()');
  return returnBoolean(lua, isAllowed);
}

/** Every write is stored and replicated, whatever the script asks for. */
function checkReplication(lua: Lua): number {
  if (lua.top !== 1) fail(lua, 'ERR redis.set_repl() requires one argument.');
  if (lua.isNumber(1) && (lua.integer(1) & ~CONSTANTS.REPL_ALL) !== 0) {
    fail(lua, 'ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.');
  }
  return 0;
}

function returnBoolean(lua: Lua, value: boolean): number {
  lua.pushBoolean(value);
  return 1;
}

/** Raises an error reply. */
export function fail(lua: Lua, text: string): never {
  pushTagged(lua, 'err', text);
  return lua.raiseTop();
}
