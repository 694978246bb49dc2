import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { string as stringArgument } from '@oclif/core/args';
import { string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { formatBytes, formatCount, formatCountOf, formatDuration } from '../../base/text/units.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { amongFilesFlag, optionsFlag, targetFlags } from '../../cli/flags/common-flags.js';
import { inGroup, toggle } from '../../cli/flags/flag-builders.js';
import { openSource } from '../../cli/io/source.js';
import { StoredSource } from '../../cli/io/stored-source.js';
import type { RedisStore } from '../../server/redis/redis-store.js';
import type { AofFiles } from '../../tools/redis-import/aof-files.js';
import { type Survey, type SurveyOptions, surveyRdb, writeRdb } from '../../tools/redis-import/import-rdb.js';
import {
  aofFilesOf,
  downloadFrom,
  isAofBaseFile,
  openTarget,
  replayFiles,
} from '../../tools/redis-import/open-import.js';
import { parseRedisUrl, type RedisUrl } from '../../tools/redis-import/redis-url.js';

/** The maximum number of skipped items to report. The rest are counted. */
const NAMED_MAX = 10;
const KEY_BYTES_SHOWN = 100;

type Method = 'file' | 'aof' | 'snapshot' | 'scan';

/** The result, as --json prints it. */
interface ImportSummary {
  method: Method;
  /** 0 for an append-only file without a snapshot. */
  rdb_version: number;
  bytes: number;
  /** The keys written, including those that replaced an existing key. */
  keys: number;
  replaced_keys: number;
  kept_keys: number;
  expired_keys: number;
  unsupported_keys: number;
  /** The function libraries written. */
  libraries: number;
  /** Skipped libraries, module data, and commands of an append-only file. */
  other_left_out: number;
  elapsed_ms: number;
}

export default class RedisImport extends BaseCommand<typeof RedisImport> {
  static override summary = 'Import the data of an RDB file, an AOF directory or a running Redis server.';
  static override description =
    'The command copies all types, databases, expiry times and function libraries, and replaces existing keys. It checks the whole ' +
    'source before the first write. Each key is written atomically, so you can rerun an interrupted import. A missing ' +
    'database is created. See docs/guides/redis-import.md.';
  static override examples = [
    '<%= config.bin %> redis import dump.rdb --workdir ./work_redis',
    'NOKV_SOURCE_PASSWORD=secret <%= config.bin %> redis import redis://127.0.0.1:6379 --cluster 127.0.0.1:20170',
  ];
  static override args = {
    source: stringArgument({
      description:
        'an RDB file, - for standard input, an AOF directory or file, or {redis,valkey}[s]://[USER@]HOST[:PORT][/DATABASE]',
      required: true,
    }),
  };
  static readonly changesRows = { unaffectedBy: ['NOKV_KEY_ENCODING'] };
  static override flags = {
    ...targetFlags,
    options: optionsFlag,
    'among-files': amongFilesFlag,
    'keep-existing': toggle({
      description: 'do not replace existing keys and function libraries',
      env: 'NOKV_KEEP_EXISTING',
    }),
    'skip-unsupported': toggle({
      description:
        'skip and count keys, function libraries and AOF commands that NoKV cannot store, such as module types',
      env: 'NOKV_SKIP_UNSUPPORTED',
    }),
    ...inGroup('SOURCE', {
      'base-only': toggle({
        description: 'accept the base file of an AOF directory, although it lacks all later writes',
        env: 'NOKV_SOURCE_BASE_ONLY',
      }),
      scan: toggle({
        description: 'read the server with SCAN and DUMP instead of requesting a snapshot',
        env: 'NOKV_SOURCE_SCAN',
      }),
      'source-password': string({
        description:
          'password of the source server (default none); other users can see arguments, so prefer the variable',
        env: 'NOKV_SOURCE_PASSWORD',
        helpValue: 'PASSWORD',
        noCacheDefault: true,
      }),
      'source-tls-ca': string({
        description: 'CA certificate to verify the source server, PEM (default: the CAs that Node trusts)',
        env: 'NOKV_SOURCE_TLS_CA',
        helpValue: 'FILE',
      }),
      'source-tls-cert': string({
        description: 'client certificate for the source server, PEM (default none)',
        env: 'NOKV_SOURCE_TLS_CERT',
        helpValue: 'FILE',
      }),
      'source-tls-key': string({
        description: 'private key of the client certificate, PEM (default none)',
        env: 'NOKV_SOURCE_TLS_KEY',
        helpValue: 'FILE',
      }),
    }),
  };

  #method: Method = 'file';
  #leftOut = 0;
  #unsupportedKeys = 0;
  /** Set if the source is an append-only file. `base` describes the snapshot with which it begins. */
  #aof: (AofFiles & { readonly bytes: number; readonly base: Survey | undefined }) | undefined;
  readonly #opened: StoredSource[] = [];
  #target: RedisStore | undefined;

  override async run(): Promise<ImportSummary> {
    const startMs = performance.now();
    const url = parseRedisUrl(this.args.source);
    const counts = await this.#import(url).finally(async () => {
      for (const source of this.#opened) await source.close();
      await this.#target?.close();
    });
    const summary = { ...counts, elapsed_ms: Math.round(performance.now() - startMs) };
    this.log(summaryText(summary));
    return summary;
  }

  async #import(url: RedisUrl | undefined): Promise<Omit<ImportSummary, 'elapsed_ms'>> {
    const { flags, signal } = this;
    // For a server, open the target first, so that the server creates no snapshot for a locked target. For a file, open
    // the target last, so that an invalid file creates no workdir.
    if (url !== undefined) this.#target = await openTarget(flags);
    const source = await (url === undefined ? this.#openPath() : this.#download(url));
    const pass = { onlyDb: url?.db, signal };
    const survey = await this.#runPhase('Checking', source.bytes, (onProgress) =>
      surveyRdb(source, {
        ...pass,
        onProgress,
        isForCluster: flags.cluster !== undefined,
        ...this.#listeners(),
      }),
    );
    const base = this.#aof === undefined ? survey : this.#aof.base;
    if (url === undefined && !flags['base-only']) this.#refuseLoneBase(base);
    const { backend } = (this.#target ??= await openTarget(flags));
    const counts = await this.#runPhase('Importing', source.bytes, (onProgress) =>
      writeRdb(backend, source, survey, {
        ...pass,
        onProgress,
        keepsExisting: flags['keep-existing'],
      }),
    );
    return {
      method: this.#method,
      rdb_version: base?.version ?? 0,
      bytes: this.#aof?.bytes ?? source.bytes,
      keys: counts.added + counts.replaced,
      replaced_keys: counts.replaced,
      kept_keys: counts.kept,
      expired_keys: counts.expired,
      unsupported_keys: this.#unsupportedKeys,
      libraries: counts.libraries,
      other_left_out: this.#leftOut - this.#unsupportedKeys,
    };
  }

  #listeners(): Pick<SurveyOptions, 'onUnsupported' | 'onExtra' | 'onBadLibrary'> {
    return {
      onUnsupported: ({ db, key }, what) => {
        const name = readableKey(key.subarray(0, KEY_BYTES_SHOWN));
        this.#onUnsupported(`the key ${name} of database ${db}: ${what} is not supported`);
        this.#unsupportedKeys++;
      },
      onExtra: (what) => this.#noteLeftOut(what),
      onBadLibrary: (problem) => this.#onUnsupported(problem),
    };
  }

  #refuseLoneBase(base: Survey | undefined): void {
    if (this.#aof?.hasManifest === true) return;
    // A snapshot keeps its mark if the later files of its directory are appended to it.
    const isMarked = base?.isAofBase === true && (this.#aof === undefined || this.#aof.bytes === base.bytes);
    if (!isMarked && !isAofBaseFile(this.args.source)) return;
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot import ${this.args.source}: it is only the base file of an AOF, so all later writes are missing`,
      { hint: 'Nothing was written. Give the directory of the AOF, or --base-only to import this file alone' },
    );
  }

  async #openPath(): Promise<StoredSource> {
    const aof = aofFilesOf(this.args.source);
    if (aof === undefined) return this.#openFile();
    this.#method = 'aof';
    // All files are opened first, because a running server deletes them after a rewrite.
    const files: StoredSource[] = [];
    for (const path of aof.paths) files.push(await this.#keep(StoredSource.ofFile(path)));
    const scratch = await mkdtemp(join(tmpdir(), 'nokv-aof-'));
    try {
      return await this.#replay(aof, files, scratch);
    } finally {
      await rm(scratch, { recursive: true, force: true });
    }
  }

  /** Returns the result of the replay as an RDB file. */
  #replay(aof: AofFiles, files: readonly StoredSource[], scratch: string): Promise<StoredSource> {
    const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
    return this.#runPhase('Replaying', bytes, (onProgress) => {
      const options = {
        ...this.#listeners(),
        scratch,
        signal: this.signal,
        onProgress,
        onBadCommand: (problem: string) => this.#onUnsupported(problem),
        onWarning: (text: string) => this.caution(text),
      };
      return replayFiles(files, options, ({ base, chunks }) => {
        this.#aof = { ...aof, bytes, base };
        return this.#keep(StoredSource.copyOf(this.args.source, chunks, () => undefined));
      });
    });
  }

  /** Closes the source when the command ends. */
  async #keep(opening: Promise<StoredSource>): Promise<StoredSource> {
    const source = await opening;
    this.#opened.push(source);
    return source;
  }

  async #openFile(): Promise<StoredSource> {
    const { name, chunks, bytes, close } = await openSource('import', this.args.source, this.signal);
    const stored = bytes === undefined ? this.#copy(name, chunks, bytes) : this.#keep(StoredSource.ofFile(name));
    return stored.finally(close);
  }

  #download(url: RedisUrl): Promise<StoredSource> {
    const { flags, signal } = this;
    const onNote = (text: string): void => this.note(text);
    if (url.db !== undefined) onNote(`only database ${url.db} is imported, as the URL says`);
    return downloadFrom(url, flags, { isScan: flags.scan, signal, onNote }, ({ method, chunks, bytes }) => {
      this.#method = method;
      return this.#copy(url.name, chunks, bytes);
    });
  }

  #copy(name: string, chunks: AsyncIterable<Uint8Array>, bytes: number | undefined): Promise<StoredSource> {
    return this.#runPhase('Receiving', bytes, (onProgress) =>
      this.#keep(StoredSource.copyOf(name, chunks, onProgress)),
    );
  }

  #runPhase<T>(
    label: string,
    total: number | undefined,
    work: (onProgress: (bytes: number, keys?: number) => void) => Promise<T>,
  ): Promise<T> {
    let keysText = '';
    const options = {
      label,
      total: total === undefined ? undefined : Math.max(1, total),
      detail: (done: number, elapsedMs: number) =>
        `${keysText}${formatBytes((1000 * done) / Math.max(1, elapsedMs))}/s`,
    };
    return this.withProgress(options, (update) =>
      work((bytes, keys) => {
        if (keys !== undefined) keysText = `${formatCountOf(keys, 'key')}, `;
        update(bytes);
      }),
    );
  }

  #onUnsupported(problem: string): void {
    if (!this.flags['skip-unsupported']) {
      throw new NokvError('NOKV_FORMAT', `Cannot import ${problem}`, {
        hint: 'Nothing was written. Give --skip-unsupported to import the rest',
      });
    }
    this.#noteLeftOut(problem);
  }

  #noteLeftOut(what: string): void {
    if (++this.#leftOut <= NAMED_MAX) this.note(`left out ${what}`);
    else if (this.#leftOut === NAMED_MAX + 1) this.note('further skipped items are only counted');
  }
}

function summaryText(summary: ImportSummary): string {
  const { keys, bytes, elapsed_ms } = summary;
  const rate = formatCount(Math.round((1000 * keys) / Math.max(elapsed_ms, 1)));
  const parts = [formatCountOf(keys, 'key'), formatBytes(bytes), formatDuration(elapsed_ms), `${rate} keys/s`];
  const add = (count: number, noun: string, fate: string): void => {
    if (count > 0) parts.push(`${formatCountOf(count, noun)} ${fate}`);
  };
  const otherFate = summary.method === 'aof' ? 'of the AOF left out' : 'of functions or modules left out';
  add(summary.replaced_keys, 'existing key', 'replaced');
  add(summary.kept_keys, 'existing key', 'kept');
  add(summary.expired_keys, 'expired key', 'left out');
  add(summary.unsupported_keys, 'unsupported key', 'left out');
  add(summary.other_left_out, 'record', otherFate);
  if (summary.libraries > 0) {
    parts.push(`${formatCount(summary.libraries)} function ${summary.libraries === 1 ? 'library' : 'libraries'}`);
  }
  return parts.join(', ');
}
