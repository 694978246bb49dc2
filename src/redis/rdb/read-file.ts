/**
 * Reads an RDB file that comes in chunks. Memory is bounded by the chunk and by the longest string.
 *
 *   "REDIS" and 4 digits, or "VALKEY" and 3 | opcodes and keys | 0xff | checksum, or zeros when there is none
 */

import { clamp } from '../arguments/data-arguments.js';
import { Crc64, CRC64_BYTES } from './crc64.js';
import { check, CHECKSUM_VERSION, isKnownVersion, OPCODE, RdbError } from './format.js';
import type { Item, Unsupported } from './items.js';
import { CUT_SHORT, MORE, type Parser, RdbInput } from './rdb-input.js';
import { skipModule } from './read-module.js';
import { parserOf } from './read-value.js';

/** The items of its value follow, then KEY_END. */
export interface KeyStart {
  readonly type: 'key';
  readonly db: number;
  readonly key: Buffer;
  /** Wall milliseconds, as Redis counts them; undefined: never. */
  readonly expiresAt: number | undefined;
}

/** Data that belongs to no key and cannot be imported. */
export interface Extra {
  readonly type: 'extra';
  readonly what: string;
}

/** The code of a function library. */
export interface LibraryRecord {
  readonly type: 'library';
  readonly text: Buffer;
}

const KEY_END = { type: 'end' } as const;

export type RdbRecord = KeyStart | Item | Unsupported | typeof KEY_END | Extra | LibraryRecord;

const HEADER_BYTES = 9;
/** A server ends a snapshot that it sends with such a mark, and `redis-cli --rdb -` passes it on. */
const TRAILER = /^([0-9a-f]{40})?$/;
const TRAILER_BYTES = 40;
const PROPERTY_BYTES_READ = 64;

/** Hints that only Redis needs. */
const HINT_READERS: Readonly<Record<number, (input: RdbInput) => unknown>> = {
  [OPCODE.slotInfo]: (input) => [input.number(), input.number(), input.number()],
  [OPCODE.idleTime]: (input) => input.number(),
  [OPCODE.frequency]: (input) => input.u8(),
  [OPCODE.sizes]: (input) => [input.number(), input.number()],
};

export class RdbFileReader {
  /** The RDB version of the file. It is known after the first record. */
  version = 0;
  /** True if Redis has marked the file as the base of an append-only file. */
  isAofBase = false;
  readonly #mayHaveTail: boolean;
  readonly #input = new RdbInput(Buffer.alloc(0));
  readonly #checksum = new Crc64();
  readonly #parser = this.#parse();
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #passedBytes = 0;
  #isDone = false;

  /** With `mayHaveTail`, anything may follow the snapshot. The caller must stop reading once `isDone` is true. */
  constructor(mayHaveTail = false) {
    this.#mayHaveTail = mayHaveTail;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** Bytes that are parsed. */
  get offset(): number {
    return this.#passedBytes + this.#input.at;
  }

  /** The records that this chunk completes. Take all of them before the next call. @throws RdbError */
  *read(chunk: Uint8Array): Generator<RdbRecord> {
    const input = this.#input;
    this.#waiting.push(chunk);
    this.#waitingBytes += chunk.length;
    if (input.bytes.length + this.#waitingBytes < input.wanted) return;
    this.#refill();
    for (let next = this.#parser.next(); next.done !== true; next = this.#parser.next()) {
      if (next.value === MORE) return;
      yield next.value;
    }
    this.#isDone = true;
    if (input.bytes.length - input.at > TRAILER_BYTES) this.end();
  }

  /** There are no more chunks. @throws RdbError unless the file was whole */
  end(): void {
    if (this.version === 0) throw notRdb();
    if (!this.#isDone) throw CUT_SHORT;
    const { bytes, at } = this.#input;
    if (!this.#mayHaveTail && !TRAILER.test(bytes.toString('latin1', at, at + TRAILER_BYTES + 1))) {
      throw new RdbError('more follows after the snapshot, as in an append-only file', true);
    }
  }

  /** Moves the parsed bytes into the checksum, and the waiting ones into the input. */
  #refill(): void {
    const input = this.#input;
    this.#checksum.update(input.bytes, input.at);
    this.#passedBytes += input.at;
    input.bytes = Buffer.concat([input.bytes.subarray(input.at), ...this.#waiting]);
    input.at = 0;
    input.wanted = 0;
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  *#parse(): Parser<RdbRecord> {
    const input = this.#input;
    this.version = versionOf(yield* input.whole(() => input.raw(HEADER_BYTES)));
    yield* readRecords(input, this.version, (name, value) => {
      if (name === 'aof-base') this.isAofBase = value === '1';
    });
    if (this.version < CHECKSUM_VERSION) return;
    this.#refill();
    const stored = yield* input.whole(() => input.raw(CRC64_BYTES));
    const isAbsent = stored.every((byte) => byte === 0);
    check(isAbsent || stored.equals(this.#checksum.digest()), 'its checksum is wrong');
  }
}

function notRdb(): RdbError {
  return new RdbError('it is not an RDB file', true);
}

function versionOf(header: Buffer): number {
  const version = Number(/^(?:REDIS|VALKEY)(\d+)$/.exec(header.toString('latin1'))?.[1] ?? 0);
  if (version === 0) throw notRdb();
  if (!isKnownVersion(version)) throw new RdbError(`RDB version ${version} is not known`, true);
  return version;
}

function* readRecords(
  input: RdbInput,
  version: number,
  onProperty: (name: string, value: string) => void,
): Parser<RdbRecord> {
  let db = 0;
  let expiresAt: number | undefined;
  for (;;) {
    const code = yield* input.whole(() => input.u8());
    if (code === OPCODE.end) return;
    const readHint = HINT_READERS[code];
    if (readHint !== undefined) {
      yield* input.whole(() => readHint(input));
    } else if (code === OPCODE.property) {
      const text = (): string => input.string().toString('latin1', 0, PROPERTY_BYTES_READ);
      onProperty(...(yield* input.whole(() => [text(), text()] as const)));
    } else if (code === OPCODE.select) {
      db = yield* input.whole(() => input.length());
    } else if (code === OPCODE.expiryMs) {
      expiresAt = clamp(yield* input.whole(() => input.signed(8)));
    } else if (code === OPCODE.expirySeconds) {
      expiresAt = 1000 * clamp(yield* input.whole(() => input.signed(4)));
    } else if (code === OPCODE.functions) {
      yield { type: 'library', text: yield* input.whole(() => input.string()) };
    } else if (code === OPCODE.moduleData) {
      yield { type: 'extra', what: `the state of the module type ${yield* skipModule(input)}` };
    } else {
      const parse = parserOf(code, version);
      yield { type: 'key', db, key: yield* input.whole(() => input.string()), expiresAt };
      yield* parse(input);
      yield KEY_END;
      expiresAt = undefined;
    }
  }
}
