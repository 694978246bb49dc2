/**
 * Finds the user who owns the client's end of a TCP connection within this machine. Linux lists every socket in
 * /proc/net/tcp or tcp6, as described in the kernel's Documentation/networking/proc_net_tcp.rst:
 *
 *   sl  local_address rem_address   st tx_queue:rx_queue tr:when     retrnsmt  uid timeout inode
 *   3:  0100007F:D2F0 0100007F:4ECA 01 00000000:00000000 00:00000000 00000000 1000       0 81234
 *
 * An owner is reported only on proof:
 *
 *  - The read began after the lookup. An earlier read may show an earlier connection between the same ports.
 *  - The socket has an inode. A socket that its process has closed has none, and may show the uid 0 for any owner.
 *
 * A read can take tens of milliseconds, so it runs in the thread pool, and all waiting lookups share the next one.
 */

import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, SocketAddress } from 'node:net';
import { endianness } from 'node:os';
import type { ConnectionEnds, SocketOwners } from '../../base/env.js';
import { SOCKET_TABLES } from '../platform/sockets.js';
import { errnoOf } from '../system-error.js';
import { addressText } from './dial.js';

/** The kernel produces a table in pieces, and may skip a socket if others close between two pieces. */
const READS_MAX = 5;
/**
 * A read returns one page at most, but a vectored read goes on while its buffers become full. Small buffers therefore
 * save most trips to the thread pool, each of which waits for a turn of a busy event loop.
 */
const PIECE_BYTES = 2048;
const PIECES = 64;
/** A user namespace shows this uid for all users that it does not map. Source: user_namespaces(7). */
const OVERFLOW_UID = 65_534;

const LINE = /^ *\d+: (\w+):(\w{4}) (\w+):(\w{4}) \w\w \S+ \S+ \S+ +(\d+) +\S+ +(\d+)/gm;

interface Lookup {
  readonly clientPort: number;
  readonly resolve: (uid: number | undefined) => void;
  reads: number;
}

export class SocketTables implements SocketOwners {
  readonly ownUid: number;
  readonly #read: (path: string) => Promise<string>;
  /** The unanswered lookups, by `keyOf`. */
  readonly #lookups = new Map<string, Lookup>();
  #isReading = false;

  constructor(ownUid: number, read: (path: string) => Promise<string> = readProcFile) {
    this.ownUid = ownUid;
    this.#read = read;
  }

  ownerOf({ remoteAddress, localAddress }: ConnectionEnds): Promise<number | undefined> {
    const key = keyOf(remoteAddress, localAddress);
    // A new connection has taken the ports of a waiting one, which must not get the owner of its successor.
    this.#lookups.get(key)?.resolve(undefined);
    return new Promise((resolve) => {
      const clientPort = Number(remoteAddress.slice(remoteAddress.lastIndexOf(':') + 1));
      this.#lookups.set(key, { clientPort, resolve, reads: 0 });
      if (!this.#isReading) void this.#answerAll();
    });
  }

  async #answerAll(): Promise<void> {
    this.#isReading = true;
    while (this.#lookups.size > 0) {
      const batch = new Map(this.#lookups);
      for (const path of SOCKET_TABLES) {
        // A table that cannot be read proves nothing. A kernel without IPv6 has no second table.
        if (batch.size > 0) this.#answerFrom(await this.#read(path).catch(() => ''), batch);
      }
      for (const [key, lookup] of batch) if (++lookup.reads === READS_MAX) this.#finish(key, lookup, undefined);
    }
    this.#isReading = false;
  }

  /** Answers the lookups whose sockets are in the table, and removes them from `batch`. */
  #answerFrom(table: string, batch: Map<string, Lookup>): void {
    const ports = new Set(Array.from(batch.values(), ({ clientPort }) => clientPort));
    for (const [, host = '', port = '', peerHost = '', peerPort = '', uid, inode] of table.matchAll(LINE)) {
      if (!ports.has(Number.parseInt(port, 16))) continue;
      const key = keyOf(decodeAddress(host, port), decodeAddress(peerHost, peerPort));
      const lookup = batch.get(key);
      if (lookup === undefined) continue;
      batch.delete(key);
      this.#finish(key, lookup, inode === '0' ? undefined : Number(uid));
    }
  }

  #finish(key: string, lookup: Lookup, uid: number | undefined): void {
    if (this.#lookups.get(key) === lookup) this.#lookups.delete(key);
    lookup.resolve(uid);
  }
}

/** Either end of an IPv4 connection may be an IPv6 socket, as in Java, and then shows IPv4-mapped addresses. */
function keyOf(client: string, server: string): string {
  return `${client} ${server}`.replace(/\[::ffff:([\d.]+)\]/g, '$1');
}

/** Returns the address in the form of `Connection.remoteAddress`. A host is one or four words in host byte order. */
function decodeAddress(host: string, port: string): string {
  const bytes = Buffer.from(host, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  const groups = bytes.toString('hex').replace(/(.{4})(?!$)/g, '$1:');
  const text = bytes.length === 4 ? bytes.join('.') : new SocketAddress({ address: groups, family: 'ipv6' }).address;
  return addressText(text, Number.parseInt(port, 16));
}

async function readProcFile(path: string): Promise<string> {
  const buffer = Buffer.allocUnsafe(PIECES * PIECE_BYTES);
  const pieces = Array.from({ length: PIECES }, (_, i) => buffer.subarray(i * PIECE_BYTES, (i + 1) * PIECE_BYTES));
  const file = await open(path);
  try {
    let text = '';
    for (;;) {
      const { bytesRead } = await file.readv(pieces);
      if (bytesRead === 0) return text;
      text += buffer.toString('latin1', 0, bytesRead);
    }
  } finally {
    await file.close();
  }
}

/**
 * Resolves to undefined if the system cannot tell the owners. Emulations of Linux and sandboxes may have empty or
 * hidden tables, so this function tries a connection of its own. It rejects after any other failure, because the caller
 * would take undefined as a reason to serve every user.
 */
export async function openSocketOwners(): Promise<SocketOwners | undefined> {
  const [path] = SOCKET_TABLES;
  const uid = process.geteuid?.();
  if (path === undefined || uid === undefined) return undefined;
  try {
    await (await open(path)).close();
    if (uid === OVERFLOW_UID && !/^\s*0\s+0\s+4294967295/.test(await readProcFile('/proc/self/uid_map'))) {
      return undefined;
    }
  } catch (error) {
    if (['ENOENT', 'EACCES', 'EPERM'].includes(errnoOf(error) ?? '')) return undefined;
    throw error;
  }
  const tables = new SocketTables(uid);
  return (await ownerOfTrial(tables)) === uid ? tables : undefined;
}

async function ownerOfTrial(owners: SocketOwners): Promise<number | undefined> {
  const host = '127.0.0.1';
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(server.listen(0, host), 'listening');
  const { port } = server.address() as AddressInfo;
  const client = connect(port, host);
  try {
    await once(client, 'connect');
    const remoteAddress = addressText(client.localAddress, client.localPort);
    return await owners.ownerOf({ remoteAddress, localAddress: addressText(host, port) });
  } finally {
    client.destroy();
    server.close();
  }
}
