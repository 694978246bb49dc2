/**
 * The request ids of the writes that the replicas of one store have applied recently, with their results. A request id
 * names one write in the whole cluster, so all regions share this table, and a split or merge moves no ids.
 *
 * Ids are evicted oldest first, when they reach their lifetime or the table is full. The table is a ring of typed
 * arrays, which costs the garbage collector nothing. Each id has a sequence number, and links to the previous id of its
 * hash bucket. A lookup stops at the first evicted sequence number, so an eviction unlinks nothing.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import type { Env } from '../../../base/env.js';
import { KIB, MIB } from '../../../base/limits.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import type { RequestRecord } from '../region/entry.js';

/** A client resends a write only until its timeout, which is 10 s by default. */
const LIFETIME_MS = 300_000;
const IDS_MAX = 2 ** 21;
/** The size of one id in all arrays of a Ring. */
const ID_BYTES = 44;
/** The share of the process's memory that the table may take. */
const MEMORY_SHARE = 1 / 32;
const CAPACITY_MIN = 64;
/** The outputs of `execute` calls may take another share of the memory, up to this size. */
const OUTPUT_BYTES_MAX = 64 * MIB;
/**
 * A result at or below this value stands for the output at the offset `FIRST_OUTPUT - result`. Any other is an `unmet`.
 */
const FIRST_OUTPUT = -2;

const CHUNK_BYTES = 64 * KIB;
/** The most that the length of an output takes. */
const LENGTH_BYTES = 8;

interface Chunk {
  readonly writer: ByteWriter;
  /** The sequence numbers of the first and the last id that have their output here. */
  readonly first: number;
  last: number;
}

/** The id with sequence number `seq` is at the index `seq % capacity`. Sequence numbers start at 1. */
class Ring {
  /** A power of two. */
  readonly capacity: number;
  readonly clients: Float64Array;
  readonly numbers: Float64Array;
  readonly results: Int32Array;
  /** The monotonic time at which each id was applied. */
  readonly times: Float64Array;
  /** For each id, the sequence number of the previous id in its bucket, or 0. */
  readonly previous: Float64Array;
  /** For each bucket, the sequence number of its newest id, or 0. */
  readonly newest: Float64Array;

  constructor(capacity: number) {
    this.capacity = capacity;
    this.clients = new Float64Array(capacity);
    this.numbers = new Float64Array(capacity);
    this.results = new Int32Array(capacity);
    this.times = new Float64Array(capacity);
    this.previous = new Float64Array(capacity);
    this.newest = new Float64Array(capacity);
  }

  indexOf(seq: number): number {
    return seq & (this.capacity - 1);
  }

  /** Client ids are random, so the consecutive numbers of each client fill consecutive buckets from a random start. */
  bucketOf(client: number, number: number): number {
    return (Math.imul(client, 0x9e37_79b1) + (number | 0)) & (this.capacity - 1);
  }

  set(seq: number, client: number, number: number, result: number, timeMs: number): void {
    const at = this.indexOf(seq);
    const bucket = this.bucketOf(client, number);
    this.clients[at] = client;
    this.numbers[at] = number;
    this.results[at] = result;
    this.times[at] = timeMs;
    this.previous[at] = this.newest[bucket] as number;
    this.newest[bucket] = seq;
  }
}

export class RequestIds {
  /** The monotonic time at which the newest evicted id was applied. */
  evictedMs: number = Number.NEGATIVE_INFINITY;
  readonly #idsMax: number;
  readonly #lifetimeMs: number;
  readonly #outputs: StoredOutputs;
  #ring = new Ring(CAPACITY_MIN);
  /** The table holds the sequence numbers from `#first` up to but excluding `#end`. */
  #first = 1;
  #end = 1;

  constructor({ host, simulation }: Pick<Env, 'host' | 'simulation'>) {
    const shareBytes = (host.memory ?? AMPLE_MEMORY).totalBytes * MEMORY_SHARE;
    const fitting = shareBytes / ID_BYTES;
    // The capacity of a ring is a power of two.
    const idsMax = 1 << (31 - Math.clz32(Math.min(IDS_MAX, fitting)));
    this.#idsMax = simulation?.knob('deduplicatedWritesMax', idsMax) ?? idsMax;
    this.#lifetimeMs = simulation?.knob('requestIdLifetimeMs', LIFETIME_MS) ?? LIFETIME_MS;
    const outputBytes = Math.min(OUTPUT_BYTES_MAX, shareBytes);
    this.#outputs = new StoredOutputs(simulation?.knob('outputBytesMax', outputBytes) ?? outputBytes);
  }

  get count(): number {
    return this.#end - this.#first;
  }

  /** The memory that the table takes. */
  get bytes(): number {
    return this.#ring.capacity * ID_BYTES + this.#outputs.bytes;
  }

  /**
   * Returns the result of a known request: the index of its failed condition, or -1 if it was written. For an `execute`
   * call, it returns the output, or -1 if the output was not stored or has been dropped.
   */
  find(client: number, number: number): number | Uint8Array | undefined {
    const ring = this.#ring;
    let seq = ring.newest[ring.bucketOf(client, number)] as number;
    while (seq >= this.#first) {
      const at = ring.indexOf(seq);
      if (ring.numbers[at] === number && ring.clients[at] === client) {
        const result = ring.results[at] as number;
        if (result > FIRST_OUTPUT) return result;
        return this.#outputs.find(seq, FIRST_OUTPUT - result) ?? -1;
      }
      seq = ring.previous[at] as number;
    }
    return undefined;
  }

  add({ client, number, unmet, output }: RequestRecord, nowMs: number): void {
    if (this.count >= this.#idsMax) this.#evictOldest();
    else if (this.count === this.#ring.capacity) this.#resize(2 * this.#ring.capacity);
    const seq = this.#end++;
    const result = output === undefined ? unmet : FIRST_OUTPUT - this.#outputs.add(seq, output);
    this.#ring.set(seq, client, number, result, nowMs);
  }

  /** Evicts the ids that have reached their lifetime, and releases memory that is no longer needed. */
  expire(nowMs: number): void {
    while (this.count > 0 && this.#oldestMs <= nowMs - this.#lifetimeMs) this.#evictOldest();
    this.#outputs.dropBefore(this.#first);
    const { capacity } = this.#ring;
    if (capacity > CAPACITY_MIN && this.count < capacity / 8) this.#resize(capacity / 2);
  }

  get #oldestMs(): number {
    return this.#ring.times[this.#ring.indexOf(this.#first)] as number;
  }

  #evictOldest(): void {
    this.evictedMs = Math.max(this.evictedMs, this.#oldestMs);
    this.#first++;
  }

  #resize(capacity: number): void {
    const old = this.#ring;
    this.#ring = new Ring(capacity);
    for (let seq = this.#first; seq < this.#end; seq++) {
      const at = old.indexOf(seq);
      const [client, number] = [old.clients[at] as number, old.numbers[at] as number];
      this.#ring.set(seq, client, number, old.results[at] as number, old.times[at] as number);
    }
  }
}

/**
 * The outputs of the `execute` calls in the table of request ids. They are copied into large chunks, which cost the
 * garbage collector little and pin no log entry. When the chunks exceed their budget, the oldest outputs are dropped
 * before their ids.
 */
export class StoredOutputs {
  /** The memory that the chunks take. */
  bytes = 0;
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #chunks: Chunk[] = [];

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Stores the output of the id with a sequence number, and returns the offset for `find`. Sequence numbers must grow.
   */
  add(seq: number, output: Uint8Array): number {
    const needed = LENGTH_BYTES + output.length;
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || chunk.writer.length + needed > chunk.writer.bytes.length) {
      chunk = { writer: new ByteWriter(Math.max(CHUNK_BYTES, needed)), first: seq, last: seq };
      this.#chunks.push(chunk);
      this.bytes += chunk.writer.bytes.length;
    }
    const offset = chunk.writer.length;
    chunk.writer.sized(output);
    chunk.last = seq;
    while (this.bytes > this.#bytesMax) this.#dropOldest();
    return offset;
  }

  /** Returns undefined if the output has been dropped. */
  find(seq: number, offset: number): Uint8Array | undefined {
    const writer = this.#chunks.findLast(({ first }) => first <= seq)?.writer;
    return writer && new ByteReader(writer.bytes, offset, writer.length).sized();
  }

  /** Drops the chunks that hold only outputs of sequence numbers below `seq`. */
  dropBefore(seq: number): void {
    while ((this.#chunks[0]?.last ?? seq) < seq) this.#dropOldest();
  }

  #dropOldest(): void {
    this.bytes -= this.#chunks.shift()?.writer.bytes.length ?? 0;
  }
}
