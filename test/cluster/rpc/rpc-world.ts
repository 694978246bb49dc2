/** Machines of a simulated world that call each other, and a service that answers as a test says. */

import type { Env, ListenAddress } from '../../../src/base/env.js';
import type { Request, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import type { PeerMessage } from '../../../src/cluster/rpc/messages/peer.js';
import type { CallerIdentity } from '../../../src/cluster/rpc/net/caller.js';
import { type PendingRequest, ClientConnection } from '../../../src/cluster/rpc/net/client-connection.js';
import { type RpcServer, type RpcServerOptions, serveRpc } from '../../../src/cluster/rpc/net/server.js';
import { TurnOutbox } from '../../../src/cluster/rpc/net/turn-outbox.js';
import type { StoreService } from '../../../src/cluster/rpc/services.js';
import { sharedSecretOf } from '../../../src/env/shared-secret.js';
import { Machine } from '../../../src/tools/sim/world/machine.js';
import { SimulatedWorld } from '../../support/simulated-world.js';
import { requestFor } from './request-for.js';

export const PORT = 20170;
/** The identity of a client without credentials, which accepts any cluster and any store. */
export const ANONYMOUS = {
  clusterId: '',
  storeId: 0,
  wantedStoreId: 0,
  tls: undefined,
  secret: undefined,
};
export const SECRET = sharedSecretOf('as long as it is random');

export class RpcWorld extends SimulatedWorld {
  readonly machines = new Map<string, Machine>();

  /** A machine with a process, by its address. */
  env(address: string): Env {
    const machine = new Machine(this.world, this.net, address, address);
    this.machines.set(address, machine);
    return machine.start().env;
  }

  serve(env: Env, host: string, service: StoreService, options: Partial<RpcServerOptions> = {}): Promise<RpcServer> {
    const address: ListenAddress = { host, port: PORT };
    const all = { storeId: 1, allowEverybody: true, ...options };
    return this.settled(serveRpc(env, address, all, service));
  }

  connect(
    env: Env,
    host: string,
    identity: Partial<CallerIdentity> = {},
    onGone: (connection: ClientConnection, reason: Error) => void = () => undefined,
  ): Promise<ClientConnection> {
    const all = { ...ANONYMOUS, ...identity };
    const address: ListenAddress = { host, port: PORT };
    return this.settled(ClientConnection.open(env, new TurnOutbox(env.clock), address, all, onGone));
  }
}

/** Records the requests that it receives, and answers them when the test says so. */
export class FakeService implements StoreService {
  clusterId = 'c-1';
  readonly callers: [number, string][] = [];
  readonly notes: { from: number; notes: readonly PeerMessage[] }[] = [];
  readonly requests: {
    request: Request;
    isGone: () => boolean;
    answer: (answer: RpcResponse) => void;
  }[] = [];
  /** Answers at once. */
  reply: ((request: Request) => RpcResponse) | undefined;

  onStoreConnected(storeId: number, address: string): void {
    this.callers.push([storeId, address]);
  }

  receive(from: number, notes: readonly PeerMessage[]): void {
    this.notes.push({ from, notes });
  }

  handle(request: Request, isGone: () => boolean): Promise<RpcResponse> {
    if (this.reply !== undefined) return Promise.resolve(this.reply(request));
    return new Promise((answer) => void this.requests.push({ request, isGone, answer }));
  }
}

export function answerOf(unmet: number, clockMs = 0): RpcResponse {
  const result = { kind: 'write', unmet } as const;
  return { outcome: 'done', clockMs, leaderStore: 1, term: 1, result, failure: undefined };
}

/** A write of one row. */
export function requestOf(key: string, valueBytes = 3): Request {
  const row = { family: 16, key: Buffer.from(key), value: Buffer.alloc(valueBytes, key) };
  const call = {
    kind: 'write',
    conditions: [],
    operations: [{ type: 'put', ...row, ttlMs: 0, expiresAt: 0 }],
  } as const;
  const command = { client: 7, number: 1, sentMs: 0, isRepeated: false };
  return requestFor(call, { requestId: command });
}

export function ask(connection: ClientConnection, request: Request): Promise<RpcResponse> {
  return new Promise((resolve, reject) => {
    const asker: PendingRequest = {
      request: () => request,
      onResponse: resolve,
      onConnectionLost: reject,
    };
    connection.send(asker);
  });
}
