import { integer } from '@oclif/core/flags';
import { formatBytes, formatCount, formatCountOf, formatPercent } from '../base/text/units.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { workdirFlag } from '../cli/flags/common-flags.js';
import { rangeOfFlags, rangeFlags } from '../cli/flags/range-flags.js';
import { formatKey } from '../cli/format/key-format.js';
import { right, shortened } from '../cli/format/table.js';
import { type Db, openDb } from '../engine/db.js';
import { createNodeEnv } from '../index.js';
import { refuseInvertedRange } from '../tools/decoded-rows/inverted-range.js';
import { findLargest, type Largest as Found } from '../tools/diagnose/largest.js';

/** The maximum widths of prefixes and keys in the tables. */
const PREFIX_WIDTH = 32;
const KEY_WIDTH = 64;

const { limit: _, ...boundFlags } = rangeFlags;

export default class Largest extends InspectingCommand<typeof Largest> {
  static override summary = 'List the largest key prefixes and values.';
  static override description =
    'A prefix ends at the first character that is neither a letter nor a digit: the prefix of "user:42" is "user:". Sizes are the ' +
    'key and value bytes of live rows, before compression; `nokv space` shows disk usage. The command reads no values. It opens ' +
    'the workdir read-only, so the workdir may be in use.';
  static override examples = [
    '<%= config.bin %> largest --workdir ./data',
    '<%= config.bin %> largest --prefix user: --depth 2 --limit 20 --workdir ./data',
  ];
  static override flags = {
    workdir: workdirFlag,
    limit: integer({
      description: 'number of prefixes, and of keys, to show',
      env: 'NOKV_LARGEST_TOP',
      default: 10,
      min: 1,
      max: 1000,
    }),
    depth: integer({
      description: 'number of key segments that form a prefix',
      env: 'NOKV_DEPTH',
      default: 1,
      min: 1,
    }),
    ...boundFlags,
  };

  override async run(): Promise<Found> {
    const { flags } = this;
    const db = await openDb(createNodeEnv(), flags.workdir, { readOnly: true });
    const found = await this.#find(db).finally(() => db.close());
    await this.#print(found);
    return found;
  }

  async #find(db: Db): Promise<Found> {
    const { flags } = this;
    const range = rangeOfFlags({ ...flags, limit: undefined });
    await refuseInvertedRange(range);
    const format = (rows: number): string => formatCountOf(rows, 'row');
    return this.withProgress({ label: 'Measuring', format }, (update) =>
      findLargest(db, range, {
        count: flags.limit,
        depth: flags.depth,
        onProgress: (rows) => {
          update(rows);
          return this.checkInterrupt();
        },
      }),
    );
  }

  async #print({ rows, bytes, prefixes, keys }: Found): Promise<void> {
    const isTerminal = process.stdout.isTTY;
    const shown = (key: Uint8Array, width: number): string =>
      shortened(formatKey(key, this.flags['key-format'], isTerminal), width);
    await this.text(`${formatCountOf(rows, 'row')}, ${formatBytes(bytes)}`);
    if (rows === 0) return;
    await this.text('');
    await this.table(
      ['PREFIX', right('ROWS'), right('SIZE'), right('SHARE'), right('LARGEST')],
      prefixes.map((one) => [
        one.prefix === undefined ? '(none)' : shown(one.prefix, PREFIX_WIDTH),
        formatCount(one.rows),
        formatBytes(one.bytes),
        formatPercent(one.bytes, bytes),
        formatBytes(one.largest_value_bytes),
      ]),
    );
    await this.text('');
    await this.table(
      ['KEY', right('VALUE')],
      keys.map(({ key, value_bytes }) => [shown(key, KEY_WIDTH), formatBytes(value_bytes)]),
    );
  }
}
