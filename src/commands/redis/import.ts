import { string as stringArgument } from '@oclif/core/args';
import { boolean, string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { readableKey } from '../../base/escaped-text.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { amongFilesFlag, optionsFlag, targetFlags } from '../../cli/flags/common-flags.js';
import { formatBytes, formatCount, formatCountOf, formatDuration } from '../../cli/format/units.js';
import { startProgress } from '../../cli/io/progress.js';
import { openSource } from '../../cli/io/source.js';
import { StoredSource } from '../../cli/io/stored-source.js';
import { surveyRdb, writeRdb } from '../../tools/redis-import/import-rdb.js';
import { downloadFrom, openTarget } from '../../tools/redis-import/open-import.js';
import { parseRedisUrl, type RedisUrl } from '../../tools/redis-import/redis-url.js';
import type { RedisStore } from '../../node/redis/redis-store.js';

const SOURCE = 'SOURCE';
/** The maximum number of skipped items to report. The rest are counted. */
const NAMED_MAX = 10;
const KEY_BYTES_SHOWN = 100;

type Method = 'file' | 'snapshot' | 'scan';

/** The result, as --json prints it. */
interface ImportSummary {
  method: Method;
  rdb_version: number;
  bytes: number;
  /** The keys written, including those that replaced an existing key. */
  keys: number;
  replaced_keys: number;
  kept_keys: number;
  expired_keys: number;
  unsupported_keys: number;
  /** Skipped function libraries and module data. */
  other_left_out: number;
  elapsed_ms: number;
}

export default class RedisImport extends BaseCommand<typeof RedisImport> {
  static override summary = 'Import the keys of an RDB file or a running Redis server.';
  static override description =
    'The command copies all types, databases and expiry times, and replaces existing keys. It checks the whole source before the ' +
    'first write. Each key is written atomically, so you can rerun an interrupted import. A missing database is created. See ' +
    'docs/guides/redis-import.md.';
  static override examples = [
    '<%= config.bin %> redis import dump.rdb --workdir ./work_redis',
    'NOKV_SOURCE_PASSWORD=secret <%= config.bin %> redis import redis://127.0.0.1:6379 --cluster 127.0.0.1:20170',
  ];
  static override args = {
    source: stringArgument({
      description: 'an RDB file, - for standard input, or redis[s]://[USER@]HOST[:PORT][/DATABASE]',
      required: true,
    }),
  };
  static override flags = {
    ...targetFlags,
    options: optionsFlag,
    'among-files': amongFilesFlag,
    'keep-existing': boolean({
      description: 'do not replace existing keys',
      env: 'NOKV_KEEP_EXISTING',
      default: false,
    }),
    'skip-unsupported': boolean({
      description: 'skip and count keys that NoKV cannot store, such as module types',
      env: 'NOKV_SKIP_UNSUPPORTED',
      default: false,
    }),
    scan: boolean({
      description: 'read the server with SCAN and DUMP instead of requesting a snapshot',
      env: 'NOKV_SOURCE_SCAN',
      helpGroup: SOURCE,
      default: false,
    }),
    'source-password': string({
      description:
        'password of the source server (default none); other users can see arguments, so prefer the variable',
      env: 'NOKV_SOURCE_PASSWORD',
      helpValue: 'PASSWORD',
      helpGroup: SOURCE,
      noCacheDefault: true,
    }),
    'source-tls-ca': string({
      description:
        'CA certificate to verify the source server, PEM (default: the CAs that Node trusts)',
      env: 'NOKV_SOURCE_TLS_CA',
      helpValue: 'FILE',
      helpGroup: SOURCE,
    }),
    'source-tls-cert': string({
      description: 'client certificate for the source server, PEM (default none)',
      env: 'NOKV_SOURCE_TLS_CERT',
      helpValue: 'FILE',
      helpGroup: SOURCE,
    }),
    'source-tls-key': string({
      description: 'private key of the client certificate, PEM (default none)',
      env: 'NOKV_SOURCE_TLS_KEY',
      helpValue: 'FILE',
      helpGroup: SOURCE,
    }),
  };

  #method: Method = 'file';
  #leftOut = 0;
  #source: StoredSource | undefined;
  #target: RedisStore | undefined;

  override async run(): Promise<ImportSummary> {
    const startMs = performance.now();
    const url = parseRedisUrl(this.args.source);
    const counts = await this.#import(url).finally(async () => {
      await this.#source?.close();
      await this.#target?.close();
    });
    const summary = { ...counts, elapsed_ms: Math.round(performance.now() - startMs) };
    this.log(summaryText(summary));
    return summary;
  }

  async #import(url: RedisUrl | undefined): Promise<Omit<ImportSummary, 'elapsed_ms'>> {
    const { flags, signal } = this;
    // For a server, open the target first, so that the server creates no snapshot for a locked target. For a file, open the
    // target last, so that an invalid file creates no workdir.
    if (url !== undefined) this.#target = await openTarget(flags);
    const source = (this.#source = await (url === undefined
      ? this.#openFile()
      : this.#download(url)));
    const pass = { onlyDb: url?.db, signal };
    const survey = await this.#withProgress('Checking', source.bytes, (onProgress) =>
      surveyRdb(source, {
        ...pass,
        onProgress,
        isForCluster: flags.cluster !== undefined,
        onUnsupported: ({ db, key }, what) => this.#onUnsupported(db, key, what),
        onExtra: (what) => this.#noteLeftOut(`${what}: functions and modules are not supported`),
      }),
    );
    const { backend } = (this.#target ??= await openTarget(flags));
    const counts = await this.#withProgress('Importing', source.bytes, (onProgress) =>
      writeRdb(backend, source, survey, {
        ...pass,
        onProgress,
        keepsExisting: flags['keep-existing'],
      }),
    );
    return {
      method: this.#method,
      rdb_version: survey.version,
      bytes: source.bytes,
      keys: counts.added + counts.replaced,
      replaced_keys: counts.replaced,
      kept_keys: counts.kept,
      expired_keys: counts.expired,
      unsupported_keys: survey.unsupported.length,
      other_left_out: this.#leftOut - survey.unsupported.length,
    };
  }

  async #openFile(): Promise<StoredSource> {
    const { name, chunks, bytes, close } = await openSource(
      'import',
      this.args.source,
      this.signal,
    );
    const stored =
      bytes === undefined ? this.#copy(name, chunks, bytes) : StoredSource.ofFile(name);
    return stored.finally(close);
  }

  #download(url: RedisUrl): Promise<StoredSource> {
    const { flags, signal } = this;
    const onNote = (text: string): void => this.note(text);
    if (url.db !== undefined) onNote(`only database ${url.db} is imported, as the URL says`);
    return downloadFrom(
      url,
      flags,
      { isScan: flags.scan, signal, onNote },
      ({ method, chunks, bytes }) => {
        this.#method = method;
        return this.#copy(url.name, chunks, bytes);
      },
    );
  }

  #copy(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    bytes: number | undefined,
  ): Promise<StoredSource> {
    return this.#withProgress('Receiving', bytes, (onProgress) =>
      StoredSource.copyOf(name, chunks, onProgress),
    );
  }

  async #withProgress<T>(
    label: string,
    total: number | undefined,
    work: (onProgress: (bytes: number, keys?: number) => void) => Promise<T>,
  ): Promise<T> {
    let keysText = '';
    const progress = await startProgress({
      label,
      ...(total === undefined ? {} : { total: Math.max(1, total) }),
      format: formatBytes,
      detail: (done, elapsedMs) =>
        `${keysText}${formatBytes((1000 * done) / Math.max(1, elapsedMs))}/s`,
      isQuiet: this.flags.quiet,
    });
    const onProgress = (bytes: number, keys?: number): void => {
      if (keys !== undefined) keysText = `${formatCountOf(keys, 'key')}, `;
      progress.update(bytes);
    };
    return work(onProgress).finally(() => progress.stop());
  }

  #onUnsupported(db: number, key: Uint8Array, what: string): void {
    const problem = `the key ${readableKey(key.subarray(0, KEY_BYTES_SHOWN))} of database ${db}: ${what} is not supported`;
    if (!this.flags['skip-unsupported']) {
      throw new NokvError('NOKV_FORMAT', `Cannot import ${problem}`, {
        hint: 'Nothing was written. Give --skip-unsupported to import the other keys',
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
  const parts = [
    formatCountOf(keys, 'key'),
    formatBytes(bytes),
    formatDuration(elapsed_ms),
    `${rate} keys/s`,
  ];
  const add = (count: number, noun: string, fate: string): void => {
    if (count > 0) parts.push(`${formatCountOf(count, noun)} ${fate}`);
  };
  add(summary.replaced_keys, 'existing key', 'replaced');
  add(summary.kept_keys, 'existing key', 'kept');
  add(summary.expired_keys, 'expired key', 'left out');
  add(summary.unsupported_keys, 'unsupported key', 'left out');
  add(summary.other_left_out, 'record', 'of functions or modules left out');
  return parts.join(', ');
}
