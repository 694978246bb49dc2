import { boolean, integer, string } from '@oclif/core/flags';
import type { LeftKey, UndoCounts, UndoOptions, UndoResult } from '../backup/undo/undo.js';
import { NokvError } from '../base/errors.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { clusterFlags, columnFamilyFlag, keyFormatFlag } from '../cli/flags/common-flags.js';
import { rateLimitFlag } from '../cli/flags/rate-flag.js';
import { timeFlag } from '../cli/flags/time-flag.js';
import { formatKey, parseText } from '../cli/format/key-format.js';
import { formatCount, formatCountOf, formatTime } from '../cli/format/units.js';
import { confirm } from '../cli/io/confirm.js';
import { type Progress, startProgress } from '../cli/io/progress.js';

export default class Undo extends InspectingCommand<typeof Undo> {
  static override summary = 'Put the keys of a prefix back as they were at an earlier time.';
  static override description =
    'The command restores deleted and changed keys of a cluster, Redis collections included, and deletes the keys that did not exist ' +
    'then. The time must lie within the history window (`nokv cluster history`). Each key changes atomically, while clients go on. ' +
    'Keys that were written after --until, or during the undo, are left alone and listed. Rows that have expired since stay gone.\n\n' +
    'The command counts the changes and asks for confirmation. Without a terminal it needs --yes; otherwise it changes nothing and ' +
    'exits with status 2. After an interruption, run it again with the times that it has printed. With --json, it prints one line ' +
    'for each key that is left alone, and the counts in a last line, {"end":true,...}. See docs/operations/undo.md.';
  static override examples = [
    '<%= config.bin %> undo --prefix user: --as-of -5m --dry-run --cluster 127.0.0.1:20170',
    '<%= config.bin %> undo --prefix user: --as-of 2026-12-24T18:00Z --until 2026-12-24T18:02Z --yes',
  ];
  static override flags = {
    ...clusterFlags,
    prefix: string({
      description:
        'undo the keys with this prefix; an empty prefix selects all keys, in all Redis databases',
      env: 'NOKV_UNDO_PREFIX',
      required: true,
    }),
    'as-of': timeFlag({
      description: 'the time to return to: -5m, a date, or milliseconds since 1970',
      env: 'NOKV_UNDO_AS_OF',
      required: true,
    }),
    until: timeFlag({
      description:
        'the end of the mistake; keys that were written later are left alone (default: now)',
      env: 'NOKV_UNDO_UNTIL',
    }),
    database: integer({
      description:
        'only the keys of this Redis database (default: the rows that `nokv scan --prefix` shows)',
      env: 'NOKV_UNDO_DATABASE',
      min: 0,
      max: 15,
    }),
    'dry-run': boolean({
      description: 'count the changes, but write nothing',
      env: 'NOKV_UNDO_DRY_RUN',
      default: false,
    }),
    yes: boolean({
      char: 'y',
      description: 'do not ask for confirmation',
      env: 'NOKV_UNDO_YES',
      default: false,
    }),
    'skip-too-large': boolean({
      description: 'leave keys alone whose old value exceeds 16 MiB, instead of refusing the undo',
      env: 'NOKV_UNDO_SKIP_TOO_LARGE',
      default: false,
    }),
    'rate-limit': rateLimitFlag,
    'key-format': keyFormatFlag(),
    'column-family': columnFamilyFlag(),
  };

  #progress: Progress | undefined;
  #changed = 0;

  override async run(): Promise<undefined> {
    const options = this.#options();
    const { undoRange } = await import('../backup/undo/undo.js');
    const { withClusterAt } = await import('../client/connect-to.js');
    const result = await withClusterAt(this.flags, async (env, cluster) => {
      await this.#startProgress(
        options.isDryRun === true || options.confirm !== undefined ? 'Comparing' : 'Undoing',
      );
      return undoRange(env, cluster, options).finally(() => this.#progress?.stop());
    });
    await this.#print(result);
    return undefined;
  }

  #options(): UndoOptions {
    const { flags } = this;
    const columnFamily = flags['column-family'];
    if (flags.database !== undefined && columnFamily !== 'default') {
      throw new NokvError(
        'NOKV_INVALID',
        'Cannot undo: Redis keys are in the default column family',
        {
          hint: 'Leave out --database or --column-family',
        },
      );
    }
    const asOf = flags['as-of'];
    return {
      prefix: parseText(flags.prefix, flags['key-format']),
      database: flags.database,
      columnFamily,
      asOf,
      until: flags.until,
      isDryRun: flags['dry-run'],
      skipTooLarge: flags['skip-too-large'],
      confirm: flags.yes && flags['skip-too-large'] ? undefined : (counts) => this.#confirm(counts),
      onStart: (untilMs) =>
        this.note(`the times are --as-of ${formatTime(asOf)} --until ${formatTime(untilMs)}`),
      onLeftAlone: (key) => this.#list(key),
      onProgress: ({ examined, restored, deleted }) => {
        this.#changed = restored + deleted;
        this.#progress?.update(examined);
      },
      bytesPerSecond: flags['rate-limit'],
      signal: this.signal,
    };
  }

  async #startProgress(label: string): Promise<void> {
    this.#progress = await startProgress({
      label,
      format: (keys) => formatCountOf(keys, 'key'),
      detail: () => `${formatCount(this.#changed)} of them changed`,
      isQuiet: this.flags.quiet,
    });
  }

  async #confirm({ restored, deleted }: UndoCounts): Promise<void> {
    this.#progress?.stop();
    const what = `Restore ${formatCountOf(restored, 'key')} and delete ${formatCountOf(deleted, 'key')}`;
    if (!this.flags.yes) await confirm(what, this.signal, 'Nothing was changed');
    await this.#startProgress('Undoing');
  }

  #list({ key, database, reason }: LeftKey): Promise<unknown> {
    if (this.jsonEnabled()) return this.jsonLine({ key, database, reason });
    const why = reason === 'too-large' ? 'too large for one write' : 'written later';
    const where = database === 0 ? '' : ` in database ${database}`;
    return this.text(
      `left alone, ${why}${where}: ${formatKey(key, this.flags['key-format'], true)}`,
    );
  }

  async #print({
    examined,
    restored,
    deleted,
    writtenLater,
    tooLarge,
    untilMs,
  }: UndoResult): Promise<void> {
    const { 'dry-run': isDryRun, 'as-of': asOf } = this.flags;
    if (this.jsonEnabled()) {
      const counts = {
        examined,
        restored,
        deleted,
        written_later: writtenLater,
        too_large: tooLarge,
      };
      await this.jsonLine({
        end: true,
        dry_run: isDryRun,
        as_of_ms: asOf,
        until_ms: untilMs,
        ...counts,
      });
    } else {
      const [restore, remove, leave] = isDryRun
        ? ['would restore', 'delete', 'leave']
        : ['restored', 'deleted', 'left'];
      await this.text(
        `${restore} ${formatCountOf(restored, 'key')}, ${remove} ${formatCount(deleted)}, ` +
          `${leave} ${formatCount(writtenLater + tooLarge)} alone; ${formatCount(examined)} examined`,
      );
    }
  }
}
