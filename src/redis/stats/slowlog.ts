/**
 * SLOWLOG: the commands that blocked the event loop for a long time. Its memory is bounded, because arguments are
 * truncated as in Redis. Passwords are redacted.
 */

import type { Reply } from '../protocol/reply.js';

const ARGUMENTS_SHOWN = 32;
const ARGUMENT_BYTES_SHOWN = 128;

export interface SlowEntry {
  readonly id: number;
  /** Wall time, seconds. */
  readonly atSeconds: number;
  readonly microseconds: number;
  readonly args: readonly Buffer[];
  readonly address: string;
  readonly name: string;
}

export class Slowlog {
  /** Newest last. */
  readonly #entries: SlowEntry[] = [];
  #nextId = 0;

  get length(): number {
    return this.#entries.length;
  }

  /** Copies the arguments. */
  add(entry: Omit<SlowEntry, 'id'>, lengthMax: number): void {
    const id = this.#nextId++;
    if (lengthMax > 0) this.#entries.push({ ...entry, id, args: shorten(withoutSecrets(entry.args)) });
    this.trim(lengthMax);
  }

  trim(lengthMax: number): void {
    if (this.#entries.length > lengthMax) this.#entries.splice(0, this.#entries.length - lengthMax);
  }

  reset(): void {
    this.#entries.length = 0;
  }

  /** SLOWLOG GET. */
  newest(count: number): Reply {
    const entries = this.#entries.slice(Math.max(0, this.#entries.length - count)).reverse();
    return entries.map(({ id, atSeconds, microseconds, args, address, name }) => [
      id,
      atSeconds,
      microseconds,
      args,
      address,
      name,
    ]);
  }
}

const REDACTED = Buffer.from('(redacted)');
/** Matches the names of secret settings, including some that only Redis has. */
const SECRET_SETTING = /pass|auth/i;

/** CONFIG SET and ACL SETUSER may give a password. AUTH and HELLO are not logged at all. */
function withoutSecrets(args: readonly Buffer[]): readonly Buffer[] {
  // Redis redacts all arguments of ACL SETUSER, including the user name. ACL DRYRUN and a mistyped subcommand may hold
  // a password too.
  if (isNamed(args[0] as Buffer, 'acl')) return args.map((arg, i) => (i < 2 ? arg : REDACTED));
  const isSetting = args.length > 3 && isNamed(args[0] as Buffer, 'config') && isNamed(args[1] as Buffer, 'set');
  if (!isSetting) return args;
  return args.map((arg, i) => {
    const isValue = i > 2 && i % 2 === 1;
    const isSecret = isValue && SECRET_SETTING.test((args[i - 1] as Buffer).toString('latin1'));
    return isSecret ? REDACTED : arg;
  });
}

function isNamed(arg: Buffer, name: string): boolean {
  return arg.length === name.length && arg.toString('latin1').toLowerCase() === name;
}

function shorten(args: readonly Buffer[]): Buffer[] {
  const shown = args.length > ARGUMENTS_SHOWN ? args.slice(0, ARGUMENTS_SHOWN - 1) : args;
  const short = shown.map(shortenOne);
  if (shown.length < args.length) {
    short.push(Buffer.from(`... (${args.length - shown.length} more arguments)`));
  }
  return short;
}

function shortenOne(arg: Buffer): Buffer {
  if (arg.length <= ARGUMENT_BYTES_SHOWN) return Buffer.from(arg);
  const more = arg.length - ARGUMENT_BYTES_SHOWN;
  const head = arg.subarray(0, ARGUMENT_BYTES_SHOWN);
  return Buffer.concat([head, Buffer.from(`... (${more} more bytes)`)]);
}
