/**
 * The command table: finds a command by the bytes of its name, ignoring case and without allocating a string, and holds
 * the statistics of each command. It is an open-addressing hash table that is built once and is at most a quarter full.
 */

import { COMMAND_BOUNDS_MS, DurationHistogram } from '../base/time/duration-histogram.js';
import type { CommandSpec } from './command.js';

const ABOUT_TRANSACTION = ['multi', 'exec', 'discard', 'watch', 'quit', 'reset'];
/** The commands without the flag `admin` that have an administrative form. */
const ADMINISTERING = ['client', 'flushall', 'flushdb', 'function', 'script', 'swapdb'];

function isShortRead({ flags, keys, inSteps }: CommandSpec): boolean {
  return flags.includes('readonly') && flags.includes('fast') && keys[0] > 0 && inSteps === undefined;
}

/** A command with its precomputed flags and its statistics. */
export class TableEntry<C extends CommandSpec = CommandSpec> {
  readonly command: C;
  readonly name: string;
  readonly argsMin: number;
  /** Infinity for commands of any length. */
  readonly argsMax: number;
  readonly isWrite: boolean;
  /** The command is refused while the data exceeds maxmemory. */
  readonly addsData: boolean;
  readonly isForScripts: boolean;
  /** It writes or publishes, or is a script that may: CLIENT PAUSE WRITE holds it. */
  readonly isPausedAsWrite: boolean;
  /** The command may have written data by the time that it replies. */
  readonly mayWrite: boolean;
  readonly mayBlock: boolean;
  /** The command only reads a few rows of the keys that it names. */
  readonly isShortRead: boolean;
  /** The command is allowed before AUTH. */
  readonly isForStrangers: boolean;
  readonly isForbiddenInMulti: boolean;
  /** The command runs immediately between MULTI and EXEC, instead of being queued. */
  readonly isAboutTransaction: boolean;
  readonly isInSlowlog: boolean;
  /** Some calls of the command go to the audit log. */
  readonly mayAdminister: boolean;
  /** The number of executions, including failed ones and those inside EXEC. */
  calls = 0;
  failed = 0;
  /** Refused before they ran: wrong arity, not authenticated. */
  rejected = 0;
  /** The execution times, excluding the wait for the disk. */
  readonly latency = new DurationHistogram(COMMAND_BOUNDS_MS);

  constructor(command: C) {
    this.command = command;
    this.name = command.name;
    this.argsMin = Math.abs(command.arity);
    this.argsMax = command.arity < 0 ? Infinity : command.arity;
    this.isWrite = command.flags.includes('write');
    this.addsData = command.flags.includes('denyoom');
    this.isPausedAsWrite = this.isWrite || command.flags.includes('may_replicate');
    this.mayWrite = (this.isPausedAsWrite && command.group !== 'pubsub') || command.name === 'exec';
    this.mayBlock = command.flags.includes('blocking');
    this.isShortRead = isShortRead(command);
    this.isForScripts = !command.flags.includes('noscript');
    this.isForStrangers = command.flags.includes('no_auth');
    this.isForbiddenInMulti = command.flags.includes('no_multi');
    this.isAboutTransaction = ABOUT_TRANSACTION.includes(command.name);
    // EXEC is logged as a whole: what it ran is not measured one by one.
    this.isInSlowlog = command.name === 'exec' || !command.flags.includes('skip_slowlog');
    this.mayAdminister = command.flags.includes('admin') || ADMINISTERING.includes(command.name);
  }

  resetMetrics(): void {
    this.calls = 0;
    this.failed = 0;
    this.rejected = 0;
    this.latency.reset();
  }
}

export class CommandTable<C extends CommandSpec = CommandSpec> {
  readonly entries: readonly TableEntry<C>[];
  readonly #slots: (TableEntry<C> | undefined)[];
  readonly #mask: number;

  /** The names of the commands must be unique. */
  constructor(commands: readonly C[]) {
    this.entries = commands.map((command) => new TableEntry(command));
    let size = 16;
    while (size < 4 * commands.length) size *= 2;
    this.#mask = size - 1;
    this.#slots = new Array<TableEntry<C> | undefined>(size).fill(undefined);
    for (const entry of this.entries) this.#insert(entry);
  }

  #insert(entry: TableEntry<C>): void {
    const name = Buffer.from(entry.name);
    if (this.find(name) !== undefined) {
      throw new RangeError(`command table: ${entry.name} comes twice`);
    }
    let at = hashOf(name) & this.#mask;
    while (this.#slots[at] !== undefined) at = (at + 1) & this.#mask;
    this.#slots[at] = entry;
  }

  find(name: Uint8Array): TableEntry<C> | undefined {
    let at = hashOf(name) & this.#mask;
    for (;;) {
      const entry = this.#slots[at];
      if (entry === undefined || isNamed(entry.name, name)) return entry;
      at = (at + 1) & this.#mask;
    }
  }
}

function hashOf(name: Uint8Array): number {
  let hash = name.length;
  // A client may send a very long name, but no real command has one.
  const length = Math.min(name.length, 32);
  for (let i = 0; i < length; i++) hash = (Math.imul(hash, 31) + lower(name[i] as number)) | 0;
  return hash ^ (hash >>> 15);
}

function isNamed(known: string, name: Uint8Array): boolean {
  if (known.length !== name.length) return false;
  for (let i = 0; i < name.length; i++) {
    if (known.charCodeAt(i) !== lower(name[i] as number)) return false;
  }
  return true;
}

function lower(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte;
}
