import { integer, option } from '@oclif/core/flags';
import { KEPT_MS } from '../base/slow/slow-log.js';
import { formatDuration } from '../base/text/units.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { clusterFlags, durationFlag, expvarFlag } from '../cli/flags/common-flags.js';
import { fetchExpvar } from '../cli/io/expvar.js';
import { coverageNotes, groupTable, recordTable } from '../cli/reports/slow-text.js';
import { lazyLogin } from '../cluster/config/secret-file.js';
import { lazyClientTls } from '../cluster/config/tls-files.js';
import {
  causesOf,
  collectSlowRequests,
  groupRecords,
  heaviestOfEachCause,
  type SlowGroup,
  type SlowReport,
  slowRequestsIn,
} from '../tools/diagnose/slow-report.js';

const ROWS_SHOWN = 20;

interface SlowResult extends Partial<SlowReport> {
  readonly causes: readonly SlowGroup[];
  readonly groups?: readonly SlowGroup[];
}

export default class Slow extends InspectingCommand<typeof Slow> {
  static override summary = 'List slow and large requests, with their clients and what they waited for.';
  static override description =
    'Every store and PD member records the requests that take 100 ms or longer, or carry 1 MiB or more, and keeps them in ' +
    'memory for a day. The command prints the totals of each cause, and then the heaviest records of each cause in the order of ' +
    'their times. A record shows the worst of COUNT similar requests. The calls sync, stall and pause are events of the node ' +
    'itself.\n\n' +
    'With --expvar, it lists the slow syncs and the write stalls of an embedded database.\n\n' +
    'On a cluster with users, the command needs the role monitor, and shows only the keys that the user may read. If the ' +
    'records of a node are missing, it lists the others and exits with status 4. See docs/operations/slow-requests.md.';
  static override examples = [
    '<%= config.bin %> slow --cluster 127.0.0.1:20170 --since 8h',
    '<%= config.bin %> slow --cluster 127.0.0.1:20170 --by client',
    '<%= config.bin %> slow --expvar 127.0.0.1:6060 --json',
  ];
  static readonly otherTarget = 'expvar';
  static readonly workdirAlternative =
    'Only a running process has these records. Call startMetricsServer in your program (docs/operations/monitoring.md), and ' +
    'give its address as --expvar HOST:PORT. For a cluster, give --cluster HOST:PORT';
  static override flags = {
    expvar: expvarFlag,
    ...clusterFlags,
    since: durationFlag({ description: 'how far to look back', env: 'NOKV_SLOW_SINCE', default: KEPT_MS }),
    by: option({
      description: 'print the totals of each client, call or key prefix instead of the records (default none)',
      env: 'NOKV_SLOW_BY',
      options: ['client', 'call', 'prefix'] as const,
    })(),
    limit: integer({
      char: 'n',
      description: `print at most this many records or groups (default: ${ROWS_SHOWN}, and all with --json)`,
      env: 'NOKV_SLOW_LIMIT',
      min: 1,
    }),
  };

  override async run(): Promise<SlowResult> {
    const { by, since, limit = this.jsonEnabled() ? Infinity : ROWS_SHOWN } = this.flags;
    const { nodes, records: all } = await this.keepAlive(this.#collect());
    const causes = causesOf(all);
    const allGroups = by === undefined ? [] : groupRecords(all, by);
    const groups = heaviestOfEachCause(allGroups, limit);
    const records = heaviestOfEachCause(all, limit).sort((a, b) => a.time_ms - b.time_ms);
    await this.sections([
      groupTable(causes, 'cause'),
      by === undefined ? recordTable(records) : groupTable(groups, by),
    ]);
    const answered = nodes.filter(({ problem }) => problem === null);
    if (all.length === 0 && answered.length > 0) {
      const scope = answered.length < nodes.length ? ' on the nodes that have answered' : '';
      await this.text(`No slow or large requests in the last ${formatDuration(Math.min(since, KEPT_MS))}${scope}.`);
    }
    await this.output.flush();
    const total = by === undefined ? all.length : allGroups.length;
    if (total > limit) this.note(`This list has ${limit} of ${total} rows. Give --limit for more.`);
    for (const note of coverageNotes({ nodes, records: all }, since)) this.note(note);
    const gaps = nodes.flatMap(({ node, problem }) => (problem === null ? [] : [`${node} is missing: ${problem}`]));
    if (gaps.length > 0) {
      const { incompleteError } = await import('../library/client/admin/ask-nodes.js');
      this.failWith(incompleteError('The list', gaps));
    }
    return by === undefined ? { nodes, causes, records } : { nodes, causes, groups };
  }

  async #collect(): Promise<SlowReport> {
    const { expvar, since } = this.flags;
    if (expvar === undefined) {
      const { ClusterSurveyor } = await import('../tools/diagnose/cluster-surveyor.js');
      return collectSlowRequests(new ClusterSurveyor(this.flags), since);
    }
    const stats = await fetchExpvar(expvar, lazyClientTls(this.flags), lazyLogin(this.flags));
    if ('raft' in stats) this.caution('this is a node of a cluster. Give --cluster to see its requests');
    return slowRequestsIn(stats, since, Date.now());
  }
}
