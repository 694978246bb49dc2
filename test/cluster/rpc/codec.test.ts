import { describe, expect, it } from 'vitest';
import { readU32, writeU32 } from '../../../src/base/bytes/codec.js';
import { crc32 } from '../../../src/base/bytes/crc32.js';
import { NokvError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import { FRAME_BYTES_MAX_CALL, KIND_RESPONSE, KIND_REQUEST } from '../../../src/cluster/rpc/format.js';
import type { Request } from '../../../src/cluster/rpc/messages/calls.js';
import { FieldReader } from '../../../src/cluster/rpc/messages/field-reader.js';
import { readPeerMessage, writePeerMessage } from '../../../src/cluster/rpc/messages/peer-codec.js';
import { readRequest, writeRequest } from '../../../src/cluster/rpc/messages/request-codec.js';
import { readResponse, writeResponse } from '../../../src/cluster/rpc/messages/response-codec.js';
import { FrameReader } from '../../../src/cluster/rpc/net/frame-reader.js';
import { FrameWriter } from '../../../src/cluster/rpc/net/frame-writer.js';
import { repetitions, seeds } from '../../support/depth.js';
import { RandomMessages } from './random-messages.js';

/** Decodes all messages in its input, as a connection does. */
class Receiver {
  readonly #frames = new FrameReader(FRAME_BYTES_MAX_CALL);
  readonly messages: unknown[] = [];

  add(bytes: Uint8Array): void {
    this.#frames.add(bytes);
    while (this.#frames.next()) {
      const { bytes: frame, start, end } = this.#frames;
      for (let at = start; at < end;) {
        const next = at + 4 + readU32(frame, at);
        const fields = new FieldReader(frame, at + 5, next);
        this.messages.push(decode(frame[at + 4] as number, fields));
        fields.finish();
        at = next;
      }
    }
  }
}

/** Decodes the replicas of a report as PD does: in slices, and only if the message is valid. */
function withRegionsDecoded(request: Request, isValid: boolean): Request {
  const { call } = request;
  if (call.kind !== 'report' || !isValid) return request;
  const { regions } = call.status;
  const all = [...regions.slice(0, 1), ...regions.slice(1, regions.length + 1)];
  return { ...request, call: { ...call, status: { ...call.status, regions: all } } };
}

function decode(kind: number, fields: FieldReader): unknown {
  switch (kind) {
    case KIND_REQUEST:
      return { id: fields.read(), request: withRegionsDecoded(readRequest(fields), fields.ok) };
    case KIND_RESPONSE:
      return { id: fields.read(), answer: readResponse(fields) };
    default: {
      const note = readPeerMessage(kind, fields);
      if (note === undefined) fields.ok = false;
      return note;
    }
  }
}

/** Returns `count` random messages, both encoded and as they should be decoded. */
function drawn(seed: number, count: number): { bytes: Buffer; expected: unknown[] } {
  const writer = new FrameWriter();
  const [random, messages] = [new Prng(seed), new RandomMessages(seed)];
  const pieces: Uint8Array[] = [];
  const expected: unknown[] = [];
  for (let id = 0; id < count; id++) {
    const which = random.below(3);
    if (which === 0) {
      const request = messages.request();
      // No column family has the byte 1, which marks a condition on a version.
      for (const condition of 'conditions' in request.call ? request.call.conditions : []) {
        if (condition.family === 1) Object.assign(condition, { family: 2 });
      }
      writeRequest(writer, id, request);
      expected.push({ id, request });
    } else if (which === 1) {
      const answer = messages.answer();
      // The checksum of a frame is derived from the stated sum of a large table.
      const table = answer.result?.kind === 'backup' ? answer.result.table : undefined;
      if (table) Object.assign(table, { crc32: crc32(table.content, 0, table.content.length) });
      writeResponse(writer, id, answer);
      expected.push({ id, answer });
    } else {
      const note = messages.note();
      writePeerMessage(writer, note);
      expected.push(note);
    }
    if (random.chance(1, 4)) pieces.push(...writer.take().map((piece) => piece.slice()));
  }
  pieces.push(...writer.take());
  return { bytes: Buffer.concat(pieces), expected };
}

/** Normalizes a value, so that a Buffer equals a Uint8Array with the same bytes. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  if (value instanceof Map) return [...value].map(plain);
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field)]));
}

describe('the message codec', () => {
  it('decodes what it encoded, however the stream is split', () => {
    for (const seed of seeds(15, 60)) {
      const { bytes, expected } = drawn(seed, 40);
      const random = new Prng(seed);
      const cutMax = [1, 9, 300, 70_000, bytes.length][seed % 5] as number;
      const receiver = new Receiver();
      for (let at = 0; at < bytes.length;) {
        const length = 1 + random.below(cutMax);
        // The receiver gets the stream one chunk at a time.
        receiver.add(bytes.subarray(at, at + length));
        at += length;
      }
      expect(plain(receiver.messages), `seed ${seed}`).toEqual(plain(expected));
    }
  });

  it('refuses every changed byte, and waits for the rest of a truncated frame', () => {
    for (const seed of seeds(4, 12)) {
      const { bytes } = drawn(seed, 3);
      const step = Math.max(1, Math.floor(bytes.length / 3000));
      for (let at = 0; at < bytes.length; at += step) {
        const changed = Buffer.from(bytes);
        changed[at] = (changed[at] as number) ^ (1 << (at % 8));
        const receiver = new Receiver();
        const read = (): number => {
          receiver.add(changed);
          return receiver.messages.length;
        };
        // A corrupt length that is too large makes the reader wait for more input.
        const count = attempt(read);
        expect(count === 'refused' || count < 3, `seed ${seed}, byte ${at}`).toBe(true);
        const short = new Receiver();
        short.add(bytes.subarray(0, at));
        expect(short.messages.length).toBeLessThan(3);
      }
    }
  });

  it('returns a message or a typed error for arbitrary fields with a correct checksum', () => {
    const random = new Prng(7);
    let [refused, read] = [0, 0];
    const samples = Array.from({ length: 50 }, (_, seed) => drawn(seed, 1).bytes);
    const rounds = repetitions(4000, 20_000);
    for (let round = 0; round < rounds; round++) {
      const bytes = Buffer.from(samples[round % 50] as Buffer);
      for (let changes = 1 + random.below(4); changes > 0; changes--) {
        bytes[12 + random.below(bytes.length - 12)] = random.below(256);
      }
      writeU32(bytes, 4, crc32(bytes, 8, bytes.length - 8));
      const before = process.memoryUsage().external;
      const result = attempt(() => {
        new Receiver().add(bytes);
        return 0;
      });
      if (result === 'refused') refused++;
      else read++;
      expect(process.memoryUsage().external - before).toBeLessThan(2 ** 22);
    }
    expect(refused).toBeGreaterThan(rounds / 10);
    expect(read).toBeGreaterThan(rounds / 10);
  });

  it('borrows the chunks that contain no whole frame, and keeps no view of them', () => {
    const each = [10, 1, 600_000, 10, 65_536 - 13, 300_000, 70_000, 3].map((length) => {
      const writer = new FrameWriter();
      writer.begin(KIND_REQUEST);
      writer.raw(Buffer.alloc(length, `frame of ${length}`));
      writer.end();
      return Buffer.concat(writer.take());
    });
    const sent = Buffer.concat(each);
    const starts = each.map((_, i) => Buffer.concat(each.slice(0, i)).length);
    // With 26 bytes, the first chunk ends inside the header of the second frame.
    for (const size of [26, 1000, 65_536]) {
      const frames = new FrameReader(FRAME_BYTES_MAX_CALL);
      const lent = new Uint8Array(size);
      const received: Uint8Array[] = [];
      for (let at = 0; at < sent.length; at += size) {
        const chunk = sent.subarray(at, at + size);
        lent.set(chunk);
        const isLent = frames.onlyCopies(lent, chunk.length);
        if (!isLent) {
          const hasFrame = each.some(({ length }, i) => starts[i]! >= at && starts[i]! + length <= at + size);
          expect(hasFrame || starts.some((start) => at > start && at < start + 8)).toBe(true);
        }
        frames.add(isLent ? lent.subarray(0, chunk.length) : chunk);
        while (frames.next()) received.push(frames.bytes.subarray(frames.start - 8, frames.end));
      }
      expect(Buffer.concat(received).equals(sent)).toBe(true);
    }
  });

  it('uses the known checksum of a large value, which the receiver thereby verifies', () => {
    const value = Uint8Array.from({ length: 100_001 }, (_, i) => i % 251);
    const frameOf = (write: (writer: FrameWriter) => void): Buffer => {
      const writer = new FrameWriter();
      for (let i = 0; i < 2; i++) {
        writer.begin(KIND_RESPONSE);
        write(writer);
        writer.varint(7);
        writer.end();
      }
      return Buffer.concat(writer.take());
    };
    const sum = crc32(value, 0, value.length);
    const plain = frameOf((writer) => writer.sized(value));
    expect(frameOf((writer) => writer.summed(value, sum)).equals(plain)).toBe(true);
    const frames = new FrameReader(FRAME_BYTES_MAX_CALL);
    frames.add(frameOf((writer) => writer.summed(value, sum ^ 1)));
    expect(() => frames.next()).toThrow('wrong checksum');
  });

  it('allocates no memory for a length that was only announced', () => {
    const header = new Uint8Array(8);
    writeU32(header, 0, FRAME_BYTES_MAX_CALL);
    const before = process.memoryUsage().arrayBuffers;
    const receivers = Array.from({ length: 100 }, () => new Receiver());
    for (const receiver of receivers) receiver.add(header);
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(100 * 300 * 1024);
    writeU32(header, 0, FRAME_BYTES_MAX_CALL + 1);
    expect(attempt(() => (new Receiver().add(header), 0))).toBe('refused');
  });
});

function attempt(read: () => number): number | 'refused' {
  try {
    return read();
  } catch (error) {
    if (error instanceof NokvError && error.code === 'NOKV_REFUSED') return 'refused';
    throw error;
  }
}
