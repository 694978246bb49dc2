import { describe, expect, it } from 'vitest';
import { ByteReader } from '../../src/base/bytes/byte-reader.js';
import { ByteWriter } from '../../src/base/bytes/byte-writer.js';
import {
  bool,
  bytes,
  checked,
  type Codec,
  int,
  list,
  oneOf,
  optional,
  struct,
  text,
  union,
  variant,
  when,
} from '../../src/base/bytes/schema.js';
import { FieldReader } from '../../src/cluster/rpc/messages/field-reader.js';

type Shape =
  | { readonly kind: 'dot'; readonly label?: string }
  | { readonly kind: 'line'; readonly isOpen: boolean; readonly length: number };

const SHAPE = union<Shape, 'kind'>('kind', {
  dot: [variant(1, {}, (dot) => dot.label === undefined), variant(7, { label: text })],
  line: variant(2, { isOpen: bool, length: when((line) => !line.isOpen, int, 0) }),
});

const readerOf = (input: ArrayLike<number>) => new ByteReader(Uint8Array.from(input), 0, input.length);

function accepts<T>(codec: Codec<T>, input: readonly number[]): boolean {
  const reader = readerOf(input);
  codec.read(reader);
  return reader.isDone;
}

/** Checks both directions, and that the decoder rejects every truncation. */
function expectBytes<T>(codec: Codec<T>, value: T, expected: readonly number[]): void {
  const writer = new ByteWriter();
  codec.write(writer, value);
  expect([...writer.copy()]).toEqual(expected);
  expect(codec.read(readerOf(expected))).toStrictEqual(value);
  for (let end = 0; end <= expected.length; end++) {
    expect(accepts(codec, expected.slice(0, end))).toBe(end === expected.length);
  }
}

describe('a schema', () => {
  it('encodes the fields of a struct in the order of their description', () => {
    const codec = struct<{
      ids: readonly number[];
      color: 'red' | 'blue';
      size: number | undefined;
    }>({
      size: optional(int),
      color: oneOf(['red', 'blue']),
      ids: list(int),
    });
    expectBytes(codec, { ids: [5, 300], color: 'blue', size: 0 }, [1, 0, 1, 2, 5, 172, 2]);
    expectBytes(codec, { ids: [], color: 'red', size: undefined }, [0, 0, 0]);
  });

  it('encodes a member of a union with the first variant that accepts it', () => {
    expectBytes(SHAPE, { kind: 'dot' }, [1]);
    expectBytes(SHAPE, { kind: 'dot', label: 'a' }, [7, 1, 97]);
    expectBytes(SHAPE, { kind: 'line', isOpen: false, length: 9 }, [2, 0, 9]);
    expectBytes(SHAPE, { kind: 'line', isOpen: true, length: 0 }, [2, 1]);
  });

  it('leaves an unknown tag to the caller of readBody', () => {
    const reader = readerOf([0, 9]);
    expect(SHAPE.readBody(reader, 3)).toBeUndefined();
    expect(SHAPE.readBody(reader, 2)).toEqual({ kind: 'line', isOpen: false, length: 9 });
    expect(reader.isDone).toBe(true);
  });

  it('refuses a union in which two variants share a tag', () => {
    const describeBoth = () => union<{ kind: 'a' | 'b' }, 'kind'>('kind', { a: variant(1, {}), b: variant(1, {}) });
    expect(describeBoth).toThrow('distinct tags');
  });

  it('rejects malformed fields', () => {
    const even = checked(int, (value) => value % 2 === 0);
    expect([accepts(even, [2]), accepts(even, [3])]).toEqual([true, false]);
    expect(accepts(SHAPE, [3])).toBe(false);
    expect(accepts(optional(int), [2])).toBe(false);
    expect(accepts(oneOf(['red', 'blue']), [2])).toBe(false);
    expect(accepts(text, [1, 255])).toBe(false);
    expect(accepts(list(int), [255, 255, 255, 255, 15, 1])).toBe(false);
  });

  it('applies the limit of a message only to lists without a limit of their own', () => {
    expectBytes(list(int, 2), [8, 9], [2, 8, 9]);
    expect(accepts(list(int, 1), [2, 8, 9])).toBe(false);
    const accepted = [list(int), list(int, 2)].map((codec) => {
      const reader = new FieldReader(Uint8Array.of(2, 8, 9), 0, 3);
      reader.itemsMax = 1;
      codec.read(reader);
      return reader.isDone;
    });
    expect(accepted).toEqual([false, true]);
  });

  it('decodes bytes as a view of the input', () => {
    const reader = readerOf([1, 5]);
    expect(bytes.read(reader).buffer).toBe(reader.bytes.buffer);
  });
});
