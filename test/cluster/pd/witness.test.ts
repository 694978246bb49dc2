/** A distant client confirms PD's leader through a witness. The tests change the responses of real members. */

import { afterEach, describe, expect, it, vi } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { PdConnection } from '../../../src/cluster/pd/link/pd-connection.js';
import type { PdLink } from '../../../src/cluster/pd/link/pd-link.js';
import { OwnRegion } from '../../../src/cluster/pd/own-region.js';
import { PdService } from '../../../src/cluster/pd/pd-service.js';
import type { OpenedStore } from '../../../src/cluster/raftstore/open-store.js';
import type { Request, Result, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import type { TermResult } from '../../../src/cluster/rpc/messages/pd.js';
import { ClientConnection } from '../../../src/cluster/rpc/net/client-connection.js';
import { PD_REGION } from '../../../src/cluster/rpc/pd-region.js';
import { PdWorld } from './pd-world.js';

const DELAY_US = 5000;

afterEach(() => void vi.restoreAllMocks());

interface Bench {
  readonly pd: PdWorld;
  readonly client: PdLink;
  /** The kinds of the results with which the members have answered requests for timestamps and terms. */
  readonly results: Result['kind'][];
  /** Changes or withholds the report of every witness. */
  tamper: (report: TermResult) => TermResult | Promise<TermResult>;
}

/** Starts PD and a client that knows the leader and its distance. */
async function start(version = 5, delayUs = DELAY_US, pdSize = 3): Promise<Bench> {
  const pd = new PdWorld(1, pdSize);
  await pd.start();
  await pd.setVersion(version);
  await pd.until(() => pd.pdLeader() !== undefined);
  pd.setDistance(1, delayUs);
  const client = pd.client(undefined, 3000);
  client.discoverMembers({ load: () => [], save: () => undefined });
  for (let i = 0; i < 3; i++) await pd.settled(client.ids(1).catch(() => 0));
  await pd.settled(pd.ask(client));
  await pd.pass(20);
  const bench: Bench = { pd, client, results: [], tamper: (report) => report };
  const { handle } = PdService.prototype;
  vi.spyOn(PdService.prototype, 'handle').mockImplementation(async function (this: PdService, ...args) {
    const response: RpcResponse = await handle.apply(this, args);
    const { result } = response;
    if (result !== undefined && result.kind !== 'status') bench.results.push(result.kind);
    return result?.kind === 'term' ? { ...response, result: await bench.tamper(result) } : response;
  });
  return bench;
}

/** Gets one timestamp, and returns the sorted kinds of the results that it took. */
async function resultsOfOne({ pd, client, results }: Bench): Promise<string[]> {
  expect(await pd.settled(pd.ask(client))).toBeGreaterThan(0);
  expect(pd.judge.problem).toBe('');
  return results.splice(0).sort();
}

const WITNESSED = ['term', 'unconfirmed'];
const REPEATED = ['numbers', 'term', 'unconfirmed'];
const CONFIRMED = ['numbers'];

describe('a client of PD', () => {
  it('gets a timestamp without a ReadIndex of the leader', async () => {
    const bench = await start();
    const confirm = vi.spyOn(OwnRegion.prototype, 'confirm');
    expect(await resultsOfOne(bench)).toEqual(WITNESSED);
    expect(confirm).not.toHaveBeenCalled();
  });

  it.each([
    ['below cluster version 5', 4, DELAY_US, 3],
    ['if the leader is near', 5, 100, 3],
    ['if PD has five members', 5, DELAY_US, 5],
  ])('asks no witness %s', async (_name, version, delayUs, pdSize) => {
    expect(await resultsOfOne(await start(version, delayUs, pdSize))).toEqual(CONFIRMED);
  });

  it.each<[string, Bench['tamper']]>([
    ['a later term', (report) => ({ ...report, term: report.term + 1 })],
    ['an earlier term', (report) => ({ ...report, term: report.term - 1 })],
    ['the same term as a peer of another PD', (report) => ({ ...report, peerId: report.peerId + 1 })],
    ['nothing', () => new Promise(() => undefined)],
  ])('lets the leader ask a quorum if the witness reports %s', async (_name, tamper) => {
    const bench = await start();
    bench.tamper = tamper;
    expect(await resultsOfOne(bench)).toEqual(REPEATED);
  });

  it('avoids silent witnesses for longer and longer, and returns to them', async () => {
    const bench = await start();
    bench.tamper = () => new Promise(() => undefined);
    const questionsIn = async (ms: number): Promise<number> => {
      let questions = 0;
      for (const endMs = bench.pd.nowMs + ms; bench.pd.nowMs < endMs; await bench.pd.pass(50)) {
        if ((await resultsOfOne(bench)).includes('term')) questions++;
      }
      return questions;
    };
    // Each of the two witnesses is asked at the start, and after pauses of 0.2, 0.4 and 0.8 seconds.
    expect(await questionsIn(2500)).toBe(8);
    bench.tamper = (report) => report;
    await bench.pd.pass(2000);
    expect(await resultsOfOne(bench)).toEqual(WITNESSED);
  });

  it('does not take a distant leader for silent because its witness is', async () => {
    const bench = await start(5, 20_000);
    bench.tamper = () => new Promise(() => undefined);
    const markIfSilent = vi.spyOn(PdConnection.prototype, 'markIfSilent');
    expect(await resultsOfOne(bench)).toEqual(REPEATED);
    expect(markIfSilent.mock.results.map(({ value }) => value as boolean)).toEqual([false]);
  });

  it('keeps a caller out of a request whose witness has been asked, although the request has not left', async () => {
    const { pd, client } = await start();
    const { send } = ClientConnection.prototype;
    let release: (() => void) | undefined;
    vi.spyOn(ClientConnection.prototype, 'send').mockImplementation(function (this: ClientConnection, pending) {
      if (release !== undefined || !('waiters' in pending)) return send.call(this, pending);
      release = () => void send.call(this, pending);
      return 0;
    });
    const early = client.timestamps(1, 0);
    await pd.pass(20);
    // This caller gets a request of its own, and so need not wait for the held one.
    const late = await pd.settled(client.timestamps(1, 0));
    release!();
    expect(await pd.settled(early)).toBeGreaterThan(late);
  });
});

it('a question for the term does not count as contact with the stores', async () => {
  const { pd } = await start();
  const { service, regions } = pd.members.get(pd.pdLeader()!)!;
  const envelope = { leftMs: 1000, regionId: 0, rangeVersion: 0, term: 0, requestId: undefined };
  const isCutOffAfter = async (call: Request['call']): Promise<boolean> => {
    await pd.settled(service.handle({ ...envelope, call }, () => false));
    return regions.fitness.isCutOff();
  };
  await pd.pass(3000);
  expect(await isCutOffAfter({ kind: 'term' })).toBe(true);
  expect(await isCutOffAfter({ kind: 'timestamp', count: 1, above: 0, oldest: 0 })).toBe(false);
});

describe('a member of PD', () => {
  /** Peer 11 on store 1, in term 7. The peers 12 to 14 are on the stores 2 to 4. */
  function memberWith(state: object, confState: object = {}): OwnRegion {
    const region = {
      state: 'live',
      peerId: 11,
      stores: new Map([1, 2, 3, 4].map((storeId) => [10 + storeId, storeId])),
      confState: { voters: [11, 12, 13], votersOutgoing: [], ...confState },
    };
    const peer = { regionId: PD_REGION, region, term: 7, leader: 12, problem: '', corruption: '', ...state };
    const env = { random: { u32: () => 1 } } as unknown as Env;
    return new OwnRegion(env, { db: {}, store: { peers: [peer] } } as unknown as OpenedStore);
  }
  const LEADER = { isLeader: true, leadsWithWholeLog: true, leader: 11 };

  it('reports its term while it is an intact voter that follows a leader', () => {
    expect(memberWith({}).witnessReport()).toEqual({ kind: 'term', term: 7, peerId: 11 });
  });

  it.each([
    ['leads', LEADER, {}],
    ['knows no leader', { leader: 0 }, {}],
    ['has failed', { problem: 'failed' }, {}],
    ['is corrupt', { corruption: 'a table' }, {}],
    ['is a learner', {}, { voters: [12, 13] }],
  ])('reports no term if it %s', (_name, state, confState) => {
    expect(memberWith(state, confState).witnessReport()).toEqual({ kind: 'term', term: 0, peerId: 0 });
  });

  it('forms a quorum with another of two or three voters while it leads', () => {
    expect([2, 3].map((storeId) => memberWith(LEADER).quorumPartner(7, storeId))).toEqual([12, 13]);
    expect(memberWith(LEADER, { voters: [11, 12] }).quorumPartner(7, 2)).toBe(12);
  });

  it.each([
    ['with itself', LEADER, {}, 1],
    ['with a learner', LEADER, {}, 4],
    ['with an unknown store', LEADER, {}, 5],
    ['with one of four voters', LEADER, { voters: [11, 12, 13, 14] }, 2],
    ['in a joint configuration', LEADER, { votersOutgoing: [11, 13, 14] }, 2],
    ['after its own removal', LEADER, { voters: [12, 13, 14] }, 2],
    ['in a later term', { ...LEADER, term: 8 }, {}, 2],
    ['as a follower', {}, {}, 2],
  ])('forms no quorum %s', (_name, state, confState, storeId) => {
    expect(memberWith(state, confState).quorumPartner(7, storeId)).toBe(0);
  });
});
