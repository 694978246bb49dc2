import { parse, resolve } from 'node:path';
import { custom } from '@oclif/core/flags';
import { accessArguments } from '../../base/text/access-arguments.js';
import { shellWord } from '../../base/text/shell-word.js';
import { formatTime } from '../../base/text/time-text.js';
import { formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { outputFileFlag } from '../../cli/flags/output-file-flag.js';
import type { PlannedRange, RecoveryPlan } from '../../library/client/admin/recover/plan.js';

const storeIdsFlag = custom<readonly number[]>({
  helpValue: 'IDS',
  parse: (text) => {
    if (/^ *[1-9]\d{0,11}( *, *[1-9]\d{0,11})* *$/.test(text)) return Promise.resolve(text.split(',').map(Number));
    return Promise.reject(new Error('Expected store ids that are separated by commas, such as 2,3'));
  },
});

const COLUMNS = ['START', 'END', 'REGION', 'KEPT COPY', 'MAY BE LOST'];

export default class RecoverPlan extends InspectingCommand<typeof RecoverPlan> {
  static override summary = 'Plan the recovery of regions that have lost their majority.';
  static override description =
    'Lists the key ranges without a majority, the surviving copy of each, and the writes that may be lost. It changes nothing in the ' +
    'cluster. All stores that are not named as lost must run, and the lost ones must not. See docs/operations/disasters.md.';
  static override examples = [
    '<%= config.bin %> recover plan --cluster 127.0.0.1:20170 --lost-stores 2,3 --out plan.json',
    '<%= config.bin %> recover plan --lost-stores 2,3 --out plan.json --json',
  ];
  static override flags = {
    'lost-stores': storeIdsFlag({
      description: 'the stores whose data is gone for good, separated by commas',
      env: 'NOKV_LOST_STORES',
      required: true,
    }),
    'allow-unknown-stores': toggle({
      description: 'accept lost stores that no surviving node knows of',
      env: 'NOKV_ALLOW_UNKNOWN_STORES',
    }),
    out: outputFileFlag({
      description: 'the file to write the plan to',
      env: 'NOKV_PLAN_OUT',
      required: true,
    }),
    ...clusterFlags,
  };

  override async run(): Promise<object> {
    const { writePlanFile } = await import('../../library/client/admin/recover/recover-at.js');
    const { flags, signal } = this;
    const options = { signal, allowUnknownStores: flags['allow-unknown-stores'] };
    const plan = await this.keepAlive(writePlanFile(flags, flags['lost-stores'], parse(resolve(flags.out)), options));
    await this.#show(plan);
    return {
      file: flags.out,
      cluster_version: plan.clusterVersion,
      lost_stores: plan.lostStores,
      surviving_stores: plan.survivors.map(({ storeId }) => storeId),
      ranges: plan.ranges.map(rangeJson),
    };
  }

  async #show({ ranges, lostStores }: RecoveryPlan): Promise<void> {
    const empty = ranges.filter(({ source }) => source === null).length;
    if (ranges.length === 0) {
      await this.text('Every region still has its majority, so no write is lost.');
    } else {
      await this.table(COLUMNS, ranges.map(rangeRow));
      await this.text('');
      await this.paragraph(
        `${formatCountOf(ranges.length, 'range')} without a majority. The recovery can lose acknowledged writes there.`,
        0,
      );
      await this.paragraph(
        'A transaction of that time that wrote to several ranges can lose only some of its keys.',
        0,
      );
      await this.paragraph(
        'No command can list such transactions, so check the keys that depend on each other afterwards.',
        0,
      );
    }
    if (empty > 0) {
      await this.paragraph(
        `No store that answered has ${empty} of the ranges. If another store survives, add its address to --cluster.`,
        0,
      );
    }
    await this.paragraph(`The recovery bans these stores for good: ${lostStores.join(', ')}. To carry it out:`, 0);
    const more = (empty > 0 ? ' --allow-empty-ranges' : '') + accessArguments(this.flags);
    const cluster = shellWord(this.flags.cluster ?? 'ADDRESSES');
    await this.text(
      `  ${this.config.bin} recover apply ${shellWord(this.flags.out)} --cluster ${cluster} --yes${more}`,
    );
  }
}

function rangeRow({ start, end, source }: PlannedRange): readonly string[] {
  const bounds = [start ?? '(start)', end ?? '(end)'];
  if (source === null) return [...bounds, '-', 'none', 'all rows'];
  const { regionId, storeId, lastWriteMs, isCorrupt } = source;
  const writes = lastWriteMs === 0 ? 'all writes' : `writes after ${formatTime(lastWriteMs)}`;
  return [...bounds, String(regionId), `store ${storeId}`, isCorrupt ? `${writes}, and corrupt rows` : writes];
}

function rangeJson({ start, end, source }: PlannedRange): object {
  return {
    start,
    end,
    region: source?.regionId ?? null,
    store: source?.storeId ?? null,
    last_write_ms: source?.lastWriteMs ?? null,
    is_corrupt: source?.isCorrupt ?? false,
  };
}
