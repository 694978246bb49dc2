/**
 * The steps of a Raft snapshot, without a Raft group. The tests choose the order of the messages, and what happens
 * during each wait.
 */

import { describe, expect, it, vi } from 'vitest';
import type { NokvError } from '../../../../src/base/errors.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import type { RegionMeta } from '../../../../src/cluster/raftstore/region/metadata.js';
import { type CatchUpHost, CatchUps } from '../../../../src/cluster/raftstore/snapshot/catch-up.js';
import { SnapshotInstaller, type SnapshotInstallerHost } from '../../../../src/cluster/raftstore/snapshot/install.js';
import { CHUNK_BYTES } from '../../../../src/cluster/raftstore/snapshot/pull-window.js';
import { SnapshotReceiver, type SnapshotReceiverHost } from '../../../../src/cluster/raftstore/snapshot/receive.js';
import { SnapshotSender, type SnapshotSenderHost } from '../../../../src/cluster/raftstore/snapshot/send.js';
import type { PeerMessage, SnapshotChunk } from '../../../../src/cluster/rpc/messages/peer.js';
import type { Message } from '../../../../src/raft/core/index.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';
import { metaOf } from '../region-meta.js';

const SNAPSHOT = metaOf(1, '', 'x', { applied: 50, epochVersion: 6 });

describe('the transfer of a snapshot', () => {
  /** The parts of the export, each with its files. */
  const PARTS = [[CHUNK_BYTES + 1, 10], [CHUNK_BYTES], [20]].map((sizes, part) =>
    sizes.map((bytes, i) => new Uint8Array(bytes).fill(10 * part + i + 1)),
  );
  const FLOOR = 70;

  /**
   * Transfers the files from store 1 to store 2, and returns the receiver's steps. `withEchoes` repeats all earlier
   * chunks before each.
   */
  async function transfer(withEchoes: boolean, raiseFloor = (): Promise<void> => Promise.resolve()) {
    const env = createSimEnv(1);
    const steps: unknown[] = [];
    const messages: PeerMessage[] = [];
    const transport = {
      send: (_: number, message: PeerMessage) => messages.push(message),
      isConnected: () => true,
    };
    const left = [...PARTS];
    const rows = {
      get isMore() {
        return left.length > 0;
      },
      nextPart: () => Promise.resolve(left.shift()),
      close: vi.fn(),
    };
    const sender = new SnapshotSender({
      ...{ env, transport, options: { times: { tickMs: 100 } } },
      db: { db: { workdir: '/' }, hasRoomToSpare: true, beginExport: () => Promise.resolve(rows) },
      regions: {
        cluster: { record: {} },
        floor: { isAbove: () => false, unrecordedBy: () => FLOOR },
        gcSafePointOf: () => 0,
        logShare: { sizeOf: () => 0, catchUpBytesMax: 1 },
      },
      visibleRegionOf: (peer: Peer) => peer.region,
    } as unknown as SnapshotSenderHost);
    const install = (_: Peer, region: RegionMeta, paths: readonly string[]) => {
      steps.push({
        applied: region.applied,
        files: paths.map((path) => new Uint8Array(env.fs.readFile(path))),
      });
      return Promise.resolve('installed');
    };
    const raiseTo = async (floor: number): Promise<void> => {
      await env.clock.nextTurn();
      await raiseFloor();
      steps.push({ floor });
    };
    const receiver = new SnapshotReceiver({
      ...{ env, transport, directory: '/incoming', floor: { value: FLOOR - 1, raiseTo } },
      installer: { canUse: () => true, install },
      space: { takesSnapshot: () => true, onSnapshotInstalled: vi.fn() },
    } as unknown as SnapshotReceiverHost);
    const leader = {
      regionId: 1,
      region: SNAPSHOT,
      storeOf: () => 2,
      reportSnapshot: (_: number, isDone: boolean) => steps.push({ isDone }),
    } as unknown as Peer;
    const follower = {
      region: metaOf(1, '', 'x'),
      coversSnapshot: () => false,
      recordSnapshotFailure: vi.fn(),
    } as unknown as Peer;
    const snapshot = sender.offer(leader, 12);
    sender.sentTo(leader, 12);
    sender.tick();
    receiver.receiveOffer(1, follower, { snapshot, term: 2 } as unknown as Message);
    const earlier: SnapshotChunk[] = [];
    for (let turn = 0; turn < 50; turn++) {
      await env.clock.nextTurn();
      for (const message of messages.splice(0)) {
        if (message.kind === 'pull') sender.pull(2, message.payload);
        if (message.kind !== 'snapshot-chunk') continue;
        const { payload } = message;
        const foreign = { ...payload, data: new Uint8Array(payload.data.length) };
        if (withEchoes) {
          for (const chunk of [...earlier, { ...foreign, ticket: payload.ticket + 1 }]) receiver.receiveChunk(1, chunk);
          receiver.receiveChunk(3, foreign);
        }
        receiver.receiveChunk(1, payload);
        earlier.push(payload);
      }
    }
    return steps;
  }

  it.each([false, true])(
    'delivers every part, stores the floor, and then installs the files; stray chunks: %s',
    async (withEchoes) => {
      expect(await transfer(withEchoes)).toEqual([
        { floor: FLOOR },
        { applied: 50, files: PARTS.flat() },
        { isDone: true },
      ]);
    },
  );

  it('installs nothing if the floor cannot be stored', async () => {
    expect(await transfer(false, () => Promise.reject(new Error('the disk is full')))).toEqual([]);
  });
});

describe('the installation of a snapshot', () => {
  /** The snapshot is from after a merge of region 2 into region 1. */
  function setUp(fields: Partial<RegionMeta> = {}) {
    const { clock } = createSimEnv(1);
    const steps: string[] = [];
    const peerOf = (region: RegionMeta) => ({
      region,
      log: { matches: (): boolean => false },
      coversSnapshot: vi.fn(() => false),
      requests: { beginSnapshotInstall: () => steps.push(`pause ${region.regionId}`) },
    });
    const [peer, source] = [peerOf(metaOf(1, '', 'm', fields)), peerOf(metaOf(2, 'm', 'x'))];
    const regions = {
      peers: new Map(),
      isCurrent: vi.fn(() => true),
      isFrozen: () => false,
      findOverlap: vi.fn<() => RegionMeta | undefined>(),
      mergeSourcesOf: vi.fn(() => [source]),
      startPeer: ({ regionId, applied, origin }: RegionMeta) =>
        steps.push(`start ${regionId} at ${applied} from ${origin}`),
    };
    const host = {
      regions,
      db: {
        installRows: vi.fn((...args: unknown[][]) =>
          Promise.resolve(steps.push(`install with ${args[3]?.length} regions`)),
        ),
      },
      destroyer: { destroyMerged: ({ region }: Peer) => steps.push(`destroy ${region.regionId}`) },
      orphanedData: { isDeleting: vi.fn(() => false) },
      isRunning: () => true,
      isRebuilding: vi.fn(() => false),
      drained: async ({ region }: Peer): Promise<void> => {
        await clock.nextTurn();
        steps.push(`drained ${region.regionId}`);
      },
      ...{ pieceWaitOf: vi.fn(), onVerified: vi.fn(), onEnd: vi.fn(), onFailure: vi.fn() },
    };
    const installer = new SnapshotInstaller(host as unknown as SnapshotInstallerHost);
    const install = () => installer.install(peer as unknown as Peer, SNAPSHOT, [], { store: 2, term: 2 });
    return { steps, peer, host, install };
  }
  type Scene = ReturnType<typeof setUp>;

  const DRAINED = ['pause 1', 'drained 1', 'pause 2', 'drained 2'];

  it('drains the replica and its merge sources, and then replaces them in one step', async () => {
    const { steps, install } = setUp();
    expect(await install()).toBe('installed');
    expect(steps).toEqual([...DRAINED, 'install with 2 regions', 'start 1 at 50 from 50', 'destroy 2']);
  });

  it('restarts all of them as they were after a failure', async () => {
    const { steps, host, install } = setUp();
    host.db.installRows.mockRejectedValue(new Error('the disk is full'));
    await expect(install()).rejects.toThrow('the disk is full');
    expect(steps).toEqual([...DRAINED, 'start 1 at 20 from 1', 'start 2 at 20 from 1']);
  });

  it('looks for merge sources only after the replica has applied its last entries', async () => {
    const { steps, host, install } = setUp();
    const installing = install();
    host.regions.mergeSourcesOf.mockReturnValue([]);
    await installing;
    expect(steps).toEqual(['pause 1', 'drained 1', 'install with 1 regions', 'start 1 at 50 from 50']);
  });

  it('is skipped if those entries have reached the snapshot', async () => {
    const { peer, host, install } = setUp();
    const installing = install();
    peer.region = SNAPSHOT;
    peer.coversSnapshot.mockReturnValue(true);
    expect(await installing).toBe('no longer needed');
    expect(host.db.installRows).not.toHaveBeenCalled();
  });

  it.each<[string, (scene: Scene) => unknown, string]>([
    ['the log has received its entries', ({ peer }) => peer.coversSnapshot.mockReturnValue(true), 'no longer needed'],
    ['the replica was removed', ({ host }) => host.regions.isCurrent.mockReturnValue(false), 'no longer needed'],
    [
      'another region has some of its keys',
      ({ host }) => host.regions.findOverlap.mockReturnValue(metaOf(3, 'w', '')),
      'NOKV_BUSY',
    ],
    ['its keys are being deleted', ({ host }) => host.orphanedData.isDeleting.mockReturnValue(true), 'NOKV_BUSY'],
    ['a recovery is writing regions', ({ host }) => host.isRebuilding.mockReturnValue(true), 'NOKV_BUSY'],
  ])('changes nothing if %s', async (_, prepare, outcome) => {
    const scene = setUp();
    prepare(scene);
    expect(await scene.install().catch((error: unknown) => (error as NokvError).code)).toBe(outcome);
    expect(scene.steps).toEqual([]);
  });

  it('leaves a split to the log that has it', async () => {
    const { steps, peer, install } = setUp({ end: undefined });
    peer.log.matches = () => true;
    expect([await install(), steps]).toEqual(['deferred', []]);
  });
});

it('keeps the log for the slowest follower that catches up, until it has caught up', () => {
  const host = { db: { hasRoomToSpare: true }, budget: { sizeOf: () => 0, catchUpBytesMax: 1 } };
  const catchUps = new CatchUps(host as unknown as CatchUpHost);
  const progress = new Map([12, 13].map((follower) => [follower, { match: 0 }]));
  const leader = { isLeader: true, region: { applied: 0 }, node: { status: () => ({ progress }) } };
  const peer = leader as unknown as Peer;
  for (const [follower, applied] of [
    [12, 50],
    [13, 60],
  ] as const) {
    leader.region.applied = applied;
    catchUps.endTransfer(catchUps.begin(peer), follower);
  }
  leader.region.applied = 100;
  const limitAfter = (follower: number, match: number): number => {
    progress.set(follower, { match });
    catchUps.tick();
    return catchUps.truncationLimitOf(peer);
  };
  expect(catchUps.truncationLimitOf({} as unknown as Peer)).toBe(Infinity);
  expect([limitAfter(12, 0), limitAfter(12, 70), limitAfter(13, 99), limitAfter(12, 100), limitAfter(13, 100)]).toEqual(
    [50, 60, 70, 99, Infinity],
  );
});
