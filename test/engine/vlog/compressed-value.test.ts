import { describe, expect, it } from 'vitest';
import { checksum } from '../../../src/base/bytes/checksum.js';
import { writeU32 } from '../../../src/base/bytes/codec.js';
import { KIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { CompressionBackoff } from '../../../src/engine/compression/compression-backoff.js';
import { LookupResult } from '../../../src/engine/iterators/lookup-result.js';
import { pointerLength, pointerRawLength } from '../../../src/engine/value-pointer.js';
import { recordSeed, VALUE_LOG_HEADER_BYTES } from '../../../src/engine/vlog/format.js';
import { ValueLogFile, ValueLogReader } from '../../../src/engine/vlog/reader.js';
import { ValueLogWriter } from '../../../src/engine/vlog/writer.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';

const HEADER = { fileNumber: 1, bucket: 0, identity: '0123456789abcdef', createdMs: 0 };
const KEY = Uint8Array.of(0x10, 0x6b, 0);
const VALUE_AT = 28 + KEY.length;
const PIECE = 256 * KIB;

/** A segment with one value. */
function written(value: Uint8Array) {
  const { fs } = createSimEnv(1);
  const writer = ValueLogWriter.create(fs, '/1', HEADER, true);
  writer.append(KEY, 0, KEY.length, 1, 1, value, 0, value.length);
  writer.flush();
  const pointer = new Uint8Array(writer.lastPointerSize);
  writer.encodeLastPointer(pointer, 0);
  const reader = new ValueLogReader(() => ValueLogFile.open(fs, '/1', HEADER));
  const record = fs.readFile('/1').slice(VALUE_LOG_HEADER_BYTES);
  /** Changes one byte of the record, and gives the record a valid checksum. */
  const forge = (at: number, byte: number): void => {
    const forged = Uint8Array.from(record);
    forged[at] = byte;
    const seed = recordSeed(HEADER.identity, VALUE_LOG_HEADER_BYTES);
    writeU32(forged, 0, checksum(writer.header.checksumType, forged, 4, forged.length - 4, seed));
    writer.file.write(forged, 0, forged.length, VALUE_LOG_HEADER_BYTES);
  };
  return { pointer, forge, reader, read: () => reader.read(pointer, 0) };
}

/** A repeated text in which [from, to) is noise. */
function valueOf(length: number, from = 0, to = 0): Uint8Array {
  const value = Buffer.alloc(length, 'a value that repeats itself. ');
  new Prng(length).fill(value.subarray(from, to));
  return value;
}

describe('a value in the value log', () => {
  it.each([
    ['127 bytes of text', valueOf(127), false],
    ['128 bytes of text', valueOf(128), true],
    ['noise', valueOf(4000, 0, 4000), false],
    ['noise with less than an eighth of text', valueOf(4000, 0, 3600), false],
    ['exactly one piece', valueOf(PIECE), true],
    ['one piece and one byte', valueOf(PIECE + 1), true],
    ['a piece of noise between pieces of text', valueOf(2 * PIECE + 500, PIECE, 2 * PIECE), true],
    ['a first piece of noise', valueOf(2 * PIECE, 0, PIECE), false],
    ['a first piece that saves too little for the noise after it', valueOf(2 * PIECE, 20_000, 2 * PIECE), false],
  ])('is read back after it was written: %s', (_name, value, isCompressed) => {
    const { pointer, reader, read } = written(value);
    expect(pointer.length).toBe(isCompressed ? 16 : 12);
    expect(pointerLength(pointer, 0) < VALUE_AT + value.length).toBe(isCompressed);
    expect(pointerRawLength(pointer, 0, pointer.length)).toBe(VALUE_AT + value.length);
    const found = read();
    expect(Buffer.compare(found, value)).toBe(0);
    expect(found.buffer.byteLength).toBe(value.length);
    const out = new LookupResult();
    reader.borrow(pointer, 0, out);
    expect(Buffer.compare(out.bytes.subarray(out.start, out.start + out.length), value)).toBe(0);
  });

  it.each([
    ['an unknown codec', 11, 2],
    ['a shorter value', VALUE_AT, 0],
    ['a longer value', VALUE_AT + 1, 9],
    ['a value of gigabytes', VALUE_AT + 3, 0xf0],
    ['a shorter piece', VALUE_AT + 4, 5],
    ['a piece beyond the record', VALUE_AT + 7, 0xff],
    ['a match before the start', VALUE_AT + 8, 0x0f],
  ])('is corrupt if a record with a valid checksum claims %s', (_name, at, byte) => {
    const { forge, read } = written(valueOf(1000));
    forge(at, byte);
    expect(read).toThrow('compressed value is malformed');
  });
});

it('incompressible data is only sampled, until a sample compresses', () => {
  const backoff = new CompressionBackoff();
  const triesOf = (count: number, compresses: (i: number) => boolean): number => {
    let tries = 0;
    for (let i = 0; i < count; i++) {
      if (!backoff.shouldTry()) continue;
      tries++;
      backoff.record(compresses(i));
    }
    return tries;
  };
  expect(triesOf(100, (i) => i % 10 === 9)).toBe(100);
  expect(triesOf(16 + 1600, () => false)).toBe(16 + 100);
  expect(triesOf(100, () => true)).toBe(100 - 15);
});
