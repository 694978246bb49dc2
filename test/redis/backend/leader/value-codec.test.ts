import { expect, it } from 'vitest';
import { ValueReader, ValueWriter } from '../../../../src/redis/backend/leader/value-codec.js';
import {
  BigNumber,
  BulkArray,
  Double,
  NIL_ARRAY,
  OK,
  RedisError,
  type Reply,
  ReplyMap,
  ReplySet,
  SimpleString,
  VerbatimText,
} from '../../../../src/redis/protocol/reply.js';
import { type Protocol, RespWriter } from '../../../../src/redis/protocol/resp-writer.js';

const bytes = Buffer.from('\x00\xff\r\n', 'latin1');
const ALL: Reply = [
  ...[null, true, false, 0, -1, 2 ** 53 - 1, -(2 ** 53), 2n ** 63n - 1n, -(2n ** 63n)],
  ...[bytes, Buffer.of(), 'ü', [], [[OK]], new SimpleString('string')],
  NIL_ARRAY,
  ...[new RedisError('ERR no'), new ReplySet([1, bytes]), new ReplyMap([[bytes, new Double(0.1)]])],
  ...[new Double(-Infinity), new Double(1, '1.0'), new BigNumber('12'), new VerbatimText('a', 'mkd')],
  new BulkArray(2, 0, (sink) => [0, 2].forEach((start) => sink.writeBytes(bytes, start, 2))),
];

function encoded(value: Reply): Uint8Array {
  const writer = new ValueWriter();
  writer.value(value);
  return writer.copy();
}

function resp(reply: Reply, protocol: Protocol): string {
  const writer = Object.assign(new RespWriter(), { protocol });
  writer.write(reply);
  let text = '';
  const write = (part: Uint8Array): boolean => (text += Buffer.from(part).toString('latin1')) !== '';
  writer.send({ bufferedBytes: 0, write, cork: () => undefined, uncork: () => undefined });
  return text;
}

it.each([2, 3] as const)('a decoded reply is the same in RESP%i', (protocol) => {
  expect(resp(new ValueReader(encoded(ALL)).value(), protocol)).toBe(resp(ALL, protocol));
});

it('refuses truncated input, unknown tags and deep nesting', () => {
  const whole = encoded(ALL);
  const truncated = Array.from(whole.keys(), (length) => whole.subarray(0, length));
  for (const input of [...truncated, Uint8Array.of(200), Buffer.alloc(100_000, '0801', 'hex')]) {
    expect(() => new ValueReader(input).value()).toThrow('malformed');
  }
});

it('stops at its limit before it copies a value', () => {
  const writer = Object.assign(new ValueWriter(), { lengthMax: 100 });
  expect(() => writer.value([Buffer.alloc(1000)])).toThrow(RangeError);
  expect(writer.bytes.length).toBeLessThan(1000);
});
