import { accessArguments } from '../base/text/access-arguments.js';
import { shellWord } from '../base/text/shell-word.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { targetFlags } from '../cli/flags/common-flags.js';
import type { Table } from '../cli/format/table.js';
import { findingLines } from '../cli/reports/findings-text.js';
import { watchedGarbageText } from '../cli/reports/segment-table.js';
import {
  actionsTable,
  adviceLines,
  categoriesTable,
  collectionsTable,
  LABEL_WIDTH,
  storesTable,
  totalLines,
} from '../cli/reports/space-text.js';
import { errorOfStores, failureLine, type StoreReports, storeReportsOf } from '../cli/reports/store-failures.js';
import { readSpace, type WorkdirSpace } from '../tools/diagnose/inspect/workdir-space.js';
import { inspectorEnv } from '../tools/diagnose/inspect/workdir.js';
import { summedSpace } from '../tools/diagnose/summed-space.js';

type ClusterSpace = Omit<WorkdirSpace, 'workdir' | 'free_bytes' | 'findings'> & StoreReports<WorkdirSpace>;

export default class Space extends InspectingCommand<typeof Space> {
  static override summary = 'Show disk usage by category, and how to reclaim space.';
  static override description =
    'The categories add up to the exact size of the directory. The command also lists the largest collections, and names the ' +
    'command that would free most. It reads every table once. It opens the workdir read-only, so the workdir may be in use. For a ' +
    'store, it also shows how much of the space the history window of the cluster keeps.\n\n' +
    'With --cluster, each store measures its own workdir while it keeps serving. That needs the role monitor, and for the names of ' +
    'collections also read access to all keys. See docs/operations/disk-space.md.';
  static override examples = [
    '<%= config.bin %> space --workdir ./data',
    '<%= config.bin %> space --workdir ./data --json',
    '<%= config.bin %> space --cluster 127.0.0.1:20170',
  ];
  static readonly prefersWorkdir = true;
  static override flags = targetFlags;

  override run(): Promise<WorkdirSpace | ClusterSpace> {
    const { workdir } = this.flags;
    return workdir === undefined ? this.#runOnCluster() : this.#runOnWorkdir(workdir);
  }

  async #runOnWorkdir(workdir: string): Promise<WorkdirSpace> {
    const report = await this.withProgress({ label: 'Measuring' }, (onProgress) =>
      readSpace(inspectorEnv(), workdir, { signal: this.signal, onProgress }),
    );
    await this.#print(report);
    await this.showFindings(report.findings);
    return report;
  }

  async #runOnCluster(): Promise<ClusterSpace> {
    const { inspectCluster } = await import('../tools/diagnose/cluster-inspector.js');
    const outcome = await this.withProgress({ label: 'Measuring' }, (onProgress) =>
      inspectCluster(this.flags, { signal: this.signal, onProgress }, (inspector) => inspector.space()),
    );
    const { answers, failures } = outcome;
    const sum = summedSpace(answers.map(({ report }) => report));
    const scope =
      failures.length === 0
        ? 'with all replicas'
        : `on ${answers.length} of ${answers.length + failures.length} stores`;
    if (answers.length > 0) await this.#print(sum, storesTable(answers), scope);
    const problems = answers.flatMap(({ storeId, report }) => {
      // A running store nearly always has a log with an incomplete end, and files that it is about to add or remove.
      const lasting = report.findings.filter(({ kind }) => kind !== 'tail' && kind !== 'orphan');
      return findingLines(lasting, 'auto', process.stdout.isTTY).map((line) => `store ${storeId}: ${line}`);
    });
    problems.push(...failures.map(failureLine));
    if (problems.length > 0 && answers.length > 0) await this.text('');
    for (const line of problems) await this.paragraph(line, 2);
    const error = errorOfStores(outcome);
    await this.output.flush();
    if (error !== undefined) this.failWith(error);
    const { workdir: _, free_bytes: _free, findings: _findings, ...totals } = sum;
    return { ...totals, ...storeReportsOf(outcome) };
  }

  /** `stores` and `scope` are given for the sum over a cluster. */
  async #print(report: WorkdirSpace, stores?: Table, scope?: string): Promise<void> {
    for (const line of totalLines(report, scope)) await this.paragraph(line, LABEL_WIDTH);
    await this.text('');
    await this.sections([stores ?? [], categoriesTable(report), collectionsTable(report)]);
    await this.#showActions(report);
  }

  /** Shows the actions that return space, and says why garbage stays. */
  async #showActions(report: WorkdirSpace): Promise<void> {
    const { findings, watched_garbage_bytes: watched } = report;
    const actions = actionsTable(report);
    await this.text('');
    if (watched !== undefined) {
      await this.paragraph(watchedGarbageText(watched), 0);
      if (actions.rows.length === 0) return;
      await this.text('');
    }
    if (actions.rows.length === 0) return this.explainEmpty('There is no space to reclaim.', findings);
    const { workdir = '', cluster } = this.flags;
    const target = {
      workdir: `--workdir ${shellWord(workdir)}`,
      cluster: `--cluster ${cluster === undefined ? 'HOST:PORT' : shellWord(cluster) + accessArguments(this.flags)}`,
    };
    await this.sections([actions, adviceLines(report, target)]);
  }
}
