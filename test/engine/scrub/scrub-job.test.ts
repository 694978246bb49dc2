/** The scrub of logs and value-log segments that are many times longer than the window through which it reads them. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { viewOf } from '../../../src/base/bytes/codec.js';
import { CorruptionError, errorFromPlain } from '../../../src/base/errors.js';
import { KIB } from '../../../src/base/limits.js';
import { createLogFile, RecordLogWriter } from '../../../src/base/record-log/record-log-writer.js';
import { MAGIC_RAFT, RECORD_HEADER_BYTES } from '../../../src/base/record-log/record-log.js';
import { BlockCache } from '../../../src/engine/cache/block-cache.js';
import { runScrub, type ScrubResult, type ScrubTarget } from '../../../src/engine/scrub/scrub-job.js';
import { ValueLogWriter } from '../../../src/engine/vlog/writer.js';
import { MemFile } from '../../../src/tools/sim/env/mem-file.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { wrapMethod } from '../../support/patch.js';

const PLACE = { path: '/file', fileNumber: 1, identity: '0123456789abcdef' };
const WINDOW_BYTES = 256 * KIB;
const LONG_BYTES = 300_000;
/** The third record straddles the end of the first window, and two records are longer than a window. */
const LENGTHS = [100_000, 100_000, 100_000, LONG_BYTES, 1, 200_000, 200_000, LONG_BYTES];

interface Written {
  readonly fs: MemFs;
  readonly target: ScrubTarget;
  /** The offset of each record. */
  readonly starts: readonly number[];
  readonly bytes: number;
}

function writeLog(): Written {
  const fs = new MemFs();
  const log = new RecordLogWriter(createLogFile(fs, PLACE.path, MAGIC_RAFT, { ...PLACE, bootId: '' }));
  const record = new Uint8Array(RECORD_HEADER_BYTES + LONG_BYTES);
  const starts = LENGTHS.map((length) => {
    const start = log.bytes;
    log.append(record, viewOf(record), 0, length, 1);
    // The next header then names a synced offset, which is valid only as an offset in the file and not in the window.
    log.syncBlocking();
    return start;
  });
  const { bytes } = log;
  return { fs, starts, bytes, target: { type: 'log', path: PLACE.path, magic: MAGIC_RAFT, bytes } };
}

function writeSegment(): Written {
  const fs = new MemFs();
  const writer = ValueLogWriter.create(fs, PLACE.path, { ...PLACE, bucket: 0, createdMs: 0 });
  const value = new Uint8Array(LONG_BYTES);
  const starts = LENGTHS.map((length, i) => {
    writer.append(value, 0, 3, i + 1, i + 1, value, 0, length);
    return writer.lastStart;
  });
  writer.flush();
  const { bytes } = writer;
  return { fs, starts, bytes, target: { type: 'records', ...PLACE, from: 0, bytes } };
}

/** Runs jobs as FileScrub does, and returns the offset of the first bad record. */
function firstBad(fs: MemFs, target: ScrubTarget): number | undefined {
  const job = { kind: 'scrub', target, cancel: new SharedArrayBuffer(4) } as const;
  const { errors, next, isInvalid } = runScrub(job, fs, new BlockCache(0)).next().value as ScrubResult;
  const [error] = errors.map(errorFromPlain).filter((one) => one instanceof CorruptionError);
  if (target.type !== 'records') return error?.offset;
  return next === undefined || isInvalid ? next : firstBad(fs, { ...target, from: next });
}

describe.each([
  ['log', writeLog],
  ['value-log segment', writeSegment],
])('the scrub of a long %s', (_, write) => {
  it('accepts it, and reads no more than a window or one record at a time', () => {
    const { fs, target } = write();
    let bytesMax = 0;
    const undo = wrapMethod(MemFile.prototype, 'read', function (read, buffer, ...rest) {
      bytesMax = Math.max(bytesMax, buffer.length);
      return read.call(this, buffer, ...rest);
    });
    onTestFinished(undo);
    expect(firstBad(fs, target)).toBeUndefined();
    expect(bytesMax).toBeGreaterThan(LONG_BYTES);
    expect(bytesMax).toBeLessThan(2 * WINDOW_BYTES);
  });

  it('finds a flipped bit in the length or the last byte of each record', () => {
    const { fs, target, starts, bytes } = write();
    for (const [i, start] of starts.entries()) {
      for (const offset of [start + 6, (starts[i + 1] ?? bytes) - 1]) {
        fs.rot(PLACE.path, offset, 2);
        expect(firstBad(fs, target)).toBe(start);
        fs.rot(PLACE.path, offset, 2);
      }
    }
  });

  it('finds a cut at the start, in the header or before the last byte of each record', () => {
    const { fs, target, starts, bytes } = write();
    const file = fs.open(PLACE.path, 'update');
    for (const [i, start] of [...starts.entries()].reverse()) {
      for (const size of [(starts[i + 1] ?? bytes) - 1, start + 5, start]) {
        file.truncate(size);
        expect(firstBad(fs, target)).toBe(start);
      }
    }
  });
});
