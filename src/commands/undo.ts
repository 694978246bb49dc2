import { integer, string } from '@oclif/core/flags';
import { hasCode, NokvError } from '../base/errors.js';
import { splitCollectionKey } from '../base/rows/collection-key.js';
import { formatTime } from '../base/text/time-text.js';
import { formatCount, formatCountOf } from '../base/text/units.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { encodingFlags, formatFor, redisDatabaseFlag } from '../cli/flags/app-flags.js';
import { backupTargetFlags, targetOptionsOf } from '../cli/flags/backup-target-flags.js';
import { clusterFlags, columnFamilyFlag, keyFormatFlag } from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { rateLimitFlag } from '../cli/flags/rate-flag.js';
import { timeFlag } from '../cli/flags/time-flag.js';
import { formatKey, parseText } from '../cli/format/key-format.js';
import { confirm } from '../cli/io/confirm.js';
import { type Progress, startProgress } from '../cli/io/progress.js';
import { markReporter } from '../cli/reports/marked-indexes.js';
import type { Encodings } from '../library/indexes/format/definition.js';
import type { RowCodec, ShownRange } from '../tools/decoded-rows/app-view.js';
import { checkRedisView, isRedisView, openRowCodec } from '../tools/decoded-rows/open-view.js';
import { mustKnowEncodings, withEncodings } from '../tools/decoded-rows/recorded-encodings.js';
import { openRowsToRead } from '../tools/row-store/open-rows.js';
import type { LeftKey, UndoCounts, UndoOptions, UndoResult } from '../tools/undo/undo.js';

const REASONS: Record<LeftKey['reason'], string> = {
  'written-later': 'written later',
  'too-large': 'too large for one write',
  duplicate: 'duplicate',
  unindexable: 'cannot be indexed',
  redefined: 'its collection was adopted or redefined',
};

export default class Undo extends InspectingCommand<typeof Undo> {
  static override summary = 'Put the keys of a prefix back as they were at an earlier time.';
  static override description =
    'The command restores deleted and changed keys of a cluster, Redis collections included, and deletes the keys that did not exist ' +
    'then. The time must lie within the history window (`nokv cluster history`), unless --from names backups of this cluster. ' +
    'Each key changes atomically, while clients go on. ' +
    'Keys that were written after --until, or during the undo, are left alone and listed. Rows that have expired since stay gone. ' +
    'The indexes of a defined collection are kept up to date, and an old row that is a duplicate now is left alone and listed.\n\n' +
    'The command counts the changes and asks for confirmation. Without a terminal it needs --yes; otherwise it changes nothing and ' +
    'exits with status 2. After an interruption, run it again with the times that it has printed. With --json, it prints one line ' +
    'for each key that is left alone, and the counts in a last line, {"end":true,...}. See docs/operations/undo.md.';
  static override examples = [
    '<%= config.bin %> undo --prefix user: --as-of -5m --dry-run --cluster 127.0.0.1:20170',
    '<%= config.bin %> undo --prefix user: --as-of 2026-12-24T18:00Z --until 2026-12-24T18:02Z --yes',
    "<%= config.bin %> undo --collection orders --prefix '' --from /mnt/backups/shop --id 12",
  ];
  static readonly changesRows = { unaffectedBy: ['NOKV_READ_AS_OF'] };
  static readonly workdirAlternative =
    'Restore a backup into a new directory with "nokv backup restore", and copy the old rows back with "nokv export" and ' +
    '"nokv import" (docs/operations/undo.md). For a cluster, give --cluster HOST:PORT';
  static readonly backupTargetFlag = 'from';
  static override flags = {
    ...clusterFlags,
    prefix: string({
      description:
        'undo the keys with this prefix; an empty prefix selects all keys of the collection, except for nested collections, ' +
        'or without one all keys in all Redis databases',
      env: 'NOKV_UNDO_PREFIX',
      required: true,
    }),
    'as-of': timeFlag({
      description:
        'the time to return to: -5m, a date, or milliseconds since 1970; required without --from (default with it: the time of the backup)',
      env: 'NOKV_UNDO_AS_OF',
    }),
    from: string({
      description:
        'take the old state from the backups in this directory or s3://bucket/prefix (default: from the cluster)',
      env: 'NOKV_UNDO_FROM',
      helpValue: 'TARGET',
    }),
    id: integer({
      description: 'with --from, the id of the full backup (default: the newest)',
      env: 'NOKV_UNDO_BACKUP_ID',
      helpValue: 'N',
      min: 1,
      dependsOn: ['from'],
    }),
    'trust-backup': toggle({
      description:
        'with --from, accept a backup that may not be the past of this cluster, such as that of an embedded database',
      env: 'NOKV_UNDO_TRUST_BACKUP',
    }),
    'staging-dir': string({
      description: 'with --from, the directory in which the backup is unpacked meanwhile',
      env: 'NOKV_STAGING_DIR',
      helpValue: 'DIR',
      default: '.',
    }),
    until: timeFlag({
      description: 'the end of the mistake; keys that were written later are left alone (default: now)',
      env: 'NOKV_UNDO_UNTIL',
    }),
    database: integer({
      description:
        'only the keys of this Redis database; overrides --redis-db (default: the rows that `nokv scan --prefix` shows)',
      env: 'NOKV_UNDO_DATABASE',
      min: 0,
      max: 15,
    }),
    'dry-run': toggle({
      description: 'count the changes, but write nothing',
      env: 'NOKV_UNDO_DRY_RUN',
    }),
    yes: toggle({
      char: 'y',
      description: 'do not ask for confirmation',
      env: 'NOKV_UNDO_YES',
    }),
    'skip-too-large': toggle({
      description: 'leave keys alone whose old value exceeds 16 MiB, instead of refusing the undo',
      env: 'NOKV_UNDO_SKIP_TOO_LARGE',
    }),
    'rate-limit': rateLimitFlag,
    'key-format': keyFormatFlag(),
    'column-family': columnFamilyFlag(),
    ...encodingFlags,
    redis: toggle({
      description: 'only the keys of one Redis database, by default 0',
      env: 'NOKV_AS_REDIS',
    }),
    'redis-db': redisDatabaseFlag,
    ...backupTargetFlags,
  };

  #progress: Progress | undefined;
  #changed = 0;
  /** The view of the selected collection, once it has turned out to be a defined one. */
  #definedCodec: RowCodec | undefined;

  readonly #printed = new Set<string>();

  override async run(): Promise<undefined> {
    // Bad flags are reported before the target is opened.
    const codec = await this.#codecFor(this.#options(await openRowCodec(this.flags)));
    const options = this.#options(codec);
    if (!codec.isPlain && this.flags.prefix === '' && options.database === undefined) this.#noteOmissions();
    const { undoRange } = await import('../tools/undo/undo.js');
    const { withClusterAt } = await import('../library/client/connect-to.js');
    const result = await withClusterAt(this.flags, async (env, cluster) => {
      await this.#startProgress(options.isDryRun === true || options.confirm !== undefined ? 'Comparing' : 'Undoing');
      return undoRange(env, cluster, options).finally(() => {
        this.#progress?.stop();
        return env.executor.close();
      });
    });
    await this.#print(result);
    return undefined;
  }

  /**
   * An undo writes stored bytes, so it needs no encodings, except for a prefix: as text, that would select the wrong
   * keys.
   */
  async #codecFor({ database }: UndoOptions): Promise<RowCodec> {
    const { flags } = this;
    if (flags.prefix === '' || database !== undefined) return openRowCodec(flags);
    const store = await openRowsToRead({ ...flags, workdir: undefined, 'as-of': undefined });
    try {
      const known = await withEncodings(store, flags);
      await mustKnowEncodings(store, known, 'undo', 'keys');
      // `#definedPrefix` applies the definition, which the undo reads at its own snapshot.
      return await openRowCodec(known.isDefined === true ? flags : known);
    } finally {
      await store.close();
    }
  }

  /**
   * Unlike an export, an undo cannot list the collections that it leaves out, because they may exist only in the old
   * state.
   */
  #noteOmissions(): void {
    this.note(
      this.flags.collection === undefined
        ? 'an encoding leaves out all collections; give --collection, or no encodings for all rows'
        : 'nested collections are left out; to undo one, name it with a further --collection',
    );
  }

  /** @throws NokvError NOKV_INVALID for flags that contradict each other */
  #selection(codec: RowCodec): Pick<UndoOptions, 'prefix' | 'end' | 'database' | 'columnFamily'> {
    const { flags } = this;
    const columnFamily = flags['column-family'];
    const database = flags.database ?? (isRedisView(flags) ? (flags['redis-db'] ?? 0) : undefined);
    if (database !== undefined && columnFamily !== 'default') {
      throw new NokvError('NOKV_INVALID', 'Cannot undo: Redis keys are in the default column family', {
        hint: 'Leave out --database or --column-family',
      });
    }
    if (database !== undefined && (flags.collection !== undefined || codec.isKeyJson === true)) checkRedisView(flags);
    const format = formatFor('key', flags['key-format'], codec.isKeyJson);
    const range: ShownRange = flags.prefix === '' ? {} : { prefix: parseText(flags.prefix, format) };
    const { prefix = new Uint8Array(0), lt: end } = database === undefined ? codec.storedRange(range) : range;
    return { prefix, end, database, columnFamily };
  }

  /**
   * Encodes the prefix with the stored encoding of a defined collection. @throws NokvError NOKV_INVALID if a flag
   * contradicts it
   */
  async #definedPrefix({ keyEncoding, valueEncoding }: Encodings): Promise<Uint8Array | undefined> {
    const { flags } = this;
    const stored = { 'key-encoding': keyEncoding, 'value-encoding': valueEncoding };
    for (const name of ['key-encoding', 'value-encoding'] as const) {
      if ((flags[name] ?? stored[name]) === stored[name]) continue;
      const message = `Cannot undo: the collection is defined with --${name} ${stored[name]}`;
      throw new NokvError('NOKV_INVALID', message, { hint: `Leave out --${name}` });
    }
    this.#definedCodec = await openRowCodec({ ...stored, collection: flags.collection });
    if (flags.prefix === '') return undefined;
    return splitCollectionKey(this.#selection(this.#definedCodec).prefix)?.key;
  }

  /** Moves the key of a defined row into the plain collection of the same name, where the view expects it. */
  #shownKey(stored: Uint8Array, codec: RowCodec): ReturnType<typeof shownKey> {
    const defined = this.#definedCodec;
    if (defined === undefined) return shownKey(stored, codec);
    const { prefix = new Uint8Array(0) } = defined.storedRange<ShownRange>({});
    const own = splitCollectionKey(stored)?.key ?? stored;
    return shownKey(Buffer.concat([prefix, own]), defined);
  }

  #backups(): UndoOptions['backups'] {
    const { flags } = this;
    if (flags.from === undefined) {
      if (flags['as-of'] !== undefined) return undefined;
      throw new NokvError('NOKV_INVALID', 'Missing required flag as-of', {
        hint: 'Give --as-of TIME, or --from TARGET to return to a backup',
      });
    }
    return {
      ...targetOptionsOf(flags),
      target: flags.from,
      id: flags.id,
      stagingDirectory: flags['staging-dir'],
      trustBackup: flags['trust-backup'],
      onChosen: (id) => {
        const text = `unpacking backup ${id} in ${flags['staging-dir']}`;
        if (this.#isNew(text)) this.note(text);
      },
      onWarning: (warning) => this.caution(warning),
    };
  }

  protected override caution(text: string): void {
    if (this.#isNew(text)) super.caution(text);
  }

  /** An undo may restore the same backup for both of its times, and reports it only once. */
  #isNew(text: string): boolean {
    const isNew = !this.#printed.has(text);
    this.#printed.add(text);
    return isNew;
  }

  #options(codec: RowCodec): UndoOptions {
    const { flags } = this;
    return {
      ...this.#selection(codec),
      collection: flags.collection && {
        path: flags.collection,
        prefixOf: (encodings) => this.#definedPrefix(encodings),
      },
      onMarked: markReporter((text) => this.caution(text)),
      backups: this.#backups(),
      asOf: flags['as-of'],
      until: flags.until,
      isDryRun: flags['dry-run'],
      skipTooLarge: flags['skip-too-large'],
      confirm: flags.yes && flags['skip-too-large'] ? undefined : (counts) => this.#confirm(counts),
      onStart: (untilMs, asOfMs) =>
        this.note(
          flags['as-of'] === undefined
            ? `the times are ${formatTime(asOfMs)}, that of the backup, and --until ${formatTime(untilMs)}`
            : `the times are --as-of ${formatTime(asOfMs)} --until ${formatTime(untilMs)}`,
        ),
      onLeftAlone: (left) => this.#list(left, codec),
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

  #list({ key: stored, database, reason, problem }: LeftKey, codec: RowCodec): Promise<unknown> {
    const { key, isKeyJson = false } = this.#shownKey(stored, codec);
    if (this.jsonEnabled()) return this.jsonLine({ key, database, reason, ...(problem && { problem }) });
    const why = REASONS[reason];
    const where = database === 0 ? '' : ` in database ${database}`;
    return this.text(
      `left alone, ${why}${where}: ${formatKey(key, isKeyJson ? 'json' : this.flags['key-format'], true)}` +
        (problem === undefined ? '' : ` (${problem})`),
    );
  }

  async #print({
    examined,
    restored,
    deleted,
    writtenLater,
    tooLarge,
    refused = 0,
    asOfMs,
    untilMs,
  }: UndoResult): Promise<void> {
    const { 'dry-run': isDryRun } = this.flags;
    if (this.jsonEnabled()) {
      const counts = {
        examined,
        restored,
        deleted,
        written_later: writtenLater,
        too_large: tooLarge,
        ...(refused > 0 && { refused }),
      };
      await this.jsonLine({
        end: true,
        dry_run: isDryRun,
        as_of_ms: asOfMs,
        until_ms: untilMs,
        ...counts,
      });
    } else {
      const [restore, remove, leave] = isDryRun
        ? ['would restore', 'delete', 'leave']
        : ['restored', 'deleted', 'left'];
      await this.text(
        `${restore} ${formatCountOf(restored, 'key')}, ${remove} ${formatCount(deleted)}, ` +
          `${leave} ${formatCount(writtenLater + tooLarge + refused)} alone; ${formatCount(examined)} examined`,
      );
    }
  }
}

/** Returns a key as the application knows it, or as it is stored if it cannot be decoded. */
function shownKey(
  key: Uint8Array,
  codec: RowCodec,
): { readonly key: Uint8Array; readonly isKeyJson?: boolean | undefined } {
  try {
    return codec.shownRow({ key, value: key, expiresAt: 0 }, true);
  } catch (error) {
    if (hasCode(error, 'NOKV_ENCODING')) return { key };
    throw error;
  }
}
