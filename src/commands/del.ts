import { string } from '@oclif/core/args';
import { string as stringFlag } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { formatCountOf } from '../base/text/units.js';
import { unlessAborted } from '../base/time/aborted.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { assumePlainFlag, encodingFlags, formatFor, redisDatabaseFlag } from '../cli/flags/app-flags.js';
import {
  columnFamilyFlag,
  durabilityFlag,
  durabilityOption,
  keyFormatFlag,
  optionsFlag,
  targetFlags,
} from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { formatKey, parseBound, parseKey } from '../cli/format/key-format.js';
import { confirm } from '../cli/io/confirm.js';
import type { ViewFlags } from '../tools/decoded-rows/app-view.js';
import { formatPath } from '../tools/decoded-rows/collections.js';
import {
  definedWriterOf,
  definitionChanged,
  mustKnowIfDefined,
  withDefinition,
} from '../tools/decoded-rows/definitions.js';
import { openKeyCodec } from '../tools/decoded-rows/open-view.js';
import { collectionOfRawKey, type KeyCollection, refuseRawWrites } from '../tools/decoded-rows/raw-writes.js';
import { mustKnowEncodings, withEncodings } from '../tools/decoded-rows/recorded-encodings.js';
import { deletePrefix } from '../tools/row-store/delete-prefix.js';
import { openRowsToRead, openRowsToWrite } from '../tools/row-store/open-rows.js';
import type { RowStore } from '../tools/row-store/row-store.js';

/** The result, as --json prints it. */
type DelResult = { keys: { key: Uint8Array }[] } | { prefix: Uint8Array; rows: number };

type DelFlags = Del['flags'] & ViewFlags;

/** The keys or the prefix, as the user has given them and as they are stored. */
interface Selection {
  readonly keys: readonly Uint8Array[];
  readonly stored: readonly Uint8Array[];
  readonly isKeyJson: boolean;
}

/** The rows under a prefix. `dropped` lists the defined collections that the prefix covers as a whole. */
interface Counted {
  readonly flags: DelFlags;
  readonly rows: number;
  readonly dropped: readonly KeyCollection[];
}

export default class Del extends BaseCommand<typeof Del> {
  static override summary = 'Delete keys atomically, by name or by prefix.';
  static override description =
    'Deleting a missing key is not an error. With --prefix, the command counts the matching rows, asks for confirmation, and ' +
    'deletes them atomically. Without a terminal it needs --yes; otherwise it deletes nothing and exits with status 2. In a defined ' +
    'collection, --prefix deletes the rows and their index entries in atomic steps.';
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
    'with-collections': toggle({
      description: 'let a binary --prefix delete the collections whose stored keys it covers',
      env: 'NOKV_DELETE_WITH_COLLECTIONS',
    }),
    durability: durabilityFlag(),
    options: optionsFlag,
    'key-format': keyFormatFlag(),
    'column-family': columnFamilyFlag(),
    ...encodingFlags,
    'assume-plain': assumePlainFlag,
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
    // Bad input is reported before the target is opened.
    await this.#selection(flags);
    if (flags.prefix !== undefined) return this.#deletePrefix(await this.#count());
    return this.#write(async (store) => {
      const known = await withEncodings(store, flags);
      await mustKnowEncodings(store, known, 'delete', 'keys');
      mustKnowIfDefined(known, 'delete');
      const { keys, stored } = await this.#selection(known);
      const columnFamily = flags['column-family'];
      const deletes = stored.map((key) => ({ type: 'del' as const, key, columnFamily }));
      await refuseRawWrites(store, known, 'delete', stored);
      if (known.upgrading === undefined) {
        await ((await definedWriterOf(store, known)) ?? store).batch(deletes);
      } else {
        const { deleteWhileUpgrading } = await import('../tools/decoded-rows/upgrading-deletes.js');
        await deleteWhileUpgrading(store, known, stored);
      }
      return { keys: keys.map((key) => ({ key })) };
    });
  }

  async #selection(flags: DelFlags): Promise<Selection> {
    const codec = await openKeyCodec(flags);
    const isKeyJson = codec.isKeyJson === true;
    const format = formatFor('key', flags['key-format'], isKeyJson);
    if (flags.prefix !== undefined) {
      const prefix = parseBound(flags.prefix, format, 'Nothing was deleted. Give a --prefix of at least one byte');
      return { keys: [prefix], stored: [codec.storedRange({ prefix }).prefix], isKeyJson };
    }
    const keys = (this.args.keys ?? []).map((key) => parseKey(key, format));
    return { keys, stored: keys.map((key) => codec.storedKey(key)), isKeyJson };
  }

  async #deletePrefix({ flags, rows, dropped }: Counted): Promise<DelResult> {
    const selection = await this.#selection(flags);
    const [prefix, stored] = [...selection.keys, ...selection.stored] as [Uint8Array, Uint8Array];
    if (rows === 0) {
      this.note('there are no such rows');
      return { prefix, rows };
    }
    const start = selection.isKeyJson ? formatKey(prefix, 'json', true) : `"${formatKey(prefix, 'auto', true)}"`;
    const place = flags.collection === undefined ? '' : ` of the collection ${flags.collection.join(' > ')}`;
    const database = flags['redis-db'] ? ` of Redis database ${flags['redis-db']}` : '';
    const what = `${formatCountOf(rows, 'row')}${place}${database} whose keys begin with ${start}`;
    for (const { path } of dropped) {
      this.caution(`the prefix covers the defined collection ${formatPath(path)}, with its definition and indexes`);
    }
    if (!flags.yes) await confirm(`Delete ${what}`, this.signal);
    const { signal } = this;
    await this.#write(async (store) => {
      // A program may have adopted the collection while the command waited for the confirmation.
      if ((await withDefinition(store, flags)).isDefined === true && flags.isDefined !== true) {
        throw definitionChanged(flags);
      }
      const writer = await definedWriterOf(store, flags);
      await this.checkInterrupt();
      if (writer !== undefined) return unlessAborted(writer.deletePrefix(stored), signal);
      const definitions = dropped.map(({ definitionKey }) => definitionKey);
      return deletePrefix(store, stored, flags['column-family'], definitions, signal);
    });
    this.note(`deleted ${what}`);
    return { prefix, rows };
  }

  async #count(): Promise<Counted> {
    const store = await openRowsToRead(this.flags, this.watchedSignal);
    try {
      const flags = await withEncodings(store, this.flags);
      const [prefix] = (await this.#selection(flags)).stored as [Uint8Array];
      await mustKnowEncodings(store, flags, 'delete', 'keys');
      mustKnowIfDefined(flags, 'delete');
      let rows = 0;
      const dropped: KeyCollection[] = [];
      const range = { prefix, columnFamily: flags['column-family'], keysOnly: true };
      // Collections have the same layout in every column family, but only the default one holds definitions.
      const inDefaultFamily = { ...flags, 'column-family': 'default' } as const;
      const format = (count: number): string => formatCountOf(count, 'row');
      await this.withProgress({ label: 'Counting', format }, async (update) => {
        for await (const page of store.scan(range)) {
          update(rows);
          await this.checkInterrupt();
          for (const { key } of page) {
            const isFirst = rows++ === 0;
            const found = collectionOfRawKey(inDefaultFamily, key);
            if (found === undefined) continue;
            // A longer prefix selects only a part of one collection, so its first key stands for all of them.
            if (isFirst && prefix.length > found.internalBytes) await refuseRawWrites(store, flags, 'delete', [key]);
            const isDefinition = range.columnFamily === 'default' && Buffer.compare(key, found.definitionKey) === 0;
            if (isDefinition) dropped.push(found);
            // The prefix of a collection's plain rows names it, and is one byte shorter than the internal prefix.
            const isUnnamed = prefix.length < found.internalBytes - 1;
            if ((isDefinition || isUnnamed) && !flags['with-collections']) throw coversCollection(found);
          }
        }
      });
      return { flags, rows, dropped };
    } finally {
      await store.close();
    }
  }

  async #write<T>(write: (store: RowStore) => Promise<T>): Promise<T> {
    const { flags } = this;
    const store = await openRowsToWrite(flags, flags.options, {
      createIfMissing: false,
      ...durabilityOption(flags.durability),
    });
    try {
      return await write(store);
    } finally {
      await store.close();
    }
  }
}

function coversCollection({ path }: KeyCollection): NokvError {
  // The record of the root's encodings is stored among the collections, and has no path.
  const what = path.length === 0 ? 'the stored keys of collections' : `the collection ${formatPath(path)}`;
  return new NokvError('NOKV_INVALID', `Cannot delete: the prefix covers ${what}`, {
    hint: 'Nothing was deleted. Give a longer prefix, or --with-collections to delete the collections too',
  });
}
