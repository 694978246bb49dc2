/** What one client has queued between MULTI and EXEC, and which keys it watches. */

import { GIB, MIB } from '../../base/limits.js';
import type { Stamp } from '../backend.js';
import type { TableEntry } from '../command-table.js';
import type { CommandSpec } from '../command.js';
import { RedisError } from '../protocol/reply.js';
import { type ClientMemory, MemoryAccount } from './client-memory.js';

/** The size limit in bytes for the arguments of all queued commands. Exceeding it makes EXEC abort. */
const QUEUED_BYTES_MAX = GIB;
/** Limits on the keys that one client watches. The backend does not track more either (watched-keys.ts). */
const WATCHED_MAX = 64 * 1024;
const WATCHED_CHARACTERS_MAX = 16 * MIB;
/** A stamp that no key ever has, so that EXEC behaves as if a watched key had changed. */
const NEVER = -1;
/** Charged for each argument beside its bytes. */
const ARGUMENT_OVERHEAD = 64;
/** The heap that a queued command, each of its arguments and a watched key take. */
const COMMAND_HEAP_BYTES = 100;
const ARGUMENT_HEAP_BYTES = 110;
const WATCH_HEAP_BYTES = 100;

export interface QueuedCommand<C extends CommandSpec> {
  readonly entry: TableEntry<C>;
  readonly args: readonly Buffer[];
}

export class Transaction<C extends CommandSpec> {
  #queued: QueuedCommand<C>[] = [];
  #queuedBytes = 0;
  readonly #queuedMemory: MemoryAccount;
  #isTooLarge = false;
  readonly #watched = new Map<string, Stamp>();
  #watchedCharacters = 0;
  readonly #watchedMemory: MemoryAccount;
  isOpen = false;
  /** A command was refused: EXEC will refuse all. */
  isBroken = false;

  constructor(memory: ClientMemory) {
    this.#queuedMemory = new MemoryAccount(memory);
    this.#watchedMemory = new MemoryAccount(memory);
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
   * Queues a command with a copy of its arguments. If the size limit or the memory budget is exceeded, it marks the
   * transaction as broken and returns false.
   */
  add(entry: TableEntry<C>, args: readonly Buffer[]): boolean {
    let bytes = 0;
    for (const arg of args) bytes += arg.length;
    const heapBytes = COMMAND_HEAP_BYTES + args.length * ARGUMENT_HEAP_BYTES;
    this.#queuedBytes += bytes + args.length * ARGUMENT_OVERHEAD;
    this.#isTooLarge ||= this.#queuedBytes > QUEUED_BYTES_MAX || !this.#queuedMemory.hasRoom(heapBytes, bytes);
    if (this.#isTooLarge) {
      this.isBroken = true;
      this.#queued = [];
      this.#queuedMemory.clear();
      return false;
    }
    this.#queuedMemory.add(heapBytes, bytes);
    this.#queued.push({ entry, args: args.map((arg) => Buffer.from(arg)) });
    return true;
  }

  /** Watches a key. A repeated WATCH keeps the first stamp, so that a change in between is still detected. */
  watch(name: string, stamp: Stamp): void {
    if (this.#watched.has(name)) return;
    this.#watchedCharacters += name.length;
    const heapBytes = (this.#watched.size + 1) * WATCH_HEAP_BYTES + this.#watchedCharacters;
    const isTooMuch =
      this.#watched.size >= WATCHED_MAX ||
      this.#watchedCharacters > WATCHED_CHARACTERS_MAX ||
      !this.#watchedMemory.resize(heapBytes, 0);
    if (isTooMuch) this.unwatch();
    this.#watched.set(name, isTooMuch ? NEVER : stamp);
  }

  unwatch(): void {
    this.#watched.clear();
    this.#watchedMemory.clear();
    this.#watchedCharacters = 0;
  }

  /** Ends the transaction because EXEC itself was refused, and returns the reply. */
  abort({ text }: RedisError): RedisError {
    this.end();
    return new RedisError(`EXECABORT Transaction discarded because of: ${text.replace(/^ERR /, '')}`);
  }

  /** Ends the transaction and drops its watches. */
  end(): void {
    this.#queued = [];
    this.#queuedBytes = 0;
    this.#queuedMemory.clear();
    this.#isTooLarge = false;
    this.isOpen = false;
    this.isBroken = false;
    this.unwatch();
  }
}
