/** Builds a small workdir with every kind of file, and enumerates every way to corrupt one byte or one file of it. */

import type { OpenOptions } from '../../src/engine/options.js';
import { KEEP_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { filesBelow } from '../engine/db-fixture.js';
import { overwrite, truncate } from '../support/files.js';
import { History, type Write } from './history.js';
import { openOn, WORKDIR } from './simulation.js';

export const TINY: OpenOptions = {
  memtableBytes: 65_536,
  memtableCount: 2,
  blockBytes: 256,
  valueThreshold: 40,
  valueLogFileBytes: 65_536,
  autoCompaction: false,
  cacheBytes: 0,
};

/** How the workdir was left: closed, killed (found by the same boot), or powered off. */
export type Ending = 'closed' | 'killed' | 'powered off';

export interface Workdir {
  readonly fs: MemFs;
  readonly history: History;
  /** The number of operations that are in tables, and therefore survive the loss of a log tail. */
  readonly flushed: number;
}

const bytes = (length: number, tag: string): Buffer => Buffer.alloc(length, tag);

/**
 * Builds tables of several blocks, range tombstones, two value-log buckets with plain and compressed values, and a
 * non-empty log.
 */
export async function smallWorkdir(ending: Ending): Promise<Workdir> {
  const fs = new MemFs();
  const history = new History();
  const open = async (): Promise<Awaited<ReturnType<typeof openOn>>> => openOn(fs, TINY);
  let { db } = await open();
  const put = (key: string, value: Buffer): Write => ({ type: 'put', key, value });
  const write = async (...writes: readonly Write[]): Promise<void> => {
    const error = await history.write(db, writes, 'os');
    if (error !== undefined) throw error;
  };
  for (let i = 0; i < 10; i++) await write(put(`a${i}`, bytes(30, `a${i}.`)));
  for (let i = 0; i < 5; i++) await write(put(`v${i}`, bytes(i < 4 ? 60 : 200, `v${i}.`)));
  await db.flush();
  // The close seals the segment. Half of its values are then overwritten and collected.
  await db.close();
  ({ db } = await open());
  await write(put('v0', bytes(50, 'w0.')), put('v1', bytes(10, 'w1.')), put('v2', bytes(0, '')));
  await write({ type: 'deleteRange', start: 'a2', end: 'a4' });
  await db.compact();
  await db.collectValueLog({ ratio: 0.1 });
  await write(put('b1', bytes(45, 'b1.')), { type: 'deleteRange', start: 'a7', end: 'a8' });
  await write({ type: 'del', key: 'a9' });
  await db.flush();
  const flushed = history.issued;
  await write(put('t1', bytes(12, 't1.')));
  await write(put('t2', bytes(150, 't2.')), { type: 'del', key: 'a0' });
  await write({ type: 'deleteRange', start: 'a4', end: 'a6' });
  await write(put('t3', bytes(3, 't3.')));
  if (ending === 'closed') await db.close();
  const left = ending === 'powered off' ? fs.crashClone(KEEP_UNSYNCED) : fs.killClone();
  return { fs: left, history, flushed };
}

/** One way to corrupt a disk. */
export interface Damage {
  readonly path: string;
  readonly what: string;
  /** True if a log segment is truncated. */
  readonly isLogCut: boolean;
  readonly apply: (fs: MemFs) => void;
}

/**
 * Yields every bit flip, every byte set to 0x00 and 0xff, every block zeroed, every truncation, appended bytes, and a
 * missing file.
 */
export function* damages(fs: MemFs): Generator<Damage, void, void> {
  for (const path of filesBelow(fs, WORKDIR)) {
    const content = fs.readFile(path);
    for (let offset = 0; offset < content.length; offset++) {
      const byte = content[offset] as number;
      const masks = new Set([1, 2, 4, 8, 16, 32, 64, 128, byte, byte ^ 0xff]);
      masks.delete(0);
      for (const mask of masks) {
        const what = `${path} at ${offset}: ${byte} becomes ${byte ^ mask}`;
        yield { path, what, isLogCut: false, apply: (disk) => disk.rot(path, offset, mask) };
      }
    }
    for (let length = 0; length < content.length; length++) {
      yield {
        path,
        what: `${path} of ${content.length} bytes cut to ${length}`,
        isLogCut: path.endsWith('.wal'),
        apply: (disk) => truncate(disk, path, length),
      };
    }
    for (let start = 0; start < content.length; start += 512) {
      const length = Math.min(512, content.length - start);
      const what = `${path} with zeros from ${start} on, a block of them`;
      yield { path, what, isLogCut: false, apply: (disk) => write(disk, path, start, length, 0) };
    }
    for (const more of [1, 20, 600]) {
      const what = `${path} with ${more} bytes behind its end`;
      for (const byte of [0, 0x5a]) {
        const apply = (disk: MemFs): void => write(disk, path, content.length, more, byte);
        yield { path, what: `${what}, all ${byte}`, isLogCut: false, apply };
      }
    }
    yield { path, what: `${path} is gone`, isLogCut: false, apply: (disk) => disk.remove(path) };
  }
}

function write(disk: MemFs, path: string, at: number, count: number, byte: number): void {
  overwrite(disk, path, at, Buffer.alloc(count, byte));
}
