import { string as stringArgument } from '@oclif/core/args';
import { NokvError } from '../../base/errors.js';
import { formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags, durationFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { markReporter } from '../../cli/reports/marked-indexes.js';
import type { RecoveryReport } from '../../library/client/admin/recover/apply.js';

const REGION_COLUMNS = ['START', 'END', 'REGION', 'REBUILT FROM'];
const TRANSACTION_COLUMNS = ['TRANSACTION', 'PRIMARY KEY', 'OUTCOME'];

export default class RecoverApply extends InspectingCommand<typeof RecoverApply> {
  static override summary = 'Carry out a recovery plan. This can lose acknowledged writes.';
  static override description =
    'Bans the lost stores for good, and rebuilds each range without a majority from its most recent surviving copy. The other regions ' +
    'keep serving. If the command is interrupted, run it again. The indexes of defined collections in those ranges cannot be read ' +
    'until you run `nokv index rebuild`. See docs/operations/disasters.md.';
  static override examples = [
    '<%= config.bin %> recover apply plan.json --cluster 127.0.0.1:20170 --yes',
    '<%= config.bin %> recover apply plan.json --yes --allow-empty-ranges',
  ];
  static override args = {
    file: stringArgument({
      description: 'the file that "recover plan" has written',
      required: true,
    }),
  };
  static override flags = {
    yes: toggle({
      char: 'y',
      description: 'accept the losses that the plan lists',
      env: 'NOKV_RECOVER_YES',
    }),
    'allow-empty-ranges': toggle({
      description: 'turn the ranges that no surviving store has into empty regions',
      env: 'NOKV_ALLOW_EMPTY_RANGES',
    }),
    wait: durationFlag({
      description: 'how long to wait for a step to succeed (default: 2m)',
      env: 'NOKV_WAIT',
    }),
    ...clusterFlags,
  };

  override async run(): Promise<object> {
    const { readPlanFile } = await import('../../library/client/admin/recover/recover-at.js');
    const { recoverAndMarkAt } = await import('../../tools/repair/mark-recovered.js');
    const { flags, args, signal } = this;
    const plan = readPlanFile(args.file);
    if (!flags.yes) {
      const message = 'Cannot recover without --yes: a recovery bans stores for good, and can lose acknowledged writes';
      throw new NokvError('NOKV_INVALID', message, {
        hint: 'Read what "nokv recover plan" has printed, then add --yes',
      });
    }
    const options = {
      signal,
      allowEmptyRanges: flags['allow-empty-ranges'],
      waitMs: flags.wait,
      onProgress: (text: string) => this.note(text),
      onMarked: markReporter((text) => this.caution(text)),
      onUnmarked: ({ message }: NokvError) =>
        this.caution(
          `indexes in the rebuilt ranges may be wrong, and could not be marked (${message}). ` +
            'If you use defined collections, run this command again, or "nokv index rebuild --collection NAME" for each of them',
        ),
    };
    const report = await this.keepAlive(recoverAndMarkAt(flags, plan, options));
    await this.#show(report, plan.ranges.length > 0);
    return {
      banned_stores: report.bannedStores,
      regions: report.regions.map(({ start, end, regionId, storeId, isEmpty }) => {
        return { start, end, region: regionId, store: storeId, is_empty: isEmpty };
      }),
      transactions: report.transactions.map(({ startTs, primaryKey, commitTs }) => {
        return {
          start_ts: startTs,
          primary_key: primaryKey,
          commit_ts: commitTs === 0 ? null : commitTs,
        };
      }),
    };
  }

  async #show({ bannedStores, regions, transactions }: RecoveryReport, mayHaveLost: boolean): Promise<void> {
    const regionRows = regions.map(({ start, end, regionId, storeId, isEmpty }) => {
      return [start ?? '(start)', end ?? '(end)', String(regionId), isEmpty ? 'nothing' : `store ${storeId}`];
    });
    if (regions.length > 0) await this.table(REGION_COLUMNS, regionRows);
    const transactionRows = transactions.map(({ startTs, primaryKey, commitTs }) => {
      return [String(startTs), primaryKey, commitTs === 0 ? 'rolled back' : 'committed'];
    });
    if (transactions.length > 0) await this.table(TRANSACTION_COLUMNS, transactionRows);
    await this.paragraph(
      `Rebuilt ${formatCountOf(regions.length, 'region')}. Every key has a region with a leader.`,
      0,
    );
    if (mayHaveLost) {
      await this.paragraph(
        'Transactions from the time of the loss may lack some of their keys, whether they are listed or not.',
        0,
      );
    }
    await this.paragraph(
      `Banned stores: ${bannedStores.join(', ')}. Move their workdirs aside before those machines run again.`,
      0,
    );
    await this.text('To restore the redundancy, start stores with --join and new store ids.');
  }
}
