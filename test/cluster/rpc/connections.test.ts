import { beforeEach, describe, expect, it } from 'vitest';
import type { Connection, Env, Net } from '../../../src/base/env.js';
import type { PeerMessage } from '../../../src/cluster/rpc/messages/peer.js';
import { PeerTransport } from '../../../src/cluster/rpc/net/peer-transport.js';
import { serveRpc } from '../../../src/cluster/rpc/net/server.js';
import { sharedSecretOf } from '../../../src/env/shared-secret.js';
import { MSG_HEARTBEAT, Message } from '../../../src/raft/core/index.js';
import { answerOf, ask, FakeService, PORT, requestOf, RpcWorld, SECRET } from './rpc-world.js';

const [ONE, TWO, THREE, CLIENT] = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.9'] as const;

let rpc: RpcWorld;
let service: FakeService;
let node: Env;
let client: Env;

beforeEach(() => {
  rpc = new RpcWorld(5);
  service = new FakeService();
  node = rpc.env(ONE);
  client = rpc.env(CLIENT);
});

describe('serveRpc', () => {
  it('answers the requests of one connection concurrently and in any order, including large ones', async () => {
    await rpc.serve(node, ONE, service);
    const connection = await rpc.connect(client, ONE);
    expect(connection.caller.node).toMatchObject({ clusterId: 'c-1', storeId: 1 });
    const answers = ['a', 'b', 'c'].map((key, i) => ask(connection, requestOf(key, i * 20_000)));
    await rpc.pass(1000);
    expect(service.requests.map(({ request }) => ({ ...request, trace: undefined }))).toEqual(
      ['a', 'b', 'c'].map((key, i) => requestOf(key, i * 20_000)),
    );
    service.requests[2]?.answer(answerOf(2));
    expect(await rpc.settled(answers[2] as Promise<unknown>)).toEqual(answerOf(2));
    service.requests[0]?.answer(answerOf(0));
    service.requests[1]?.answer(answerOf(1));
    expect(await rpc.settled(Promise.all(answers))).toEqual([0, 1, 2].map((i) => answerOf(i)));
  });

  it('refuses a caller that expects another node or cluster, and says why', async () => {
    const server = await rpc.serve(node, ONE, service);
    const refusals = [
      [{ clusterId: 'c-2' }, /cluster c-1/],
      [{ wantedStoreId: 4 }, /store 1, not 4/],
      [{ storeId: 1 }, /two stores with id 1/],
      [{ secret: SECRET }, /asks for no secret/],
    ] as const;
    for (const [identity, message] of refusals) {
      const refused = rpc.connect(client, ONE, identity);
      await expect(refused).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
      await expect(refused).rejects.toThrow(message);
    }
    await rpc.pass(100);
    expect(server.connections).toEqual({ clients: 0, stores: 0 });
  });

  it('logs a repeatedly refused caller once a minute', async () => {
    const lines: unknown[] = [];
    const log = { write: (...line: unknown[]) => void lines.push(line) };
    await rpc.serve({ ...node, log }, ONE, service);
    const call = (): Promise<unknown> => rpc.connect(client, ONE, { clusterId: 'c-2' }).catch(() => rpc.pass(1000));
    for (let i = 0; i < 10; i++) await call();
    expect(lines).toHaveLength(1);
    await rpc.pass(60_000);
    await call();
    expect(lines).toHaveLength(2);
  });

  it('authenticates both the caller and the node with the shared secret', async () => {
    await rpc.serve(node, ONE, service, { secret: SECRET });
    await expect(rpc.connect(client, ONE)).rejects.toThrow(/asks for a secret/);
    const wrong = rpc.connect(client, ONE, { secret: sharedSecretOf('guessed') });
    await expect(wrong).rejects.toThrow(/another secret/);
    const connection = await rpc.connect(client, ONE, { secret: SECRET });
    service.reply = () => answerOf(3);
    expect(await rpc.settled(ask(connection, requestOf('a')))).toEqual(answerOf(3));
    // A node that repeats the caller's proof does not know the secret.
    const liar = rpc.env(TWO);
    await rpc.settled(liar.net!.listen({ host: TWO, port: PORT }, undefined, echo));
    await expect(rpc.connect(client, TWO, { secret: SECRET })).rejects.toThrow(/secret|greeting/);
  });

  it('closes only the connection that sends invalid data', async () => {
    const server = await rpc.serve(node, ONE, service);
    const good = await rpc.connect(client, ONE);
    const answer = ask(good, requestOf('a'));
    const sent = ['GET / HTTP/1.1\r\n\r\n', '\0\0\0\0\0\0\0\0', 'x'.repeat(100_000), '*1\r\n'];
    for (const text of sent) {
      const events: string[] = [];
      await rpc.settled(
        client.net!.dial!({ host: ONE, port: PORT }, undefined, 1000, (connection) => {
          connection.write(Buffer.from(text));
          return {
            onData: () => events.push('data'),
            onDrain: () => undefined,
            onEnd: () => connection.end(),
            onClose: () => events.push('closed'),
          };
        }),
      );
      await rpc.pass(10_000);
      expect(events).toEqual(['closed']);
    }
    expect(server.connections.clients).toBe(1);
    service.requests[0]?.answer(answerOf(0));
    expect(await rpc.settled(answer)).toEqual(answerOf(0));
  });

  it('answers "busy" beyond its limits, without executing the request', async () => {
    await rpc.serve(node, ONE, service, {
      connectionsMax: 2,
      requestsMax: 3,
      requestBytesMax: 10_000,
    });
    const connection = await rpc.connect(client, ONE);
    const answers = [1, 2, 3, 4].map((i) => ask(connection, requestOf(`${i}`)));
    const busy = { outcome: 'none', failure: { code: 'NOKV_BUSY', isRetryable: true } };
    expect(await rpc.settled(answers[3]!)).toMatchObject(busy);
    for (const { answer } of service.requests) answer(answerOf(0));
    await rpc.settled(Promise.all(answers));
    expect(await rpc.settled(ask(connection, requestOf('x', 10_001)))).toMatchObject(busy);
    const again = ask(connection, requestOf('x', 9_000));
    await rpc.pass(100);
    service.requests.at(-1)?.answer(answerOf(0));
    expect(await rpc.settled(again)).toEqual(answerOf(0));
    await rpc.connect(client, ONE);
    await expect(rpc.connect(client, ONE)).rejects.toMatchObject({ code: 'NOKV_BUSY' });
  });

  it('notifies the service when the caller has stopped waiting', async () => {
    await rpc.serve(node, ONE, service);
    const connection = await rpc.connect(client, ONE);
    const asker = {
      request: () => requestOf('a'),
      onResponse: () => expect.unreachable(),
      onConnectionLost: () => expect.unreachable(),
    };
    const id = connection.send(asker);
    const other = ask(connection, requestOf('b')).catch((error: unknown) => String(error));
    await rpc.pass(100);
    const gone = (): (boolean | undefined)[] => service.requests.map(({ isGone }) => isGone());
    expect(gone()).toEqual([false, false]);
    connection.cancel(id);
    await rpc.pass(100);
    expect(gone()).toEqual([true, false]);
    service.requests[0]?.answer(answerOf(0));
    await rpc.pass(100);
    connection.caller.close();
    await rpc.pass(100);
    expect(gone()).toEqual([true, true]);
    expect(await other).toMatch(/ECONNRESET/);
  });

  it('listens on a public address only with authentication, or if explicitly allowed', async () => {
    const identity = { clusterId: 'c-1', storeId: 1 };
    const at = (host: string) => ({ host, port: PORT });
    for (const host of [ONE, '0.0.0.0', '::']) {
      const refused = serveRpc(node, at(host), identity, service);
      await expect(refused).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    }
    for (const options of [{ secret: SECRET }, { allowEverybody: true }]) {
      const server = await serveRpc(node, at(ONE), { ...identity, ...options }, service);
      await server.close();
    }
    const near = await serveRpc(node, at('127.0.0.1'), identity, service);
    expect(near.port).toBe(PORT);
  });
});

describe('ClientConnection', () => {
  it('reports a timeout, and not a reset, if a frozen node never answers the handshake', async () => {
    const ignore = (): void => undefined;
    const deaf = { onData: ignore, onDrain: ignore, onEnd: ignore, onClose: ignore };
    await rpc.settled((node.net as Net).listen({ host: ONE, port: PORT }, undefined, () => deaf));
    await expect(rpc.connect(client, ONE)).rejects.toMatchObject({ errno: 'ETIMEDOUT' });
  });

  it('notices a node that is cut off, or has lost its power, within seconds', async () => {
    await rpc.serve(node, ONE, service);
    const reasons: string[] = [];
    const connection = await rpc.connect(client, ONE, {}, (_, reason) => {
      reasons.push(reason.message);
    });
    const answer = ask(connection, requestOf('a'));
    await rpc.pass(20_000);
    expect(reasons).toEqual([]);
    rpc.net.link(CLIENT, ONE).cut();
    const startUs = rpc.world.nowUs;
    await expect(rpc.settled(answer)).rejects.toThrow(/ETIMEDOUT/);
    expect(rpc.world.nowUs - startUs).toBeLessThan(6e6);
    expect(reasons).toHaveLength(1);
  });

  it("tracks the node's clock, and never overestimates its time", async () => {
    await rpc.serve(node, ONE, service);
    const connection = await rpc.connect(client, ONE);
    for (let i = 0; i < 10; i++) {
      await rpc.pass(5_000);
      const [now, truth] = [client.clock.monotonicMs(), node.clock.monotonicMs()];
      const heard = connection.caller.nodeClockAt(now);
      expect(heard).toBeLessThanOrEqual(truth);
      expect(heard).toBeGreaterThan(truth - 50);
      expect(connection.caller.nodeClockAt(now - 60_000)).toBeLessThanOrEqual(truth - 60_000);
    }
  });
});

describe('PeerTransport', () => {
  const heartbeat = (term: number): PeerMessage => {
    const message = new Message(MSG_HEARTBEAT, 22);
    [message.from, message.term] = [11, term];
    return {
      kind: 'raft',
      envelope: { regionId: 1, epochVersion: 1, confVersion: 1, message },
    };
  };
  const terms = (of: FakeService): number[] =>
    of.notes.flatMap(({ notes }) => notes.map((note) => (note.kind === 'raft' ? note.envelope.message.term : 0)));
  const stores = [ONE, TWO, THREE].map((host, i) => ({
    storeId: i + 1,
    address: `${host}:${PORT}`,
  }));
  const identity = { clusterId: 'c-1', storeId: 1, tls: undefined, secret: SECRET };

  it('delivers peer messages to the right store, and batches those of one turn', async () => {
    const [two, three] = [new FakeService(), new FakeService()];
    await rpc.serve(rpc.env(TWO), TWO, two, { storeId: 2, secret: SECRET });
    await rpc.serve(rpc.env(THREE), THREE, three, { storeId: 3, secret: SECRET });
    const transport = new PeerTransport(node, { ...identity, stores });
    transport.send(2, heartbeat(1));
    await rpc.pass(500);
    expect([1, 2, 3].map((id) => transport.isConnected(id))).toEqual([false, true, true]);
    for (let term = 2; term < 50; term++) transport.send(2, heartbeat(term));
    transport.send(3, heartbeat(99));
    await rpc.pass(500);
    expect(two.notes.length).toBeLessThanOrEqual(2);
    expect(two.notes[0]?.from).toBe(1);
    expect(terms(two)).toEqual(Array.from({ length: 48 }, (_, i) => i + 2));
    expect(terms(three)).toEqual([99]);
    transport.close();
    await rpc.pass(5000);
    expect(transport.isConnected(2)).toBe(false);
  });

  it('reconnects soon after a store or its link recovers, and delays no other store meanwhile', async () => {
    const [two, three] = [new FakeService(), new FakeService()];
    const machine = rpc.env(TWO);
    await rpc.serve(machine, TWO, two, { storeId: 2, secret: SECRET });
    await rpc.serve(rpc.env(THREE), THREE, three, { storeId: 3, secret: SECRET });
    const transport = new PeerTransport(node, { ...identity, stores });
    await rpc.pass(500);
    const link = rpc.net.link(ONE, TWO);
    for (let round = 1; round <= 5; round++) {
      link.cut();
      for (let i = 0; i < 200; i++) {
        transport.send(2, heartbeat(round));
        transport.send(3, heartbeat(round * 1000 + i));
        await rpc.pass(100);
        expect(terms(three).at(-1)).toBe(round * 1000 + i);
      }
      link.heal();
      await rpc.pass(3000);
      expect(transport.isConnected(2)).toBe(true);
      transport.send(2, heartbeat(round * 100));
      await rpc.pass(500);
      expect(terms(two).at(-1)).toBe(round * 100);
    }
  });

  it('announces its address, follows a store that has moved, and keeps a working address', async () => {
    const two = new FakeService();
    const server = await rpc.serve(rpc.env(TWO), TWO, two, { storeId: 2, secret: SECRET });
    const transport = new PeerTransport(node, { ...identity, stores });
    await rpc.pass(500);
    expect(two.callers).toEqual([[1, `${ONE}:${PORT}`]]);
    transport.setAddress(2, `${THREE}:${PORT}`);
    await rpc.pass(5000);
    expect(transport.isConnected(2)).toBe(true);
    await rpc.settled(server.close());
    await rpc.serve(rpc.env(THREE), THREE, two, { storeId: 2, secret: SECRET });
    await rpc.pass(5000);
    expect(transport.isConnected(2)).toBe(true);
    transport.close();
    const everywhere = [{ storeId: 1, address: `0.0.0.0:${PORT}` }];
    const other = new PeerTransport(node, { ...identity, stores: everywhere });
    other.setAddress(2, `${THREE}:${PORT}`);
    await rpc.pass(500);
    expect(two.callers.at(-1)).toEqual([1, '']);
  });

  it('sends nothing to a store with an unexpected id', async () => {
    await rpc.serve(rpc.env(TWO), TWO, service, { storeId: 3, secret: SECRET });
    const transport = new PeerTransport(node, { ...identity, stores: stores.slice(0, 2) });
    await rpc.pass(5000);
    expect(transport.isConnected(2)).toBe(false);
  });
});

/** Returns a handler that echoes its input. */
function echo(connection: Connection) {
  return {
    onData: (bytes: Buffer) => void connection.write(Buffer.from(bytes)),
    onDrain: () => undefined,
    onEnd: () => connection.end(),
    onClose: () => undefined,
  };
}
