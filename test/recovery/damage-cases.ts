/**
 * The cases of the recovery matrix in which a workdir is corrupt, incomplete, foreign or in use. The workdir has
 * tables, two value-log buckets and a non-empty log. It was closed, was killed, or lost power.
 */

import { viewOf } from '../../src/base/bytes/codec.js';
import { crc32 } from '../../src/base/bytes/crc32.js';
import { FORMAT_VERSION, FORMAT_EXTENDED } from '../../src/base/record-log/format-version.js';
import { LOG_HEADER_BYTES, RECORD_HEADER_BYTES } from '../../src/base/record-log/record-log.js';
import { EXTERNAL_FORMAT_VERSION, FOOTER_BYTES } from '../../src/engine/sst/format.js';
import { VALUE_LOG_FORMAT_COMPRESSED } from '../../src/engine/vlog/format.js';
import { readWalHeader } from '../../src/engine/wal/reader.js';
import { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { type Ending, smallWorkdir, TINY, type Workdir } from '../crash/damage.js';
import { History } from '../crash/history.js';
import { WORKDIR } from '../crash/simulation.js';
import { filesBelow } from '../engine/db-fixture.js';
import { truncate } from '../support/files.js';
import type { Expected, Situation } from './verdict.js';

/** Corrupts the disk, and returns the expected result of opening it. */
type Harm = (disk: Disk, workdir: Workdir) => Expected;

interface DamageCase {
  readonly name: string;
  readonly endings: readonly Ending[];
  readonly harm: Harm;
}

const EVERY: readonly Ending[] = ['closed', 'killed', 'powered off'];
const CRASHED: readonly Ending[] = ['killed', 'powered off'];
const CORRUPTION = 'NOKV_CORRUPTION';

const WHOLE: Harm = () => ({ opens: 'whole' });

type Role = 'wal' | 'manifest' | 'table' | 'segment';

/** The offset of the checksum within the header of each kind of file. A table has a footer instead. */
const CRC_AT: Record<Role, number> = { wal: 124, manifest: 124, table: 68, segment: 60 };

/** Finds the files on a disk by their role. */
class Disk {
  readonly fs: MemFs;

  constructor(fs: MemFs) {
    this.fs = fs;
  }

  get wal(): string {
    return this.#last(/\.wal$/);
  }

  get table(): string {
    return this.#last(/\.sst$/);
  }

  get segment(): string {
    return this.#last(/bucket-000\/\d+\.vlog$/);
  }

  get manifest(): string {
    return this.#last(/^MANIFEST-/);
  }

  bytes(name: string): Uint8Array {
    return this.fs.readFile(`${WORKDIR}/${name}`);
  }

  remove(name: string): void {
    this.fs.remove(`${WORKDIR}/${name}`);
  }

  cut(name: string, length: number): void {
    truncate(this.fs, `${WORKDIR}/${name}`, length);
  }

  zero(name: string, start: number, end: number): void {
    const file = this.fs.open(`${WORKDIR}/${name}`, 'update');
    file.write(new Uint8Array(end - start), 0, end - start, start);
    file.close();
  }

  rot(name: string, offset: number): void {
    this.fs.rot(`${WORKDIR}/${name}`, offset, 0x10);
  }

  /** Replaces or adds a file. */
  write(name: string, content: Uint8Array | string): void {
    const path = `${WORKDIR}/${name}`;
    if (this.fs.stat(path) !== undefined) this.fs.remove(path);
    const bytes = Buffer.from(content as string);
    const file = this.fs.open(path, 'create');
    file.write(bytes, 0, bytes.length, 0);
    file.syncBlocking();
    file.close();
  }

  /** Sets the format version in a header, and recomputes its checksum. */
  upgrade(role: Role, version: number): void {
    this.#resign(role, (view, at) => view.setUint16(at + 8, version, true));
  }

  /** Sets the checksum type in a header, and recomputes its checksum. */
  retype(role: Role, checksumType: number): void {
    this.#resign(role, (view, at) => view.setUint8(at + 10, checksumType));
  }

  #resign(role: Role, change: (view: DataView, headerAt: number) => void): void {
    const bytes = Uint8Array.from(this.bytes(this[role]));
    const at = role === 'table' ? bytes.length - FOOTER_BYTES : 0;
    const view = viewOf(bytes);
    change(view, at);
    view.setUint32(at + CRC_AT[role], crc32(bytes, at, CRC_AT[role]), true);
    this.write(this[role], bytes);
  }

  #last(pattern: RegExp): string {
    const names = filesBelow(this.fs, WORKDIR).map((path) => path.slice(WORKDIR.length + 1));
    const found = names.filter((name) => pattern.test(name)).at(-1);
    if (found === undefined) throw new Error(`no file like ${pattern.source}`);
    return found;
  }
}

const damaged = (file: string, offsetMax: number): Expected => ({
  refused: CORRUPTION,
  file,
  offsetMax,
});

function corruptAt(role: Role, offset: number): Harm {
  return (disk) => {
    disk.rot(disk[role], offset);
    return damaged(disk[role], offset);
  };
}

function missing(role: Role): Harm {
  return (disk) => {
    const name = disk[role];
    disk.remove(name);
    return damaged(name, 0);
  };
}

function shorterBy(role: Role, count: number): Harm {
  return (disk) => {
    const { length } = disk.bytes(disk[role]);
    disk.cut(disk[role], length - count);
    return damaged(disk[role], length);
  };
}

function newerVersion(role: Role, version: number): Harm {
  return (disk) => {
    disk.upgrade(role, version);
    return { refused: 'NOKV_FORMAT', file: disk[role] };
  };
}

function newerChecksum(role: Role): Harm {
  return (disk) => {
    disk.retype(role, 3);
    return { refused: 'NOKV_FORMAT', file: disk[role] };
  };
}

const CASES: readonly DamageCase[] = [
  { name: 'nothing wrong', endings: EVERY, harm: WHOLE },

  // The log.
  {
    name: 'log: torn tail',
    endings: CRASHED,
    harm: (disk, { flushed }) => {
      disk.cut(disk.wal, disk.bytes(disk.wal).length - 3);
      return { opens: 'cut', low: flushed };
    },
  },
  { name: 'log: torn tail', endings: ['closed'], harm: shorterBy('wal', 3) },
  {
    name: 'log: corrupt in the middle',
    endings: ['closed', 'killed'],
    harm: corruptAt('wal', 160),
  },
  {
    name: 'log: corrupt in the middle, never synced',
    endings: ['powered off'],
    harm: (disk, { flushed }) => {
      disk.rot(disk.wal, 160);
      return { opens: 'cut', low: flushed };
    },
  },
  {
    // Many file systems leave zeros after a power loss, as does a disk that resets while the machine keeps running.
    name: 'log: zeros for what was not synced',
    endings: CRASHED,
    harm: (disk, { flushed }) => {
      disk.zero(disk.wal, 160, disk.bytes(disk.wal).length);
      return { opens: 'cut', low: flushed };
    },
  },
  {
    name: 'log: zeros behind the end',
    endings: CRASHED,
    harm: (disk) => {
      const { length } = disk.bytes(disk.wal);
      disk.zero(disk.wal, length, length + 140);
      return { opens: 'whole' };
    },
  },
  {
    name: 'log: zeros behind the end',
    endings: ['closed'],
    harm: (disk) => {
      const { length } = disk.bytes(disk.wal);
      disk.zero(disk.wal, length, length + 140);
      return damaged(disk.wal, length);
    },
  },
  { name: 'log: corrupt header', endings: EVERY, harm: corruptAt('wal', 20) },
  { name: 'log: missing', endings: EVERY, harm: missing('wal') },
  {
    name: 'log: newer format version',
    endings: EVERY,
    harm: newerVersion('wal', FORMAT_EXTENDED + 1),
  },

  // The manifest and CURRENT.
  {
    name: 'manifest: shorter than the log says',
    endings: EVERY,
    harm: (disk) => {
      const { manifest, wal } = disk;
      const { continues } = readWalHeader(disk.fs, `${WORKDIR}/${wal}`, Number.parseInt(wal, 10));
      const bytes = disk.bytes(manifest);
      disk.cut(manifest, recordBefore(bytes, continues?.bytes ?? 0));
      return damaged(manifest, bytes.length);
    },
  },
  {
    // The files that the lost edit replaced have been deleted, so they now count as missing.
    name: 'manifest: lost its last edit, a flush',
    endings: CRASHED,
    harm: (disk) => {
      const bytes = disk.bytes(disk.manifest);
      disk.cut(disk.manifest, recordBefore(bytes, bytes.length));
      return { refused: CORRUPTION };
    },
  },
  {
    // A kill in the middle of the close would leave the same state.
    name: 'manifest: lost its last edit, the close',
    endings: ['closed'],
    harm: (disk) => {
      const bytes = disk.bytes(disk.manifest);
      disk.cut(disk.manifest, recordBefore(bytes, bytes.length));
      return { opens: 'whole' };
    },
  },
  { name: 'manifest: corrupt in the middle', endings: EVERY, harm: corruptAt('manifest', 200) },
  {
    name: 'manifest: zeros behind the end',
    endings: EVERY,
    harm: (disk) => {
      const { length } = disk.bytes(disk.manifest);
      disk.zero(disk.manifest, length, length + 140);
      return { opens: 'whole' };
    },
  },
  { name: 'manifest: missing', endings: EVERY, harm: missing('manifest') },
  {
    name: 'manifest: newer format version',
    endings: EVERY,
    harm: newerVersion('manifest', FORMAT_VERSION + 1),
  },
  {
    name: 'CURRENT: missing',
    endings: EVERY,
    harm: (disk) => {
      disk.remove('CURRENT');
      return damaged('CURRENT', 0);
    },
  },
  ...['', 'garbage', 'MANIFEST-000001 00000000\n'].map((text) => ({
    name: `CURRENT: ${text === '' ? 'empty' : text === 'garbage' ? text : 'wrong checksum'}`,
    endings: EVERY,
    harm: (disk: Disk): Expected => {
      disk.write('CURRENT', text);
      return damaged('CURRENT', 0);
    },
  })),
  {
    name: 'CURRENT: left-over CURRENT.tmp',
    endings: EVERY,
    harm: (disk) => {
      disk.write('CURRENT.tmp', 'MANIFEST-0');
      return { opens: 'whole' };
    },
  },

  // Tables.
  { name: 'table: missing', endings: EVERY, harm: missing('table') },
  { name: 'table: truncated', endings: EVERY, harm: shorterBy('table', 10) },
  { name: 'table: corrupt block', endings: EVERY, harm: corruptAt('table', 10) },
  {
    name: 'table: newer format version',
    endings: EVERY,
    harm: newerVersion('table', EXTERNAL_FORMAT_VERSION + 1),
  },
  { name: 'table: checksum of a newer build', endings: EVERY, harm: newerChecksum('table') },
  {
    name: 'table: made outside, by its footer',
    endings: EVERY,
    harm: (disk) => {
      disk.upgrade('table', EXTERNAL_FORMAT_VERSION);
      return { refused: 'NOKV_CORRUPTION', file: disk.table };
    },
  },

  // The value log.
  { name: 'value log: missing segment', endings: EVERY, harm: missing('segment') },
  { name: 'value log: short segment', endings: ['closed'], harm: shorterBy('segment', 3) },
  {
    name: 'value log: short segment, its end never synced',
    endings: CRASHED,
    harm: (disk, { flushed }) => {
      const { length } = disk.bytes(disk.segment);
      disk.cut(disk.segment, length - 3);
      return { opens: 'cut', low: flushed };
    },
  },
  {
    name: 'value log: short segment, of a value in a table',
    endings: CRASHED,
    harm: (disk) => {
      const { length } = disk.bytes(disk.segment);
      disk.cut(disk.segment, 70);
      return damaged(disk.segment, length);
    },
  },
  { name: 'value log: corrupt value', endings: EVERY, harm: corruptAt('segment', 100) },
  {
    name: 'value log: newer format version',
    endings: EVERY,
    harm: newerVersion('segment', VALUE_LOG_FORMAT_COMPRESSED + 1),
  },
  { name: 'value log: checksum of a newer build', endings: EVERY, harm: newerChecksum('segment') },

  // Other files in the workdir.
  {
    name: 'orphans: a table, a log and a segment that the manifest does not list',
    endings: CRASHED,
    harm: (disk) => {
      disk.write('00901.sst', 'half a table');
      disk.write('00902.wal', 'half a header');
      disk.write('vlog/bucket-000/00903.vlog', disk.bytes(disk.segment));
      disk.write('MANIFEST-000904', 'half a manifest');
      return { opens: 'whole', orphans: 4 };
    },
  },
  {
    name: 'MODE.json: another mode',
    endings: EVERY,
    harm: (disk) => {
      disk.write('MODE.json', '{"mode":"seeded"}');
      return { refused: 'NOKV_MODE' };
    },
  },
  {
    name: 'MODE.json: standalone',
    endings: EVERY,
    harm: (disk) => {
      disk.write('MODE.json', '{"mode":"standalone"}');
      return { opens: 'whole' };
    },
  },
  {
    name: 'MODE.json: garbage',
    endings: EVERY,
    harm: (disk) => {
      disk.write('MODE.json', '{"mode":');
      return damaged('MODE.json', 0);
    },
  },
  {
    name: 'LOCK: held',
    endings: EVERY,
    harm: (disk) => {
      disk.fs.lockDirectory(WORKDIR);
      return { refused: 'NOKV_LOCKED' };
    },
  },
];

/** Returns the offset of the last record that ends at or before `end`. */
function recordBefore(bytes: Uint8Array, end: number): number {
  const view = viewOf(bytes);
  const lengthAt = (at: number): number => RECORD_HEADER_BYTES + view.getUint32(at + 4, true);
  let last = LOG_HEADER_BYTES;
  for (let at = last; at < end && at + lengthAt(at) <= end; at += lengthAt(at)) last = at;
  return last;
}

/** A case that is built on demand. */
export interface NamedCase {
  readonly name: string;
  readonly situation: () => Promise<Situation>;
}

/** Returns workdirs without a database: empty ones, and those that an interrupted creation leaves. */
function emptyCases(): NamedCase[] {
  const fill: Record<string, (disk: Disk) => void> = {
    'nothing in it': () => undefined,
    'a foreign file': (disk) => disk.write('README.txt', 'hands off'),
    'the first manifest, no CURRENT': (disk) => disk.write('MANIFEST-000001', 'half a manifest'),
  };
  return Object.entries(fill).map(([what, make]) => ({
    name: `empty workdir: ${what}`,
    situation: () => {
      const fs = new MemFs();
      fs.makeDirectory(WORKDIR);
      make(new Disk(fs));
      const expected: Expected = { opens: 'new' };
      return Promise.resolve({ fs, options: TINY, history: new History(), expected });
    },
  }));
}

export function damageCases(): NamedCase[] {
  const cases = CASES.flatMap(({ name, endings, harm }) =>
    endings.map((ending) => ({
      name: `${name}; ${ending}`,
      situation: async () => {
        const workdir = await smallWorkdir(ending);
        const fs = workdir.fs.clone();
        return {
          fs,
          options: TINY,
          history: workdir.history,
          expected: harm(new Disk(fs), workdir),
        };
      },
    })),
  );
  return [...emptyCases(), ...cases];
}
