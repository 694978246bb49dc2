/**
 * What a node remembers about one client connection: its recent traffic, and the snapshot that it holds. A node keeps
 * neither per connection for its own work, so this class derives them from the responses. A plain read or write costs
 * one increment and one switch.
 */

import type { Clock } from '../../base/env.js';
import { heldBy } from '../../cluster/raftstore/txn/held-history.js';
import { CALLER_SILENCE_MS_MAX } from '../../cluster/rpc/format.js';
import type { Request, RpcResponse } from '../../cluster/rpc/messages/calls.js';
import type { ConnectionReport, ConnectionTraffic } from '../../cluster/rpc/messages/clients.js';
import type { ServedClient, TrackedClient } from '../../cluster/rpc/services.js';
import type { OwnedCommit } from '../../cluster/rpc/slow/lock-owners.js';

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

export interface ActivityHost {
  readonly clock: Clock;
  /** Returns the time since a timestamp, in whole milliseconds and at least 1. */
  ageOf(timestamp: number): number;
  onClosed(activity: ClientActivity): void;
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

  constructor(host: ActivityHost, client: ServedClient, serial: number) {
    this.serial = serial;
    this.client = client;
    this.#host = host;
    this.#openedMs = host.clock.monotonicMs();
    this.#older = this.#newer = this.#reading(this.#openedMs);
  }

  onResponse({ call }: Request, { result }: RpcResponse): void {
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

  /** `commits` are the transactions that this connection owns. */
  report(id: string, commits: readonly OwnedCommit[]): ConnectionReport {
    const { channel, program, user } = this.client;
    const nowMs = this.#host.clock.monotonicMs();
    const [from, to] = [this.#older, this.#reading(nowMs)];
    const isCurrent = ({ lastMs }: OwnedCommit): boolean => channel.receivedMs - lastMs <= COMMIT_STEP_MS_MAX;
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
      committing: commits.filter(isCurrent).map(({ startTs }) => startTs),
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
}
