/**
 * The client connections of a store or PD member. This class answers the `clients` call, for which it joins the
 * transactions of each connection with the lock tables of the node's replicas.
 */

import { AuditLog } from '../../base/auth/audit-log.js';
import { randomBytes } from '../../base/auth/scram.js';
import type { Clock, Env, Log } from '../../base/env.js';
import { ThrottledLog } from '../../base/throttled-log.js';
import { wallMsOf } from '../../base/time/timestamp.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import { found, refused, type Reply } from '../../cluster/raftstore/responses.js';
import { connectionId } from '../../cluster/rpc/connection-id.js';
import type { ClientsCall, ConnectionReport, LockReport } from '../../cluster/rpc/messages/clients.js';
import { programNameOf } from '../../cluster/rpc/net/handshake.js';
import type { ClientTracker, ServedClient, TrackedClient } from '../../cluster/rpc/services.js';
import type { LockOwners, OwnedCommit } from '../../cluster/rpc/slow/lock-owners.js';
import { type ActivityHost, ClientActivity } from './client-activity.js';

/** The hexadecimal digits of the random part of an id. */
const RUN_DIGITS = 12;
/** The limit on log lines about silent clients per minute. */
const SILENT_LOGGED_MAX = 100;

const NO_CONNECTION = refused('NOKV_NOT_FOUND', 'Cannot close the connection: it is not open', {
  hint: 'A client that has reconnected has a new id. See "nokv clients"',
});

export class ConnectedClients implements ClientTracker, ActivityHost {
  readonly clock: Clock;
  readonly #env: Env;
  readonly #opened: Pick<OpenedStore, 'store' | 'regions'>;
  readonly #owners: LockOwners;
  readonly #audit: AuditLog;
  readonly #silentLog: ThrottledLog;
  readonly #activities = new Set<ClientActivity>();
  #lastSerial = 0;
  /** The part of the ids that tells this process from the earlier ones of the node. It is drawn for the first id. */
  #run: string | undefined = undefined;

  constructor(env: Env, opened: Pick<OpenedStore, 'store' | 'regions'>, auditLog: Log = env.log) {
    this.clock = env.clock;
    this.#env = env;
    this.#opened = opened;
    this.#owners = opened.regions.slow.owners;
    this.#audit = new AuditLog(auditLog, env.clock);
    this.#silentLog = new ThrottledLog(env.log, env.clock, SILENT_LOGGED_MAX);
  }

  track(client: ServedClient): TrackedClient {
    const activity = new ClientActivity(this, client, ++this.#lastSerial);
    this.#activities.add(activity);
    return activity;
  }

  /** A stopped client leaves the list after a minute, so the log keeps its name for an operator who comes later. */
  onClosed(activity: ClientActivity): void {
    this.#activities.delete(activity);
    if (!activity.isTimedOut) return;
    const { address, program, user, committing, snapshotAgeMs } = activity.report('', this.#commitsOf(activity));
    if (committing.length === 0 && snapshotAgeMs === 0) return;
    const fields = { address, program, user, unfinished_commits: committing.length, snapshot_age_ms: snapshotAgeMs };
    this.#silentLog.write(address, 'warn', 'a silent client was disconnected', fields);
  }

  ageOf(timestamp: number): number {
    const clusterMs = this.clock.nowMs() + this.#opened.regions.clocks.offsetMs;
    return Math.max(1, Math.round(clusterMs - wallMsOf(timestamp)));
  }

  answer(call: ClientsCall): Reply {
    const activities = [...this.#activities];
    if (call.step === 'list') {
      const commits = Map.groupBy(this.#owners.all(), ({ owner }) => owner);
      const reports = activities.map((one) => one.report(this.#idOf(one), commits.get(one.client.name) ?? []));
      return this.#result(reports, this.#locks());
    }
    const activity = activities.find((one) => this.#idOf(one) === call.connection);
    if (activity === undefined) return NO_CONNECTION;
    const report = activity.report(call.connection, this.#commitsOf(activity));
    this.#audit.connectionClosed(report, report.id, report.program);
    activity.client.channel.close(undefined);
    return this.#result([report], []);
  }

  #commitsOf({ client }: ClientActivity): OwnedCommit[] {
    return this.#owners.all().filter(({ owner }) => owner === client.name);
  }

  #result(connections: readonly ConnectionReport[], locks: readonly LockReport[]): Reply {
    return found({ kind: 'clients', program: programNameOf(this.#env.host), isOwnOnly: false, connections, locks });
  }

  #idOf({ serial }: ClientActivity): string {
    this.#run ??= Buffer.from(randomBytes(this.#env.random, 8)).toString('hex').slice(0, RUN_DIGITS);
    return connectionId(this.#opened.store.options.storeId, this.#run, serial);
  }

  /**
   * Reports all locks of the regions that the node leads. A follower reports those of its own connections, because the
   * leadership may have moved since the prewrite.
   */
  #locks(): LockReport[] {
    const byName = new Map(this.#activities.values().map((one) => [one.client.name, one]));
    const reports: LockReport[] = [];
    for (const { locks, regionId, isLeader } of this.#opened.store.peers) {
      if (locks.isEmpty) continue;
      for (const { start: startTs, primaryKey } of locks.onePerTransaction()) {
        const commit = this.#owners.get(startTs);
        const activity = commit?.hasPrimary(primaryKey) === true ? byName.get(commit.owner) : undefined;
        if (activity === undefined && !isLeader) continue;
        const connection = activity === undefined ? '' : this.#idOf(activity);
        const [count, ageMs] = [locks.countOf(startTs), this.ageOf(startTs)];
        reports.push({ startTs, regionId, isLeader, count, ageMs, connection });
      }
    }
    return reports;
  }
}
