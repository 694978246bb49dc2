import { expect, it, vi } from 'vitest';
import { ScratchDirectory } from '../../../../src/cluster/raftstore/snapshot/scratch-directory.js';
import { INCOMING_DIRECTORY } from '../../../../src/engine/files/file-names.js';
import { MemFs } from '../../../../src/tools/sim/env/mem-fs.js';
import { IDS, startGroup } from '../store-group.js';

const PATH = `/store/${INCOMING_DIRECTORY}`;

function fill(fs: MemFs, names: readonly string[]): void {
  fs.makeDirectory(PATH);
  for (const name of names) fs.open(`${PATH}/${name}`, 'create').close();
}

it("deletes NoKV's files off the thread, and leaves a failed one to the next call", async () => {
  const fs = new MemFs();
  fill(fs, ['7-0.sst', '7-1.sst', 'notes.txt']);
  fs.injectFault({ op: 'remove', errno: 'EIO' });
  const removeLater = vi.spyOn(fs, 'removeLater');
  const directory = new ScratchDirectory(fs, PATH);
  directory.clear();
  expect([directory.isClearing, removeLater.mock.calls.length]).toEqual([true, 2]);
  await directory.cleared();
  expect([directory.isClearing, fs.list(PATH)]).toEqual([false, ['7-0.sst', 'notes.txt']]);
  directory.clear();
  await directory.cleared();
  expect(fs.list(PATH)).toEqual(['notes.txt']);
});

it('makes a snapshot wait until the files of an earlier one are deleted', async () => {
  const group = await startGroup(1, { limits: { keptBytes: 100, keptBytesMax: 200 } });
  await group.put('a', '1');
  const id = IDS.find((one) => group.stores.get(one) !== group.leader()) as number;
  group.kill(id);
  for (let i = 0; i < 20; i++) await group.put(`key ${i}`, 'v'.repeat(100));
  await group.pass(5_000);
  const disk = group.disks.get(id) as MemFs;
  fill(disk, ['7-0.sst']);
  let release = (): void => undefined;
  const held = new Promise<void>((resolve) => (release = resolve));
  vi.spyOn(disk, 'removeLater').mockImplementation(async (path) => {
    if (path.endsWith('/7-0.sst')) await held;
    disk.remove(path);
  });
  let chunks = 0;
  group.isLost = (note) => {
    if (note.kind === 'snapshot-chunk' && note.payload.state === 'data') chunks++;
    return false;
  };
  await group.start(id);
  await group.until(() => chunks > 1);
  expect(disk.list(PATH)).not.toContainEqual(expect.stringMatching(/^\d{2,}-/));
  const appliedOn = (one = group.leader()) => one?.regions.peers.get(1)?.region.applied;
  expect(appliedOn(group.stores.get(id))).not.toBe(appliedOn());
  release();
  await group.until(() => appliedOn(group.stores.get(id)) === appliedOn());
  await group.closeAll();
});
