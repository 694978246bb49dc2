/** A put encodes a string into memory that the next put reuses. */

import { describe, expect, it } from 'vitest';
import { REUSED_CHARS_MAX, ValueBuffer } from '../../../src/engine/write/value-buffer.js';
import { patiently } from '../../crash/patience.js';
import { openSim, text } from '../db-fixture.js';

describe('ValueBuffer', () => {
  it.each(['a', 'ü', '東', '😀'])('encodes strings of %s whole, as they grow and shrink', (char) => {
    const buffer = new ValueBuffer();
    const most = REUSED_CHARS_MAX / char.length;
    for (const count of [0, 1, 2, 3, 6, 7, 1000, most - 1, most, most + 1, 5, 0]) {
      const value = char.repeat(count);
      expect(Buffer.compare(buffer.encode(value), Buffer.from(value)), `${count}`).toBe(0);
    }
  });

  it('reuses its memory, except for a very long string', () => {
    const buffer = new ValueBuffer();
    const memory = buffer.encode('x'.repeat(10_000)).buffer;
    expect(buffer.encode('x'.repeat(REUSED_CHARS_MAX + 1)).buffer === memory).toBe(false);
    expect(buffer.encode('y'.repeat(10_000)).buffer === memory).toBe(true);
  });

  it('refuses a lone surrogate', () => {
    expect(() => new ValueBuffer().encode('a\ud800')).toThrow('half of a surrogate pair');
  });
});

it.each([false, true])('concurrent puts keep their own strings (stalled: %s)', async (stalls) => {
  const { db, env } = await openSim();
  const resume = stalls ? await db.parts.writeQueueOrThrow('test').hold() : undefined;
  const values = ['a'.repeat(5000), 'b'.repeat(4000), 'c'.repeat(100), 'd', ''];
  const puts = values.map((value, i) => db.put(`k${i}`, value));
  resume?.();
  await patiently(env.clock, 'the puts', Promise.all(puts));
  expect(values.map((_, i) => text(db.get(`k${i}`)))).toEqual(values);
});

it('a put keeps its key and value if a getter of its options makes another put', async () => {
  const { db, env } = await openSim();
  const inner: Promise<void>[] = [];
  const outer = db.put('outer', 'the outer value', {
    get ttlMs() {
      inner.push(db.put('inner', 'inner'));
      return 60_000;
    },
  });
  await patiently(env.clock, 'the puts', Promise.all([outer, ...inner]));
  expect([text(db.get('outer')), text(db.get('inner'))]).toEqual(['the outer value', 'inner']);
});

it('a delete keeps its key if a getter of its options makes a put', async () => {
  const { db, env } = await openSim();
  const writes = [db.put('outer', 'outer')];
  const deleted = db.del('outer', {
    get durability() {
      writes.push(db.put('inner', 'inner'));
      return 'disk' as const;
    },
  });
  await patiently(env.clock, 'the writes', Promise.all([deleted, ...writes]));
  expect([db.has('outer'), db.has('inner')]).toEqual([false, true]);
});
