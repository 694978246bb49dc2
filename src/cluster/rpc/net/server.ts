/**
 * The RPC server of a node. It accepts connections from clients and other stores, and passes their requests to a
 * StoreService. Connections and requests in progress are limited (admission.ts). A request beyond the limits fails with
 * NOKV_BUSY and has no effect.
 */

import { AuditLog } from '../../../base/auth/audit-log.js';
import { Authenticator } from '../../../base/auth/authenticator.js';
import { EMPTY_CATALOG } from '../../../base/auth/catalog.js';
import type {
  CallerCheck,
  Connection,
  ConnectionHandler,
  Env,
  ListenAddress,
  Listener,
  SharedSecret,
  TlsMaterial,
} from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { HeldConnection } from '../../../base/held-connection.js';
import { ThrottledLog } from '../../../base/throttled-log.js';
import type { AccessControl, ClientTracker, StoreService } from '../services.js';
import { SlowRequests } from '../slow/slow-requests.js';
import { Admission, type AdmissionOptions } from './admission.js';
import { refusalFrame } from './handshake.js';
import { RequestTimes } from './request-times.js';
import { ServedConnection, type ServerState } from './served-connection.js';
import { TurnOutbox } from './turn-outbox.js';

export interface RpcServerOptions extends AdmissionOptions {
  readonly storeId: number;
  /** Without `ca`, TLS encrypts the traffic but does not authenticate callers. */
  readonly tls?: TlsMaterial | undefined;
  readonly secret?: SharedSecret | undefined;
  /** Lets users log in, if there is a secret. Default: only the secret opens a connection. */
  readonly access?: AccessControl | undefined;
  readonly tracker?: ClientTracker | undefined;
  /**
   * Allows a non-loopback address without TLS or a secret. Anyone who reaches the port can then read, change and delete
   * all data, and impersonate a store.
   */
  readonly allowEverybody?: boolean;
  /** Each connection waits for this check before its first message is read. Default: none. */
  readonly checkCaller?: CallerCheck | undefined;
  /** The limit on client connections. Connections from stores are always accepted. Default: 4096. */
  readonly connectionsMax?: number;
  /** Lowers that limit to the number of clients for which the process has file descriptors. */
  readonly clientsRoom?: number | undefined;
  /** Receives the slow requests. Default: a recorder that only logs them. */
  readonly slow?: SlowRequests | undefined;
}

export interface RpcServer {
  /** "10.0.0.7:20170" */
  readonly address: string;
  readonly port: number;
  /** The number of open connections from clients and from stores. */
  readonly connections: { readonly clients: number; readonly stores: number };
  readonly times: RequestTimes;
  /**
   * Stops listening and closes all connections. Requests in progress still complete, but their responses are dropped.
   */
  close(): Promise<void>;
}

/** The limit on connections that have not completed the handshake. It lets all permitted clients connect at once. */
const OPENING_MAX = 4096 + 512;
/** The limit on log lines about refused connections per minute. */
const REFUSALS_LOGGED_MAX = 100;
/** The interval of the liveness check of connections. */
const CHECK_MS = 1_000;

export const isLoopback = (host: string): boolean =>
  host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host);

/**
 * Starts the server.
 * @throws IoError if the address cannot be bound; NokvError NOKV_INVALID for bad certificates, and as `checkReach`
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
  const { checkCaller } = options;
  server.listener = await net.listen(address, options.tls, (connection) => {
    if (checkCaller === undefined) return server.accept(connection);
    return new HeldConnection(connection, checkCaller(connection), (refusal) => server.accept(connection, refusal));
  });
  return server;
}

/**
 * Checks that a node may listen on an address. @throws NokvError NOKV_INVALID for a non-loopback address without TLS or
 * a secret
 */
export function checkReach(
  address: ListenAddress,
  options: Pick<RpcServerOptions, 'tls' | 'secret' | 'allowEverybody'>,
): void {
  const isClosed = options.tls !== undefined || options.secret !== undefined;
  const isNear = 'path' in address || isLoopback(address.host);
  if (!isNear && !isClosed && options.allowEverybody !== true) {
    const { host } = address;
    throw new NokvError('NOKV_INVALID', `Cannot listen at ${host}: everybody could read and write`, {
      hint: 'Give a shared secret, or certificates that clients must have; or listen at 127.0.0.1',
      details: { host },
    });
  }
}

/** No user can log in, so every session is that of the secret, and needs no check. */
function withoutUsers(env: Env, service: StoreService): AccessControl {
  const audit = new AuditLog(env.log, env.clock);
  return {
    authenticator: new Authenticator(env, { catalog: EMPTY_CATALOG }, audit),
    handle: (_session, request, isGone, caller) => service.handle(request, isGone, caller),
  };
}

class Server implements RpcServer {
  listener: Listener | undefined = undefined;
  readonly #state: ServerState;
  readonly #connections = new Set<ServedConnection>();
  #isClosed = false;

  constructor(env: Env, options: RpcServerOptions, service: StoreService) {
    const admission = new Admission(env, options);
    this.#state = {
      env,
      service,
      storeId: options.storeId,
      secret: options.secret,
      access: options.access ?? withoutUsers(env, service),
      tracker: options.tracker,
      connectionsMax: Math.min(options.connectionsMax ?? 4096, options.clientsRoom ?? Infinity),
      admission,
      responses: { bytesMax: admission.responseBytesMax, bytes: 0 },
      outbox: new TurnOutbox(env.clock),
      times: new RequestTimes(),
      slow: options.slow ?? new SlowRequests(env),
      clients: 0,
      stores: 0,
      inputBytes: 0,
      refusals: new ThrottledLog(env.log, env.clock, REFUSALS_LOGGED_MAX),
      forget: (connection) => void this.#connections.delete(connection),
    };
    this.#scheduleCheck();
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

  accept(connection: Connection, refusal?: NokvError): ConnectionHandler {
    const served = new ServedConnection(connection, this.#state);
    this.#connections.add(served);
    const opening = this.#connections.size - this.#state.clients - this.#state.stores;
    if (opening > OPENING_MAX || this.#isClosed) served.close();
    else if (refusal !== undefined) served.channel.closeWith(refusalFrame(refusal), undefined);
    return served.channel;
  }

  #scheduleCheck(): void {
    this.#state.env.clock.setTimer(CHECK_MS, () => {
      if (this.#isClosed) return;
      const nowMs = this.#state.env.clock.monotonicMs();
      for (const connection of [...this.#connections]) connection.checkLiveness(nowMs);
      this.#state.admission.onSecond();
      this.#scheduleCheck();
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.listener?.close();
    for (const connection of [...this.#connections]) connection.close();
  }
}
