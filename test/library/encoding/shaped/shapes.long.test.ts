/** What the shaped decoders remember, and when they leave a row to the general decoder. */

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { coderOf } from '../../../../src/library/encoding/encoding.js';
import { SIZE_MAX, TRACE_USES } from '../../../../src/library/encoding/shaped/compiler.js';
import { FIRST_PAUSE_ROWS, PAUSE_ROWS_MAX } from '../../../../src/library/encoding/shaped/shapes.js';
import type { Format } from './differential.js';

const ORDER = { id: 7, price: 1.5, items: [{ sku: 'a' }, { sku: 'é' }], paid: true, note: null };

/** Returns a shaped decoder that knows no shapes. */
async function newDecoder(format: Format) {
  vi.resetModules();
  if (format === 'json') {
    const { JSON_SHAPES, shapedJson } = await import('../../../../src/library/encoding/shaped/shaped-json.js');
    return { shapes: JSON_SHAPES, decode: shapedJson };
  }
  const { MSGPACK_SHAPES, shapedMsgpack } = await import('../../../../src/library/encoding/shaped/shaped-msgpack.js');
  return { shapes: MSGPACK_SHAPES, decode: shapedMsgpack };
}

describe.each<Format>(['json', 'msgpack'])('the shaped decoder of %s', (format) => {
  const coder = coderOf(format, 'valueEncoding');
  const bytesOf = (value: unknown): Uint8Array => Buffer.from(coder.encode(value) as string);

  async function start() {
    const { shapes, decode } = await newDecoder(format);
    const read = (bytes: Uint8Array): unknown => decode(bytes, 0, bytes.length);
    /** Returns the number of attempts that the decoder needs to accept a value. */
    const attemptsFor = (value: unknown, attemptsMax: number): number => {
      const bytes = bytesOf(value);
      for (let attempts = 1; attempts <= attemptsMax; attempts++) if (read(bytes) !== undefined) return attempts;
      return Infinity;
    };
    return { shapes, read, attemptsFor };
  }

  it('leaves the rows of a short program alone, and then learns a shape from a few rows', async () => {
    const { read, attemptsFor } = await start();
    const attempts = attemptsFor(ORDER, FIRST_PAUSE_ROWS + 20);
    expect(attempts).toBeGreaterThan(FIRST_PAUSE_ROWS);
    expect(attempts).toBeLessThan(Infinity);
    expect(read(bytesOf(ORDER))).toEqual(ORDER);
  });

  it('is behind the encoding, which returns a new object each time', async () => {
    const { shapes } = await start();
    const fresh = (await import('../../../../src/library/encoding/encoding.js')).coderOf(format, 'valueEncoding');
    const bytes = bytesOf(ORDER);
    for (let i = 0; i < FIRST_PAUSE_ROWS + 100; i++) (fresh.decode(bytes) as typeof ORDER).items.pop();
    expect(shapes.size).toBeGreaterThan(0);
    expect(fresh.decode(bytes)).toEqual(ORDER);
  });

  it('compiles a trace for each frequent shape, and reads the rows that leave it', async () => {
    const { shapes, read, attemptsFor } = await start();
    const frequent = [
      { id: 1, user: 'ann', seen: 2.5, ok: true },
      { id: 2, total: 3, city: 'Bern', tags: ['a'] },
    ];
    for (const row of frequent) {
      attemptsFor(row, FIRST_PAUSE_ROWS + 20);
      const [before, bytes] = [shapes.size, bytesOf(row)];
      for (let i = 0; i < TRACE_USES; i++) read(bytes);
      expect(shapes.size).toBeGreaterThan(before);
      const traced = shapes.size;
      for (let i = 0; i < TRACE_USES; i++) read(bytes);
      expect(shapes.size).toBe(traced);
    }
    const others = frequent.flatMap((row) => {
      const fields = Object.entries(row);
      return fields.flatMap(([name], i) => [
        Object.fromEntries(fields.slice(0, i + 1)),
        Object.fromEntries([...fields.slice(0, i + 1), ['more', 0], ...fields.slice(i + 1)]),
        ...[null, 'text', -0.5, { id: 1 }].map((value) => ({ ...row, [name]: value })),
      ]);
    });
    for (const row of others) {
      expect(attemptsFor(row, 50)).toBeLessThan(Infinity);
      expect(JSON.stringify(read(bytesOf(row)))).toBe(JSON.stringify(row));
    }
  });

  it('bounds its memory under ever new names, and drops them', async () => {
    const { shapes, read } = await start();
    let drops = 0;
    for (let i = 0; i < 2000; i++) {
      const before = shapes.size;
      shapes.resume();
      const row = bytesOf(Object.fromEntries(Array.from({ length: 8 }, (_, j) => [`${j}of${i}`, 1])));
      // The first read learns only the first name.
      read(row);
      read(row);
      expect(shapes.size).toBeLessThan(SIZE_MAX);
      if (shapes.size < before) drops++;
    }
    expect(drops).toBeGreaterThan(0);
  });

  it('learns another shape after ever new names, and keeps it beside them', async () => {
    const { read, attemptsFor } = await start();
    for (let i = 0; i < 30_000; i++) read(bytesOf({ [`user${i}`]: i }));
    expect(attemptsFor(ORDER, PAUSE_ROWS_MAX + 500)).toBeLessThan(Infinity);
    const order = bytesOf(ORDER);
    let accepted = 0;
    for (let i = 0; i < 10_000; i++) {
      read(bytesOf({ [`guest${i}`]: i, text: 'x'.repeat(2000) }));
      if (read(order) !== undefined) accepted++;
    }
    expect(accepted).toBe(10_000);
  });

  it('stops for good where code generation is forbidden', async () => {
    const { attemptsFor } = await start();
    const refuse = vi.fn(function () {
      throw new EvalError('Code generation from strings disallowed for this context');
    });
    vi.stubGlobal('Function', refuse);
    onTestFinished(() => void vi.unstubAllGlobals());
    const attempts = attemptsFor(ORDER, FIRST_PAUSE_ROWS + 1000);
    vi.unstubAllGlobals();
    expect([attempts, refuse.mock.calls.length]).toEqual([Infinity, 1]);
  });

  it('takes no stored property for the prototype, also under --disable-proto=delete', async () => {
    const { shapes, read } = await start();
    const bytes = Buffer.from(bytesOf({ id: 1, __other__: { admin: true } }));
    bytes.write('__proto__', bytes.indexOf('__other__'));
    const accessor = Object.getOwnPropertyDescriptor(Object.prototype, '__proto__')!;
    Reflect.deleteProperty(Object.prototype, '__proto__');
    const rows = Array.from({ length: 50 }, () => (shapes.resume(), read(bytes)));
    Object.defineProperty(Object.prototype, '__proto__', accessor);
    expect(new Set(rows)).toEqual(new Set([undefined]));
  });

  it('returns strings that do not keep their row in memory', async () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    const { shapes, read, attemptsFor } = await start();
    const row = { kept: 'k'.repeat(40), rest: 'r'.repeat(10_000) };
    attemptsFor(row, FIRST_PAUSE_ROWS + 20);
    const bytes = bytesOf(row);
    collect();
    const before = getHeapStatistics().used_heap_size;
    const kept = Array.from({ length: 2000 }, () => (shapes.resume(), (read(bytes) as typeof row).kept));
    collect();
    expect(getHeapStatistics().used_heap_size - before).toBeLessThan(1000 * kept.length);
  });
});
