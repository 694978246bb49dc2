import { beforeEach, describe, expect, it } from 'vitest';
import type { Connection, ConnectionHandler, Env } from '../../../../src/base/env.js';
import { LOSE_UNSYNCED } from '../../../../src/tools/sim/env/mem-crash.js';
import { SimNet } from '../../../../src/tools/sim/net/sim-net.js';
import { Machine } from '../../../../src/tools/sim/world/machine.js';
import { World } from '../../../../src/tools/sim/world/world.js';

const LINK = { delayUs: 100, jitterUs: 400, bytesPerUs: 100, lossPerMille: 10 };
const PORT = 7000;

/** Records the events at one end of a connection. */
class Ear implements ConnectionHandler {
  readonly heard: string[] = [];
  bytes = '';
  drains = 0;
  constructor(readonly connection: Connection) {}
  onData(bytes: Buffer): void {
    this.bytes += bytes.toString('latin1');
  }
  onDrain(): void {
    this.drains++;
  }
  onEnd(): void {
    this.heard.push('end');
  }
  onClose(reason: Error | undefined): void {
    this.heard.push(reason === undefined ? 'close' : `close: ${reason.message}`);
  }
}

let world: World;
let net: SimNet;
let server: Machine;
let client: Machine;
let serverEnv: Env;
let clientEnv: Env;
let ears: { server: Ear[]; client: Ear[] };

beforeEach(() => {
  world = new World(7);
  net = new SimNet(world, LINK);
  server = new Machine(world, net, 'server', '10.0.0.1');
  client = new Machine(world, net, 'client', '10.0.0.2');
  serverEnv = server.start().env;
  clientEnv = client.start().env;
  ears = { server: [], client: [] };
});

async function listen(): Promise<void> {
  await serverEnv.net?.listen({ host: '10.0.0.1', port: PORT }, undefined, (connection) => {
    const ear = new Ear(connection);
    ears.server.push(ear);
    return ear;
  });
}

/** Connects, and returns an object that holds the outcome as text. */
function dial(timeoutMs = 5000): { result: string } {
  const call = { result: 'pending' };
  clientEnv.net
    ?.dial?.({ host: '10.0.0.1', port: PORT }, undefined, timeoutMs, (connection) => {
      const ear = new Ear(connection);
      ears.client.push(ear);
      return ear;
    })
    .then(
      () => (call.result = 'connected'),
      (error: unknown) => (call.result = (error as Error).message),
    );
  return call;
}

async function connect(): Promise<{ near: Ear; far: Ear }> {
  await listen();
  const call = dial();
  await world.run(5000);
  expect(call.result).toBe('connected');
  return { near: ears.client[0] as Ear, far: ears.server[0] as Ear };
}

describe('SimNet', () => {
  it('carries bytes both ways in order, however they are split', async () => {
    const { near, far } = await connect();
    let sent = '';
    for (let i = 0; i < 300; i++) {
      const text = `${i},`.repeat(1 + (i % 50));
      sent += text;
      near.connection.write(Buffer.from(text));
      if (i % 7 === 0) await world.run(1);
    }
    far.connection.write(Buffer.from('hello'));
    await world.run(60_000);
    expect(far.bytes).toBe(sent);
    expect(near.bytes).toBe('hello');
    expect(near.connection.bufferedBytes).toBe(0);
  });

  it('copies the bytes after the call returns, so the caller must not reuse them earlier', async () => {
    const { near, far } = await connect();
    const bytes = Buffer.from('before');
    near.connection.write(bytes);
    expect(near.connection.bufferedBytes).toBe(6);
    bytes.write('after!');
    await world.run(5000);
    expect(far.bytes).toBe('after!');
  });

  it('signals backpressure if the peer does not read, and signals when there is room again', async () => {
    const { near, far } = await connect();
    far.connection.pause();
    const piece = Buffer.alloc(4 << 20, 'x');
    expect(near.connection.write(piece)).toBe(false);
    await world.run(5000);
    expect(near.connection.bufferedBytes).toBeGreaterThan(0);
    expect(near.drains).toBe(0);
    far.connection.resume();
    await world.run(60_000);
    expect(far.bytes.length).toBe(piece.length);
    expect(near.drains).toBe(1);
  });

  it('ends in both directions, then closes', async () => {
    const { near, far } = await connect();
    near.connection.write(Buffer.from('bye'));
    near.connection.end();
    await world.run(5000);
    expect([far.bytes, far.heard, near.heard]).toEqual(['bye', ['end'], []]);
    far.connection.end();
    await world.run(5000);
    expect([far.heard, near.heard]).toEqual([
      ['end', 'close'],
      ['end', 'close'],
    ]);
  });

  it('refuses a connection to a closed port, and a second listener on an open one', async () => {
    const call = dial();
    await world.run(5000);
    expect(call.result).toMatch(/ECONNREFUSED/);
    await listen();
    await expect(listen()).rejects.toThrow(/EADDRINUSE/);
  });

  it('holds bytes during a partition, even a one-way partition, and delivers them when it heals', async () => {
    const { near, far } = await connect();
    net.link('10.0.0.2', '10.0.0.1').cut();
    near.connection.write(Buffer.from('late'));
    far.connection.write(Buffer.from('prompt'));
    await world.run(60_000);
    expect([far.bytes, near.bytes]).toEqual(['', 'prompt']);
    net.healAll();
    await world.run(5000);
    expect(far.bytes).toBe('late');
  });

  it('times out a connect during a partition, or completes it when the partition heals', async () => {
    await listen();
    net.link('10.0.0.2', '10.0.0.1').cut();
    const impatient = dial(500);
    const patient = dial(20_000);
    await world.run(5000);
    expect([impatient.result, patient.result]).toEqual([expect.stringMatching(/ETIMEDOUT/), 'pending']);
    net.healAll();
    await world.run(20_000);
    expect(patient.result).toBe('connected');
  });

  it('reports a connection that broke before the connect completed', async () => {
    await listen();
    const results = new Set<string>();
    for (let i = 0; i < 30; i++) {
      const before = ears.client.length;
      const call = dial();
      await world.run(5000, () => net.breakConnections(() => true) > 0);
      await world.run(5000);
      expect(call.result === 'connected').toBe(ears.client.length > before);
      results.add(call.result.replace(/.*: /, ''));
    }
    expect([...results].sort()).toEqual(['ECONNRESET', 'connected']);
  });

  it('breaks connections, notifies both ends, and drops the bytes in flight', async () => {
    const { near, far } = await connect();
    near.connection.write(Buffer.from('lost'));
    await Promise.resolve();
    expect(net.breakConnections(() => true)).toBe(1);
    await world.run(5000);
    expect(far.bytes).toBe('');
    for (const ear of [near, far]) expect(ear.heard.join()).toMatch(/^close: .*ECONNRESET/);
  });

  it('notifies the peer of a killed process', async () => {
    const { near } = await connect();
    server.die({ kind: 'kill' });
    await world.run(5000);
    expect(near.heard).toEqual(['end']);
    near.connection.write(Buffer.from('anybody?'));
    await world.run(5000);
    expect(near.heard.join()).toMatch(/end,close: .*ECONNRESET/);
  });

  it('does not report a power loss to the peer until the machine is back', async () => {
    const { near } = await connect();
    server.die({ kind: 'power', policy: LOSE_UNSYNCED });
    near.connection.write(Buffer.from('anybody?'));
    await world.run(60_000);
    expect(near.heard).toEqual([]);
    server.start();
    await world.run(60_000);
    expect(near.heard.join()).toMatch(/^close: .*ECONNRESET/);
  });

  it('a frozen process accepts connections, and answers when it resumes', async () => {
    await listen();
    server.process?.stall(10_000_000);
    const call = dial();
    await world.run(5000);
    expect(call.result).toBe('connected');
    ears.client[0]?.connection.write(Buffer.from('wake up'));
    await world.run(1000);
    expect(ears.server).toEqual([]);
    await world.run(10_000);
    expect(ears.server[0]?.bytes).toBe('wake up');
  });
});
