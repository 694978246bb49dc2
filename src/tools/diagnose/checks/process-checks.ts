/**
 * Derives the doctor's findings from the stats of a process, without I/O. The thresholds match
 * monitoring/nokv-rules.yml.
 */

import { shellWord } from '../../../base/text/shell-word.js';
import { formatBytes, formatCountOf, formatDuration, formatPercent } from '../../../base/text/units.js';
import type { AlarmText } from '../../../cluster/rpc/messages/alarm-text.js';
import type { Alarm } from '../../../cluster/rpc/messages/alarms.js';
import {
  listAt,
  numberAt,
  p99Ms,
  type ShownStats,
  syncHistograms,
  textAt,
  valueAt,
} from '../../../env/metrics/stats-fields.js';
import { alarmFindings } from './alarm-checks.js';
import { BACKUP_NOTICES, type BackupStatus, backupStatusOf } from './backup-status.js';
import { type Diagnosis, diagnosisOf, type Finding } from './diagnosis.js';
import { checkDisk, EMBEDDED_ADVICE, STORE_ADVICE } from './disk-check.js';
import { checkExposure } from './exposure-check.js';

/** Adds the meaning and the help to the alarms of a node. */
type DescribeAlarms = (storeId: number, alarms: readonly Alarm[]) => readonly AlarmText[];

export interface ProcessFacts {
  readonly address: string;
  /** The flags that name TLS files, as shell words. The suggested commands repeat them. */
  readonly tlsFlags?: readonly string[];
  /** The stats may come from another release, so any field may be missing. */
  readonly stats: ShownStats;
  /** The problem that the node's /health page reports, or ''. */
  readonly healthProblem: string;
  /** Milliseconds since 1970. */
  readonly nowMs: number;
}

interface Rule extends Omit<Finding, 'evidence' | 'commands'> {
  /**
   * Returns the evidence, or false or '' if the rule does not apply. `at` reads a metric, and returns 0 if it is
   * missing.
   */
  readonly evidence: (at: (path: string) => number, facts: ProcessFacts) => string | false;
  /** The command that shows details. */
  readonly command?: 'stats' | 'top';
}

const SCORE_MAX = 2;
/** The threshold must be a bucket boundary of the latency histogram. */
const SYNC_MS_MAX = 524.288;
/** With fewer syncs, the 99th percentile is meaningless. */
const SYNC_COUNT_MIN = 100;
const READER_AGE_MS_MAX = 3_600_000;
/** A larger cache pays if the repeated misses reach this number, this share of the gets, and this average rate. */
const REPEATED_MISSES_MIN = 5000;
const REPEATED_MISSES_SHARE_MIN = 0.05;
const REPEATED_MISSES_PER_SECOND_MIN = 10;

const BEHIND = 'If it lasts, write less, or give the process a faster disk or more cores.';
const ASK_CLUSTER = 'Run "nokv doctor --cluster" with the address of a store: it names the stores and regions.';

const throttled =
  (mode: string): Rule['evidence'] =>
  (_, { stats }) =>
    textAt(stats, 'write.throttle_mode') === mode && (textAt(stats, 'write.throttle_reason') || mode);

const counted =
  (one: string, ...paths: string[]): Rule['evidence'] =>
  (at) => {
    const count = paths.reduce((sum, path) => sum + at(path), 0);
    return count > 0 && formatCountOf(count, one);
  };

/** A node raises alarms about its certificates, so these rules are for the other processes. */
const tlsProblem =
  (field: string): Rule['evidence'] =>
  (at, { stats }) =>
    at('raft.store_id') === 0 && textAt(stats, `tls.${field}`);

const RENEW = 'Replace the TLS files, and send SIGHUP to the process; see docs/operations/certificates.md.';

const tooOld = (ageMs: number): string | false => ageMs > READER_AGE_MS_MAX && `open for ${formatDuration(ageMs)}`;

const repeatedMisses: Rule['evidence'] = (at) => {
  const misses = at('cache.block.repeatedMisses');
  const gets = at('cache.rows.hits') + at('cache.rows.misses');
  return (
    misses >= REPEATED_MISSES_MIN &&
    misses >= REPEATED_MISSES_SHARE_MIN * gets &&
    misses >= (REPEATED_MISSES_PER_SECOND_MIN * at('uptime_ms')) / 1000 &&
    `about ${formatPercent(Math.min(misses, gets), gets)} of ${formatCountOf(gets, 'get')} since the start missed ` +
      `the cache of ${formatBytes(at('cache.block.budgetBytes'))}, and a larger one would have served them`
  );
};

const RULES: readonly Rule[] = [
  {
    id: 'writes-failed',
    severity: 'error',
    summary: 'Writes are refused after a failure of the disk.',
    evidence: (_, { stats }) => valueAt(stats, 'write.is_failed') === true && 'write.is_failed is true',
    advice: 'Check the disk and the log of the process. Then restart the process.',
  },
  {
    id: 'background-failed',
    severity: 'error',
    summary: 'The last flush or compaction failed.',
    // The alarm of a node becomes a finding with the same id.
    evidence: (_, { stats }) =>
      !alarmsIn(stats).some(({ kind }) => kind === 'background-failed') && textAt(stats, 'compaction.last_error'),
    advice: 'Remove the cause. To check for corruption, run "nokv doctor --workdir" on its directory.',
    command: 'stats',
  },
  {
    id: 'writers-stopped',
    severity: 'error',
    summary: 'Writers wait for flushes or compactions.',
    evidence: throttled('stop'),
    advice: BEHIND,
    command: 'top',
  },
  {
    id: 'writers-slowed',
    severity: 'warning',
    summary: 'Writers are slowed down.',
    evidence: throttled('slowdown'),
    advice: BEHIND,
    command: 'top',
  },
  {
    id: 'compaction-behind',
    severity: 'warning',
    summary: 'Compaction is behind, so reads are slower.',
    evidence: (at) => {
      const score = at('compaction.max_score');
      return score > SCORE_MAX && `a level is ${score.toFixed(1)} times as full as it should be`;
    },
    advice: BEHIND,
    command: 'top',
  },
  {
    id: 'slow-syncs',
    severity: 'warning',
    summary: 'The disk is slow to sync.',
    evidence: (at, { stats }) => {
      const count = at('write.sync_latency.count') + at('raft.sync_latency.count');
      const ms = count < SYNC_COUNT_MIN ? 0 : (p99Ms(syncHistograms(stats)) ?? 0);
      return (
        ms > SYNC_MS_MAX && `p99 of ${formatCountOf(count, 'sync')} since the start is over ${formatDuration(ms / 2)}`
      );
    },
    advice: 'Check whether syncs are still slow. If so, the disk is overloaded or failing.',
    command: 'top',
  },
  {
    id: 'index-cache-small',
    severity: 'warning',
    summary: 'The indexes and filters of the tables do not fit into their cache, so reads are slower.',
    evidence: (at, { stats }) =>
      valueAt(stats, 'cache.index.isTooSmall') === true &&
      `the tables in the cache need about ${formatBytes(at('cache.index.neededBytes'))}, ` +
        `and the cache has ${formatBytes(at('cache.index.indexBytesMax'))}`,
    advice:
      'Raise the option indexCacheBytes, or give the process more memory. The databases of a thread that leave it unset share one cache.',
    command: 'stats',
  },
  {
    id: 'old-snapshot',
    severity: 'warning',
    summary: 'An old snapshot keeps deleted and replaced rows on disk.',
    evidence: (at, { nowMs }) => tooOld(nowMs - (at('readers.oldest_snapshot_ms') || nowMs)),
    advice: 'Close every snapshot in your program, also after an error.',
    command: 'stats',
  },
  {
    id: 'old-transaction',
    severity: 'warning',
    summary: 'An old transaction keeps deleted and replaced rows on disk.',
    evidence: (at) => tooOld(at('txn.oldest_age_ms')),
    advice: 'Commit or roll back every transaction. The option transactionTimeoutMs ends forgotten ones.',
  },
  {
    id: 'cache-small',
    severity: 'note',
    summary: 'A larger cache would make gets faster.',
    evidence: repeatedMisses,
    advice: 'If the machine has memory to spare, double the option cacheBytes, and check again.',
    command: 'stats',
  },
  {
    id: 'hot-key-refused',
    severity: 'note',
    summary: 'Writes to hot keys were refused since the start.',
    evidence: counted('write', 'write.hot_key_limited'),
    advice: 'Spread the writes over more keys, or raise the option hotKeyWriteLimit.',
    command: 'top',
  },
  {
    id: 'clients-refused',
    severity: 'note',
    summary: 'Redis clients were refused since the start.',
    evidence: counted('connection', 'redis.connections_refused'),
    advice: 'Raise --maxclients. Clients from other machines need a password: --requirepass.',
  },
  {
    id: 'certificate-expired',
    severity: 'error',
    summary: 'A TLS certificate is expired or not valid yet, so new connections fail.',
    evidence: tlsProblem('expired'),
    advice: RENEW,
  },
  {
    id: 'certificate-expiring',
    severity: 'warning',
    summary: 'A TLS certificate expires soon.',
    evidence: tlsProblem('expiring'),
    advice: RENEW,
  },
  {
    id: 'tls-reload-failed',
    severity: 'warning',
    summary: 'The process has refused its new TLS files, and still uses the old ones.',
    evidence: tlsProblem('reload_error'),
    advice: 'Fix the files before the process restarts, and send it SIGHUP again.',
  },
  {
    id: 'node-unhealthy',
    severity: 'error',
    summary: 'The node cannot answer all requests.',
    evidence: (_, { healthProblem }) => healthProblem,
    advice: ASK_CLUSTER,
  },
  {
    id: 'no-leader',
    severity: 'error',
    summary: 'Some regions have no known leader.',
    evidence: counted('region', 'pd.regions_without_leader'),
    advice: ASK_CLUSTER,
  },
  {
    id: 'replica-down',
    severity: 'warning',
    summary: 'Some replicas do not respond to their leaders.',
    evidence: counted('region', 'raft.regions_missing_member', 'pd.regions_missing_member'),
    advice: ASK_CLUSTER,
  },
  {
    id: 'store-down',
    severity: 'warning',
    summary: 'Stores do not report to PD.',
    evidence: counted('store', 'pd.stores_by_state.silent', 'pd.stores_by_state.dead'),
    advice: ASK_CLUSTER,
  },
];

/** Diagnoses a process from one reading of its stats. */
export function diagnoseProcess(facts: ProcessFacts, describeAlarms: DescribeAlarms): Diagnosis {
  const { address, stats } = facts;
  const at = (path: string): number => numberAt(stats, path) ?? 0;
  const line = (command: string): string =>
    [`nokv ${command} --expvar ${shellWord(address)}`, ...(facts.tlsFlags ?? [])].join(' ');
  const findings = RULES.map(({ command, ...rule }) => {
    const seen = rule.evidence(at, facts);
    if (seen === false || seen === '') return undefined;
    return { ...rule, evidence: [seen], commands: command === undefined ? [] : [line(command)] };
  });
  const disk = {
    freeBytes: numberAt(stats, 'disk.free_bytes'),
    reserveBytes: at('disk.reserve_bytes'),
  };
  const exposed = valueAt(stats, 'exposed_files');
  const overview = `up ${formatDuration(at('uptime_ms'))}, ${formatCountOf(at('entries'), 'entry', 'entries')}, files not checked`;
  return diagnosisOf({ kind: 'process', target: address, overview, backups: backupsIn(facts) }, [
    checkDisk(disk, 'The disk', {
      text: at('raft.store_id') === 0 ? EMBEDDED_ADVICE : STORE_ADVICE,
      commands: [line('stats')],
    }),
    ...alarmFindings(describeAlarms(at('raft.store_id'), alarmsIn(stats))),
    ...findings,
    checkExposure(Array.isArray(exposed) ? exposed.map(String) : []),
  ]);
}

/** A node knows the last full backup of its cluster, and a process with a follower knows the lag of its log. */
function backupsIn({ stats, nowMs }: ProcessFacts): BackupStatus {
  const lastFullMs = numberAt(stats, 'last_backup_ms');
  const hasCheckpoint = numberAt(stats, 'backup_log.checkpoint_ms') !== null;
  const logLagMs = hasCheckpoint ? (numberAt(stats, 'backup_log.lag_ms') ?? undefined) : undefined;
  const notice = lastFullMs === null ? BACKUP_NOTICES.process : BACKUP_NOTICES.cluster('HOST:PORT');
  return backupStatusOf({ nowMs, lastFullMs: lastFullMs || undefined, logLagMs }, notice);
}

function alarmsIn(stats: ShownStats): Alarm[] {
  return listAt(stats, 'raft.alarms').map((one) => ({
    kind: textAt(one, 'kind'),
    regionId: numberAt(one, 'region') ?? 0,
    detail: textAt(one, 'detail'),
    ageMs: numberAt(one, 'age_ms') ?? 0,
  }));
}
