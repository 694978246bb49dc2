/**
 * A store acknowledges, truncates or deletes only after the sync that makes this safe. The tests decide when each sync
 * ends.
 */

import { describe, expect, it, vi } from 'vitest';
import { LogBudget } from '../../../../src/cluster/raftstore/fitness/log-budget.js';
import { Destroyer, type DestroyerHost } from '../../../../src/cluster/raftstore/lifecycle/destroy.js';
import { LogSyncer } from '../../../../src/cluster/raftstore/lifecycle/log-syncer.js';
import { LogTruncator } from '../../../../src/cluster/raftstore/lifecycle/log-truncation.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import { SlowRequests } from '../../../../src/cluster/rpc/slow/slow-requests.js';
import type { ClusterDb } from '../../../../src/engine/region/cluster-db.js';
import { Entry, ENTRY_NORMAL, type Message } from '../../../../src/raft/core/index.js';
import { RaftLogStore } from '../../../../src/raft/log/raft-log-store.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';
import { metaOf } from '../region-meta.js';

/** Opens a log in which region 1 has 100 entries of one byte. */
async function openLog() {
  const env = createSimEnv(1);
  const log = await RaftLogStore.open(env, '/', undefined);
  const append = (): void =>
    log.append(1, [new Entry(ENTRY_NORMAL, 1, log.region(1).lastIndex() + 1, new Uint8Array(1))], undefined);
  for (let i = 0; i < 100; i++) append();
  log.write();
  await log.sync();
  const endSyncs = async (): Promise<void> => {
    env.fs.completeSyncs();
    await env.clock.nextTurn();
  };
  return { env, log, append, endSyncs };
}

describe('the truncation of a log', () => {
  /** The budget allows a truncation through index 90. `duringSync` runs while the engine syncs. */
  async function truncate(
    fields: { applied: number; keepFrom: number },
    limit = Infinity,
    duringSync = (_: Peer, _log: RaftLogStore): void => undefined,
  ) {
    const { env, log } = await openLog();
    const peer = {
      regionId: 1,
      log: log.region(1),
      region: metaOf(1, '', '', fields),
    } as unknown as Peer;
    const sync = vi.fn(async () => {
      await env.clock.nextTurn();
      expect(peer.log.offset).toBe(0);
      duringSync(peer, log);
    });
    const budget = new LogBudget({ keptBytes: 10, keptBytesMax: 1000 });
    await new LogTruncator({ db: { sync } } as unknown as ClusterDb, log, budget, () => limit).truncate([peer]);
    expect(sync).toHaveBeenCalledOnce();
    return log.knows(1) ? log.region(1).offset : undefined;
  }

  it('stops at the budget, the applied index, the first entry that a follower lacks, and the limit', async () => {
    expect(await truncate({ applied: 100, keepFrom: 101 })).toBe(90);
    expect(await truncate({ applied: 50, keepFrom: 101 })).toBe(50);
    expect(await truncate({ applied: 100, keepFrom: 41 })).toBe(40);
    expect(await truncate({ applied: 100, keepFrom: 101 }, 30)).toBe(30);
  });

  it("keeps the entries that were applied during the engine's sync", async () => {
    const apply = (peer: Peer): void => void Object.assign(peer, { region: { ...peer.region, applied: 80 } });
    expect(await truncate({ applied: 50, keepFrom: 101 }, Infinity, apply)).toBe(50);
  });

  it('does not bring back a region that was merged away during that sync', async () => {
    expect(await truncate({ applied: 50, keepFrom: 101 }, Infinity, (_, log) => log.forget(1))).toBeUndefined();
  });
});

describe('a response of a peer', () => {
  async function openSyncer() {
    const { env, log, append, endSyncs } = await openLog();
    env.fs.syncMode = 'manual';
    const sent: number[] = [];
    const respond = (_: Peer, responses: readonly Message[]): void =>
      void sent.push(...responses.map(({ index }) => index));
    const onFailure = vi.fn();
    const syncer = new LogSyncer({
      clock: env.clock,
      awakeClock: env.clock,
      slow: new SlowRequests(env),
      log,
      respond,
      onFailure,
      wake: vi.fn(),
      onHung: vi.fn(),
    });
    /** Does what the Raft loop does in one iteration. */
    const iterate = (index: number, needsSync: boolean, isWritten = true): void => {
      append();
      syncer.expect({} as unknown as Peer, [{ index } as unknown as Message], needsSync);
      if (isWritten) log.write();
      syncer.sync();
    };
    return { env, sent, onFailure, iterate, endSyncs };
  }

  it('waits for a sync that began after its record, and after all earlier records that need one', async () => {
    const { env, sent, iterate } = await openSyncer();
    const endOneSync = async (): Promise<number[]> => {
      env.fs.pendingSyncs[0]?.complete();
      await env.clock.nextTurn();
      return [...sent];
    };
    iterate(1, true);
    iterate(2, false);
    iterate(3, true);
    expect(sent).toEqual([]);
    expect([await endOneSync(), await endOneSync()]).toEqual([
      [1, 2],
      [1, 2, 3],
    ]);
  });

  it('waits while its record finds no room', async () => {
    const { sent, iterate, endSyncs } = await openSyncer();
    iterate(1, true, false);
    await endSyncs();
    expect(sent).toEqual([]);
    iterate(2, false);
    await endSyncs();
    expect(sent).toEqual([1, 2]);
  });

  it('is never sent after its sync has failed', async () => {
    const { env, sent, onFailure, iterate, endSyncs } = await openSyncer();
    iterate(1, true);
    env.fs.pendingSyncs[0]?.fail('EIO');
    await endSyncs();
    expect([sent, onFailure.mock.calls.length]).toEqual([[], 1]);
  });
});

it('deletes the metadata of a merged region only when its log is dropped durably', async () => {
  const { env, log, endSyncs } = await openLog();
  env.fs.syncMode = 'manual';
  const deleteMetadata = vi.fn();
  const regions = { deleteMetadata, cluster: { serialize: (work: () => void) => work() } };
  const destroyer = new Destroyer({ raftLog: log, regions } as unknown as DestroyerHost);
  destroyer.resume(metaOf(1, 'm', '', { state: 'gone', dependsOn: { regionId: 2, version: 4, index: 21 } }));
  destroyer.tick();
  await endSyncs();
  log.write();
  destroyer.tick();
  await env.clock.nextTurn();
  expect(deleteMetadata).not.toHaveBeenCalled();
  await endSyncs();
  expect(deleteMetadata.mock.calls).toEqual([[1]]);
});
