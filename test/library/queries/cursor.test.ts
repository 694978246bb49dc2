/** The cursors of `page` as untrusted input. */

import { expect, it } from 'vitest';
import { crc32Of } from '../../../src/base/bytes/crc32.js';
import { KEY_BYTES_MAX } from '../../../src/base/limits.js';
import { FAMILY_DEFAULT, FAMILY_LOCK } from '../../../src/engine/key.js';
import { collectionPrefix } from '../../../src/library/encoding/collection-prefix.js';
import { decodeCursor, encodeCursor } from '../../../src/library/queries/cursor.js';

const ROOT = { family: FAMILY_DEFAULT, prefix: new Uint8Array(0), isReverse: false };
const SCOPE = { ...ROOT, prefix: collectionPrefix(ROOT.prefix, 'log') };
const keyOf = (bytes: number): Buffer => Buffer.concat([SCOPE.prefix], bytes).fill(0xfb, SCOPE.prefix.length);
const CURSOR = encodeCursor(SCOPE, keyOf(14));

it('refuses every truncation, every changed character and all padding', () => {
  expect(CURSOR).toMatch(/^[\w-]+$/);
  const damaged = [`${CURSOR}=`, ` ${CURSOR}`, `${CURSOR}A`, 'undefined', 'null'];
  for (let at = 0; at < CURSOR.length; at++) {
    damaged.push(CURSOR.slice(0, at));
    for (const other of 'Az+/%é') damaged.push(CURSOR.slice(0, at) + other + CURSOR.slice(at + 1));
  }
  for (const cursor of damaged.filter((text) => text !== CURSOR)) {
    expect(() => decodeCursor(SCOPE, cursor)).toThrow('Cannot use cursor: it is malformed');
  }
});

it('refuses what a query parser makes of a repeated or nested parameter', () => {
  const refusal = { code: 'NOKV_INVALID', details: { option: 'cursor' } };
  for (const cursor of [[CURSOR], { a: CURSOR }, 0, false]) {
    expect(() => decodeCursor(SCOPE, cursor)).toThrow(expect.objectContaining(refusal));
  }
});

it('holds the longest key, and no longer one', () => {
  const longest = keyOf(KEY_BYTES_MAX);
  expect(longest.equals(decodeCursor(SCOPE, encodeCursor(SCOPE, longest)))).toBe(true);
  expect(encodeCursor(ROOT, longest)).toHaveLength(87_394);
  expect(() => decodeCursor(SCOPE, encodeCursor(SCOPE, keyOf(KEY_BYTES_MAX + 1)))).toThrow('too long');
});

it('tells the column families of the database itself apart', () => {
  const cursor = encodeCursor(ROOT, Buffer.from('a'));
  expect(() => decodeCursor({ ...ROOT, family: FAMILY_LOCK }, cursor)).toThrow('column family');
});

it('reports a newer version as an unknown format', () => {
  const bytes = Buffer.from(CURSOR, 'base64url').fill(2, 0, 1);
  bytes.writeUInt32LE(crc32Of(bytes.subarray(0, -4)), bytes.length - 4);
  expect(() => decodeCursor(SCOPE, bytes.toString('base64url'))).toThrow('does not know its format');
});
