/**
 * A TCP proxy in front of a store or PD member. The node advertises the proxy's address, so clients, gateways and the
 * other nodes all connect through it. The proxy reads the caller's store id, which is 0 for a client, from its hello
 * message. It can delay or discard the replies to clients, and hold back the traffic of chosen nodes.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { FRAME_HEADER_BYTES, MESSAGE_HEADER_BYTES } from '../../src/cluster/rpc/format.js';
import { FieldReader } from '../../src/cluster/rpc/messages/field-reader.js';
import { readHello } from '../../src/cluster/rpc/net/handshake.js';

export const HOST = '127.0.0.1';

export const addressOf = ({ port }: { readonly port: number }): string => `${HOST}:${port}`;

/** A connection from another node. */
interface PeerLink {
  readonly storeId: number;
  readonly near: Socket;
  readonly far: Socket;
}

export class NodeProxy {
  /** How long each reply to a client is held back. */
  delayMs = 0;
  /** The number of chunks of replies that were discarded. */
  lostReplies = 0;
  readonly nodePort: number;
  readonly #server = createServer({ noDelay: true }, (near) => {
    this.#accept(near);
  });
  readonly #clients = new Set<Socket>();
  readonly #peers = new Set<PeerLink>();
  #isHeld: (storeId: number) => boolean = () => false;
  #state: 'open' | 'mute' | 'refusing' = 'open';

  private constructor(nodePort: number) {
    this.nodePort = nodePort;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  static async start(nodePort: number): Promise<NodeProxy> {
    const proxy = new NodeProxy(nodePort);
    await once(proxy.#server.listen(0, HOST), 'listening');
    return proxy;
  }

  close(): void {
    this.#server.close();
    this.refuse();
    for (const { near } of this.#peers) near.destroy();
  }

  /**
   * From now on no bytes pass to or from the nodes that `isHeld` selects. Their connections stay open, as in a network
   * partition.
   */
  holdPeers(isHeld: (storeId: number) => boolean): void {
    this.#isHeld = isHeld;
    for (const link of this.#peers) this.#pipeUnlessHeld(link);
  }

  /** From now on requests reach the store, but its replies are discarded. */
  mute(): void {
    this.#state = 'mute';
  }

  /** Breaks the connections of all clients, and refuses new ones. */
  refuse(): void {
    this.#state = 'refusing';
    for (const client of this.#clients) client.destroy();
  }

  /**
   * Ends all faults. A connection that may have lost replies is broken, because TCP never delivers a stream with a gap.
   */
  heal(): void {
    if (this.#state === 'mute') this.refuse();
    this.#state = 'open';
    this.delayMs = 0;
    this.holdPeers(() => false);
  }

  #accept(near: Socket): void {
    near.on('error', () => undefined);
    let received = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      if (received.length < FRAME_HEADER_BYTES) return;
      const end = FRAME_HEADER_BYTES + received.readUInt32LE(0);
      if (received.length < end) return;
      near.off('data', onData);
      const fields = new FieldReader(received, FRAME_HEADER_BYTES + MESSAGE_HEADER_BYTES, end);
      this.#forward(near, received, readHello(fields).storeId);
    };
    near.on('data', onData);
  }

  #pipeUnlessHeld({ storeId, near, far }: PeerLink): void {
    near.unpipe(far).pause();
    far.unpipe(near).pause();
    if (this.#isHeld(storeId)) return;
    near.pipe(far);
    far.pipe(near);
  }

  #forward(near: Socket, hello: Buffer, storeId: number): void {
    const isClient = storeId === 0;
    if (isClient && this.#state === 'refusing') {
      near.destroy();
      return;
    }
    const far = connect({ port: this.nodePort, host: HOST, noDelay: true });
    const link = { storeId, near, far };
    far.on('error', () => undefined);
    near.pause().unshift(hello);
    near.on('close', () => {
      this.#clients.delete(near);
      this.#peers.delete(link);
      far.destroy();
    });
    far.on('close', () => near.end().resume());
    if (!isClient) {
      this.#peers.add(link);
      this.#pipeUnlessHeld(link);
      return;
    }
    near.pipe(far);
    this.#clients.add(near);
    // The chain keeps the replies in order when the delay changes.
    let delivered = Promise.resolve();
    far.on('data', (chunk: Buffer) => {
      const due = this.delayMs > 0 && new Promise((done) => setTimeout(done, this.delayMs));
      delivered = delivered.then(async () => {
        await due;
        if (this.#state === 'mute' || !near.writable) this.lostReplies++;
        else near.write(chunk);
      });
    });
  }
}
