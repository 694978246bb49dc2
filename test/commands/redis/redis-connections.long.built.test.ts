/** Tests how `nokv redis` and the operating system treat the sockets of clients that read late. */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { RedisProcess, TLS_CERT, TLS_KEY } from '../support/redis-process.js';

/** A connected socket that reads nothing before it is resumed. */
async function quietSocket(port: number): Promise<Socket> {
  const socket = connect(port, '127.0.0.1');
  onTestFinished(() => {
    socket.destroy();
  });
  socket.pause();
  await once(socket, 'connect');
  return socket;
}

describe('a client that sends everything before it reads', () => {
  it('has all its replies, in order', async () => {
    const server = await RedisProcess.start(temporaryDirectory());
    const socket = await quietSocket(server.port);
    const count = 200_000;
    const word = 'x'.repeat(100);
    // Above what the system holds in the buffers of both ends.
    const requests = Buffer.from(`*2\r\n$4\r\nECHO\r\n$100\r\n${word}\r\n`.repeat(count));
    await new Promise<void>((resolve) => socket.write(requests, () => resolve()));
    let length = 0;
    const reply = Buffer.from(`$100\r\n${word}\r\n`);
    socket.on('data', (bytes: Buffer) => (length += bytes.length));
    socket.resume();
    while (length < count * reply.length) await once(socket, 'data');
    expect(length).toBe(count * reply.length);
  });
});

describe('nokv redis', () => {
  it('keeps running when the terminal that started it is closed', async () => {
    const server = await RedisProcess.start(temporaryDirectory());
    server.signal('SIGHUP');
    for (let i = 0; i < 20; i++) {
      const socket = await quietSocket(server.port);
      socket.resume();
      socket.write('PING\r\n');
      expect(String((await once(socket, 'data'))[0])).toBe('+PONG\r\n');
    }
    server.signal('SIGTERM');
    expect(await server.ended()).toMatchObject({ status: 0 });
  });

  it('keeps descriptors for the database when there are more clients than it may have', async () => {
    const server = await RedisProcess.start(temporaryDirectory(), [], {}, 200);
    const sockets: Socket[] = [];
    for (let i = 0; i < 300; i++) sockets.push(await quietSocket(server.port));
    const [first] = sockets as [Socket];
    first.resume();
    const ask = async (line: string): Promise<string> => {
      first.write(`${line}\r\n`);
      return String((await once(first, 'data'))[0]);
    };
    expect(await ask('CONFIG GET maxclients')).toContain('\r\n100\r\n');
    for (let i = 0; i < 40; i++) expect(await ask(`SET k${i} ${'v'.repeat(60_000)}`)).toBe('+OK\r\n');
    expect(await ask('SAVE')).toBe('+OK\r\n');
    expect(await ask('DBSIZE')).toBe(':40\r\n');
  });

  it('is not blocked by clients that begin TLS and say nothing', async () => {
    const args = ['--tls-port', '0', '--tls-cert', TLS_CERT, '--tls-key', TLS_KEY];
    const server = await RedisProcess.start(temporaryDirectory(), args, {}, 200);
    for (let i = 0; i < 300; i++) await quietSocket(server.ready.tls_port);
    const socket = await quietSocket(server.port);
    socket.resume();
    for (let i = 0; i < 20; i++) {
      socket.write(`SET k${i} ${'v'.repeat(60_000)}\r\nSAVE\r\n`);
      let answer = '';
      while (answer.length < 10) answer += String((await once(socket, 'data'))[0]);
      expect(answer).toBe('+OK\r\n+OK\r\n');
    }
  });
});
