/**
 * The head: the file in which the owner publishes how far the members may read. The owner overwrites it before it
 * acknowledges a write, and a member reads it before each read of the database. It is never synced, because no member
 * survives a power loss.
 *
 * That read costs as much as a lookup, so an owner without writes marks the head as *idle*. A member may rely on an
 * idle head for LEASE_MS from the start of its read. Before the owner shows the next write, it clears the mark and
 * waits for that time.
 *
 * The file has 16 u32 words in the machine's byte order. The first ten name the *synced* end of the log, up to which
 * every write is as durable as it has asked to be. The other six name the *visible* end, which is ahead during a sync.
 * Release 0.10.0 knows only the first part, so its members never see a write that waits for its sync, and its
 * owners never show one. Each part ends with a checksum, which detects a read that overlaps a write. The second one
 * covers the first, so it also detects a second part that such an owner has left behind.
 */

import type { FsFile } from '../../base/env.js';
import { IoError } from '../../base/errors.js';

/** It is long enough for a dozen lookups, and shorter than the round trip of a write. */
export const LEASE_MS = 0.05;

const VERSION = 1;
const IDLE = 0x1_0000;
const FLUSHING = 0x2_0000;
const SYNCED_WORDS = 10;
const WORDS = 16;
const BYTES = 4 * WORDS;
const TWO_32 = 2 ** 32;
/** A write takes microseconds, so a head that stays invalid for this many reads is not being written. */
const READS_MAX = 100;

/** The end of a prefix of the writes. */
export interface LogEnd {
  seq: number;
  /** A segment of the WAL, an offset in it, and the value of the checksum chain there. */
  log: number;
  end: number;
  chain: number;
}

export class Head {
  readonly visible: LogEnd = { seq: 0, log: 0, end: 0, chain: 0 };
  readonly synced: LogEnd = { seq: 0, log: 0, end: 0, chain: 0 };
  /** The file number and the length of the manifest. */
  manifest = 0;
  manifestBytes = 0;
  /** The owner's newest segment. */
  activeLog = 0;
  isIdle = false;
  /** True while a full memtable waits for its flush. */
  isFlushing = false;
  /** False if the last read found no head, as after a power loss. The other fields are then meaningless. */
  isValid = false;
  readonly #words = new Uint32Array(WORDS);
  readonly #bytes = new Uint8Array(this.#words.buffer);
  /** The words that the last read or write has seen. */
  readonly #known = new Uint32Array(WORDS);

  /** Writes the fields, unless they are unchanged. @throws IoError */
  write(...files: readonly FsFile[]): void {
    const words = this.#words;
    words[0] = VERSION | (this.isIdle ? IDLE : 0) | (this.isFlushing ? FLUSHING : 0);
    this.#putEnd(this.synced, 1, 5);
    words[3] = this.manifest;
    words[4] = this.manifestBytes;
    words[8] = this.activeLog;
    words[9] = this.#checksum(0, 9);
    this.#putEnd(this.visible, 10, 12);
    words[15] = this.#checksum(9, 15);
    if (this.#isKnown()) return;
    for (const file of files) this.copyTo(file);
    this.#known.set(words);
  }

  /** Writes what the last `write` has written. @throws IoError */
  copyTo(file: FsFile): void {
    if (file.write(this.#bytes, 0, BYTES, 0) < BYTES) {
      throw new IoError({ op: 'write', path: file.path, errno: 'ENOSPC' });
    }
  }

  /** Reads the fields. Returns false if they are unchanged. @throws IoError */
  read(file: FsFile): boolean {
    const words = this.#words;
    let hasVisible: boolean;
    for (let reads = 1; ; reads++) {
      const bytes = file.read(this.#bytes, 0, BYTES, 0);
      if (bytes < BYTES) words.fill(0, bytes < 4 * SYNCED_WORDS ? 0 : SYNCED_WORDS);
      if (this.#isKnown()) return false;
      this.isValid = ((words[0] as number) & ~(IDLE | FLUSHING)) === VERSION && words[9] === this.#checksum(0, 9);
      hasVisible = words[15] === this.#checksum(9, 15);
      // If the second read overlaps a write too, the member only sees an unacknowledged write later.
      if ((this.isValid && (hasVisible || reads > 1)) || reads === READS_MAX) break;
    }
    this.#known.set(words);
    this.isIdle = this.isValid && ((words[0] as number) & IDLE) !== 0;
    this.isFlushing = ((words[0] as number) & FLUSHING) !== 0;
    this.#getEnd(this.synced, 1, 5);
    this.manifest = words[3] as number;
    this.manifestBytes = words[4] as number;
    this.activeLog = words[8] as number;
    if (hasVisible) this.#getEnd(this.visible, 10, 12);
    else this.#getEnd(this.visible, 1, 5);
    return true;
  }

  #putEnd({ seq, log, end, chain }: LogEnd, seqAt: number, logAt: number): void {
    const words = this.#words;
    words[seqAt] = seq;
    words[seqAt + 1] = seq / TWO_32;
    words[logAt] = log;
    words[logAt + 1] = end;
    words[logAt + 2] = chain;
  }

  #getEnd(target: LogEnd, seqAt: number, logAt: number): void {
    const words = this.#words;
    target.seq = (words[seqAt + 1] as number) * TWO_32 + (words[seqAt] as number);
    target.log = words[logAt] as number;
    target.end = words[logAt + 1] as number;
    target.chain = words[logAt + 2] as number;
  }

  #isKnown(): boolean {
    for (let i = 0; i < WORDS; i++) if (this.#words[i] !== this.#known[i]) return false;
    return true;
  }

  /** Returns the checksum of the words from `start` up to, but not including, `end`. */
  #checksum(start: number, end: number): number {
    let sum = 0x811c9dc5;
    for (let i = start; i < end; i++) {
      sum = Math.imul(sum ^ (this.#words[i] as number), 0x9e3779b1);
      sum ^= sum >>> 15;
    }
    return sum >>> 0;
  }
}
