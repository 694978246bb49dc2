import { formatTime } from '../base/text/time-text.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { formatFor, viewFlags } from '../cli/flags/app-flags.js';
import { targetFlags, valueFormatFlag } from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { checkJsonBytes } from '../cli/format/json-limit.js';
import { formatKey, type TextFormat } from '../cli/format/key-format.js';
import { keyRangeOf, rangeFlags } from '../cli/flags/range-flags.js';
import { jsonRowPieces } from '../cli/format/row-json.js';
import { valuePieces } from '../cli/format/row-text.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import type { ShownRow } from '../transfer/app-data/app-view.js';
import { collectionNotes } from '../transfer/app-data/collection-notes.js';
import { EncodingGuard } from '../transfer/app-data/encoding-guard.js';
import { openAppView } from '../transfer/app-data/open-view.js';
import { openRowsToRead } from '../transfer/rows/open-rows.js';
import { encodeListedRow } from '../transfer/lines/row-line.js';

const JSON_HINT = 'Omit --json, or give --keys-only';

interface Formats {
  readonly key: TextFormat;
  readonly value: TextFormat;
}

export default class Scan extends BaseCommand<typeof Scan> {
  static override summary = 'Print keys and values in key order.';
  static override description =
    'Each line has a key, a tab and a value. A row that expires has its expiry time in a third column. With --json, each line is ' +
    'an object that `nokv import` can read, and the last line is {"end":true}. A workdir is opened read-only, so it may be in use.';
  static override examples = [
    '<%= config.bin %> scan --prefix user: --limit 10 --workdir ./data',
    '<%= config.bin %> scan --from a --to b --reverse --keys-only --workdir ./data',
    `<%= config.bin %> scan --collection orders --key-encoding ordered --value-encoding msgpack --prefix '["ada"]' --workdir ./data`,
    '<%= config.bin %> scan --redis --workdir ./data',
  ];
  static override flags = {
    ...targetFlags,
    'as-of': readTimeFlag,
    ...rangeFlags,
    reverse: toggle({ description: 'scan in descending order', env: 'NOKV_REVERSE' }),
    'keys-only': toggle({ description: 'do not read or print values', env: 'NOKV_KEYS_ONLY' }),
    'value-format': valueFormatFlag(),
    ...viewFlags,
  };

  override async run(): Promise<void> {
    const { flags } = this;
    const view = await openAppView(flags);
    const formats = {
      key: formatFor('key', flags['key-format'], view.isKeyJson),
      value: formatFor('value', flags['value-format'], view.isValueJson),
    };
    const store = await openRowsToRead(flags);
    try {
      const { signal } = this;
      const range = {
        ...keyRangeOf(flags, formats.key),
        reverse: flags.reverse,
        keysOnly: flags['keys-only'],
      };
      let rows = 0;
      for await (const page of view.scan(store, range)) {
        for (const row of page) {
          signal.throwIfAborted();
          if (!(await this.#print(row, formats, view.isDecoding))) return;
          rows++;
        }
      }
      if (this.jsonEnabled()) await this.jsonLine({ end: true, rows });
      await this.output.flush();
      for (const note of await collectionNotes(store, flags, range, rows > 0)) this.note(note);
      if (this.#needsSample(rows)) {
        for (const note of await new EncodingGuard(store, flags).notes(!range.keysOnly))
          this.note(note);
      }
    } finally {
      await store.close();
    }
  }

  /** A range outside collections that has rows may be all that the role can read, and a denied sample would go to the audit log. */
  #needsSample(rows: number): boolean {
    const { collection, prefix, from, to, quiet } = this.flags;
    return (
      !quiet && (collection !== undefined || rows === 0 || (prefix ?? from ?? to) === undefined)
    );
  }

  /** Resolves to false once the reader has closed the pipe. */
  #print(row: ShownRow, formats: Formats, isDecoded: boolean): Promise<boolean> {
    const isKeyOnly = this.flags['keys-only'];
    if (!this.jsonEnabled()) return this.output.linePieces(textPieces(row, formats, isKeyOnly));
    if (!isKeyOnly) checkJsonBytes(row.value.length, JSON_HINT);
    return this.jsonPieces(
      isDecoded ? [encodeListedRow(row, isKeyOnly)] : jsonRowPieces(row, isKeyOnly),
    );
  }
}

function* textPieces(
  row: ShownRow,
  formats: Formats,
  isKeyOnly: boolean,
): Generator<string, void, void> {
  const isTerminal = process.stdout.isTTY;
  yield formatKey(row.key, formats.key, isTerminal);
  if (isKeyOnly) return;
  yield '\t';
  yield* valuePieces(row, formats.value, isTerminal);
  if (row.expiresAt > 0) yield `\texpires ${formatTime(row.expiresAt)}`;
}
