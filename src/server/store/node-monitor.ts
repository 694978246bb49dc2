/**
 * What the process of a store or PD member reports about itself: its stats, the views that it answers itself, and the
 * alarms about its certificates.
 */

import type { Env, Timer } from '../../base/env.js';
import { redactedCopy } from '../../base/text/redacted-copy.js';
import { PACKAGE_VERSION } from '../../base/version.js';
import type { NodeTls, TlsFiles } from '../../cluster/config/tls-files.js';
import { type TlsStats, tlsStats } from '../../cluster/config/tls-stats.js';
import { peersOf } from '../../cluster/raftstore/inspect/store-status.js';
import { plainSetAsideDirectories } from '../../cluster/raftstore/lifecycle/set-aside.js';
import type { Peer } from '../../cluster/raftstore/peer.js';
import { ALARM_KINDS } from '../../cluster/rpc/messages/alarms.js';
import { NODE_KEYS_VIEW, NODE_STATS_VIEW, NODE_VIEW, type NodeSummary } from '../../cluster/rpc/node-views.js';
import { SLOW_VIEW } from '../../cluster/rpc/slow/slow-view.js';
import { CURRENT_NAME } from '../../engine/files/file-names.js';
import { isReadableByAll } from '../../env/private-files.js';
import { processMetrics, runtimeText } from '../../env/process-facts.js';
import { folderKeysOf } from './folder-keys.js';
import type { ClusterNode } from './node.js';

export interface MonitorOptions extends TlsFiles {
  readonly workdir: string;
  readonly secret?: string | Uint8Array | undefined;
  /** The file that the secret came from. Only its permissions are checked. */
  readonly secretFile?: string | undefined;
}

/** What a kind of node adds to the reports. */
export interface MonitorExtras {
  readonly stats: () => object;
  readonly isPdLeader?: () => boolean;
  readonly pageUrl?: () => string | undefined;
}

/** The alarms follow a reload within this time. */
const CHECK_MS = 1_000;

export class NodeMonitor {
  readonly #env: Env;
  readonly #options: MonitorOptions;
  readonly #tls: NodeTls | undefined;
  #started: { node: ClusterNode; extras: MonitorExtras; ms: number } | undefined = undefined;
  #timer: Timer | undefined = undefined;

  constructor(env: Env, options: MonitorOptions, tls: NodeTls | undefined) {
    this.#env = env;
    this.#options = options;
    this.#tls = tls;
  }

  /** The node needs `view` before it starts, so the monitor gets the node afterwards. It reports nothing until then. */
  start(node: ClusterNode, extras: MonitorExtras): void {
    this.#started = { node, extras, ms: this.#env.clock.nowMs() };
    this.#checkCertificates(node);
  }

  stats(): object {
    if (this.#started === undefined) return {};
    const { node, extras } = this.#started;
    const own = { tls: this.#tlsStats(), exposed_files: this.#exposedFiles() };
    return { ...nodeStats(node), ...extras.stats(), ...own };
  }

  readonly view = (name: string): string | undefined => {
    if (this.#started === undefined) return undefined;
    if (name === NODE_STATS_VIEW) return JSON.stringify(redactedCopy({ ...this.stats(), process: processMetrics() }));
    if (name === NODE_KEYS_VIEW) {
      const { encryption } = this.#started.node.db.db.parts.env;
      return JSON.stringify(folderKeysOf(this.#env.fs, this.#options.workdir, encryption?.dataKey.id));
    }
    if (name === SLOW_VIEW) return this.#started.node.regions.slow.view();
    if (name !== NODE_VIEW) return undefined;
    const { node, extras, ms } = this.#started;
    const [due] = (this.#tlsStats()?.certificates ?? []).toSorted((a, b) => a.renew_ms - b.renew_ms);
    const summary: NodeSummary = {
      version: PACKAGE_VERSION,
      runtime: runtimeText(),
      startedMs: ms,
      latency: node.server.times.latency(),
      slowSeconds: node.regions.slow.slowSeconds,
      certificate: due && { renewMs: due.renew_ms, expiresMs: due.expires_ms },
      exposedFiles: this.#exposedFiles(),
      plainFolders: node.db.db.parts.env.encryption && plainSetAsideDirectories(this.#env.fs, this.#options.workdir),
      lastBackupMs: node.cluster.record.lastBackup.value,
      logLagMs: node.regions.logLag.ms,
      isPdLeader: extras.isPdLeader?.(),
      pageUrl: extras.pageUrl?.(),
    };
    return JSON.stringify(summary);
  };

  close(): void {
    this.#timer?.cancel();
    this.#started = undefined;
  }

  #tlsStats(): TlsStats | undefined {
    return tlsStats({ node: this.#tls }, this.#env.clock.nowMs());
  }

  /**
   * A node without a secret and without TLS reports none. Either every local user can read its rows through its port
   * anyway, or it belongs to a playground, whose new workdirs are private.
   */
  #exposedFiles(): string[] {
    const { workdir, keyFile, secret, secretFile } = this.#options;
    if (secret === undefined && keyFile === undefined) return [];
    return [
      ...(isReadableByAll(this.#env.fs.join(workdir, CURRENT_NAME)) ? [workdir] : []),
      ...[keyFile, secretFile].filter((path) => path !== undefined).filter(isReadableByAll),
    ];
  }

  #checkCertificates(node: ClusterNode): void {
    const stats = this.#tlsStats();
    if (stats === undefined) return;
    const { alarms } = node.regions;
    for (const [kind, detail] of [
      ['certificate-expiring', stats.expiring],
      ['certificate-expired', stats.expired],
      ['tls-reload-failed', stats.reload_error],
    ] as const) {
      if (detail === '') alarms.clear(kind);
      else alarms.raise(kind, detail);
    }
    this.#timer = this.#env.clock.setTimer(CHECK_MS, () => this.#checkCertificates(node));
  }
}

/** The metrics of a node: those of its engine, and those of Raft and the RPC server. */
export function nodeStats(node: ClusterNode): object {
  const { store, db, log, server, transport, cluster, scrubber, comparer } = node;
  const peers = [...store.peers];
  const regions = peers.map((peer) => ({
    id: peer.regionId,
    is_leader: peer.isLeader,
    term: peer.term,
    applied_index: peer.region.applied,
    last_index: peer.log.lastIndex(),
    committed_lag: peer.log.hardState.commit - peer.region.applied,
    log_bytes: peer.log.dataBytes,
  }));
  const alarms = store.regions.alarms.list;
  const countOf = (wanted: string): number => alarms.filter(({ kind }) => kind === wanted).length;
  return {
    ...db.db.stats(),
    scrub: scrubber.metrics,
    compare: comparer.metrics,
    transport: transport.stats(),
    last_backup_ms: cluster.record.lastBackup.value,
    raft: {
      store_id: store.options.storeId,
      regions: regions.length,
      leaders: regions.filter((region) => region.is_leader).length,
      regions_without_leader: peers.filter((peer) => peer.leader === 0).length,
      regions_missing_member: peers.filter((peer) => isMissingReplica(peer, store)).length,
      log_segments: log.segmentCount,
      log_bytes: log.bytes,
      is_failed: store.failure !== '',
      alarms: alarms.map(({ kind, regionId, detail, ageMs }) => ({
        kind,
        region: regionId,
        detail,
        age_ms: ageMs,
      })),
      alarms_by_kind: Object.fromEntries(ALARM_KINDS.map((kind) => [kind, countOf(kind)])),
      ...store.counters,
      syncs: store.syncer.syncs,
      sync_latency: store.syncer.times.figures(),
      client_connections: server.connections.clients,
      store_connections: server.connections.stores,
      by_region: regions,
      request_latency: server.times.latency(),
      request_failures: server.times.failures(),
    },
  };
}

/** True if the peer leads, and some store of its region is not connected. */
function isMissingReplica({ isLeader, region }: Peer, { options, addressBook }: ClusterNode['store']): boolean {
  const isDisconnected = (storeId: number): boolean => storeId !== options.storeId && !addressBook.isConnected(storeId);
  return isLeader && peersOf(region).some(({ storeId }) => isDisconnected(storeId));
}
