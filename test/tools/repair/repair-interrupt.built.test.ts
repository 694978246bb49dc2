/** An interrupted repair does no needless work before it ends. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { FlushRunner } from '../../../src/engine/background/flush-runner.js';
import { RangeTombstones } from '../../../src/engine/range-tombstones.js';
import { open } from '../../../src/index.js';
import { repairWorkdir } from '../../../src/library/embedded/salvage.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const OPTIONS = {
  keepDoubtful: false,
  signal: new AbortController().signal,
  onProgress: () => undefined,
};

async function stage() {
  const home = temporaryDirectory();
  const [workdir, out] = [join(home, 'old'), join(home, 'new')];
  const db = await open(workdir);
  await db.batch(Array.from({ length: 3000 }, (_, i) => ({ type: 'put', key: `key${i}`, value: 'v'.repeat(900) })));
  await db.close();
  return { workdir, out };
}

it('notices an interruption after the page that it is writing', async () => {
  const { workdir, out } = await stage();
  const controller = new AbortController();
  // Like the handler of a signal, this callback runs only if the event loop gets a turn.
  const onProgress = vi.fn(() => void setImmediate(() => controller.abort(new Error('stopped'))));
  const repair = repairWorkdir(workdir, out, { ...OPTIONS, signal: controller.signal, onProgress });
  await expect(repair).rejects.toThrow('stopped');
  expect(onProgress).toHaveBeenCalledTimes(1);
});

it('does not flush the rows that it discards', async () => {
  const { workdir, out } = await stage();
  const flush = vi.spyOn(FlushRunner.prototype, 'flush');
  onTestFinished(() => flush.mockRestore());
  const onProgress = (rows: number): void => {
    if (rows > 2000) throw new Error('stopped');
  };
  await expect(repairWorkdir(workdir, out, { ...OPTIONS, onProgress })).rejects.toThrow('stopped');
  expect(flush.mock.calls.length).toBe(0);
  expect(existsSync(out)).toBe(false);
  expect(await repairWorkdir(workdir, out, OPTIONS)).toMatchObject({ rows: 3000 });
  expect(flush.mock.calls.length).toBeGreaterThan(0);
});

it('notices an interruption while it skips deleted rows', async () => {
  const { workdir, out } = await stage();
  const db = await open(workdir);
  await db.deleteRange('key', 'kez');
  await db.close();
  const controller = new AbortController();
  const covers = vi.spyOn(RangeTombstones.prototype, 'covers').mockImplementationOnce(() => {
    setImmediate(() => controller.abort(new Error('stopped')));
    return true;
  });
  onTestFinished(() => covers.mockRestore());
  await expect(repairWorkdir(workdir, out, { ...OPTIONS, signal: controller.signal })).rejects.toThrow('stopped');
  expect(covers.mock.calls.length).toBeLessThan(1000);
});
