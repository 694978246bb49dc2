import { NokvError } from '../../base/errors.js';
import { formatCount, formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { definedCollectionFlag } from '../../cli/flags/app-flags.js';
import { targetFlags } from '../../cli/flags/common-flags.js';
import { right, type Row } from '../../cli/format/table.js';
import type { IndexCheck } from '../../library/indexes/types.js';
import { type CollectionPath, formatPath, prefixOfPath } from '../../tools/decoded-rows/collections.js';
import { openCollections, type OpenedCollection } from '../../tools/decoded-rows/index-rows.js';
import { openRowsToRead } from '../../tools/row-store/open-rows.js';

/** The findings in one collection, as --json prints them. */
interface CheckedCollection {
  collection: CollectionPath;
  consistent: boolean;
  rows: number;
  stray_rows: number;
  /** Only a collection with a key from fields has this property. */
  misplaced_rows?: number;
  indexes: readonly IndexCheck[];
}

const COLUMNS = [...['COLLECTION', 'INDEX', 'STATE'], ...['ROWS', 'ENTRIES', 'MISSING', 'EXTRA'].map(right)];

export default class IndexCheckCommand extends InspectingCommand<typeof IndexCheckCommand> {
  static override summary = 'Compare the indexes of defined collections with their rows.';
  static override description =
    'The command reads one snapshot of each collection, and writes nothing. It counts the rows that lack their entry, and the entries ' +
    'that match no row. It exits with status 4 if it finds any, if an index is stale, if a row contradicts its key, ' +
    'or if a plain collection with the same name has ' +
    'rows. An index with an unfinished backfill shows counts only if it serves reads and differs from its rows. ' +
    'A workdir is opened read-only, so it may be in use.';
  static override examples = [
    '<%= config.bin %> index check --workdir ./data',
    '<%= config.bin %> index check --collection users --cluster 127.0.0.1:20170 --json',
  ];
  static override flags = { ...targetFlags, collection: definedCollectionFlag('all')() };

  override async run(): Promise<{ collections: CheckedCollection[] }> {
    const collections: CheckedCollection[] = [];
    const store = await openRowsToRead(this.flags, this.watchedSignal);
    try {
      for (const opened of await openCollections(store, this.flags.collection)) {
        collections.push(await this.#check(opened));
      }
    } finally {
      await store.close();
    }
    const rows = collections.flatMap((one) => this.#rowsOf(one));
    if (rows.length === 0) await this.text('There are no defined collections.');
    else await this.table(COLUMNS, rows);
    await this.output.flush();
    for (const { collection, stray_rows: strays, misplaced_rows: misplaced = 0 } of collections) {
      if (misplaced > 0) {
        this.caution(
          `${formatPath(collection)} has ${formatCountOf(misplaced, 'row')} whose fields contradict the key`,
        );
      }
      if (strays > 0) this.caution(strayText(collection, strays));
    }
    const failed = collections.filter(({ consistent }) => !consistent);
    if (failed.length > 0) this.failWith(inconsistency(failed));
    return { collections };
  }

  async #check({ path, rows: collection }: OpenedCollection): Promise<CheckedCollection> {
    const format = (count: number): string => formatCountOf(count, 'row');
    const { isConsistent, rows, strayRows, misplacedRows, indexes } = await this.withProgress(
      { label: `Checking ${formatPath(path)}`, format },
      (update) => collection.check({ signal: this.signal, onProgress: (done) => update(done.rows) }),
    );
    const misplaced = misplacedRows === undefined ? {} : { misplaced_rows: misplacedRows };
    return { collection: path, consistent: isConsistent, rows, stray_rows: strayRows, ...misplaced, indexes };
  }

  #rowsOf({ collection, rows, indexes }: CheckedCollection): Row[] {
    const name = formatPath(collection);
    if (indexes.length === 0) return [[name, '-', '-', formatCount(rows), '-', '-', '-']];
    return indexes.map(({ name: index, state, entries, missing, extra }) => {
      const hasCounts = state === 'ready' || state === 'stale' || missing + extra > 0;
      const counts = [entries, missing, extra].map((count) => (hasCounts ? formatCount(count) : '-'));
      return [name, index, state, formatCount(rows), ...counts];
    });
  }
}

function strayText(path: CollectionPath, count: number): string {
  const prefix = Buffer.from(prefixOfPath(path)).toString('hex');
  return (
    `a plain handle has written ${formatCountOf(count, 'stray row')} under the name ${formatPath(path)}; ` +
    `"nokv scan" and "nokv del" reach such rows with --prefix ${prefix} --key-format hex`
  );
}

function inconsistency(failed: readonly CheckedCollection[]): NokvError {
  const names = failed.map(({ collection }) => formatPath(collection)).join(', ');
  const needsRebuild = failed.some(({ indexes }) =>
    indexes.some(({ state, missing, extra }) => state === 'stale' || missing + extra > 0),
  );
  return new NokvError('NOKV_UNHEALTHY', `The check has found problems in ${names}`, {
    hint: needsRebuild
      ? 'Run "nokv index rebuild --collection NAME" for each collection with a stale index, or with missing or extra entries'
      : failed.some(({ stray_rows: strays }) => strays > 0)
        ? 'Save and delete the stray rows, because define fails while they exist'
        : 'Correct or delete the rows whose fields contradict their key',
    details: { collections: failed.length },
  });
}
