/** Uncached writes on the real disk, and the backup target that uses them. */

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DirectoryStore } from '../../src/backup/target/directory-store.js';
import { MIB } from '../../src/base/limits.js';
import { NodeFile } from '../../src/env/node-file.js';
import { NodeFs } from '../../src/env/node-fs.js';
import { readSoftLimit } from '../../src/env/node-host.js';
import { hasOptional } from '../support/requires.js';
import { realDisk } from './real-disk.js';
import { temporaryDirectory } from './temp-directory.js';

const canWriteDirectly =
  process.platform === 'linux' && statfsSync(tmpdir()).type === 0xef53 && readSoftLimit('address space') === undefined;
const CONTENT = randomBytes(9 * MIB + 12_345);

describe.runIf(hasOptional('ext4 without a ulimit -v', canWriteDirectly))('an uncached write', () => {
  function create() {
    const file = new NodeFs().open(join(temporaryDirectory(), 'file'), 'create');
    onTestFinished(() => file.close());
    return file;
  }

  it('writes whole MiB from an unaligned source, and leaves the rest to the caller', async () => {
    const file = create();
    expect(await file.writeUncached?.(CONTENT.subarray(3, 2 * MIB + 100), MIB)).toBe(2 * MIB);
    expect(await file.writeUncached?.(CONTENT.subarray(0, MIB - 1), 0)).toBe(0);
    expect(await file.writeUncached?.(CONTENT, 7)).toBe(0);
    const expected = Buffer.concat([Buffer.alloc(MIB), CONTENT.subarray(3, 2 * MIB + 3)]);
    expect(readFileSync(file.path).equals(expected)).toBe(true);
  });

  it('reaches its own file after a rename and a close, and leaves no descriptor open', async () => {
    const file = create();
    renameSync(file.path, `${file.path}.moved`);
    writeFileSync(file.path, 'other');
    const written = file.writeUncached?.(CONTENT, 0);
    file.close();
    expect(await written).toBe(9 * MIB);
    expect(readFileSync(`${file.path}.moved`).equals(CONTENT.subarray(0, 9 * MIB))).toBe(true);
    expect(readFileSync(file.path, 'utf8')).toBe('other');
    const open = readdirSync('/proc/self/fd').map((fd) => statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false }));
    const { dev, ino } = statSync(`${file.path}.moved`);
    expect(open.filter((one) => one?.dev === dev && one.ino === ino)).toEqual([]);
    await expect(file.writeUncached?.(CONTENT, 0)).rejects.toMatchObject({ errno: 'EBADF' });
  });

  it('reserves no address space for its buffers if the address space is limited', () => {
    const program = `
      import { NodeFs } from './src/env/node-fs.ts';
      const file = new NodeFs().open(process.argv[1], 'update');
      console.log(String(await file.writeUncached(new Uint8Array(${MIB}), 0)));`;
    const node = [process.execPath, '--import=tsx', '--input-type=module', '-e', program];
    const writtenWith = (limit: string) =>
      Number(execFileSync('sh', ['-c', `ulimit -v ${limit} && exec "$@"`, 'sh', ...node, create().path]));
    expect([writtenWith('unlimited'), writtenWith(String(2 ** 30))]).toEqual([MIB, 0]);
  });

  it('does not change a file that is open for reading', async () => {
    const { path } = create();
    const reader = new NodeFs().open(path, 'read');
    onTestFinished(() => reader.close());
    expect(await reader.writeUncached?.(CONTENT, 0)).toBe(0);
    expect(reader.size()).toBe(0);
  });

  it('returns 0 if ext4 refuses it', async () => {
    const file = create();
    const beyondLargestFile = 2 ** 53 - MIB;
    expect(await file.writeUncached?.(CONTENT.subarray(0, MIB), beyondLargestFile)).toBe(0);
  });
});

describe('a backup directory', () => {
  it('stores each object whole when more are written at once than there are aligned buffers', async () => {
    const store = new DirectoryStore(realDisk(), temporaryDirectory());
    const objects = Array.from({ length: 12 }, (_, i) => CONTENT.subarray(i, i + 5 * MIB + i));
    await Promise.all(objects.map((bytes, i) => store.put(`tables/${i}`, bytes)));
    for (const [i, bytes] of objects.entries()) {
      expect(bytes.equals((await store.get(`tables/${i}`)) as Uint8Array)).toBe(true);
    }
  });

  it('rewrites the range that an uncached write has not confirmed', async () => {
    const spy = vi.spyOn(NodeFile.prototype, 'writeUncached');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(async function (this: NodeFile, source, position) {
      this.write(source, 0, 1000, position);
      this.write(new Uint8Array(5000), 0, 5000, position + 1000);
      return 1000;
    });
    const store = new DirectoryStore(realDisk(), temporaryDirectory());
    const content = Buffer.concat([CONTENT, CONTENT]);
    await store.put('table', content);
    expect(spy).toHaveBeenCalledTimes(2);
    expect(content.equals((await store.get('table')) as Uint8Array)).toBe(true);
  });
});
