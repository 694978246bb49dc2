import { string } from '@oclif/core/args';
import { string as stringFlag } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { ListingCommand } from '../../cli/command/listing-command.js';
import { definedCollectionFlag, formatsFor } from '../../cli/flags/app-flags.js';
import { targetFlags } from '../../cli/flags/common-flags.js';
import { filterFlags } from '../../cli/flags/filter-flags.js';
import { listingFlags, rangeFlags } from '../../cli/flags/range-flags.js';
import { parseBound, parseText } from '../../cli/format/key-format.js';
import { withDefinition } from '../../tools/decoded-rows/definitions.js';
import { type IndexQuery, openCollection, queryIndex } from '../../tools/decoded-rows/index-rows.js';
import { openRowCodec } from '../../tools/decoded-rows/open-view.js';
import { checkBound } from '../../tools/filter/condition.js';
import { rowFilter } from '../../tools/filter/row-filter.js';
import { searchStored } from '../../tools/filter/row-search.js';
import { withTimeBounds } from '../../tools/filter/time-bounds.js';
import { encodeListedRow } from '../../tools/json-lines/row-line.js';
import { openRowsToRead } from '../../tools/row-store/open-rows.js';

export default class IndexGet extends ListingCommand<typeof IndexGet> {
  static override summary = 'Look up rows by an index, or list a range of it.';
  static override description =
    'The command prints the rows whose first indexed fields have the given values, in the order of the index and in the format of ' +
    '`nokv scan`. Values are written as JSON, and a word that is not JSON is a string. null finds the rows that lack a field. If ' +
    'every field has a value and no row matches, the command exits with status 3.\n\n' +
    'An index with the option each takes one element as the value, and lists a row once for each matching element. A sparse index ' +
    'has no rows with null.\n\n' +
    '--where and --contains filter the rows that the index selects, and --limit then counts the matches. See docs/guides/filters.md.\n\n' +
    '--from and --to take a JSON array with the values of the first fields, or the value of the first field. A bound matches only ' +
    'values of its own type, and must begin with the given values. Without such values, a bound on several fields needs the other ' +
    'bound too, for which [] means no end. A long listing reads several snapshots. A workdir is opened read-only, so it may be in use.';
  static override examples = [
    '<%= config.bin %> index get email ada@example.com --collection users --workdir ./data',
    '<%= config.bin %> index get city London --reverse --limit 10 --collection users --workdir ./data',
    `<%= config.bin %> index get city --from '["London",1840]' --to '["London",1850]' --collection users --workdir ./data`,
  ];
  static override args = {
    index: string({ description: 'the name of the index', required: true }),
    values: string({
      description: 'the values of the first fields (default: all rows)',
      multiple: true,
    }),
  };
  static override flags = {
    ...targetFlags,
    collection: definedCollectionFlag()({ required: true }),
    from: stringFlag({
      description: 'start of the range of the index, inclusive (default: the first row)',
      env: 'NOKV_INDEX_FROM',
    }),
    to: stringFlag({
      description: 'end of the range of the index, exclusive (default: no end)',
      env: 'NOKV_INDEX_TO',
    }),
    limit: rangeFlags.limit,
    ...filterFlags,
    ...listingFlags,
    'key-format': rangeFlags['key-format'],
  };

  override async run(): Promise<void> {
    const query = this.#query();
    const search = this.searchWith(rowFilter(this.flags.where ?? [], this.flags.contains));
    const store = await openRowsToRead(this.flags, this.watchedSignal);
    try {
      const collection = await openCollection(store, this.flags.collection);
      const flags = await withDefinition(store, this.flags);
      const codec = await openRowCodec(flags);
      const read = await withTimeBounds(collection, query, this.flags);
      const { fields, pages } = await queryIndex(collection, search ? { ...read, limit: Infinity } : read);
      const isKeyOnly = flags['keys-only'];
      const found = searchStored(codec, pages, { limit: query.limit, keysOnly: isKeyOnly }, search);
      const rows = await this.printRows(found, {
        ...formatsFor({ ...flags, 'value-format': 'auto' }, codec),
        isKeyOnly,
        decodedJson: encodeListedRow,
      });
      if (rows === 0 && query.limit > 0 && query.values.length === fields.length) {
        throw new NokvError(
          'NOKV_NOT_FOUND',
          `Cannot get row: no row has this ${fields.join(' and ')}${search ? ' and matches the filter' : ''}`,
          {
            hint: `Check the types of the values: 7 is a number, '"7"' is a string, and '{"$date":"2026-01-31"}' is a date`,
          },
        );
      }
      if (rows !== undefined && this.jsonEnabled()) await this.jsonLine({ end: true, rows });
    } finally {
      await store.close();
    }
  }

  #query(): IndexQuery {
    const { from, to, limit = Infinity, reverse } = this.flags;
    for (const bound of [from, to]) if (bound !== undefined) checkBound(bound);
    const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
    return {
      index: this.args.index,
      values: (this.args.values ?? []).map((value) => textOf(parseText(value, 'json'))),
      from: from === undefined ? undefined : textOf(parseText(from, 'json')),
      to: to === undefined ? undefined : textOf(parseBound(to, 'json')),
      limit,
      reverse,
    };
  }
}
