/** The trailers of messages: tagged fields in the newest protocol, and the frozen positional fields of protocol 8. */

import { describe, expect, it } from 'vitest';
import { int, list, text } from '../../../src/base/bytes/schema.js';
import { FRAME_HEADER_BYTES, MESSAGE_HEADER_BYTES } from '../../../src/cluster/rpc/format.js';
import type { Call, Result } from '../../../src/cluster/rpc/messages/calls.js';
import { FieldReader } from '../../../src/cluster/rpc/messages/field-reader.js';
import { readPeerMessage, writePeerMessage } from '../../../src/cluster/rpc/messages/peer-codec.js';
import type { PeerMessage } from '../../../src/cluster/rpc/messages/peer.js';
import { readRequest, writeRequest } from '../../../src/cluster/rpc/messages/request-codec.js';
import { readResponse, writeResponse } from '../../../src/cluster/rpc/messages/response-codec.js';
import { Trailer } from '../../../src/cluster/rpc/messages/trailer.js';
import { FrameWriter } from '../../../src/cluster/rpc/net/frame-writer.js';
import { RandomMessages } from './random-messages.js';
import { requestFor } from './request-for.js';
import { answerOf } from './rpc-world.js';
import { CALLS, PEER_MESSAGES, RECORDS, RESULTS } from './trailer-samples.js';

const MALFORMED = 'a message with malformed fields';
/** A field with the tag 100, which no message has. */
const UNKNOWN_FIELD = [100, 3, 0xff, 0xff, 0xff];

function readerOf(bytes: readonly number[], protocol: number): FieldReader {
  return Object.assign(new FieldReader(Uint8Array.from(bytes), 0, bytes.length), { protocol });
}

/** Encodes a message, appends `extra`, and decodes it as a connection does. */
function relayed<T>(
  protocol: number,
  extra: readonly number[],
  write: (writer: FrameWriter) => void,
  read: (reader: FieldReader, kind: number) => T,
): T {
  const writer = new FrameWriter();
  write(writer);
  const frame = Buffer.concat(writer.take());
  const start = FRAME_HEADER_BYTES + MESSAGE_HEADER_BYTES;
  const reader = readerOf([...frame.subarray(start), ...extra], protocol);
  const value = read(reader, frame[start - 1]!);
  reader.finish();
  return value;
}

function relayedCall(call: Call, protocol: number, extra: readonly number[] = []): unknown {
  const { call: received } = relayed(
    protocol,
    extra,
    (writer) => writeRequest(writer, 1, requestFor(call), protocol),
    (reader) => (reader.read(), readRequest(reader)),
  );
  if (received.kind !== 'report') return received;
  const { regions } = received.status;
  return { ...received, status: { ...received.status, regions: regions.slice(0, regions.length) } };
}

const relayedResult = (result: Result, protocol: number, extra: readonly number[] = []): unknown =>
  relayed(
    protocol,
    extra,
    (writer) => writeResponse(writer, 1, { ...answerOf(0), result }, protocol),
    (reader) => (reader.read(), readResponse(reader).result),
  );

const relayedPeerMessage = (message: PeerMessage, protocol: number, extra: readonly number[] = []): unknown =>
  relayed(
    protocol,
    extra,
    (writer) => writePeerMessage(writer, message, protocol),
    (reader, kind) => readPeerMessage(kind, reader),
  );

describe('the messages', () => {
  it.each([
    [8, []],
    [9, []],
    [9, UNKNOWN_FIELD],
  ])('keep the fields of their trailers in protocol %i, followed by %j', (protocol, extra) => {
    expect(CALLS.map((call) => relayedCall(call, protocol, extra))).toEqual(CALLS);
    expect(RESULTS.map((result) => relayedResult(result, protocol, extra))).toEqual(RESULTS);
    expect(PEER_MESSAGES.map((message) => relayedPeerMessage(message, protocol, extra))).toEqual(PEER_MESSAGES);
  });

  it('may all end with a field of a later release', () => {
    const messages = new RandomMessages(1);
    for (let i = 0; i < 100; i++) {
      const [{ call }, message] = [messages.request(), messages.note()];
      // No column family has the byte 1, which marks a condition on a version.
      if (!('conditions' in call)) expect(relayedCall(call, 9, UNKNOWN_FIELD)).toEqual(relayedCall(call, 9));
      expect(relayedPeerMessage(message, 9, UNKNOWN_FIELD)).toEqual(relayedPeerMessage(message, 9));
    }
    const written = { kind: 'write', unmet: 3 } as const;
    expect(relayedResult(written, 9, UNKNOWN_FIELD)).toEqual(written);
    expect(() => relayedResult(written, 8, UNKNOWN_FIELD)).toThrow(MALFORMED);
  });

  it.each([8, 9])('have no encryption rule below cluster version 4 in protocol %i', (protocol) => {
    const merge = { ...RECORDS[1]!, version: 3 };
    expect(() => relayedCall({ kind: 'record', merge }, protocol)).toThrow(MALFORMED);
  });
});

describe('a trailer', () => {
  interface Fields {
    readonly count?: number;
    readonly name?: string;
    readonly ids?: readonly number[];
  }
  const trailer = new Trailer<Fields>({ count: [2, int], name: [4, text], ids: [6, list(int)] });

  function decoded(bytes: readonly number[]): Fields {
    const reader = readerOf(bytes, 9);
    const fields = trailer.read(reader, {});
    reader.finish();
    return fields;
  }

  it.each([
    [9, [2, 2, 0xac, 0x02, 4, 2, 1, 0x61]],
    [8, []],
  ])('has only the fields that are present, and none that protocol 8 lacks: protocol %i', (protocol, bytes) => {
    const writer = new FrameWriter();
    writer.begin(1);
    trailer.write(writer, { count: 300, name: 'a' }, protocol);
    writer.end();
    expect([...Buffer.concat(writer.take()).subarray(FRAME_HEADER_BYTES + MESSAGE_HEADER_BYTES)]).toEqual(bytes);
  });

  it('skips unknown fields before, between and after the known ones', () => {
    const bytes = [1, 0, 2, 1, 7, 3, 2, 4, 4, 4, 2, 1, 0x61, ...UNKNOWN_FIELD];
    expect(decoded(bytes)).toStrictEqual({ count: 7, name: 'a' });
  });

  it.each([
    ['a tag without a length', [1]],
    ['a truncated tag', [0x80]],
    ['a truncated unknown field', [1, 3, 0, 0]],
    ['a truncated known field', [4, 3, 2, 0x61]],
    ['a length of 2^49', [1, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x01, 0]],
    ['a length beyond 2^53', [1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f]],
    ['a value that is longer than its field', [4, 2, 3, 0x61, 5, 0]],
    ['a value that is shorter than its field', [2, 2, 7, 0]],
    ['an empty known field', [2, 0, 3, 0]],
    ['a list that is longer than its field', [6, 2, 3, 1, 7, 0]],
    ['the tag 0', [0, 0]],
    ['a repeated tag', [2, 1, 7, 2, 1, 8]],
    ['descending tags', [3, 0, 1, 0]],
  ])('is refused with %s', (_, bytes) => {
    expect(() => decoded(bytes)).toThrow(MALFORMED);
  });

  it('counts its lists towards the limit of the message', () => {
    const reader = Object.assign(readerOf([6, 4, 3, 1, 2, 3], 9), { itemsMax: 2 });
    trailer.read(reader, {});
    expect(() => reader.finish()).toThrow(MALFORMED);
  });
});
