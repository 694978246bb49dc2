/**
 * The port of a node: takes the connections of clients and of other stores, and hands what they ask to a StoreService. Who
 * is connected, and what is under way, has limits (docs/internals/formats/rpc.md); beyond them the answer is "busy", and nothing was
 * done.
 */
import type {
  Connection,
  ConnectionHandler,
  Env,
  ListenAddress,
  Listener,
  SharedSecret,
  TlsMaterial,
} from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { StoreService } from '../services.js';
import { ServedConnection, type ServerState } from './served-connection.js';
import { RequestTimes } from './request-times.js';
import { TurnOutbox } from './turn-outbox.js';

export interface RpcServerOptions {
  readonly storeId: number;
  /** Without `ca` it hides what is said, and keeps nobody out. */
  readonly tls?: TlsMaterial | undefined;
  readonly secret?: SharedSecret | undefined;
  /**
   * Listens for other machines without TLS and without a secret: whoever reaches the port may read, change and delete everything, and pose
   * as a store.
   */
  readonly allowEverybody?: boolean;
  /** Of clients; default 4096. Stores always come in. */
  readonly connectionsMax?: number;
  /** Under way, of one connection; default 4096. */
  readonly requestsMax?: number;
  /** Of all requests under way, bytes; default 256 MiB. */
  readonly requestBytesMax?: number;
}

export interface RpcServer {
  /** "10.0.0.7:20170" */
  readonly address: string;
  readonly port: number;
  /** Connections that are open: of clients, and of stores. */
  readonly connections: { readonly clients: number; readonly stores: number };
  readonly times: RequestTimes;
  /** Takes no more connections, and closes those that are open; what is under way on them goes on without anybody. */
  close(): Promise<void>;
}

/** Connections that have not said yet who they are, at most. */
const OPENING_MAX = 512;
/** Between two looks at who is silent. */
const LOOK_MS = 1_000;

export const isLoopback = (host: string): boolean =>
  host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host);

/**
 * @throws IoError when the address cannot be taken; NokvError NOKV_INVALID for bad certificates, and for an address that others reach when
 * nothing keeps anybody out
 */
export async function serveRpc(
  env: Env,
  address: ListenAddress,
  options: RpcServerOptions,
  service: StoreService,
): Promise<RpcServer> {
  const { net } = env;
  if (net === undefined) throw new NokvError('NOKV_INVALID', 'Cannot listen: there is no network');
  checkReach(address, options);
  const server = new Server(env, options, service);
  server.listener = await net.listen(address, options.tls, (connection) =>
    server.accept(connection),
  );
  return server;
}

/** May a node listen there? @throws NokvError NOKV_INVALID for an address that others reach when nothing keeps anybody out */
export function checkReach(
  address: ListenAddress,
  options: Pick<RpcServerOptions, 'tls' | 'secret' | 'allowEverybody'>,
): void {
  const isClosed = options.tls !== undefined || options.secret !== undefined;
  const isNear = 'path' in address || isLoopback(address.host);
  if (!isNear && !isClosed && options.allowEverybody !== true) {
    const { host } = address;
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot listen at ${host}: everybody could read and write`,
      {
        hint: 'Give a shared secret, or certificates that clients must have; or listen at 127.0.0.1',
        details: { host },
      },
    );
  }
}

class Server implements RpcServer {
  listener: Listener | undefined;
  readonly #state: ServerState;
  readonly #connections: Set<ServedConnection>;
  #isClosed: boolean;

  constructor(env: Env, options: RpcServerOptions, service: StoreService) {
    this.listener = undefined;
    this.#connections = new Set();
    this.#isClosed = false;
    this.#state = {
      env,
      service,
      storeId: options.storeId,
      secret: options.secret,
      connectionsMax: options.connectionsMax ?? 4096,
      requestsMax: options.requestsMax ?? 4096,
      requestBytesMax: options.requestBytesMax ?? 256 * MIB,
      outbox: new TurnOutbox(env.clock),
      times: new RequestTimes(),
      clients: 0,
      stores: 0,
      requestBytes: 0,
      refusals: new Map(),
      forget: (connection) => void this.#connections.delete(connection),
    };
    this.#lookSoon();
  }

  get address(): string {
    return this.listener?.address ?? '';
  }

  get port(): number {
    return this.listener?.port ?? 0;
  }

  get connections(): { readonly clients: number; readonly stores: number } {
    const { clients, stores } = this.#state;
    return { clients, stores };
  }

  get times(): RequestTimes {
    return this.#state.times;
  }

  accept(connection: Connection): ConnectionHandler {
    const served = new ServedConnection(connection, this.#state);
    this.#connections.add(served);
    const opening = this.#connections.size - this.#state.clients - this.#state.stores;
    if (opening > OPENING_MAX || this.#isClosed) served.close();
    return served.channel;
  }

  #lookSoon(): void {
    this.#state.env.clock.setTimer(LOOK_MS, () => {
      if (this.#isClosed) return;
      const nowMs = this.#state.env.clock.monotonicMs();
      for (const connection of [...this.#connections]) connection.look(nowMs);
      this.#lookSoon();
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.listener?.close();
    for (const connection of [...this.#connections]) connection.close();
  }
}
