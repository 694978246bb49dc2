import { expect, it, vi } from 'vitest';
import Regions from '../../../src/commands/regions.js';
import { metaOf } from '../../cluster/raftstore/region-meta.js';
import { runInProcess } from '../support/in-process.js';

vi.mock('../../../src/tools/diagnose/inspect/stored-regions.js', () => ({
  readRegions: () => {
    const waiting = metaOf(2, '', '', { state: 'waiting' });
    const rows = [metaOf(1, '', 'f'), waiting, metaOf(3, 'm', ''), metaOf(4, 'f', 'm')];
    return Promise.resolve({ clusterId: 'c', storeId: 1, regions: rows.map((meta) => ({ meta })) });
  },
}));

it.each([true, false])('regions --workdir is in key order, on a terminal: %s', async (isTerminal) => {
  const { stdout } = await runInProcess(Regions, ['--workdir', 'store'], isTerminal);
  expect(stdout.match(/^\d+/gm)).toEqual(['1', '4', '3', '2']);
});
