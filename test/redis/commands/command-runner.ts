/** Runs commands on a backend without a server, and formats the replies as lines of text. */

import { type Backend, type View } from '../../../src/redis/backend.js';
import { type DataCommand, runData } from '../../../src/redis/command.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { keysOf } from '../../../src/redis/key-positions.js';
import { Keyspace } from '../../../src/redis/keyspace/keyspace.js';
import {
  AbortedError,
  BulkArray,
  Double,
  kept,
  NIL_ARRAY,
  RedisError,
  type Reply,
  ReplyMap,
  ReplySet,
  SimpleString,
} from '../../../src/redis/protocol/reply.js';

const COMMANDS = new Map(DATA_COMMANDS.map((command) => [command.name, command]));

/** A reply that RESP2 can express. */
export type Answer =
  | { readonly status: string }
  | { readonly error: string }
  | Buffer
  | number
  | bigint
  | null
  | readonly Answer[];

export async function runCommand(backend: Backend, args: readonly Buffer[], db = 0): Promise<Answer> {
  const command = COMMANDS.get((args[0] as Buffer).toString('latin1').toLowerCase());
  if (command === undefined) throw new Error(`no such command: ${String(args[0])}`);
  const { arity, name } = command;
  if (arity < 0 ? args.length < -arity : args.length !== arity) {
    return { error: `ERR wrong number of arguments for '${name}' command` };
  }
  try {
    return answerOf(await call(backend, command, args, db));
  } catch (error) {
    if (error instanceof RedisError) return { error: error.text };
    if (error instanceof AbortedError) return { error: error.reply.text };
    throw error;
  }
}

function call(backend: Backend, command: DataCommand, args: readonly Buffer[], db: number): Reply | Promise<Reply> {
  const body = (view: View): Reply => kept(runData(command, new Keyspace(view, db, 2), args));
  const keys = keysOf(command, args, db);
  // Run the command as a transaction, so that later commands cannot overtake it.
  return backend.updateUnchanged(new Map(), body, keys) as Reply | Promise<Reply>;
}

function answerOf(reply: Reply): Answer {
  if (reply instanceof RedisError) return { error: reply.text };
  if (reply instanceof SimpleString) return { status: reply.text };
  if (reply instanceof ReplyMap) return reply.entries.flatMap((entry) => entry.map(answerOf));
  if (reply instanceof BulkArray) return answerOf(reply.toArray());
  if (reply instanceof ReplySet) return reply.members.map(answerOf);
  if (reply instanceof Double) return Buffer.from(reply.text);
  if (reply === NIL_ARRAY) return null;
  if (Array.isArray(reply)) return reply.map((one) => answerOf(one as Reply));
  if (typeof reply === 'string') return Buffer.from(reply);
  if (reply instanceof Uint8Array) return Buffer.from(reply);
  if (typeof reply === 'number' || typeof reply === 'bigint' || reply === null) return reply;
  throw new Error('a reply of no data command');
}

/** Formats a reply as one line, or as one indented line per element. */
export function answerLines(answer: Answer, indent = ''): string[] {
  if (answer === null) return [`${indent}nil`];
  if (Buffer.isBuffer(answer)) return [`${indent}${quoted(answer)}`];
  if (typeof answer === 'number' || typeof answer === 'bigint') return [`${indent}${answer}`];
  if ('status' in answer) return [`${indent}+${answer.status}`];
  if ('error' in answer) return [`${indent}-${answer.error}`];
  if (answer.length === 0) return [`${indent}empty`];
  return [`${indent}array`, ...answer.flatMap((item) => answerLines(item, `${indent}  `))];
}

/** Quotes a value. It escapes all but printable ASCII, and truncates long values. */
export function quoted(bytes: Buffer): string {
  const text = bytes.length > 200 ? bytes.subarray(0, 200) : bytes;
  const escaped = text
    .toString('latin1')
    .replace(/["\\]/g, '\\$&')
    .replace(/[\x00-\x1f\x7f-\xff]/g, (c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`);
  return `"${escaped}"${bytes.length > 200 ? `... ${bytes.length} bytes` : ''}`;
}
