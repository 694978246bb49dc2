/** The leader refuses a membership change that would make its region less safe, whether PD or a user requests it. */

import { describe, expect, it } from 'vitest';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import type { ChangePeerCall } from '../../../../src/cluster/rpc/messages/admin.js';
import type { Failure } from '../../../../src/cluster/rpc/messages/calls.js';
import type { ReportedOperator, ReportedStore } from '../../../../src/cluster/rpc/messages/pd.js';
import { addressOf, type GroupOptions, IDS, StoreGroup } from '../store-group.js';
import { TestPd } from '../two-regions.js';

/** A region on three stores, and a PD whose report the test writes. Store 4 shares the leader's host. */
class Scene {
  readonly pd = new TestPd();
  readonly group: StoreGroup;
  leader = 0;
  followers: readonly [number, number] = [0, 0];
  scheduled: Pick<ReportedOperator, 'kind' | 'from' | 'to'> | undefined;
  drained = 0;

  constructor(options: GroupOptions = {}) {
    this.group = new StoreGroup(3, { pd: this.pd, ...options });
    this.pd.group = this.group;
    this.pd.stores = () => {
      if (this.pd.isAway) return Promise.reject(new Error('PD is down'));
      const stores = [...IDS, 4].map((storeId): ReportedStore => {
        const host = `host-${storeId === 4 ? this.leader : storeId}`;
        const state = storeId === this.drained ? 'draining' : 'up';
        const figures = { replicas: 1, leaders: 0, bytes: 0, freeBytes: 0, silentMs: 0 };
        return { storeId, address: addressOf(storeId), host, state, ...figures };
      });
      const rest = { regionId: 1, regions: 1, reason: '', problem: '', agoMs: 0, tookMs: 0 };
      const operator = this.scheduled && { ...this.scheduled, ...rest, state: 'running' as const };
      return Promise.resolve({ stores, operators: operator ? [operator] : [] });
    };
  }

  async start(): Promise<this> {
    await this.group.startAll();
    await this.group.put('a', '1');
    this.leader = this.group.leader()?.store.options.storeId ?? 0;
    this.followers = IDS.filter((id) => id !== this.leader) as [number, number];
    return this;
  }

  get row(): Peer['region'] {
    return ([...(this.group.leader()?.store.peers ?? [])][0] as Peer).region;
  }

  get voters(): number[] {
    return this.row.confState.voters.map((id) => this.row.stores.get(id) ?? 0);
  }

  peerIdOn(storeId: number): number {
    return [...this.row.stores].find(([, store]) => store === storeId)?.[0] ?? 0;
  }

  async #order(call: Omit<ChangePeerCall, 'kind'>): Promise<Failure | undefined> {
    return (await this.group.do({ kind: 'members', ...call })).failure;
  }

  remove(storeId: number, peerId = 0): Promise<Failure | undefined> {
    return this.#order({ isAdded: false, storeId, peerId, address: '' });
  }

  /** Replaces the replica of another store with one on store 4. */
  async replace(replaces: number): Promise<Failure | undefined> {
    if (!this.group.stores.has(4)) await this.group.join(4);
    await this.group.pass(1000);
    const joining = this.group.stores.get(4) as OpenedStore;
    const { result } = await this.group.ask(joining, { kind: 'join', clusterId: 'test' });
    const peerId = result?.kind === 'status' ? (result.status.regions[0]?.peerId ?? 0) : 0;
    return this.#order({ isAdded: true, storeId: 4, peerId, address: addressOf(4), replaces });
  }
}

describe('the guard of membership changes', () => {
  it.each([
    ['an awake', 0],
    ['a hibernating', 5],
  ])('does not count a connected store with an empty disk in %s region', async (_, hibernateTicks) => {
    const scene = await new Scene({ hibernateTicks }).start();
    const { group } = scene;
    const [lost, healthy] = scene.followers;
    await group.pass(3000);
    group.kill(lost);
    group.disks.delete(lost);
    await group.join(lost);
    expect(await scene.remove(healthy)).toMatchObject({
      code: 'NOKV_INVALID',
      message: 'Cannot change the members: too few of the others answer',
    });
    const { result } = await group.do({ kind: 'status' });
    const progress = result?.kind === 'status' ? result.status.regions[0]?.progress : [];
    expect(progress?.filter(({ isActive }) => !isActive)).toMatchObject([{ storeId: lost }]);
    expect(await scene.remove(lost, scene.peerIdOn(lost))).toBeUndefined();
    await group.until(() => !scene.voters.includes(lost));
    expect((await group.put('a', '2')).outcome).toBe('done');
    await group.closeAll();
  });

  it('waits for a replica that answers but has not caught up', async () => {
    const scene = await new Scene().start();
    const { group } = scene;
    const [slow, other] = scene.followers;
    const slowPeer = scene.peerIdOn(slow);
    group.isLost = (note) =>
      note.kind === 'raft' && note.envelope.message.to === slowPeer && note.envelope.message.entries.length > 0;
    expect(await scene.remove(other)).toMatchObject({ code: 'NOKV_BUSY', isRetryable: true });
    group.isLost = () => false;
    expect(await scene.remove(other)).toBeUndefined();
    await group.until(() => !scene.voters.includes(other));
    await group.closeAll();
  });

  it('lets PD remove a healthy replica only from a store that is drained', async () => {
    const scene = await new Scene().start();
    const [from] = scene.followers;
    const refusal = {
      code: 'NOKV_REFUSED',
      message: expect.stringMatching(/still answers/) as string,
      hint: expect.stringContaining('nokv stores drain') as string,
    };
    // PD names the replica, so the leader recognizes the command as PD's even if it cannot reach PD.
    scene.pd.isAway = true;
    expect(await scene.remove(from, scene.peerIdOn(from))).toMatchObject(refusal);
    scene.pd.isAway = false;
    expect((await scene.remove(from, 12_345))?.message).toMatch(/has a new replica/);
    // A command that PD lists in its report counts as PD's too.
    scene.scheduled = { kind: 'remove', from, to: 0 };
    expect(await scene.remove(from)).toMatchObject(refusal);
    expect(scene.voters).toContain(from);
    scene.drained = from;
    expect(await scene.remove(from)).toBeUndefined();
    await scene.group.until(() => !scene.voters.includes(from));
    await scene.group.closeAll();
  });

  it('lets an operator remove a healthy replica while PD is down', async () => {
    const scene = await new Scene().start();
    const [from] = scene.followers;
    scene.pd.isAway = true;
    expect(await scene.remove(from)).toBeUndefined();
    await scene.group.until(() => !scene.voters.includes(from));
    await scene.group.closeAll();
  });

  it('lets an operator, but not PD, move a healthy replica to a host that has one', async () => {
    const scene = await new Scene().start();
    const [from] = scene.followers;
    scene.scheduled = { kind: 'move', from, to: 4 };
    expect(await scene.replace(from)).toMatchObject({
      message: expect.stringMatching(/fewer hosts/) as string,
      hint: expect.stringContaining('host') as string,
    });
    scene.scheduled = undefined;
    expect(await scene.replace(from)).toBeUndefined();
    await scene.group.until(() => scene.voters.includes(4) && !scene.voters.includes(from));
    await scene.group.closeAll();
  });

  it('cancels such a move if the dead replica comes back before the new one votes', async () => {
    const scene = await new Scene().start();
    const { group } = scene;
    const [from] = scene.followers;
    scene.scheduled = { kind: 'move', from, to: 4 };
    group.kill(from);
    group.isLost = (note) => note.kind === 'snapshot-chunk';
    expect(await scene.replace(from)).toBeUndefined();
    await group.until(() => scene.row.stores.size === 4);
    await group.start(from);
    await group.pass(1000);
    group.isLost = () => false;
    await group.until(() => scene.row.stores.size === 3);
    expect(scene.voters.sort()).toEqual(IDS);
    await group.closeAll();
  });
});
