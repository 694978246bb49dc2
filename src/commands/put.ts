import { string } from '@oclif/core/args';
import { boolean, string as stringFlag } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { VALUE_BYTES_MAX } from '../base/limits.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { assumePlainFlag, encodingFlags, formatFor } from '../cli/flags/app-flags.js';
import {
  amongFilesFlag,
  columnFamilyFlag,
  durabilityFlag,
  durabilityOption,
  durationFlag,
  keyFormatFlag,
  optionsFlag,
  targetFlags,
  valueFormatFlag,
} from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { parseKey, parseText, type TextFormat } from '../cli/format/key-format.js';
import { readWhole } from '../cli/io/source.js';
import { decodeText } from '../env/input-text.js';
import type { ViewFlags } from '../tools/decoded-rows/app-view.js';
import { definedWriterOf, mustKnowIfDefined } from '../tools/decoded-rows/definitions.js';
import { openRowCodec } from '../tools/decoded-rows/open-view.js';
import { refuseRawWrites } from '../tools/decoded-rows/raw-writes.js';
import { mustKnowEncodings, recordIfNew, withEncodings } from '../tools/decoded-rows/recorded-encodings.js';
import { openRowsToWrite } from '../tools/row-store/open-rows.js';
import type { RowStore } from '../tools/row-store/row-store.js';

const DAY_MS = 24 * 60 * 60 * 1000;
/** About 270,000 years. Up to this TTL, the expiry time is a safe integer. */
const TTL_MS_MAX = 100_000_000 * DAY_MS;

export default class Put extends BaseCommand<typeof Put> {
  static override summary = 'Write a value under a key.';
  static override description =
    'The value replaces the whole row, and its expiry time. With --merge, the value is an object with the fields to change. ' +
    'The other fields keep their values and types, and the row keeps its expiry time unless you give --ttl. A merge is atomic, and ' +
    'exits with status 3 if the row does not exist. It merges nested objects too, and reads a name such as address.zip or ' +
    'tags.0 as a path. With --no-deep, it replaces a nested object as a whole.\n\n' +
    'The command says when it has created a collection or dropped fields of a row.';
  static override examples = [
    '<%= config.bin %> put user:42 Ada --workdir ./data --create',
    '<%= config.bin %> put session:7 AAEC --value-format base64 --ttl 10m --workdir ./data',
    '<%= config.bin %> put image:1 --value-file ./photo.jpg --workdir ./data',
    `<%= config.bin %> put ada '{"born":1815}' --collection users --value-encoding json --workdir ./data`,
    `<%= config.bin %> put ada '{"city":"London"}' --merge --collection users --value-encoding json --workdir ./data`,
    `<%= config.bin %> put ada '{"address":{"city":"Rome"}}' --merge --collection users --value-encoding json --workdir ./data`,
  ];
  static override args = {
    key: string({ description: 'the key', required: true }),
    value: string({ description: 'the value, unless --value-file is given' }),
  };
  static readonly changesRows = { unaffectedBy: ['NOKV_REDIS_DB=0'] };
  static override flags = {
    ...targetFlags,
    create: toggle({ description: 'create the database if it does not exist', env: 'NOKV_CREATE' }),
    'among-files': amongFilesFlag,
    'value-file': stringFlag({
      description: 'read the value from this file, byte for byte; - means standard input',
      env: 'NOKV_VALUE_FILE',
      helpValue: 'FILE',
    }),
    merge: toggle({
      description: 'change only the given fields of an existing row',
      env: 'NOKV_PUT_MERGE',
    }),
    deep: boolean({
      description:
        'with --merge, keep the other fields of nested objects, and read a name such as address.zip as a path (default true)',
      allowNo: true,
      env: 'NOKV_PUT_DEEP',
    }),
    ttl: durationFlag({
      description: 'time to live (default: the key never expires, or with --merge keeps its expiry time)',
      env: 'NOKV_TTL',
    }),
    durability: durabilityFlag(),
    options: optionsFlag,
    'key-format': keyFormatFlag(),
    'value-format': valueFormatFlag(),
    'column-family': columnFamilyFlag(),
    ...encodingFlags,
    'assume-plain': assumePlainFlag,
  };

  /** The content of --value-file. Standard input can be read only once. */
  #file: Uint8Array | undefined;

  override async run(): Promise<{ key: Uint8Array; bytes: number }> {
    const { flags } = this;
    // Bad input is reported before a database is created.
    const plain = await this.#row(flags);
    const ttlMs = flags.ttl === undefined ? undefined : checkedTtl(flags.ttl);
    // The flag is undefined unless it is given in one of its two forms.
    const deep = flags.deep as boolean | undefined;
    if (deep === true && !flags.merge) {
      throw new NokvError('NOKV_INVALID', 'Cannot use --deep: it applies only to a merge', {
        hint: 'Give --merge too',
      });
    }
    if (flags.merge && flags['column-family'] !== 'default') {
      throw new NokvError('NOKV_INVALID', 'Cannot use --merge: it applies only to the default column family', {
        hint: 'Omit --column-family',
      });
    }
    const rows = await openRowsToWrite(flags, flags.options, {
      createIfMissing: flags.create,
      amongFiles: flags['among-files'],
      ...durabilityOption(flags.durability),
    });
    try {
      const known = await withEncodings(rows, flags);
      await mustKnowEncodings(rows, known, 'put', 'rows');
      mustKnowIfDefined(known, 'put');
      const { key, storedKey, value } = known === flags ? plain : await this.#row(known);
      await refuseRawWrites(rows, known, 'put', [storedKey]);
      if (flags.merge) {
        const { mergeRow } = await import('../tools/merge/merge-row.js');
        const merged = await mergeRow(rows, known, {
          key: storedKey,
          value,
          ttlMs,
          isDeep: deep !== false,
        });
        for (const note of merged.notes) this.note(note);
        return { key, bytes: merged.value.length };
      }
      const notes = await this.#notes(rows, known, storedKey, value);
      const options = {
        columnFamily: flags['column-family'],
        ...(ttlMs === undefined ? {} : { ttlMs }),
      };
      await recordIfNew(rows, known);
      const writer = await definedWriterOf(rows, known);
      if (writer === undefined) await rows.put(storedKey, value, options);
      else await writer.batch([{ type: 'put', key: storedKey, value, ...options }]);
      for (const note of notes) this.note(note);
      return { key, bytes: value.length };
    } finally {
      await rows.close();
    }
  }

  /** The notes cost a read, which --json and --quiet save. */
  async #notes(rows: RowStore, flags: ViewFlags, key: Uint8Array, value: Uint8Array): Promise<string[]> {
    if (this.jsonEnabled() || this.flags.quiet) return [];
    const { putNotes } = await import('../tools/decoded-rows/put-notes.js');
    return putNotes(rows, flags, key, value);
  }

  async #row(flags: Put['flags']): Promise<Record<'key' | 'storedKey' | 'value', Uint8Array>> {
    const codec = await openRowCodec(flags);
    const key = parseKey(this.args.key, formatFor('key', flags['key-format'], codec.isKeyJson));
    const storedKey = codec.storedKey(key);
    const given = await this.#value(formatFor('value', flags['value-format'], codec.isValueJson));
    return { key, storedKey, value: codec.storedValue(given, key) };
  }

  /**
   * Returns the value from the argument or from --value-file. @throws NokvError NOKV_INVALID; a system error for the
   * file
   */
  async #value(format: TextFormat): Promise<Uint8Array> {
    const { args, flags } = this;
    const file = flags['value-file'];
    if (file === undefined) {
      if (args.value !== undefined) return parseText(args.value, format);
      throw new NokvError('NOKV_INVALID', 'Cannot put: there is no value', {
        hint: 'Give the value after the key, or use --value-file FILE',
      });
    }
    if (args.value !== undefined || flags['value-format'] !== 'auto') {
      throw new NokvError(
        'NOKV_INVALID',
        'Cannot put: --value-file cannot be combined with a value or --value-format',
        {
          hint: 'Omit the value argument and --value-format',
        },
      );
    }
    const bytes = (this.#file ??= await readWhole('put', file, this.signal, VALUE_BYTES_MAX));
    return format === 'json' ? Buffer.from(decodeText(bytes, file)) : bytes;
  }
}

/** Rounds a TTL up to whole milliseconds. @throws NokvError NOKV_INVALID if it is 0 or too large */
function checkedTtl(ms: number): number {
  const ttlMs = Math.ceil(ms);
  if (ttlMs > 0 && ttlMs <= TTL_MS_MAX) return ttlMs;
  throw new NokvError('NOKV_INVALID', 'Cannot put: --ttl is out of range', {
    hint: `Give a duration above 0 and up to ${TTL_MS_MAX / DAY_MS}d, or omit --ttl`,
  });
}
