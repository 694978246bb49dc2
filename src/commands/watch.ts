import { string } from '@oclif/core/args';
import { integer, string as text } from '@oclif/core/flags';
import { EMPTY_BYTES } from '../base/bytes/bytes.js';
import { NokvError } from '../base/errors.js';
import type { Change } from '../base/rows/change.js';
import { formatTime } from '../base/text/time-text.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { encodingFlags, formatsFor } from '../cli/flags/app-flags.js';
import {
  columnFamilyFlag,
  keyFormatFlag,
  optionsFlag,
  targetFlags,
  valueFormatFlag,
} from '../cli/flags/common-flags.js';
import { formatKey, formatPieces, OPEN_END, parseText, type TextFormat } from '../cli/format/key-format.js';
import { connectTo, seedAddressesOf } from '../library/client/connect-to.js';
import { type ChangeStream, WatchedWorkdir } from '../library/embedded/watched-workdir.js';
import type { RowCodec, ShownRange, ShownRow } from '../tools/decoded-rows/app-view.js';
import { openRowCodec } from '../tools/decoded-rows/open-view.js';
import { withEncodings } from '../tools/decoded-rows/recorded-encodings.js';
import { encodeListedRow } from '../tools/json-lines/row-line.js';
import { workdirOf } from '../tools/row-store/open-rows.js';

/** The calls that a cluster client and a watched workdir have in common. */
interface Watched {
  getEntry(key: Uint8Array, options?: object): Promise<{ readonly value: Uint8Array } | undefined>;
  watch(options: ShownRange & { readonly after?: string }): ChangeStream;
  close(): Promise<void>;
}

/** How changes are shown. */
interface Display {
  readonly codec: RowCodec;
  readonly keyFormat: TextFormat;
  readonly valueFormat: TextFormat;
}

export default class Watch extends BaseCommand<typeof Watch> {
  static override summary = 'Stream the changes of a cluster, or of a database that several processes share.';
  static override description =
    'Each line is "put", key and value, or "del" and key, separated by tabs. With --json, each line is an object with a token that ' +
    '--after can resume from, and the last line is {"end":true}. On Ctrl-C the command prints the current token and exits with ' +
    'status 0.\n\n' +
    'With --workdir, the application must open its database with multiProcess. The command takes no lock. While the ' +
    'application is not running, it prints the stored changes, and then waits. A range delete is then one line: "deleteRange", and ' +
    'the stored keys of its start and its exclusive end.';
  static override examples = [
    '<%= config.bin %> watch user: --cluster 127.0.0.1:20170',
    '<%= config.bin %> watch --collection orders --workdir ./data',
    '<%= config.bin %> watch --after c3xz2k9bq8w --json --cluster 127.0.0.1:20170',
  ];
  static override args = {
    prefix: string({ description: 'only keys with this prefix (default: all)' }),
  };
  static readonly prefersCluster = true;
  static override flags = {
    ...targetFlags,
    after: text({
      description: 'resume after this token (default: start now)',
      env: 'NOKV_AFTER',
      helpValue: 'TOKEN',
    }),
    limit: integer({
      description: 'exit after this many changes (default: never)',
      env: 'NOKV_WATCH_LIMIT',
      min: 1,
    }),
    options: optionsFlag,
    'key-format': keyFormatFlag(),
    'value-format': valueFormatFlag(),
    'column-family': columnFamilyFlag(),
    ...encodingFlags,
  };

  override async run(): Promise<void> {
    const { flags, signal } = this;
    if (flags.cluster !== undefined) seedAddressesOf(flags);
    this.reloadTlsOnHangup();
    const { after, limit = Infinity } = flags;
    const prefix = this.args.prefix;
    // Bad flags are reported before the target is opened.
    await displayOf(flags);
    const db = await this.connecting(this.#open());
    try {
      const source = { get: async (key: Uint8Array, options?: object) => db.getEntry(key, options) };
      const display = await displayOf(await this.connecting(withEncodings(source, flags)));
      const { codec, keyFormat } = display;
      const watch = db.watch({
        ...codec.storedRange(prefix === undefined ? {} : { prefix: parseText(prefix, keyFormat) }),
        ...(after === undefined ? {} : { after }),
        columnFamily: flags['column-family'],
      });
      const stop = (): void => void watch.return();
      signal.addEventListener('abort', stop, { once: true });
      if (signal.aborted) stop();
      let changes = 0;
      let token = watch.token;
      for await (const change of watch) {
        if (!(await this.#print(change, display))) return;
        token = change.token;
        if (++changes >= limit) break;
      }
      token ??= watch.token;
      if (this.jsonEnabled()) await this.jsonLine({ end: true, changes, token: token ?? null });
      else if (token !== undefined) this.note(`go on with --after ${token}`);
    } finally {
      await db.close();
    }
  }

  async #open(): Promise<Watched> {
    const { flags } = this;
    if (flags.cluster !== undefined) {
      // NOKV_OPTIONS may be set for other commands, so only the flag is refused.
      if (!this.isGiven('options')) return connectTo(flags);
      throw new NokvError('NOKV_INVALID', 'Cannot open a cluster with options of a workdir', {
        hint: 'Leave out --options, or give --workdir instead of --cluster',
      });
    }
    return WatchedWorkdir.open(workdirOf(flags), flags.options, (text) => this.note(text));
  }

  /** Resolves to false once the reader has closed the pipe. */
  async #print(stored: Change, display: Display): Promise<boolean> {
    const { change, row } = decodedChange(stored, display.codec);
    let isOpen: boolean;
    if (!this.jsonEnabled()) {
      isOpen = await this.output.linePieces(this.#textPieces(change, display));
    } else if (row === undefined || !display.codec.isDecoding) {
      isOpen = await this.jsonLine(shownChange(change));
    } else {
      const fields = encodeListedRow(row, change.type !== 'put').slice(1, -1);
      isOpen = await this.jsonText(
        `{"type":"${change.type}",${fields},"token":${JSON.stringify(change.token)},"whole":${change.isWhole}}`,
      );
    }
    // Flush every change, because the reader is waiting for it.
    return isOpen && this.output.flush();
  }

  *#textPieces(change: Change, { keyFormat, valueFormat }: Display): Generator<string, void, void> {
    const isTerminal = process.stdout.isTTY;
    if (change.type === 'deleteRange') {
      const bound = (key: Uint8Array): string => formatKey(key, this.flags['key-format'], isTerminal);
      yield `${change.type}\t${bound(change.start)}\t${change.end === undefined ? OPEN_END : bound(change.end)}`;
      return;
    }
    yield `${change.type}\t${formatKey(change.key, keyFormat, isTerminal)}`;
    if (change.type !== 'put') return;
    yield '\t';
    yield* formatPieces(change.value, valueFormat, isTerminal);
    if (change.expiresAt !== undefined) yield `\texpires ${formatTime(change.expiresAt)}`;
  }
}

async function displayOf(flags: Watch['flags']): Promise<Display> {
  const codec = await openRowCodec(flags);
  const { key, value } = formatsFor(flags, codec);
  return { codec, keyFormat: key, valueFormat: value };
}

/**
 * Decodes the key and value of a change. The bounds of a range delete stay as they are stored, because they need not be
 * keys.
 */
function decodedChange(change: Change, codec: RowCodec): { change: Change; row?: ShownRow } {
  if (change.type === 'deleteRange') return { change };
  if (change.type === 'del') {
    const row = codec.shownRow({ key: change.key, value: EMPTY_BYTES, expiresAt: 0 }, true);
    return { change: { ...change, key: row.key }, row };
  }
  const { key, value, expiresAt = 0 } = change;
  const row = codec.shownRow({ key, value, expiresAt }, false);
  return { change: { ...change, key: row.key, value: row.value }, row };
}

/** Converts a change to the field names of the JSON output. */
function shownChange({ isWhole, ...change }: Change): object {
  const { expiresAt, ...rest } = { expiresAt: undefined, ...change };
  return { ...rest, ...(expiresAt === undefined ? {} : { expires_at: expiresAt }), whole: isWhole };
}
