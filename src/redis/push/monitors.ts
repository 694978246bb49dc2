/** The clients that have called MONITOR, and the line that they get for each command. */

import type { Clock } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import { word } from '../arguments/arguments.js';
import type { NamedCommand } from '../keyspace/events.js';
import { SimpleString } from '../protocol/reply.js';
import type { Receiver } from './receiver.js';

/** The number of argument bytes shown in one line. The remaining bytes are only counted. */
const SHOWN_BYTES_MAX = MIB;
/** Two quotes and a space. */
const ARGUMENT_BYTES = 3;
const REDACTED = Buffer.from('(redacted)');
/** Redis flags these subcommands as admin. */
const CLIENT_ADMIN = ['KILL', 'LIST', 'NO-EVICT', 'PAUSE', 'UNBLOCK', 'UNPAUSE'];
const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '"': '\\"',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

export class Monitors {
  /** True if at least one client is monitoring. */
  isUsed = false;
  readonly #clock: Clock;
  readonly #receivers = new Set<Receiver>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(receiver: Receiver): boolean {
    return this.isUsed && this.#receivers.has(receiver);
  }

  add(receiver: Receiver): void {
    this.#receivers.add(receiver);
    this.isUsed = true;
  }

  remove(receiver: Receiver): void {
    this.#receivers.delete(receiver);
    this.isUsed = this.#receivers.size > 0;
  }

  /** Sends what `monitorLine` gave. */
  show(line: string | undefined): void {
    if (line === undefined) return;
    const frame = new SimpleString(`${(this.#clock.nowMs() / 1000).toFixed(3)}000 ${line}`);
    for (const receiver of this.#receivers) receiver.push(frame, frame.text.length, undefined);
  }
}

/**
 * Formats a MONITOR line without its time. `source` is the client's address or "lua". Returns undefined for admin
 * commands.
 */
export function monitorLine(
  { name, flags }: NamedCommand,
  db: number,
  source: string,
  args: readonly Buffer[],
): string | undefined {
  if (flags.includes('admin')) return undefined;
  if (name === 'client' && CLIENT_ADMIN.includes(word(args[1]))) return undefined;
  let line = `[${db} ${source}]`;
  let room = SHOWN_BYTES_MAX;
  let leftOut = 0;
  for (const arg of withoutSecrets(name, args)) {
    if (room > 0) line += ` "${escaped(arg.toString('latin1', 0, room))}"`;
    leftOut += Math.max(0, arg.length - room);
    room = Math.max(0, room - arg.length - ARGUMENT_BYTES);
  }
  return leftOut === 0 ? line : `${line} "... (${leftOut} more bytes)"`;
}

function withoutSecrets(name: string, args: readonly Buffer[]): readonly Buffer[] {
  if (name === 'auth') return args.map((arg, i) => (i === 0 ? arg : REDACTED));
  if (name !== 'hello') return args;
  const isAuth = (i: number): boolean => word(args[i]) === 'AUTH';
  return args.map((arg, i) => (isAuth(i - 1) || isAuth(i - 2) ? REDACTED : arg));
}

function escaped(text: string): string {
  return text.replace(
    /[^ -~]|["\\]/g,
    (one) => ESCAPES[one] ?? `\\x${one.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
}
