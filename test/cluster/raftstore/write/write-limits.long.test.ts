/** The largest write that a client may send, including its read set, is accepted and fits in a message. */

import { describe, expect, it } from 'vitest';
import { checkWrite } from '../../../../src/cluster/raftstore/mvcc/write-evaluator.js';
import { FRAME_BYTES_MAX_CALL } from '../../../../src/cluster/rpc/format.js';
import {
  type RowOperation,
  type Unchanged,
  UNCHANGED_MAX,
  WRITE_BYTES_MAX,
  WRITE_OPERATIONS_MAX,
} from '../../../../src/cluster/rpc/messages/kv.js';
import { writeRequest } from '../../../../src/cluster/rpc/messages/request-codec.js';
import { FrameWriter } from '../../../../src/cluster/rpc/net/frame-writer.js';
import { FAMILY_DEFAULT as family } from '../../../../src/engine/key.js';

/** Builds the write of a transaction whose timestamps have the longest encoding. */
function largest(count: number, keyBytes: number) {
  const key = new Uint8Array(keyBytes);
  const times = { since: Number.MAX_SAFE_INTEGER, expiresAt: Number.MAX_SAFE_INTEGER };
  const read: Unchanged = { family, rows: { key }, ...times };
  const value = new Uint8Array(0);
  const put: RowOperation = { type: 'put', family, key, value, ttlMs: 0, expiresAt: 2 ** 52 };
  const operations = Array.from({ length: count }, () => put);
  const unchanged = Array.from({ length: count }, () => read);
  return { kind: 'write', conditions: [], unchanged, operations } as const;
}

describe('the largest write', () => {
  const keyBytes = Math.floor(WRITE_BYTES_MAX / WRITE_OPERATIONS_MAX);

  it('may depend on each row that it writes, and on as many others', () => {
    const call = largest(WRITE_OPERATIONS_MAX, keyBytes);
    const bytes = WRITE_OPERATIONS_MAX * keyBytes;
    expect(checkWrite(call)).toBe(2 * bytes);
    const others = largest(WRITE_OPERATIONS_MAX, 1).unchanged;
    const more = { ...largest(WRITE_OPERATIONS_MAX, 1), unchanged: [...others, ...others] };
    expect(more.unchanged).toHaveLength(UNCHANGED_MAX);
    expect(checkWrite(more)).toBe(3 * WRITE_OPERATIONS_MAX);
    const [one] = others as [Unchanged];
    expect(() => checkWrite({ ...more, unchanged: [...more.unchanged, one] })).toThrow(/reads/);
    expect(() => checkWrite(largest(WRITE_OPERATIONS_MAX, keyBytes + 1))).toThrow(/bytes/);
  });

  it('fits a message', () => {
    const call = largest(WRITE_OPERATIONS_MAX, keyBytes);
    const [spare] = largest(1, 1).unchanged as [Unchanged];
    const unchanged = [...call.unchanged, ...Array.from(call.unchanged, () => spare)];
    const writer = new FrameWriter();
    const request = { leftMs: 1, regionId: 1, rangeVersion: 0, term: 0, requestId: undefined };
    writeRequest(writer, 1, { ...request, call: { ...call, unchanged } });
    const length = writer.take().reduce((sum, piece) => sum + piece.length, 0);
    expect(length).toBeLessThan(FRAME_BYTES_MAX_CALL);
  });
});
