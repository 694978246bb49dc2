/**
 * The call with which `nokv clients` lists and closes the client connections of one node, its result, and their wire
 * format. The result contains no keys.
 */

import { bool, int, list, struct, text, union, variant, type Variants } from '../../../base/bytes/schema.js';
import { CALL_CLIENTS, RESULT_CLIENTS } from './tags.js';

type ClientsStep = { readonly step: 'list' } | { readonly step: 'close'; readonly connection: string };

/** Each store and PD member answers for itself. The result of `close` lists the connection that it has closed. */
export type ClientsCall = { readonly kind: 'clients' } & ClientsStep;

/** What a connection has carried since some point in time. */
export interface ConnectionTraffic {
  /** The time that the counters cover. */
  readonly ms: number;
  readonly requests: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

export interface ConnectionReport {
  /** No other connection has this id, also after a restart of the node. */
  readonly id: string;
  /** The client's end of the socket, as HOST:PORT. */
  readonly address: string;
  /** The name that the client has given for its process. It is not verified, and a client of 0.10.0 gives none. */
  readonly program: string;
  /** Empty on a node without a secret. */
  readonly user: string;
  readonly ageMs: number;
  /** The time since the node has last received anything on the connection, including a ping. */
  readonly silentMs: number;
  /** The traffic of the last 5 to 10 seconds. */
  readonly traffic: ConnectionTraffic;
  /** The age of the oldest snapshot that the client holds through this connection, or 0 if it holds none. */
  readonly snapshotAgeMs: number;
  /** The startTs of each transaction that the client was committing when the node last heard from it. */
  readonly committing: readonly number[];
  /** The long polls that wait for changes. A watch has one for each region. */
  readonly watches: number;
}

/** The locks of one transaction in one replica of the node. */
export interface LockReport {
  readonly startTs: number;
  readonly regionId: number;
  readonly isLeader: boolean;
  readonly count: number;
  /** The time since startTs. */
  readonly ageMs: number;
  /** The id of the connection that has prewritten the transaction on this node, or '' if no open connection has. */
  readonly connection: string;
}

export interface ClientsResult {
  readonly kind: 'clients';
  /** The name that the node's own process gives when it connects as a client. */
  readonly program: string;
  /** True if the result has only the connections and locks of the calling user. */
  readonly isOwnOnly: boolean;
  readonly connections: readonly ConnectionReport[];
  readonly locks: readonly LockReport[];
}

export const CLIENTS_CALLS: Variants<ClientsCall, 'kind'> = {
  clients: {
    tag: CALL_CLIENTS,
    body: union<ClientsStep, 'step'>('step', { list: variant(0, {}), close: variant(1, { connection: text }) }),
  },
};

const CONNECTION = struct<ConnectionReport>({
  id: text,
  address: text,
  program: text,
  user: text,
  ageMs: int,
  silentMs: int,
  traffic: struct({ ms: int, requests: int, receivedBytes: int, sentBytes: int }),
  snapshotAgeMs: int,
  committing: list(int),
  watches: int,
});

const LOCKS = struct<LockReport>({
  startTs: int,
  regionId: int,
  isLeader: bool,
  count: int,
  ageMs: int,
  connection: text,
});

export const CLIENTS_RESULTS: Variants<ClientsResult, 'kind'> = {
  clients: variant(RESULT_CLIENTS, {
    program: text,
    isOwnOnly: bool,
    connections: list(CONNECTION),
    locks: list(LOCKS),
  }),
};
