/**
 * The loop of flush and compaction: entries in internal order in, the ones that the drop rules keep out.
 *
 * Deletes that may vanish are held back until the end of their key: if a later (older) entry of the key is
 * kept, they are written before it, else they are gone. Only their version and sequence number are held.
 *
 * A generator: it yields after every 64 KiB or so of input or moved values, so that tests can interleave
 * it, and looks at the cancel flag there.
 */

import { copyBytes, EMPTY_BYTES, sharedPrefixLength } from '../../base/bytes/bytes.js';
import { ClosedError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import { KIND_DELETE, KIND_VALUE_POINTER, NO_EXPIRY } from '../entry.js';
import type { ForwardCursor } from '../iterators/entry-cursor.js';
import { NEVER } from '../sst/garbage-forecast.js';
import type { ValueLogReference } from '../sst/table-meta.js';
import { pointerFileNumber, pointerLength } from '../value-pointer.js';
import { DROP_COVERED, DROP_SHADOWED, HOLD, HOLD_EXPIRED, KEEP, type DropRules } from './drop-rules.js';
import type { RewriteStatistics } from './job-spec.js';
import type { TableOutputs } from './table-outputs.js';
import type { ValueRelocation } from './value-relocation.js';

const YIELD_BYTES = 64 * KIB;
/** What handling an entry costs beside its bytes, in bytes. */
const ENTRY_COST = 16;

export class Rewriter {
  readonly #input: ForwardCursor;
  readonly #rules: DropRules;
  readonly #outputs: TableOutputs;
  readonly #relocation: ValueRelocation | undefined;
  readonly #cancel: Int32Array | undefined;
  /** Copy of the current key: #key[0, #keyLength). */
  #key: Uint8Array = new Uint8Array(64);
  #keyLength = 0;
  /** An entry of the current key was written. */
  #isKeyStarted = false;
  /** Held deletes of the current key, newest first, as version, seq pairs. */
  readonly #held: number[] = [];
  /** How many of them are expired entries. */
  #heldExpired = 0;
  readonly #discard = new Map<number, { fileNumber: number; bytes: number; count: number }>();
  #bytesIn = 0;
  #bytesMoved = 0;
  #entriesIn = 0;
  #shadowed = 0;
  #covered = 0;
  #expired = 0;
  #tombstones = 0;

  constructor(
    input: ForwardCursor,
    rules: DropRules,
    outputs: TableOutputs,
    relocation: ValueRelocation | undefined,
    cancel: SharedArrayBuffer | undefined,
  ) {
    this.#input = input;
    this.#rules = rules;
    this.#outputs = outputs;
    this.#relocation = relocation;
    this.#cancel = cancel === undefined ? undefined : new Int32Array(cancel);
  }

  /** Runs over the whole input. @throws ClosedError when cancelled; errors of input and outputs. */
  *run(): Generator<void, void, void> {
    this.#checkCancelled();
    this.#input.first();
    while (this.#rewritePart()) {
      yield;
      this.#checkCancelled();
      this.#input.next();
    }
    this.#dropHeld();
  }

  /**
   * Handles about YIELD_BYTES of entries, and stays on the last of them. Returns false at the end of the input. The
   * loop is not part of the generator, because V8 would optimize it before the code around it has run, and start over
   * at the end of each job.
   */
  #rewritePart(): boolean {
    const input = this.#input;
    const yieldAt = this.#work() + YIELD_BYTES;
    for (; input.valid; input.next()) {
      const { keyBytes, keyStart, keyLength } = input;
      const shared = sharedPrefixLength(this.#key, 0, this.#keyLength, keyBytes, keyStart, keyLength);
      if (shared !== keyLength || shared !== this.#keyLength) this.#startKey(shared);
      this.#entriesIn++;
      this.#bytesIn += input.keyLength + input.valueLength;
      this.#handle();
      if (this.#work() >= yieldAt) return true;
    }
    return false;
  }

  #work(): number {
    return this.#bytesIn + this.#bytesMoved + ENTRY_COST * this.#entriesIn;
  }

  /** Value-log records that no output points to any more, by file; moved ones not counted. */
  discard(): ValueLogReference[] {
    return [...this.#discard.values()].sort((a, b) => a.fileNumber - b.fileNumber);
  }

  /** `bytesRead` of a compaction are those of its tables; undefined counts keys and values. */
  statistics(bytesWritten: number, bytesRead: number | undefined): RewriteStatistics {
    return {
      bytesRead: bytesRead ?? this.#bytesIn,
      bytesWritten,
      valueLogBytesWritten: this.#bytesMoved,
      entriesIn: this.#entriesIn,
      entriesOut: this.#outputs.entries,
      droppedShadowed: this.#shadowed,
      droppedCovered: this.#covered,
      droppedExpired: this.#expired,
      droppedTombstones: this.#tombstones,
    };
  }

  #checkCancelled(): void {
    if (this.#cancel !== undefined && Atomics.load(this.#cancel, 0) !== 0) {
      throw new ClosedError('finish a background job');
    }
  }

  /** `shared` is the length of the prefix that the new key has in common with the previous one. */
  #startKey(shared: number): void {
    const { keyBytes, keyStart, keyLength } = this.#input;
    this.#dropHeld();
    let kept = shared;
    if (this.#key.length < keyLength) {
      this.#key = new Uint8Array(2 * keyLength);
      kept = 0;
    }
    copyBytes(keyBytes, keyStart + kept, this.#key, kept, keyLength - kept);
    this.#keyLength = keyLength;
    this.#isKeyStarted = false;
    this.#rules.startKey(keyBytes, keyStart, keyLength);
  }

  #handle(): void {
    const input = this.#input;
    const decision = this.#rules.decide(
      input.keyBytes,
      input.keyStart,
      input.keyLength,
      input.version,
      input.seq,
      input.kind,
      input.expiresAt,
    );
    if (decision === KEEP) {
      this.#keep();
      return;
    }
    if (input.kind === KIND_VALUE_POINTER) this.#noteDiscard();
    if (decision === DROP_SHADOWED) {
      this.#shadowed++;
    } else if (decision === DROP_COVERED) {
      this.#covered++;
    } else if (decision === HOLD || decision === HOLD_EXPIRED) {
      this.#hold(decision);
    } else {
      this.#writeHeld();
      this.#writeDelete(input.version, input.seq);
      this.#noteGarbage(this.#keyLength);
    }
  }

  /** Records that the entry just written is or will become garbage. `separated` is the size of its value-log record. */
  #noteGarbage(bytes: number, separated = 0): void {
    const { isStale, goesFrom, goesAtMs } = this.#rules;
    if (isStale) this.#outputs.noteStale(bytes + separated);
    else if (goesFrom !== NEVER || goesAtMs !== NEVER) this.#outputs.noteLeaving(bytes + separated, goesFrom, goesAtMs);
  }

  #keep(): void {
    const input = this.#input;
    const relocation = this.#relocation;
    let valueBytes = input.valueBytes;
    let valueStart = input.valueStart;
    let valueLength = input.valueLength;
    this.#writeHeld();
    this.#startOutputKey();
    if (input.kind === KIND_VALUE_POINTER && relocation?.wants(valueBytes, valueStart) === true) {
      const { keyBytes, keyStart, keyLength, version, seq } = input;
      this.#bytesMoved += relocation.move(
        keyBytes,
        keyStart,
        keyLength,
        version,
        seq,
        valueBytes,
        valueStart,
        valueLength,
      );
      valueBytes = relocation.pointer;
      valueStart = 0;
      valueLength = relocation.pointerSize;
    }
    this.#outputs.add(
      input.keyBytes,
      input.keyStart,
      input.keyLength,
      input.version,
      input.seq,
      input.kind,
      input.expiresAt,
      valueBytes,
      valueStart,
      valueLength,
    );
    const isPointer = input.kind === KIND_VALUE_POINTER;
    const separated = isPointer ? pointerLength(valueBytes, valueStart) : 0;
    this.#noteGarbage(input.keyLength + valueLength, separated);
  }

  #hold(decision: number): void {
    if (decision === HOLD_EXPIRED) this.#heldExpired++;
    this.#held.push(this.#input.version, this.#input.seq);
  }

  /** An older entry of the key stays: the held deletes must stay too. */
  #writeHeld(): void {
    const held = this.#held;
    if (held.length === 0) return;
    for (let i = 0; i < held.length; i += 2) {
      this.#writeDelete(held[i] as number, held[i + 1] as number);
      if (this.#rules.isStale) this.#outputs.noteStale(this.#keyLength);
    }
    held.length = 0;
    this.#heldExpired = 0;
  }

  /** The key has ended: nothing is left that a held delete could hide. */
  #dropHeld(): void {
    if (this.#held.length === 0) return;
    this.#tombstones += (this.#held.length >> 1) - this.#heldExpired;
    this.#expired += this.#heldExpired;
    this.#held.length = 0;
    this.#heldExpired = 0;
  }

  #writeDelete(version: number, seq: number): void {
    this.#startOutputKey();
    const length = this.#keyLength;
    this.#outputs.add(this.#key, 0, length, version, seq, KIND_DELETE, NO_EXPIRY, EMPTY_BYTES, 0, 0);
  }

  #startOutputKey(): void {
    if (this.#isKeyStarted) return;
    this.#isKeyStarted = true;
    this.#outputs.startKey(this.#key, 0, this.#keyLength);
  }

  #noteDiscard(): void {
    const { valueBytes, valueStart } = this.#input;
    const fileNumber = pointerFileNumber(valueBytes, valueStart);
    let reference = this.#discard.get(fileNumber);
    if (reference === undefined) {
      reference = { fileNumber, bytes: 0, count: 0 };
      this.#discard.set(fileNumber, reference);
    }
    reference.bytes += pointerLength(valueBytes, valueStart);
    reference.count++;
  }
}
