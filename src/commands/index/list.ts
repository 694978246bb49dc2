import { formatCount } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { definedCollectionFlag } from '../../cli/flags/app-flags.js';
import { targetFlags } from '../../cli/flags/common-flags.js';
import { right } from '../../cli/format/table.js';
import { fieldsText, type ListedIndex, listedIndex } from '../../cli/reports/index-text.js';
import { type CollectionPath, formatPath } from '../../tools/decoded-rows/collections.js';
import { openCollections } from '../../tools/decoded-rows/index-rows.js';
import { openRowsToRead } from '../../tools/row-store/open-rows.js';

/** A defined collection, as --json prints it. */
interface ListedCollection {
  collection: CollectionPath;
  key_encoding: string;
  value_encoding: string;
  indexes: ListedIndex[];
}

const COLUMNS = ['COLLECTION', 'INDEX', 'UNIQUE', 'STATE', right('BACKFILLED'), 'FIELDS'];

export default class IndexList extends InspectingCommand<typeof IndexList> {
  static override summary = 'List the indexes of defined collections, and their states.';
  static override description =
    'The options ignoreCase, each and sparse follow the fields. An index can be read if it is ready, or was so before its rebuild. ' +
    'An index that is building or rebuilding shows how many rows its backfill has ' +
    'indexed. A stale index needs `nokv index rebuild`. With --json, the result also has the stored encodings. A workdir is opened ' +
    'read-only, so it may be in use.';
  static override examples = [
    '<%= config.bin %> index list --workdir ./data',
    '<%= config.bin %> index list --collection users --cluster 127.0.0.1:20170 --json',
  ];
  static override flags = { ...targetFlags, collection: definedCollectionFlag('all')() };

  override async run(): Promise<{ collections: ListedCollection[] }> {
    const collections = await this.#list();
    const progressOf = (done: number | null): string => (done === null ? '-' : formatCount(done));
    const rows = collections.flatMap(({ collection, indexes }) =>
      indexes.length === 0
        ? [[formatPath(collection), '-', '-', '-', '-', '-']]
        : indexes.map((index) => [
            formatPath(collection),
            index.name,
            index.unique ? 'yes' : 'no',
            index.state,
            progressOf(index.backfilled_rows),
            fieldsText(index),
          ]),
    );
    if (rows.length === 0) await this.text('There are no defined collections.');
    else await this.table(COLUMNS, rows);
    return { collections };
  }

  async #list(): Promise<ListedCollection[]> {
    const store = await openRowsToRead(this.flags, this.watchedSignal);
    try {
      const listed: ListedCollection[] = [];
      for (const { path, rows } of await openCollections(store, this.flags.collection)) {
        listed.push({
          collection: path,
          key_encoding: rows.keyEncoding,
          value_encoding: rows.valueEncoding,
          indexes: (await rows.indexes()).map(listedIndex),
        });
      }
      return listed;
    } finally {
      await store.close();
    }
  }
}
