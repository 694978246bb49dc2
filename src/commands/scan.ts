import { boolean } from '@oclif/core/flags';
import { BaseCommand } from '../cli/command/base-command.js';
import { targetFlags, valueFormatFlag } from '../cli/flags/common-flags.js';
import { formatTime } from '../cli/format/units.js';
import { checkJsonBytes } from '../cli/format/json-limit.js';
import { formatKey, formatPieces } from '../cli/format/key-format.js';
import { keyRangeOf, rangeFlags } from '../cli/flags/range-flags.js';
import { jsonRowPieces } from '../cli/format/row-json.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import { openRowsToRead } from '../tools/open-rows.js';
import type { RowRange, StoredRow } from '../api/row-store.js';

const JSON_HINT = 'Omit --json, or give --keys-only';

export default class Scan extends BaseCommand<typeof Scan> {
  static override summary = 'Print keys and values in key order.';
  static override description =
    'Each line has a key, a tab and a value. A row that expires has its expiry time in a third column. With --json, each line is ' +
    'an object that `nokv import` can read, and the last line is {"end":true}. A workdir is opened read-only, so it may be in use.';
  static override examples = [
    '<%= config.bin %> scan --prefix user: --limit 10 --workdir ./data',
    '<%= config.bin %> scan --from a --to b --reverse --keys-only --workdir ./data',
  ];
  static override flags = {
    ...targetFlags,
    'as-of': readTimeFlag(),
    ...rangeFlags,
    reverse: boolean({
      description: 'scan in descending order',
      env: 'NOKV_REVERSE',
      default: false,
    }),
    'keys-only': boolean({
      description: 'do not read or print values',
      env: 'NOKV_KEYS_ONLY',
      default: false,
    }),
    'value-format': valueFormatFlag(),
  };

  override async run(): Promise<void> {
    const store = await openRowsToRead(this.flags);
    try {
      const { signal } = this;
      let rows = 0;
      for await (const page of store.scan(this.#range())) {
        for (const row of page) {
          signal.throwIfAborted();
          if (!(await this.#print(row))) return;
          rows++;
        }
      }
      if (this.jsonEnabled()) await this.jsonLine({ end: true, rows });
    } finally {
      await store.close();
    }
  }

  #range(): RowRange {
    const { flags } = this;
    return { ...keyRangeOf(flags), reverse: flags.reverse, keysOnly: flags['keys-only'] };
  }

  /** Resolves to false once the reader has closed the pipe. */
  #print(row: StoredRow): Promise<boolean> {
    const isKeyOnly = this.flags['keys-only'];
    if (!this.jsonEnabled()) return this.output.linePieces(this.#textPieces(row, isKeyOnly));
    if (!isKeyOnly) checkJsonBytes(row.value.length, JSON_HINT);
    return this.jsonPieces(jsonRowPieces(row, isKeyOnly));
  }

  *#textPieces(
    { key, value, expiresAt }: StoredRow,
    isKeyOnly: boolean,
  ): Generator<string, void, void> {
    const { flags } = this;
    const isTerminal = process.stdout.isTTY;
    yield formatKey(key, flags['key-format'], isTerminal);
    if (isKeyOnly) return;
    yield '\t';
    yield* formatPieces(value, flags['value-format'], isTerminal);
    if (expiresAt > 0) yield `\texpires ${formatTime(expiresAt)}`;
  }
}
