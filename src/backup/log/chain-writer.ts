/**
 * Appends to one chain of the change log. Each chunk is stored before the next one is begun, so a chain has no gaps.
 * After any error the outcome of the last put is unknown: the caller must drop the writer, and resume from what the
 * target has.
 *
 * The head is the only object that the writer replaces, and a store may limit how often that happens. The follower
 * waits for the head's turn before each round. The further chunks of a round do not wait: their head is postponed, and
 * `stored` advances only with the head.
 */

import { TextEncoder } from 'node:util';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import type { ObjectStore, TargetLock } from '../../base/object-store.js';
import { sleepUntilAborted, unlessAborted } from '../../base/time/aborted.js';
import type { RateLimiter } from '../../base/time/rate-limiter.js';
import { newIdentity } from '../../engine/files/unique-identity.js';
import type { ChainOrigin } from '../history/origin.js';
import { putWithHashes } from '../target/password-hashes.js';
import { type Chain, encodeChain } from './chain.js';
import {
  BATCH_BYTES,
  type ChangeBatch,
  type LoggedTransaction,
  type LogPoint,
  type SourceIdentity,
  type Stretch,
} from './change-source.js';
import {
  type ChunkHeader,
  type ChunkInfo,
  type ClosedChunk,
  encodeChunk,
  encodeChunkSteps,
  NO_RUN,
  writeChange,
  writeTransaction,
} from './chunk.js';
import {
  chainId,
  chainName,
  chunkFolder,
  endName,
  folderOf,
  headName,
  nonceName,
  unknownName,
  unprovenName,
} from './layout.js';
import { isOfUsers, type UsersEntry, usersEntryOf } from './logged-users.js';

/** A chunk of this size is stored even in the middle of a transaction. A single change is never split. */
export const CHUNK_BYTES_MAX = 2 * BATCH_BYTES;
const KEPT_BYTES_MAX = 2 * CHUNK_BYTES_MAX;

export interface WriterParts {
  readonly env: Env;
  readonly store: ObjectStore;
  readonly lock: TargetLock;
  readonly run: string;
  readonly workdirFormat?: () => number | undefined;
  readonly reportsNonces?: boolean | undefined;
  readonly limiter: RateLimiter;
  readonly signal: AbortSignal;
  /** Called after each chunk with its size. */
  readonly onChunk: (bytes: number) => void;
}

export class ChainWriter {
  readonly chain: string;
  /** The point of the head, which proves that the target has all chunks up to that point. */
  stored: LogPoint;
  /** The checkpoint of the last point that was added. */
  checkpointMs: number;
  readonly #parts: WriterParts;
  /** The number of the next chunk, and the sum of the last one. */
  #number = 0;
  #previous = 0;
  #lastMs = 0;
  #unknown: Stretch | undefined;
  #body = new ByteWriter();
  /** The changes of the users that belong to `#body`, and their size. */
  #users: UsersEntry[] = [];
  #usersBytes = 0;
  /** False from the first batch on that may lack a change of the users. */
  #reportsUsers = true;
  /** The point at the end of `#body`, if there is one. */
  #point: LogPoint | undefined;
  /** True if changes were added since the last closed chunk. */
  #hasChanges = false;
  /** The nonces that were added since the last closed chunk. */
  readonly #nonces = new Set<string>();
  /** The monotonic time from which the store accepts the next head. */
  #headDueMs = -Infinity;
  /** True if a closed chunk was stored after the last head. */
  #isHeadBehind = false;

  private constructor(parts: WriterParts, chain: string, point: LogPoint) {
    this.chain = chain;
    this.stored = point;
    this.checkpointMs = point.checkpointMs;
    this.#parts = parts;
    this.#point = point;
  }

  /** Creates a chain that starts at `point`. `counter` must be above that of every chain in the target. */
  static async begin(
    parts: WriterParts,
    counter: number,
    source: SourceIdentity,
    point: LogPoint,
    origin: ChainOrigin,
  ): Promise<ChainWriter> {
    const writer = new ChainWriter(parts, chainId(counter, newIdentity(parts.env.random)), point);
    await put(parts, chainName(writer.chain), encodeChain(source, origin));
    await writer.#storeChunk();
    return writer;
  }

  /** Continues a chain after its tip. @throws (rejects) CorruptionError if the tip is corrupt */
  static async resume(parts: WriterParts, chain: Chain, tip: ClosedChunk): Promise<ChainWriter> {
    const { header, bytes } = await chain.read(tip);
    await parts.store.discardUnfinished(chunkFolder(chain.id, folderOf(tip.number)), parts.signal);
    const writer = new ChainWriter(parts, chain.id, header.point as LogPoint);
    // The previous writer may have stored the head, or the tip, a moment ago.
    writer.#noteHeadWrite();
    if (!chain.isHead(tip)) await writer.waitUntilHeadIsDue();
    // The head is about to be replaced, but it may be the only proof that a full backup belongs to the chain
    // (bases.ts). Any other tip may not be durable, because its writer has stopped before the next head.
    await put(parts, tip.name, bytes);
    writer.#number = tip.number + 1;
    writer.#previous = tip.sum;
    writer.#lastMs = header.lastMs;
    writer.#unknown = header.unknown;
    writer.#dropPassedStretch();
    if (!chain.isHead(tip)) await writer.#storeHead();
    return writer;
  }

  /**
   * The stored checkpoint, or the start of the stretch of unknown time in which it lies. No time within a stretch can
   * be restored.
   */
  get coveredMs(): number {
    return Math.min(this.stored.checkpointMs, this.#unknown?.afterMs ?? Infinity);
  }

  /** The size of the changes that wait for `flush`. */
  get pendingBytes(): number {
    return this.#body.length + this.#usersBytes;
  }

  /** True if `flush` would store no more than a later checkpoint. */
  get isIdle(): boolean {
    return !this.#needsChunk() && !this.#isHeadBehind;
  }

  #needsChunk(): boolean {
    return this.#hasChanges || this.#nonces.size > 0 || this.#unknown !== undefined;
  }

  /**
   * Waits until the store accepts the next head, without keeping the process alive. @throws (rejects) the reason of the
   * signal
   */
  async waitUntilHeadIsDue(): Promise<void> {
    const { env, signal } = this.#parts;
    while (this.#untilHeadIsDueMs() > 0) {
      await sleepUntilAborted(env.clock, Math.ceil(this.#untilHeadIsDueMs()), signal);
      signal.throwIfAborted();
    }
  }

  #untilHeadIsDueMs(): number {
    return this.#headDueMs - this.#parts.env.clock.monotonicMs();
  }

  /** The interval counts from the answer, because the server may have applied the put at any time before it. */
  #noteHeadWrite(): void {
    const { env, store } = this.#parts;
    this.#headDueMs = env.clock.monotonicMs() + (store.rewriteIntervalMs ?? 0);
  }

  async add({
    transactions,
    point,
    unknown,
    isInterleaved,
    nonces = [],
    reportsUsers = false,
  }: ChangeBatch): Promise<void> {
    if (point !== undefined || transactions.length > 0) this.#reportsUsers &&= reportsUsers;
    if (unknown !== undefined) await this.#markUnknown(unknown);
    for (const transaction of transactions) {
      const earliestMs = Math.max(this.checkpointMs + 1, isInterleaved === true ? 0 : this.#lastMs);
      const timeMs = Math.max(transaction.timeMs, earliestMs);
      for (let at = 0; at < transaction.changes.length;) {
        if (this.pendingBytes >= CHUNK_BYTES_MAX) await this.#storeChunk();
        at = this.#write(transaction, timeMs, at);
      }
    }
    if (point === undefined) return;
    for (const nonce of nonces) this.#nonces.add(nonce);
    this.checkpointMs = Math.max(this.checkpointMs, point.checkpointMs);
    const { sequence, position, stores } = point;
    this.#point = { checkpointMs: this.checkpointMs, sequence, position, stores };
  }

  /** Writes changes from index `from` on until the chunk is full, and returns the index of the next one. */
  #write({ sequence, changes }: LoggedTransaction, timeMs: number, from: number): number {
    this.#point = undefined;
    this.#hasChanges = true;
    this.#lastMs = Math.max(timeMs, this.#lastMs);
    writeTransaction(this.#body, timeMs, sequence);
    let at = from;
    do {
      const change = changes[at++] as (typeof changes)[number];
      if (isOfUsers(change)) this.#addUsers(usersEntryOf(sequence, change));
      else writeChange(this.#body, change);
    } while (at < changes.length && this.pendingBytes < CHUNK_BYTES_MAX);
    return at;
  }

  #addUsers(entry: UsersEntry): void {
    this.#users.push(entry);
    this.#usersBytes += entry.row?.length ?? 0;
  }

  async #markUnknown(stretch: Stretch): Promise<void> {
    // The times up to the checkpoint are known, whatever the source has forgotten.
    const afterMs = this.#unknown?.afterMs ?? Math.max(stretch.afterMs, this.checkpointMs);
    const beforeMs = Math.max(this.#unknown?.beforeMs ?? 0, stretch.beforeMs);
    if (afterMs === this.#unknown?.afterMs && beforeMs === this.#unknown.beforeMs) return;
    if (beforeMs - afterMs <= 1) return;
    await put(this.#parts, unknownName(this.chain, afterMs, beforeMs), EMPTY_BYTES);
    this.#unknown = { afterMs, beforeMs };
  }

  /**
   * Stores everything up to the last point, unless changes were added after it. An idle chain only gets a new head. If
   * the store does not accept a head yet, a later call stores it.
   */
  async flush(): Promise<void> {
    if (this.#point === undefined) return;
    if (this.#needsChunk()) return this.#storeChunk();
    this.#body = new ByteWriter();
    await this.#storeHead();
  }

  async #storeChunk(): Promise<void> {
    const { env, limiter, signal, onChunk } = this.#parts;
    const steps = encodeChunkSteps(this.#header(), this.#body.bytes.subarray(0, this.#body.length));
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) await env.clock.nextTurn();
    const { info, bytes } = step.value;
    // A busy follower keeps its buffer, because growing a new one causes a full garbage collection. A small chunk, the
    // chunk of a very large value and an idle `flush` release it.
    const isBusy = this.#body.length >= BATCH_BYTES && this.#body.bytes.length <= KEPT_BYTES_MAX;
    if (isBusy) this.#body.reset();
    else this.#body = new ByteWriter();
    const hasUsers = this.#users.length > 0;
    [this.#users, this.#usersBytes] = [[], 0];
    await limiter.take(bytes.length, signal);
    if (this.#point !== undefined) await this.#markNonces(info);
    const store = (): Promise<void> => put(this.#parts, info.name, bytes);
    await (hasUsers ? putWithHashes(this.#parts.store, info.name, store) : store());
    onChunk(bytes.length);
    this.#number++;
    this.#previous = info.sum;
    if (this.#point === undefined) return;
    this.#hasChanges = false;
    this.#isHeadBehind = true;
    this.#dropPassedStretch();
    // The head names its predecessor, so a reader notices if the last chunks are lost.
    await this.#storeHead();
  }

  /**
   * A mark is stored before its chunk, so that a crash cannot lose it. It names that chunk, and counts only together
   * with it.
   */
  async #markNonces({ number, sum }: ChunkInfo): Promise<void> {
    for (const nonce of this.#nonces) await put(this.#parts, nonceName(this.chain, nonce, number, sum), EMPTY_BYTES);
    this.#nonces.clear();
  }

  async #storeHead(): Promise<void> {
    if (this.#untilHeadIsDueMs() > 0) return;
    await put(this.#parts, headName(this.chain), encodeChunk(this.#header(), EMPTY_BYTES).bytes);
    this.#noteHeadWrite();
    this.#isHeadBehind = false;
    this.stored = this.#point as LogPoint;
  }

  #header(): ChunkHeader {
    return {
      chain: this.chain,
      number: this.#number,
      previous: this.#previous,
      run: this.#parts.run,
      point: this.#point,
      lastMs: this.#lastMs,
      unknown: this.#unknown,
      workdirFormat: this.#parts.workdirFormat?.(),
      reportsNonces: this.#parts.reportsNonces,
      ...(this.#parts.run === NO_RUN ? {} : { isGapChecked: true, isCommitted: true, notesRun: true }),
      reportsUsers: (this.#parts.run !== NO_RUN && this.#reportsUsers) || undefined,
      users: this.#users.length === 0 ? undefined : this.#users,
    };
  }

  #dropPassedStretch(): void {
    if (this.checkpointMs >= (this.#unknown?.beforeMs ?? 0)) this.#unknown = undefined;
  }
}

/** Records that no follower continues a chain. The chain's windows stay restorable. */
export function endChain(parts: WriterParts, chain: string, reason: string): Promise<void> {
  return put(parts, endName(chain), new TextEncoder().encode(reason));
}

/** Records that the full backup with this sequence number must not become a base of a chain. */
export function markUnproven(parts: WriterParts, chain: string, sequence: number): Promise<void> {
  return put(parts, unprovenName(chain, sequence), EMPTY_BYTES);
}

async function put({ store, lock, signal }: WriterParts, name: string, bytes: Uint8Array): Promise<void> {
  await unlessAborted(lock.confirm(), signal);
  await store.put(name, bytes, signal);
}
