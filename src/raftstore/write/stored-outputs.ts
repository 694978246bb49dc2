/**
 * The outputs of the `execute` calls in a store's table of request ids (request-ids.ts). They are copied into large chunks, which cost the
 * garbage collector little and pin no log entry. When the chunks exceed their budget, the oldest outputs are dropped before their ids.
 */
import { ByteReader } from '../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { KIB } from '../../base/limits.js';

const CHUNK_BYTES = 64 * KIB;
/** The most that the length of an output takes. */
const LENGTH_BYTES = 8;

interface Chunk {
  readonly writer: ByteWriter;
  /** The sequence numbers of the first and the last id that have their output here. */
  readonly first: number;
  last: number;
}

export class StoredOutputs {
  /** The memory that the chunks take. */
  bytes = 0;
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #chunks: Chunk[] = [];

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Stores the output of the id with a sequence number, and returns the offset for `find`. Sequence numbers must grow. */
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
