/**
 * What a node remembers about one client connection: its recent traffic, the snapshot that it holds, and the
 * transactions that it is committing. A node keeps none of these per connection for its own work, so this class derives
 * them from the responses. A plain read or write costs one increment and one switch.
 */

import { crc32Of } from '../../base/bytes/crc32.js';
import type { Clock } from '../../base/env.js';
import { TransientMap } from '../../base/transient-map.js';
import { heldBy } from '../../cluster/raftstore/txn/held-history.js';
import { CALLER_SILENCE_MS_MAX } from '../../cluster/rpc/format.js';
import type { Request, RpcResponse } from '../../cluster/rpc/messages/calls.js';
import type { ConnectionReport, ConnectionTraffic } from '../../cluster/rpc/messages/clients.js';
import type { ResolveCall, TransactionId, TxnStatusResult } from '../../cluster/rpc/messages/txn.js';
import type { ServedClient, TrackedClient } from '../../cluster/rpc/services.js';

/** The rates cover one to two of these intervals. */
const SAMPLE_MS = 5_000;
/**
 * A client reports a snapshot that it holds at least every 20 seconds, and never reports its release. If the client is
 * still heard this long after its last report, it has therefore released the snapshot.
 */
const RENEWAL_MS_MAX = 25_000;
/**
 * A client reports each long hold, such as that of a backup, separately from its transactions. The report of a snapshot
 * of this age is therefore not replaced by that of a younger one.
 */
const LONG_HOLD_MS = 10_000;
/**
 * If a client is still heard this long after the last step of a transaction on this connection, it has gone on through
 * another connection, for example after a leader change.
 */
const COMMIT_STEP_MS_MAX = 10_000;
/** Such transactions are never removed by a response, so the older half is dropped at this limit. */
const TRANSACTIONS_MAX = 1_024;

export interface ActivityHost {
  readonly clock: Clock;
  /** Returns the time since a timestamp, in whole milliseconds and at least 1. */
  ageOf(timestamp: number): number;
  onClosed(activity: ClientActivity): void;
}

interface Commit {
  /** The checksum of the primary key. A client can send the startTs of another client, but not its primary key. */
  readonly primarySum: number;
  /** The regions that the connection has prewritten, and has not committed or rolled back. */
  readonly regionIds: Set<number>;
  /** The monotonic time of the last prewrite or heartbeat. */
  lastMs: number;
}

export class ClientActivity implements TrackedClient {
  requests = 0;
  readonly serial: number;
  readonly client: ServedClient;
  readonly #host: ActivityHost;
  readonly #openedMs: number;
  /** Two readings of the counters. Their `ms` is the monotonic time of the reading. */
  #older: ConnectionTraffic;
  #newer: ConnectionTraffic;
  /** The reported snapshot (0 for none), the monotonic time of its last report, and whether it is a long hold. */
  #snapshot = 0;
  #snapshotMs = 0;
  #isLongHold = false;
  /** By startTs. */
  readonly #commits = new TransientMap<number, Commit>();

  constructor(host: ActivityHost, client: ServedClient, serial: number) {
    this.serial = serial;
    this.client = client;
    this.#host = host;
    this.#openedMs = host.clock.monotonicMs();
    this.#older = this.#newer = this.#reading(this.#openedMs);
  }

  onResponse({ call, regionId }: Request, { result }: RpcResponse): void {
    if (result === undefined) return;
    switch (call.kind) {
      case 'timestamp':
        this.#recordSnapshot(call.oldest);
        return;
      case 'get': {
        const held = heldBy(call);
        if (held !== undefined) this.#recordSnapshot(held.version);
        return;
      }
      case 'prewrite':
        if (result.kind === 'prewrite' && result.unmet < 0) this.#recordCommit(call.transaction, regionId);
        return;
      case 'resolve':
        if (result.kind === 'resolve') this.#recordResolve(call, result, regionId);
        return;
      default:
    }
  }

  onSecond(nowMs: number): void {
    if (nowMs - this.#newer.ms < SAMPLE_MS) return;
    this.#older = this.#newer;
    this.#newer = this.#reading(nowMs);
  }

  onClosed(): void {
    this.#host.onClosed(this);
  }

  /** The startTs of the transactions whose locks may belong to this connection. */
  get startTimestamps(): number[] {
    return Array.from(this.#commits, ([startTs]) => startTs);
  }

  hasPrewritten(startTs: number, primaryKey: Uint8Array): boolean {
    return this.#commits.get(startTs)?.primarySum === crc32Of(primaryKey);
  }

  report(id: string): ConnectionReport {
    const { channel, program, user } = this.client;
    const nowMs = this.#host.clock.monotonicMs();
    const [from, to] = [this.#older, this.#reading(nowMs)];
    const isCurrent = ([, { lastMs }]: [number, Commit]): boolean => channel.receivedMs - lastMs <= COMMIT_STEP_MS_MAX;
    return {
      id,
      address: channel.connection.remoteAddress,
      program,
      user,
      ageMs: Math.round(nowMs - this.#openedMs),
      silentMs: Math.round(nowMs - channel.receivedMs),
      traffic: {
        ms: Math.round(to.ms - from.ms),
        requests: to.requests - from.requests,
        receivedBytes: to.receivedBytes - from.receivedBytes,
        sentBytes: to.sentBytes - from.sentBytes,
      },
      snapshotAgeMs: this.#holdsSnapshot ? this.#host.ageOf(this.#snapshot) : 0,
      committing: [...this.#commits].filter(isCurrent).map(([startTs]) => startTs),
      watches: this.client.countWaiting('changes'),
    };
  }

  /** True if the connection has been silent for so long that the node closes it. */
  get isTimedOut(): boolean {
    return this.#host.clock.monotonicMs() - this.client.channel.receivedMs > CALLER_SILENCE_MS_MAX;
  }

  #reading(ms: number): ConnectionTraffic {
    const { receivedBytes, sentBytes } = this.client.channel;
    return { ms, requests: this.requests, receivedBytes, sentBytes };
  }

  get #holdsSnapshot(): boolean {
    return this.#snapshot !== 0 && this.client.channel.receivedMs - this.#snapshotMs <= RENEWAL_MS_MAX;
  }

  /** `timestamp` is 0 if the client has no open transaction. */
  #recordSnapshot(timestamp: number): void {
    const isYounger = timestamp === 0 || timestamp > this.#snapshot;
    if (isYounger && this.#isLongHold && this.#holdsSnapshot) return;
    this.#snapshot = timestamp;
    this.#snapshotMs = this.client.channel.receivedMs;
    this.#isLongHold = timestamp !== 0 && this.#host.ageOf(timestamp) >= LONG_HOLD_MS;
  }

  #recordResolve({ step, transaction }: ResolveCall, { state, hasMore }: TxnStatusResult, regionId: number): void {
    if (state === 'open') {
      // A client that has reconnected is known by its heartbeat.
      if (step === 'extend') this.#recordCommit(transaction, regionId);
      return;
    }
    const commit = this.#commits.get(transaction.startTs);
    if (commit === undefined || hasMore === true) return;
    commit.regionIds.delete(regionId);
    if (commit.regionIds.size === 0) this.#commits.delete(transaction.startTs);
  }

  #recordCommit({ startTs, primary }: TransactionId, regionId: number): void {
    const lastMs = this.client.channel.receivedMs;
    const known = this.#commits.get(startTs);
    if (known !== undefined) {
      known.regionIds.add(regionId);
      known.lastMs = lastMs;
      return;
    }
    if (this.#commits.size >= TRANSACTIONS_MAX) {
      const oldestFirst = [...this.#commits].sort(([, a], [, b]) => a.lastMs - b.lastMs);
      for (const [old] of oldestFirst.slice(0, TRANSACTIONS_MAX / 2)) this.#commits.delete(old);
    }
    this.#commits.set(startTs, { primarySum: crc32Of(primary.key), regionIds: new Set([regionId]), lastMs });
  }
}
