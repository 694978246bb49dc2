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
import { snapshotStatus, statusOf } from '../pd/reports.js';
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

  it.each([
    [6, undefined],
    [7, true],
  ])('says in protocol version %i that a node is encrypted: %s', (protocol, isEncrypted) => {
    const status = { ...statusOf(1, []), isEncrypted: true };
    const [writer, receiver] = [new FrameWriter(), new Receiver()];
    const answer = new RandomMessages(1).answer();
    const result = { kind: 'status', status } as const;
    writeResponse(writer, 1, { ...answer, outcome: 'done', result }, protocol);
    receiver.add(Buffer.concat(writer.take()));
    expect(receiver.messages).toEqual([
      expect.objectContaining({
        answer: expect.objectContaining({
          result: { kind: 'status', status: { ...status, isEncrypted } },
        }),
      }),
    ]);
  });

  it.each([7, 8])('carries snapshots only from protocol version 8 on: %i', (protocol) => {
    const snapshots = [snapshotStatus({ phase: 'failed', sentBytes: 2 ** 40, problem: 'naïve' })];
    const resultsWith = (more: object) =>
      [
        { kind: 'status', status: { ...statusOf(1, []), ...more } },
        { kind: 'status', status: { ...statusOf(1, []), isEncrypted: true, ...more } },
        { kind: 'stores', stores: [], operators: [], ...more },
      ] as const;
    const [writer, receiver] = [new FrameWriter(), new Receiver()];
    const answer = new RandomMessages(1).answer();
    for (const result of resultsWith({ snapshots })) {
      writeResponse(writer, 1, { ...answer, outcome: 'done', result }, protocol);
    }
    receiver.add(Buffer.concat(writer.take()));
    for (const [i, result] of resultsWith(protocol === 8 ? { snapshots } : {}).entries()) {
      expect(receiver.messages[i]).toHaveProperty('answer.result', result);
    }
  });

  it.each([7, 8])('carries the load and the lag of a log only from version 8 on: %i', (protocol) => {
    const load = { uptimeMs: 9, diskBytes: 2 ** 40, reads: [0, 5], writes: [] };
    const callsWith = (status: object, survey: object) =>
      [
        { kind: 'report', status: { ...statusOf(1, []), ...status }, oldest: 0 },
        { kind: 'survey', timestamp: 3, ...survey },
      ] as const;
    const calls = callsWith({ snapshots: [], load }, { logLagMs: 0 });
    const [writer, receiver] = [new FrameWriter(), new Receiver()];
    const request = new RandomMessages(1).request();
    for (const call of calls) writeRequest(writer, 1, { ...request, call }, protocol);
    receiver.add(Buffer.concat(writer.take()));
    for (const [i, call] of (protocol === 8 ? calls : callsWith({}, {})).entries()) {
      expect(receiver.messages[i]).toHaveProperty('request.call', call);
    }
  });

  it('leaves the clocks and alarms of a node out for protocol version 3', () => {
    const older = statusOf(1, []);
    const alarms = [{ kind: 'disk-full', regionId: 0, detail: 'ENOSPC', ageMs: 4 }];
    const status = { ...older, clock: { wallMs: 1, offsetMs: 2, timeMs: 3 }, alarms };
    const messages = new RandomMessages(1);
    const [request, answer] = [messages.request(), messages.answer()];
    const writer = new FrameWriter();
    writeRequest(writer, 1, { ...request, call: { kind: 'report', status, oldest: 0 } }, 3);
    writeResponse(writer, 1, { ...answer, outcome: 'done', result: { kind: 'status', status } }, 3);
    const receiver = new Receiver();
    receiver.add(Buffer.concat(writer.take()));
    const [sent, answered] = receiver.messages;
    expect(sent).toHaveProperty('request.call.status', older);
    expect(answered).toHaveProperty('answer.result.status', older);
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

it('sends the runs of a store only to a caller that can read them', () => {
  const runs = { storeId: 1, createdMs: 2, runs: [{ id: 2 ** 51, segment: 3, bytes: 4 }] };
  const state = { offsetMs: 0, bans: 0, restoreRevision: 0, isRestoring: false };
  const survey = {
    kind: 'survey',
    ...state,
    stores: [],
    terms: [],
    resolved: [],
    locks: [],
  } as const;
  const cases = [
    [{ kind: 'history', pages: [] }, { runs }],
    [survey, { runs, applied: [{ regionId: 5, index: 6, term: 7 }] }],
  ] as const;
  for (const [plain, trailer] of cases) {
    const [writer, receiver] = [new FrameWriter(), new Receiver()];
    const result = { ...plain, ...trailer };
    const response = {
      outcome: 'done',
      clockMs: 0,
      leaderStore: 0,
      term: 0,
      result,
      failure: undefined,
    } as const;
    for (const protocol of [5, 6]) writeResponse(writer, protocol, response, protocol);
    for (const piece of writer.take()) receiver.add(piece);
    expect(receiver.messages).toEqual([
      { id: 5, answer: { ...response, result: plain } },
      { id: 6, answer: response },
    ]);
  }
});
