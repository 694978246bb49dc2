/**
 * A TCP proxy in front of a store. The store advertises the proxy's address, so clients, the Redis gateway and the other nodes all
 * connect through it. Faults apply only to clients, which the proxy recognizes by the store id 0 in their hello message.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { FieldReader } from '../../src/rpc/messages/field-reader.js';
import { FRAME_HEADER_BYTES, MESSAGE_HEADER_BYTES } from '../../src/rpc/format.js';
import { readHello } from '../../src/rpc/net/handshake.js';
import { HOST } from '../txn/cluster.js';

export class StoreProxy {
  /** How long each reply to a client is held back. */
  delayMs = 0;
  /** The number of chunks of replies that were discarded. */
  lostReplies = 0;
  readonly storePort: number;
  readonly #server = createServer({ noDelay: true }, (near) => {
    this.#accept(near);
  });
  readonly #clients = new Set<Socket>();
  #state: 'open' | 'mute' | 'refusing' = 'open';

  constructor(storePort: number) {
    this.storePort = storePort;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async listen(): Promise<number> {
    await once(this.#server.listen(0, HOST), 'listening');
    return this.port;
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

  /** Ends all faults. A connection that may have lost replies is broken, because TCP never delivers a stream with a gap. */
  heal(): void {
    if (this.#state === 'mute') this.refuse();
    this.#state = 'open';
    this.delayMs = 0;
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
      this.#forward(near, received, readHello(fields).storeId === 0);
    };
    near.on('data', onData);
  }

  #forward(near: Socket, hello: Buffer, isClient: boolean): void {
    if (isClient && this.#state === 'refusing') {
      near.destroy();
      return;
    }
    const far = connect({ port: this.storePort, host: HOST, noDelay: true });
    far.on('error', () => undefined);
    far.write(hello);
    near.pipe(far);
    near.on('close', () => {
      this.#clients.delete(near);
      far.destroy();
    });
    far.on('close', () => near.end());
    if (!isClient) {
      far.pipe(near);
      return;
    }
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
