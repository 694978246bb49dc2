/** The owners of loopback connections, from written tables and from those of the real kernel. */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { endianness } from 'node:os';
import { describe, expect, it, onTestFinished } from 'vitest';
import { addressText } from '../../../src/env/net/dial.js';
import { openSocketOwners, SocketTables } from '../../../src/env/net/socket-owners.js';
import { hasLinux, hasOptional } from '../../support/requires.js';

const V4 = '0100007F';
const MAPPED = `0000000000000000FFFF0000${V4}`;
const V6 = '00000000000000000000000001000000';
const SERVER_PORT = 20_170;

const hex = (port: number): string => port.toString(16).toUpperCase().padStart(4, '0');

function line(host: string, from: number, to: number, uid: number, inode = 7): string {
  return `  12: ${host}:${hex(from)} ${host}:${hex(to)} 01 00000000:00000000 00:00000000 00000000  ${uid}        0 ${inode} 1 0\n`;
}

const ends = (port: number, host = '127.0.0.1') => ({
  remoteAddress: `${host}:${port}`,
  localAddress: `${host}:${SERVER_PORT}`,
});

/** Each read of the first table takes the next of `tcp`, and the last one repeats. */
function tablesOf(tcp: readonly string[], tcp6 = '') {
  const counts = { reads: 0 };
  const read = (path: string): Promise<string> =>
    Promise.resolve(path.endsWith('6') ? tcp6 : (tcp[Math.min(counts.reads++, tcp.length - 1)] as string));
  return { tables: new SocketTables(1000, read), counts };
}

describe.runIf(hasLinux('/proc') && hasOptional('little-endian order', endianness() === 'LE'))('written tables', () => {
  it("name the owner of the client's socket, and not that of the server's", async () => {
    const { tables } = tablesOf([
      line(V4, SERVER_PORT, 5, 1000) + line(V4, 5, 80, 1000) + line(V4, 5, SERVER_PORT, 33),
    ]);
    expect(await tables.ownerOf(ends(5))).toBe(33);
  });

  it('match IPv6, and IPv4-mapped addresses at either end', async () => {
    const tcp6 = line(MAPPED, 6, SERVER_PORT, 6) + line(V6, 5, SERVER_PORT, 7);
    const { tables } = tablesOf([line(V4, 5, SERVER_PORT, 5)], tcp6);
    const all = [ends(5, '[::ffff:127.0.0.1]'), ends(6), ends(5, '[::1]')];
    expect(await Promise.all(all.map((one) => tables.ownerOf(one)))).toEqual([5, 6, 7]);
  });

  it('do not take a closed socket for one of root', async () => {
    expect(await tablesOf([line(V4, 5, SERVER_PORT, 0, 0)]).tables.ownerOf(ends(5))).toBeUndefined();
  });

  it('are read again for a skipped socket, but not forever', async () => {
    const { tables, counts } = tablesOf(['', line(V4, 5, SERVER_PORT, 33)]);
    expect(await tables.ownerOf(ends(5))).toBe(33);
    expect(await tables.ownerOf(ends(6))).toBeUndefined();
    expect(counts.reads).toBe(2 + 5);
  });

  it('prove nothing if they cannot be read', async () => {
    const tables = new SocketTables(0, () => Promise.reject(new Error('EMFILE')));
    expect(await tables.ownerOf(ends(5))).toBeUndefined();
  });

  it('are read once for a burst, which ignores the read that began before it', async () => {
    const ports = Array.from({ length: 200 }, (_, i) => 2 + i);
    const tableOf = (uid: number): string => [1, ...ports].map((port) => line(V4, port, SERVER_PORT, uid)).join('');
    const { tables, counts } = tablesOf([tableOf(1000), tableOf(33)]);
    const [first, ...burst] = await Promise.all([1, ...ports].map((port) => tables.ownerOf(ends(port))));
    expect([first, new Set(burst), counts.reads]).toEqual([1000, new Set([33]), 2]);
  });

  it('do not give a connection the owner of a later one between the same ports', async () => {
    const { tables } = tablesOf([line(V4, 5, SERVER_PORT, 1000)]);
    expect(await Promise.all([tables.ownerOf(ends(5)), tables.ownerOf(ends(5))])).toEqual([undefined, 1000]);
  });
});

it.runIf(hasLinux('/proc'))('finds the owners of real connections while they are open', async () => {
  const owners = await openSocketOwners();
  const server = createServer({ allowHalfOpen: true });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const pairs: { client: Socket; served: Socket }[] = [];
  // These sockets fill several pages of the table.
  while (pairs.length < 60) {
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
    const [served] = (await once(server, 'connection')) as [Socket];
    onTestFinished(() => [client, served].forEach((socket) => socket.destroy()));
    pairs.push({ client, served });
  }
  const [closed, halfClosed] = pairs as [(typeof pairs)[0], (typeof pairs)[0]];
  await once(closed.client.destroy(), 'close');
  await once(halfClosed.client.end(), 'finish');
  const found = pairs.map(async ({ served }) =>
    owners?.ownerOf({
      remoteAddress: addressText(served.remoteAddress, served.remotePort),
      localAddress: addressText(served.localAddress, served.localPort),
    }),
  );
  expect(await Promise.all(found)).toEqual(pairs.map((pair) => (pair === closed ? undefined : process.geteuid?.())));
});
