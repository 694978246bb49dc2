/** Connections between releases: the previous one is served in its own protocol, and older ones are refused. */

import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { Connection, ConnectionHandler } from '../../../src/base/env.js';
import { NokvError } from '../../../src/base/errors.js';
import { type Remote, UPGRADE_HINT } from '../../../src/cluster/rpc/messages/cluster-record.js';
import type * as Handshake from '../../../src/cluster/rpc/net/handshake.js';
import { refusalFrame } from '../../../src/cluster/rpc/net/handshake.js';
import { PeerTransport } from '../../../src/cluster/rpc/net/peer-transport.js';
import { serveRpc } from '../../../src/cluster/rpc/net/server.js';
import { planRecovery } from '../../../src/library/client/admin/recover/plan.js';
import { SimulatedCluster } from '../../support/simulated-cluster.js';
import { requestFor } from './request-for.js';
import { answerOf, ask, FakeService, PORT, RpcWorld, SECRET } from './rpc-world.js';
import { CALLS, PEER_MESSAGES, RECORDS, RESULTS } from './trailer-samples.js';

/** Replaces the versions that callers announce. */
const announced = vi.hoisted(() => ({ versions: {} }));

vi.mock('../../../src/cluster/rpc/net/handshake.js', async (original) => {
  const handshake = await original<typeof Handshake>();
  const readHello: typeof handshake.readHello = (fields) => ({ ...handshake.readHello(fields), ...announced.versions });
  return { ...handshake, readHello };
});

beforeEach(() => {
  announced.versions = {};
});

const [NODE, CALLER] = ['10.0.0.1', '10.0.0.9'];
const UPGRADE_STEP: unknown = expect.stringMatching(/^Upgrade all nodes, .* to 0\.10\.0 before/);

it.each([8, 9])('a connection of protocol %i carries all trailers', async (versionMax) => {
  announced.versions = { versionMin: 1, versionMax };
  const rpc = new RpcWorld(1);
  const seen: Remote[] = [];
  const records = { record: RECORDS[1]!, observe: (remote: Remote) => void seen.push(remote) };
  const service = Object.assign(new FakeService(), { records });
  await rpc.serve(rpc.env(NODE), NODE, service, { secret: SECRET });
  const env = rpc.env(CALLER);
  const connection = await rpc.connect(env, NODE, { secret: SECRET });
  expect(connection.caller.node).toMatchObject({ version: versionMax, record: records.record });
  for (const [i, result] of RESULTS.entries()) {
    const call = CALLS[i]!;
    const response = ask(connection, requestFor(call));
    await rpc.until(() => service.requests.length > i);
    const received = service.requests[i]!.request.call;
    // The regions of a report stay encoded.
    expect(
      received.kind === 'report' ? { ...received, status: { ...received.status, regions: [] } } : received,
    ).toEqual(call);
    service.requests[i]!.answer({ ...answerOf(0), result });
    expect((await rpc.settled(response)).result).toEqual(result);
  }

  const stores = [{ storeId: 1, address: `${NODE}:${PORT}` }];
  const identity = { clusterId: 'c-1', storeId: 2, tls: undefined, secret: SECRET };
  const transport = new PeerTransport(env, { ...identity, stores, records: Promise.resolve(records) });
  await rpc.until(() => transport.isConnected(1));
  for (const message of PEER_MESSAGES) transport.send(1, message);
  await rpc.until(() => service.notes.length > 0);
  expect(service.notes[0]?.notes).toEqual(PEER_MESSAGES);
  expect(seen).toContainEqual({ storeId: 2, protocol: versionMax, record: records.record });
});

describe('a node', () => {
  it.each([0, 2])('refuses an older caller with store id %i, and names the upgrade step', async (storeId) => {
    announced.versions = { versionMin: 1, versionMax: 7 };
    const rpc = new RpcWorld(1);
    const server = await rpc.serve(rpc.env(NODE), NODE, new FakeService());
    await expect(rpc.connect(rpc.env(CALLER), NODE, { storeId })).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
      message: 'Cannot connect: protocol versions 8 to 9 only, so the caller needs nokv 0.10.0',
      hint: UPGRADE_STEP,
    });
    expect(server.connections).toEqual({ clients: 0, stores: 0 });
  });

  it('refuses a caller that is too new', async () => {
    announced.versions = { versionMin: 10, versionMax: 11 };
    const rpc = new RpcWorld(1);
    await rpc.serve(rpc.env(NODE), NODE, new FakeService());
    await expect(rpc.connect(rpc.env(CALLER), NODE)).rejects.toMatchObject({
      message: 'Cannot connect: protocol versions 8 to 9 only',
      hint: 'Use the nokv of the nodes',
    });
  });
});

describe('beside a node of 0.9.0', () => {
  const TOO_OLD = {
    code: 'NOKV_REFUSED',
    message: expect.stringContaining('the node speaks protocol version 7, so it needs nokv 0.10.0') as string,
    hint: UPGRADE_STEP,
  };

  /** Answers a hello as that release does. */
  function refuse(connection: Connection): ConnectionHandler {
    const hint = 'Use the nokv of the nodes';
    const refusal = new NokvError('NOKV_REFUSED', 'Cannot connect: protocol versions 1 to 7 only', { hint });
    const onData = (): void => void connection.write(refusalFrame(refusal));
    return { onData, onDrain: () => undefined, onEnd: () => connection.end(), onClose: () => undefined };
  }

  /** Returns a cluster whose store 3 runs that release. */
  async function mixedCluster(): Promise<SimulatedCluster> {
    const world = await new SimulatedCluster({ stores: [1, 2, 3] }).start();
    await world.settled((await world.connect()).put('a', '1'));
    world.kill(3);
    const host = world.host(3);
    await world.settled(world.machineAt(host).start().env.net!.listen({ host, port: PORT }, undefined, refuse));
    return world;
  }

  it('a client and a command name the upgrade step', async () => {
    const world = await mixedCluster();
    const addresses = [world.address(3)];
    await expect(world.connect({ timeoutMs: 3000 }, addresses)).rejects.toMatchObject(TOO_OLD);
    await expect(world.settled(world.admin({}, addresses).statuses())).rejects.toMatchObject(TOO_OLD);
  });

  it('a recovery does not take that store for lost', async () => {
    const world = await mixedCluster();
    world.kill(2);
    const planning = planRecovery(world.clientEnv(), [2, 3], { addresses: [world.address(1)] });
    await expect(world.settled(planning)).rejects.toMatchObject(TOO_OLD);
  });
});

it('a recovery does not take a running store of an outdated cluster version for lost', async () => {
  const world = await new SimulatedCluster({ stores: [1, 2, 3] }).start();
  await world.settled((await world.connect()).put('a', '1'));
  const { cluster, store } = world.nodes.get(1)!;
  world.kill(2);
  world.kill(3);
  // Store 3 runs 0.10.0, and has not learned of the upgrade because it cannot reach store 1.
  const records = { record: { ...cluster.record, version: 3 }, observe: () => undefined };
  const service = Object.assign(new FakeService(), { clusterId: store.clusterId, records });
  const [host, options] = [world.host(3), { storeId: 3, allowEverybody: true }];
  await world.settled(serveRpc(world.machineAt(host).start().env, { host, port: PORT }, options, service));
  const planning = planRecovery(world.clientEnv(), [2, 3], { addresses: [world.address(1)] });
  await expect(world.settled(planning)).rejects.toMatchObject({ code: 'NOKV_REFUSED', hint: UPGRADE_HINT });
});
