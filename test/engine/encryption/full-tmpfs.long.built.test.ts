/**
 * An encrypted database needs new files after an open and after a failed write. A real file system without a free block
 * refuses those.
 */

import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { outputOf, ROOT, runAsync } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasOptional } from '../../support/requires.js';

/** The arguments of `unshare` that mount a small tmpfs on a directory, where only the command sees it. */
const onTmpfs = (directory: string, ...command: string[]): string[] => [
  ...['--mount', 'sh', '-c', 'mount -t tmpfs -o size=48m none "$0" && exec "$@"'],
  ...[directory, ...command],
];

const hasMounts = (): boolean => hasOptional('mounts', spawnSync('unshare', onTmpfs('/tmp', 'true')).status === 0);

const PROGRAM = `
  import assert from 'node:assert/strict';
  import { rmSync, writeFileSync } from 'node:fs';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { open } from 'nokv';

  const [workdir, filler] = ['db', 'filler'].map((name) => process.argv[1] + '/' + name);
  const options = { encryptionKey: 'a1'.repeat(32), valueEncoding: 'utf8' };
  const valueOf = (n) => String(n).repeat(n % 2 === 0 ? 5000 : 50);
  const fillDisk = () => assert.throws(() => writeFileSync(filler, Buffer.alloc(48 << 20)), { code: 'ENOSPC' });
  let count = 0;

  /** Resolves to false if the disk is full. */
  async function putNext() {
    try {
      await db.put('row:' + count, valueOf(count));
      count++;
      return true;
    } catch (error) {
      assert.equal(error.code, 'NOKV_NO_SPACE');
      return false;
    }
  }

  function checkRows() {
    for (let n = 0; n < count; n++) assert.equal(db.get('row:' + n), valueOf(n));
    assert.equal([...db.scan()].length, count);
  }

  async function failAndResume() {
    while (await putNext());
    checkRows();
    rmSync(filler);
    while (!(await putNext())) await sleep(10);
    for (let i = 0; i < 20; i++) assert(await putNext());
    console.log('resumed');
  }

  let db = await open(workdir, options);
  for (let i = 0; i < 20; i++) assert(await putNext());
  await db.close();

  fillDisk();
  db = await open(workdir, options);
  console.log('opened');
  await failAndResume();
  fillDisk();
  await failAndResume();
  await db.close();

  db = await open(workdir, options);
  checkRows();
  await db.close();
`;

it.runIf(hasMounts())('opens on a full tmpfs, and resumes writes without a restart', async () => {
  const disk = temporaryDirectory();
  const node = [process.execPath, '--input-type=module', '--eval', PROGRAM, disk];
  const run = await runAsync('unshare', onTmpfs(disk, ...node), {}, ROOT);
  expect(outputOf(run)).toBe('opened\nresumed\nresumed\n');
});
