/** What one client has queued between MULTI and EXEC, and which keys it watches. */
import { GIB, MIB } from '../../base/limits.js';
import type { Stamp } from '../backend.js';
import type { CommandSpec } from '../command.js';
import type { TableEntry } from '../command-table.js';
import { RedisError } from '../protocol/reply.js';

/** The size limit in bytes for the arguments of all queued commands. Exceeding it makes EXEC abort. */
export const QUEUED_BYTES_MAX = GIB;
/** Limits on the keys that one client watches. The backend does not track more either (watched-keys.ts). */
const WATCHED_MAX = 64 * 1024;
const WATCHED_CHARACTERS_MAX = 16 * MIB;
/** A stamp that no key ever has, so that EXEC behaves as if a watched key had changed. */
const NEVER = -1;
/** Charged for each argument beside its bytes. */
const ARGUMENT_OVERHEAD = 64;

export interface QueuedCommand<C extends CommandSpec> {
  readonly entry: TableEntry<C>;
  readonly args: readonly Buffer[];
}

export class Transaction<C extends CommandSpec> {
  #queued: QueuedCommand<C>[];
  #queuedBytes: number;
  readonly #watched: Map<string, Stamp>;
  #watchedCharacters: number;
  isOpen: boolean;
  /** A command was refused: EXEC will refuse all. */
  isBroken: boolean;

  constructor() {
    this.#queued = [];
    this.#queuedBytes = 0;
    this.#watched = new Map();
    this.#watchedCharacters = 0;
    this.isOpen = false;
    this.isBroken = false;
  }

  get queued(): readonly QueuedCommand<C>[] {
    return this.#queued;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  get watched(): ReadonlyMap<string, Stamp> {
    return this.#watched;
  }

  /**
   * Queues a command with a copy of its arguments. If the size limit is exceeded, it marks the transaction as broken and returns
   * false.
   */
  add(entry: TableEntry<C>, args: readonly Buffer[]): boolean {
    for (const arg of args) this.#queuedBytes += arg.length + ARGUMENT_OVERHEAD;
    if (this.#queuedBytes > QUEUED_BYTES_MAX) {
      this.isBroken = true;
      this.#queued = [];
      return false;
    }
    this.#queued.push({ entry, args: args.map((arg) => Buffer.from(arg)) });
    return true;
  }

  /** Watches a key. A repeated WATCH keeps the first stamp, so that a change in between is still detected. */
  watch(name: string, stamp: Stamp): void {
    if (this.#watched.has(name)) return;
    this.#watchedCharacters += name.length;
    const isTooMuch =
      this.#watched.size >= WATCHED_MAX || this.#watchedCharacters > WATCHED_CHARACTERS_MAX;
    if (isTooMuch) this.unwatch();
    this.#watched.set(name, isTooMuch ? NEVER : stamp);
  }

  unwatch(): void {
    this.#watched.clear();
    this.#watchedCharacters = 0;
  }

  /** Ends the transaction because EXEC itself was refused, and returns the reply. */
  abort({ text }: RedisError): RedisError {
    this.end();
    return new RedisError(
      `EXECABORT Transaction discarded because of: ${text.replace(/^ERR /, '')}`,
    );
  }

  /** Ends the transaction and drops its watches. */
  end(): void {
    this.#queued = [];
    this.#queuedBytes = 0;
    this.isOpen = false;
    this.isBroken = false;
    this.unwatch();
  }
}
