import { string } from '@oclif/core/args';
import { string as stringFlag } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { encodingFlags, formatFor, redisDatabaseFlag } from '../cli/flags/app-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { confirm } from '../cli/io/confirm.js';
import {
  columnFamilyFlag,
  durabilityFlag,
  durabilityOption,
  keyFormatFlag,
  optionsFlag,
  targetFlags,
} from '../cli/flags/common-flags.js';
import { formatCountOf } from '../base/text/units.js';
import { formatKey, parseBound, parseKey } from '../cli/format/key-format.js';
import { EncodingGuard } from '../transfer/app-data/encoding-guard.js';
import { type KeyCodec, openKeyCodec } from '../transfer/app-data/open-view.js';
import { openRowsToRead, openRowsToWrite } from '../transfer/rows/open-rows.js';
import { deletePrefix } from '../transfer/delete-prefix.js';
import type { RowStore } from '../transfer/rows/row-store.js';

/** The result, as --json prints it. */
type DelResult = { keys: { key: Uint8Array }[] } | { prefix: Uint8Array; rows: number };

export default class Del extends BaseCommand<typeof Del> {
  static override summary = 'Delete keys atomically, by name or by prefix.';
  static override description =
    'Deleting a missing key is not an error. With --prefix, the command counts the matching rows, asks for confirmation, and ' +
    'deletes them atomically. Without a terminal it needs --yes; otherwise it deletes nothing and exits with status 2.';
  static override examples = [
    '<%= config.bin %> del user:42 --workdir ./data',
    '<%= config.bin %> del user:42 user:43 --durability disk --workdir ./data',
    '<%= config.bin %> del --prefix session: --yes --workdir ./data',
  ];
  static override args = {
    keys: string({ description: 'the keys to delete, unless --prefix is given', multiple: true }),
  };
  static readonly changesRows = { unaffectedBy: [] };
  static override flags = {
    ...targetFlags,
    prefix: stringFlag({
      description: 'delete all keys with this prefix (default none)',
      env: 'NOKV_DELETE_PREFIX',
    }),
    yes: toggle({
      char: 'y',
      description: 'do not ask for confirmation of --prefix',
      env: 'NOKV_DELETE_YES',
    }),
    durability: durabilityFlag(),
    options: optionsFlag,
    'key-format': keyFormatFlag(),
    'column-family': columnFamilyFlag(),
    ...encodingFlags,
    'redis-db': redisDatabaseFlag,
  };

  override async run(): Promise<DelResult> {
    const { flags } = this;
    const given = this.args.keys ?? [];
    if (given.length > 0 === (flags.prefix !== undefined)) {
      throw new NokvError('NOKV_INVALID', 'Cannot delete: give either keys or --prefix', {
        hint: 'See --help',
      });
    }
    const codec = await openKeyCodec(flags);
    const format = formatFor('key', flags['key-format'], codec.isKeyJson);
    if (flags.prefix !== undefined)
      return this.#deletePrefix(codec, parseBound(flags.prefix, format));
    const keys = given.map((key) => parseKey(key, format));
    const columnFamily = flags['column-family'];
    const deletes = keys.map((key) => ({
      type: 'del' as const,
      key: codec.storedKey(key),
      columnFamily,
    }));
    await this.#write(async (store) => {
      await new EncodingGuard(store, flags).check('delete', deletes);
      await store.batch(deletes);
    });
    return { keys: keys.map((key) => ({ key })) };
  }

  async #deletePrefix(codec: KeyCodec, prefix: Uint8Array): Promise<DelResult> {
    const { flags } = this;
    const stored = codec.storedRange({ prefix }).prefix;
    const columnFamily = flags['column-family'];
    const rows = await this.#count(stored);
    if (rows > 0) {
      const start =
        codec.isKeyJson === true
          ? formatKey(prefix, 'json', true)
          : `"${formatKey(prefix, 'auto', true)}"`;
      const place =
        flags.collection === undefined ? '' : ` of the collection ${flags.collection.join(' > ')}`;
      const database = flags['redis-db'] ? ` of Redis database ${flags['redis-db']}` : '';
      const what = `${formatCountOf(rows, 'row')}${place}${database} whose keys begin with ${start}`;
      if (!flags.yes) await confirm(`Delete ${what}`, this.signal);
      await this.#write((store) => deletePrefix(store, stored, columnFamily));
      this.note(`deleted ${what}`);
    } else this.note('there are no such rows');
    return { prefix, rows };
  }

  async #count(prefix: Uint8Array): Promise<number> {
    const store = await openRowsToRead(this.flags);
    try {
      await new EncodingGuard(store, this.flags).check('delete', [{ key: prefix }]);
      let rows = 0;
      const range = { prefix, columnFamily: this.flags['column-family'], keysOnly: true };
      for await (const page of store.scan(range)) {
        await this.checkInterrupt();
        rows += page.length;
      }
      return rows;
    } finally {
      await store.close();
    }
  }

  async #write(write: (store: RowStore) => Promise<void>): Promise<void> {
    const { flags } = this;
    const store = await openRowsToWrite(flags, flags.options, {
      createIfMissing: false,
      ...durabilityOption(flags.durability),
    });
    try {
      await write(store);
    } finally {
      await store.close();
    }
  }
}
