/** A WAL segment that is extended with filler: its length, its recovery, and readers beside its writer. */

import { describe, expect, it } from 'vitest';
import type { Fs, FsFile } from '../../../src/base/env.js';
import { CorruptionError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import { ENCRYPTED_CONTENT_AT } from '../../../src/base/record-log/format-version.js';
import { FILLER } from '../../../src/base/record-log/lost-blocks.js';
import { WalWriter } from '../../../src/engine/wal/writer.js';
import { MemFile } from '../../../src/tools/sim/env/mem-file.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { appendBatch, readRows, WAL_INIT, WAL_PATH } from '../../engine/wal/wal-files.js';
import { seeds } from '../../support/depth.js';
import { encrypting } from '../../support/encryption.js';
import { wrapMethod } from '../../support/patch.js';

const SAME_BOOT = { bootId: 'boot-a' };
const OTHER_BOOT = { bootId: 'boot-b' };
const PAGE = 4096;
const KIB = 1024;

type Value = string | Uint8Array;
/** Returns a value whose last bytes are all `byte`. */
const endingWith = (byte: number, count: number, before = 5): Uint8Array =>
  new Uint8Array(before + count).fill(byte).fill(1, 0, before);

describe.each([
  ['a plain segment', false],
  ['an encrypted segment', true],
])('%s that is extended', (_, isEncrypted) => {
  const offset = isEncrypted ? ENCRYPTED_CONTENT_AT : 0;
  const over = (disk: MemFs): Fs => (isEncrypted ? encrypting(createDbEnv(1, disk), 'w').fs : disk);
  const read = (disk: MemFs, context = SAME_BOOT) => readRows(over(disk), context, true);

  function emptyDisk(): MemFs {
    const disk = new MemFs();
    disk.makeDirectory('w');
    disk.syncAll();
    return disk;
  }

  function start(lengthMax = 1 << 30) {
    const disk = emptyDisk();
    const wal = WalWriter.create(over(disk), WAL_PATH, WAL_INIT, lengthMax);
    disk.syncAll();
    let seq = 0;
    const append = (value: Value): void => appendBatch(wal, [{ key: 'k', value, seq: ++seq }]);
    const write = async (count: number, value: Value = 'v'.repeat(100)): Promise<void> => {
      for (let i = 0; i < count; i++) {
        append(value);
        await wal.sync();
      }
    };
    return { disk, wal, append, write, size: () => disk.stat(WAL_PATH)!.bytes - offset };
  }

  it('keeps its length for most syncs, and has at most about as much filler as records, up to 260 KiB', async () => {
    const { wal, write, size } = start();
    const lengths = new Set<number>();
    for (let i = 0; i < 1000; i++) {
      await write(1, 'v'.repeat(900));
      lengths.add(size());
      expect(size() - wal.bytes).toBeLessThan(Math.min(wal.bytes, 256 * KIB) + PAGE);
    }
    expect(lengths.size).toBeLessThan(30);
  });

  it('is not extended by a few syncs, by large syncs, or beyond its limit', async () => {
    const few = start();
    await few.write(15);
    expect(few.size()).toBe(few.wal.bytes);

    const large = start();
    for (let i = 0; i < 20; i++) {
      large.append('v'.repeat(9000));
      await large.write(1, 'v'.repeat(9000));
    }
    expect(large.size()).toBe(large.wal.bytes);

    const limited = start(3 * PAGE + 100);
    await limited.write(70);
    expect(limited.size()).toBe(3 * PAGE + 100);
    await limited.write(30);
    expect(limited.size()).toBe(limited.wal.bytes);
  });

  it('can be sealed only after its filler is durably truncated', async () => {
    const { wal, write, size } = start();
    await write(20);
    expect(wal.canSeal).toBe(false);
    wal.trim();
    expect(wal.canSeal).toBe(false);
    await wal.sync();
    expect(wal.seal().bytes).toBe(size());
  });

  it.each([0, 1, 7, 600, 5000])('ends cleanly after a record that ends with %i bytes like filler', async (count) => {
    const { disk, wal, write, size } = start();
    await write(100);
    await write(1, endingWith(FILLER, count));
    expect(size()).toBeGreaterThan(wal.bytes + 12);
    for (const context of [SAME_BOOT, OTHER_BOOT]) {
      const { rows, replay } = read(disk, context);
      expect(rows).toHaveLength(101);
      expect(replay).toMatchObject({ hasBadEnd: false, tail: { bytes: wal.bytes, tornBytes: 0 } });
    }
    wal.writeTrailer();
    expect(read(disk).replay).toMatchObject({ hasBadEnd: false, syncedThrough: wal.bytes });
  });

  it('takes a record that a kill has cut between two pages for an incomplete one', async () => {
    const { disk, wal, append, write, size } = start();
    await write(120);
    const end = wal.bytes;
    append('v'.repeat(PAGE + 100));
    expect(size()).toBeGreaterThan(wal.bytes);
    const cut = Math.ceil((offset + end + 1) / PAGE) * PAGE;
    const rest = new Uint8Array(offset + size() - cut).fill(FILLER);
    disk.open(WAL_PATH, 'update').write(rest, 0, rest.length, cut);
    expect(read(disk).replay).toMatchObject({ hasBadEnd: false, entries: 120, tail: { bytes: end } });
  });

  it.each([
    ['with a trailer', true],
    ['without a trailer', false],
  ])('reports each flipped byte, although the log ends like filler, %s', async (_name, hasTrailer) => {
    const { disk, wal, write, size } = start();
    await write(20, 'value');
    const last = wal.bytes;
    await write(1, endingWith(FILLER, 2));
    if (hasTrailer) wal.writeTrailer();
    expect(size()).toBe(PAGE);
    for (let at = last - 120; at < wal.bytes; at++) {
      disk.rot(WAL_PATH, offset + at, 0x10);
      for (const context of [SAME_BOOT, OTHER_BOOT]) {
        let outcome: string;
        try {
          outcome = read(disk, context).replay.hasBadEnd ? 'set aside' : 'dropped';
        } catch (error) {
          expect(error).toBeInstanceOf(CorruptionError);
          outcome = 'corrupt';
        }
        // Nothing but the trailer proves that the last record was synced.
        const allowed = hasTrailer || at < last ? ['corrupt'] : ['corrupt', 'set aside'];
        expect(allowed, `byte ${at} of ${wal.bytes}`).toContain(outcome);
      }
      disk.rot(WAL_PATH, offset + at, 0x10);
    }
  });

  it.each([1, 600])('judges a flipped bit in a last record that ends with %i zeros as in any log', async (zeros) => {
    const { disk, wal, write, size } = start();
    await write(120);
    const last = wal.bytes;
    await write(1, endingWith(0, zeros, 100));
    expect(size()).toBeGreaterThan(wal.bytes);
    disk.rot(WAL_PATH, offset + last + 100, 0x10);
    // A block of zeros looks like a lost write, but an encrypted file does not store zeros as such.
    if (zeros > 512 && !isEncrypted) expect(read(disk).replay.hasBadEnd).toBe(true);
    else expect(() => read(disk)).toThrow(CorruptionError);
  });

  it.each([
    ['with', Infinity],
    ['without', 5 * PAGE],
  ])('notices that the disk has lost its last records, %s the filler', async (_name, end) => {
    const { disk, wal, write, size } = start();
    await write(120);
    wal.writeTrailer();
    const zeros = new Uint8Array(Math.min(end, size()) - 2 * PAGE);
    disk.open(WAL_PATH, 'update').write(zeros, 0, zeros.length, offset + 2 * PAGE);
    expect(read(disk).replay.hasBadEnd).toBe(true);
  });

  it.each(seeds(4, 40))('loses no synced record in a power cut before any call, seed %i', async (seed) => {
    const random = new Prng(seed);
    const { disk, wal, append } = start();
    let synced = 0;
    disk.onOperation = ({ index }, when) => {
      if (when !== 'before') return;
      const crashed = disk.crashClone({ seed: seed * 1000 + index, tearPercent: 20 });
      expect(read(crashed, OTHER_BOOT).replay.entries).toBeGreaterThanOrEqual(synced);
      // The machine keeps running, and only the disk loses what was not synced.
      expect(read(disk.imageClone({ seed: seed * 1000 + index })).replay.entries).toBeGreaterThanOrEqual(synced);
    };
    for (let i = 1; i <= 60; i++) {
      append(
        endingWith(random.chance(1, 2) ? FILLER : 0, random.chance(1, 3) ? random.below(700) : 0, random.below(700)),
      );
      if (random.u32() % 4 === 0) continue;
      await wal.sync();
      synced = i;
      if (random.u32() % 2 === 0) wal.writeTrailer();
    }
    expect(wal.canSeal).toBe(false);
  });

  it.each([0, 700])('goes on appending if an extension fails after %i bytes', async (shortBytes) => {
    const { disk, wal, append, write } = start();
    await write(15);
    append('the sixteenth');
    const fault = disk.injectFault({ op: 'write', errno: 'ENOSPC', shortBytes });
    await wal.sync();
    expect(fault.hits).toBe(1);
    for (let entries = 17; entries < 30; entries++) {
      await write(1);
      expect(read(disk).replay).toMatchObject({ hasBadEnd: false, entries, tail: { tornBytes: 0 } });
    }
  });

  it('removes a failed record durably, although that record has not changed the length of the file', async () => {
    const { disk, wal, append, write } = start();
    await write(20);
    disk.injectFault({ op: 'write', errno: 'EIO', applied: true });
    expect(() => append('refused')).toThrow(/EIO|write/);
    expect(wal.hasUnsyncedCut).toBe(true);
    await wal.syncCut(undefined);
    expect(read(disk.crashClone({ seed: 1, keepPercent: 100 }), OTHER_BOOT).replay.entries).toBe(20);
  });

  it.each(seeds(4, 40))(
    'gives a prefix to a reader that the writer overtakes between blocks, seed %i',
    async (seed) => {
      const random = new Prng(seed);
      // The calls of a writer are recorded page by page, and then repeated on another disk while a reader reads.
      const steps: { run: (file: FsFile) => void; records: number }[] = [];
      let records = 0;
      const undoRecording = wrapMethod(MemFile.prototype, 'write', function (write, source, from, length, position) {
        for (let at = position; at < position + length; at = (Math.floor(at / PAGE) + 1) * PAGE) {
          const [page, end] = [at, Math.min(position + length, (Math.floor(at / PAGE) + 1) * PAGE)];
          const bytes = Uint8Array.from(source.subarray(from + at - position, from + end - position));
          steps.push({ run: (file) => file.write(bytes, 0, bytes.length, page), records });
        }
        return write.call(this, source, from, length, position);
      });
      try {
        const { wal, append } = start();
        for (let i = 0; i < 300; i++) {
          append(endingWith(FILLER, random.below(20), random.below(1500)));
          records++;
          await wal.sync();
          if (random.u32() % 2 === 0) wal.writeTrailer();
        }
      } finally {
        undoRecording();
      }

      const disk = emptyDisk();
      const file = disk.open(WAL_PATH, 'create');
      // An append is atomic for a reader, so the race begins with the first extension.
      let done = steps.findIndex((step) => step.records >= 17);
      for (const { run } of steps.slice(0, done)) run(file);
      const undo = wrapMethod(MemFile.prototype, 'read', function (readBlock, target, from, length, position) {
        let count = 0;
        for (let more = 1; count < length && more > 0; count += more) {
          const burst = random.u32() % 60 === 0 ? random.u32() % 8 : 0;
          for (let i = 0; i < burst && done < steps.length; i++) steps[done++]!.run(file);
          const piece = Math.min(length - count, 512 - ((position + count) % 512));
          more = readBlock.call(this, target, from + count, piece, position + count);
        }
        return count;
      });
      try {
        while (done < steps.length) {
          const before = steps[done]!.records;
          const { replay } = read(disk);
          expect(replay.hasBadEnd).toBe(false);
          expect(replay.entries).toBeGreaterThanOrEqual(before);
        }
      } finally {
        undo();
      }
    },
  );
});
