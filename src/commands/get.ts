import { string } from '@oclif/core/args';
import { option } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { MIB } from '../base/limits.js';
import { formatTime } from '../base/text/time-text.js';
import { formatDuration } from '../base/text/units.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { formatFor, viewFlags } from '../cli/flags/app-flags.js';
import { columnFamilyFlag, keyFormatFlag, targetFlags } from '../cli/flags/common-flags.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import { JSON_SCHEMA } from '../cli/format/envelope.js';
import { checkJsonBytes } from '../cli/format/json-limit.js';
import { formatKey, formatPieces, KEY_FORMATS, parseKey, type TextFormat } from '../cli/format/key-format.js';
import type { AppView, ShownRow } from '../tools/decoded-rows/app-view.js';
import { collectionNotes } from '../tools/decoded-rows/collection-notes.js';
import { openAppView } from '../tools/decoded-rows/open-view.js';
import { withEncodings } from '../tools/decoded-rows/recorded-encodings.js';
import { keyField, valueFields } from '../tools/json-lines/row-line.js';
import { openRowsToRead } from '../tools/row-store/open-rows.js';

/** The size of each write of a raw value to standard output. */
const PIECE_BYTES = MIB;
const JSON_HINT = 'Omit --json to write the raw value to a file or a pipe';

/** The result, as --json prints it. */
interface GetResult {
  key: Uint8Array;
  value: Uint8Array;
  /** Milliseconds since 1970, or null if the key never expires. */
  expires_at: number | null;
}

export default class Get extends BaseCommand<typeof Get> {
  static override summary = 'Print the value of a key.';
  static override description =
    'Into a file or a pipe, the command writes exactly the bytes of the value, without a newline. On a terminal it prints text and ' +
    'escapes other bytes. An expiry time is reported on standard error. Exits with status 3 if the key does not exist. A workdir ' +
    'is opened read-only, so it may be in use.';
  static override examples = [
    '<%= config.bin %> get user:42 --workdir ./data',
    '<%= config.bin %> get 00ff --key-format hex --value-format base64 --workdir ./data',
    '<%= config.bin %> get photo:7 --workdir ./data > photo.jpg',
    '<%= config.bin %> get ada --collection users --value-encoding json --workdir ./data',
    '<%= config.bin %> get cart:7 --redis --cluster 127.0.0.1:20170',
  ];
  static override args = { key: string({ description: 'the key', required: true }) };
  static override flags = {
    ...targetFlags,
    'as-of': readTimeFlag,
    'key-format': keyFormatFlag(),
    'value-format': option({
      description:
        'encoding of the value; raw writes the bytes unchanged (default: raw into a file or a pipe, auto on a terminal)',
      env: 'NOKV_VALUE_FORMAT',
      options: [...KEY_FORMATS, 'raw'] as const,
    })(),
    'column-family': columnFamilyFlag(),
    ...viewFlags,
  };

  override async run(): Promise<GetResult> {
    // Bad input is reported before the target is opened.
    await this.#request(this.flags);
    const rows = await openRowsToRead(this.flags);
    try {
      const flags = await withEncodings(rows, this.flags);
      const { view, key, format } = await this.#request(flags);
      const row = await view.get(rows, key, flags['column-family']);
      if (row === undefined) {
        const range = { prefix: key, columnFamily: flags['column-family'] };
        for (const note of await collectionNotes(rows, flags, range, false)) this.note(note);
        throw new NokvError('NOKV_NOT_FOUND', 'Cannot get key: it does not exist', {
          ...(view.isKeyJson === true && {
            hint: `Check the type of the key: 7 is a number, and '"7"' is a string. "nokv scan" lists the keys`,
          }),
          details: { key: formatKey(key, view.isKeyJson === true ? 'json' : 'auto', true) },
        });
      }
      const { value, expiresAt } = row;
      if (this.jsonEnabled()) {
        checkJsonBytes(value.length, JSON_HINT);
        if (view.isDecoding) await this.#printDecoded(row);
      } else {
        if (row.type !== undefined) this.note(`type ${row.type}`);
        if (expiresAt > 0) this.note(formatExpiry(expiresAt, Date.now()));
        await this.#print(value, row.isValueJson === true ? 'json' : format);
      }
      return { key, value, expires_at: expiresAt > 0 ? expiresAt : null };
    } finally {
      await rows.close();
    }
  }

  async #request(
    flags: Get['flags'],
  ): Promise<{ view: AppView; key: Uint8Array; format: TextFormat | 'raw' | undefined }> {
    const view = await openAppView(flags);
    const key = parseKey(this.args.key, formatFor('key', flags['key-format'], view.isKeyJson));
    const format = formatFor('value', flags['value-format'], view.isValueJson);
    if (format === 'raw') this.#checkRaw();
    return { view, key, format };
  }

  /** @throws NokvError NOKV_INVALID if the output is JSON or a terminal, which cannot take raw bytes */
  #checkRaw(): void {
    if (this.jsonEnabled()) {
      throw new NokvError('NOKV_INVALID', 'Cannot print raw bytes with --json: JSON is text', {
        hint: 'Omit one of the flags; --json prints the value as base64',
      });
    }
    if (!process.stdout.isTTY) return;
    throw new NokvError('NOKV_INVALID', 'Cannot print raw bytes to a terminal: they may contain control codes', {
      hint: 'Redirect the output to a file or a pipe, or choose another --value-format',
    });
  }

  /** Prints the JSON envelope from the text of the row, because parsing that text could round its numbers. */
  async #printDecoded(row: ShownRow): Promise<void> {
    const data = `{${keyField(row)},${valueFields(row)},"expires_at":${row.expiresAt || 'null'}}`;
    await this.jsonText(`{"ok":true,"schema":${JSON_SCHEMA},"data":${data}}`);
  }

  /** Prints the value in pieces, with backpressure. */
  async #print(value: Uint8Array, chosen: TextFormat | 'raw' | undefined): Promise<void> {
    const { output } = this;
    const format = chosen ?? (process.stdout.isTTY ? 'auto' : 'raw');
    if (format === 'raw') {
      for (let at = 0; at < value.length; at += PIECE_BYTES) {
        if (!(await output.write(value.subarray(at, at + PIECE_BYTES)))) return;
      }
      return;
    }
    for (const piece of formatPieces(value, format, process.stdout.isTTY)) if (!(await output.write(piece))) return;
    await output.line('');
  }
}

/** Returns text such as "expires 2026-12-18T04:19:14.000Z, in 9 m 58 s". Both arguments are milliseconds since 1970. */
function formatExpiry(expiresAt: number, nowMs: number): string {
  return `expires ${formatTime(expiresAt)}, in ${formatDuration(Math.max(0, expiresAt - nowMs))}`;
}
