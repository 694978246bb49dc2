/**
 * The handshake of the owner's named pipe, on a simulated disk and network. A stranger may read the workdir, but not
 * write it.
 */

import { describe, expect, it } from 'vitest';
import type { Connection, ConnectionHandler } from '../../../src/base/env.js';
import { IoError } from '../../../src/base/errors.js';
import { OwnerPipe, type PipeEnv } from '../../../src/env/members/owner-pipe.js';
import { KeyPair, newNonce } from '../../../src/env/members/pipe-keys.js';
import { SealedConnection } from '../../../src/env/members/sealed-connection.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { End } from './local-machine.js';

type Accept = (connection: Connection) => ConnectionHandler;

const ignore = (): void => undefined;

/** Records what its connections deliver. */
class User {
  readonly connections: Connection[] = [];
  text = '';
  isClosed = false;
  readonly open: Accept = (connection) => {
    this.connections.push(connection);
    return {
      onData: (bytes) => void (this.text += Buffer.from(bytes).toString('latin1')),
      onDrain: ignore,
      onEnd: ignore,
      onClose: () => void (this.isClosed = true),
    };
  };

  send(text: string): void {
    this.connections[0]!.write(Buffer.from(text, 'latin1'));
  }
}

async function start() {
  const { fs, clock, random } = createDbEnv(1);
  fs.makeDirectory('/db');
  const pipes = new Map<string, Accept>();
  /** `relay` maps each frame of a member to the bytes that reach the owner. */
  const wire = { relay: (frame: Uint8Array): Uint8Array[] => [frame], sent: [] as Uint8Array[] };
  const connect = (path: string, open: Accept): void => {
    const accept = pipes.get(path);
    if (accept === undefined) throw new IoError({ op: 'connect', path, errno: 'ENOENT' });
    const [near, far] = [new End(), new End()];
    [near.other, far.other] = [far, near];
    const write = near.write.bind(near);
    near.write = (frame) => wire.sent.push(frame) > 0 && wire.relay(frame).every(write);
    far.handler = accept(far);
    near.handler = open(near);
  };
  const net: PipeEnv['net'] = {
    listen: async (address, _tls, accept) => {
      const { path } = address as { path: string };
      pipes.set(path, accept);
      return { address: path, port: 0, close: async () => void pipes.delete(path) };
    },
    dial: async (address, _tls, _ms, open) => connect((address as { path: string }).path, open),
  };
  const env: PipeEnv = {
    fs,
    clock,
    random,
    net,
    pid: 1,
    pathOf: String,
    processExists: () => true,
  };
  const pipe = new OwnerPipe(env, '/db');
  const [owner, member] = [new User(), new User()];
  const listener = await pipe.listen(owner.open);
  const quiet = async (): Promise<void> => {
    for (let turns = 0; turns < 10; turns++) await new Promise(setImmediate);
  };
  const path = pipe.paths()[0]!;
  return { env, fs, clock, pipes, wire, connect, pipe, path, owner, member, listener, quiet };
}

const RESET = { errno: 'ECONNRESET' };

describe('the pipe of the owner', () => {
  it('carries bytes both ways, hides them from a relay, and leaves no file', async () => {
    const { fs, wire, pipe, owner, member, listener, quiet } = await start();
    wire.relay = (frame) => [frame.subarray(0, 3), frame.subarray(3, -1), frame.subarray(-1)];
    await pipe.dial(member.open);
    const request = 'private'.repeat(30_000);
    member.send(request);
    await quiet();
    owner.send('reply');
    await quiet();
    expect([owner.text, member.text]).toEqual([request, 'reply']);
    expect(Buffer.concat(wire.sent).includes('private')).toBe(false);
    await listener.close();
    expect(fs.list('/db')).toEqual([]);
  });

  it('refuses a member that can write only a copy of the workdir', async () => {
    const { env, fs, owner, member } = await start();
    const copy = new OwnerPipe({ ...env, fs: fs.killClone() }, '/db');
    await expect(copy.dial(member.open)).rejects.toMatchObject(RESET);
    expect([owner.connections, member.connections]).toEqual([[], []]);
  });

  it("refuses a repeated handshake, although the member's file is still there", async () => {
    const { fs, wire, connect, pipe, path, owner, member, quiet } = await start();
    fs.remove = ignore;
    await pipe.dial(member.open);
    member.send('once');
    const stranger = new User();
    connect(path, stranger.open);
    stranger.send(Buffer.concat(wire.sent).toString('latin1'));
    await quiet();
    expect([owner.connections.length, owner.text, stranger.isClosed]).toEqual([1, 'once', true]);
  });

  it.each<[string, (frame: Uint8Array) => Uint8Array[], string]>([
    ['changes', (frame) => [frame.map((byte, at) => (at === 8 ? byte ^ 1 : byte))], ''],
    ['repeats', (frame) => [frame, frame], 'a'],
    ['drops', () => [], ''],
  ])('closes if a relay %s a record', async (_name, relay, delivered) => {
    const { wire, pipe, owner, member, quiet } = await start();
    await pipe.dial(member.open);
    wire.relay = relay;
    member.send('a');
    wire.relay = (frame) => [frame];
    member.send('b');
    await quiet();
    expect([owner.text, owner.isClosed, member.isClosed]).toEqual([delivered, true, true]);
  });

  it('closes a connection that sends garbage or nothing', async () => {
    const { clock, connect, path, owner, quiet } = await start();
    const [noisy, silent] = [new User(), new User()];
    for (const { open } of [noisy, silent]) connect(path, open);
    noisy.send('GET / HTTP/1.1\r\n\r\n');
    await quiet();
    expect([noisy.isClosed, silent.isClosed]).toEqual([true, false]);
    clock.advance(60_000);
    await quiet();
    expect([silent.isClosed, owner.connections]).toEqual([true, []]);
  });

  it('completes no handshake after it has closed', async () => {
    const { pipe, owner, member, listener } = await start();
    const dialed = pipe.dial(member.open);
    await listener.close();
    await expect(dialed).rejects.toMatchObject(RESET);
    expect(owner.connections).toEqual([]);
  });

  it('is found beside the file of a dead owner that cannot be removed', async () => {
    const { fs, pipes, pipe, owner, member } = await start();
    fs.remove = (path) => {
      throw new IoError({ op: 'remove', path, errno: 'EPERM' });
    };
    for (let owners = 2; owners < 6; owners++) {
      pipes.clear();
      await pipe.listen(owner.open);
      expect(pipe.paths()).toHaveLength(owners);
      await pipe.dial(member.open);
    }
  });
});

describe("a stranger with the name of a dead owner's pipe", () => {
  it('cannot answer with a key of its own', async () => {
    const { env, pipes, pipe, path, member } = await start();
    const [own, greeting] = [new KeyPair(env.random, 'owner'), newNonce(env.random)];
    Object.assign(own, { publicKey: path.slice('nokv-'.length) });
    const keysFor = (key: Uint8Array) => own.agree(Buffer.from(key).toString('hex'), greeting);
    const handshake = { greeting, keysFor, open: new User().open, onFailure: ignore };
    pipes.set(path, (raw) => new SealedConnection(raw, handshake));
    await expect(pipe.dial(member.open)).rejects.toMatchObject(RESET);
    expect(member.connections).toEqual([]);
  });

  it("cannot answer with the member's own bytes", async () => {
    const { pipes, pipe, path, member } = await start();
    pipes.set(path, (raw) => ({
      ...new User().open(raw),
      onData: (bytes) => void raw.write(bytes),
    }));
    await expect(pipe.dial(member.open)).rejects.toMatchObject(RESET);
  });

  it('cannot hold a member by silence', async () => {
    const { clock, pipes, pipe, path, member } = await start();
    pipes.set(path, new User().open);
    const dialed = pipe.dial(member.open);
    clock.advance(2000);
    await expect(dialed).rejects.toMatchObject({ errno: 'ETIMEDOUT' });
  });

  it('gets no connection once the process of that owner is known to have ended', async () => {
    const { env, wire, member } = await start();
    const pipe = new OwnerPipe({ ...env, processExists: () => false }, '/db');
    await expect(pipe.dial(member.open)).rejects.toMatchObject({ errno: 'ENOENT' });
    expect(wire.sent).toEqual([]);
  });
});
