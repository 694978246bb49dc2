import { string } from '@oclif/core/args';
import { NokvError } from '../../base/errors.js';
import { harmlessCell } from '../../base/text/harmless-text.js';
import { formatCountOf } from '../../base/text/units.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { definedCollectionFlag } from '../../cli/flags/app-flags.js';
import { optionsFlag, targetFlags } from '../../cli/flags/common-flags.js';
import type { DefinedRows } from '../../library/indexes/defined-rows.js';
import type { CollectionPath } from '../../tools/decoded-rows/collections.js';
import { openCollection } from '../../tools/decoded-rows/index-rows.js';
import { openRowsToWrite } from '../../tools/row-store/open-rows.js';

/** A rebuilt index, as --json prints it. */
interface RebuiltIndex {
  name: string;
  rows: number;
}

export default class IndexRebuild extends BaseCommand<typeof IndexRebuild> {
  static override summary = 'Build the indexes of a defined collection again from its rows.';
  static override description =
    'The command rebuilds one index after the other. Writes continue meanwhile, and so do the reads of a healthy index. If two ' +
    'rows have the same fields in a unique index, the command names them and exits with status 9. That index is then ' +
    'unreadable until you run the command again. Run it again after an interruption too.';
  static override examples = [
    '<%= config.bin %> index rebuild --collection users --workdir ./data',
    '<%= config.bin %> index rebuild email --collection users --cluster 127.0.0.1:20170',
  ];
  static override args = { index: string({ description: 'the name of the index (default: all)' }) };
  static override flags = {
    ...targetFlags,
    collection: definedCollectionFlag()({ required: true }),
    options: optionsFlag,
  };

  override async run(): Promise<{ collection: CollectionPath; indexes: RebuiltIndex[] }> {
    const { flags, args } = this;
    const store = await openRowsToWrite(flags, flags.options, { createIfMissing: false });
    try {
      const rows = await openCollection(store, flags.collection);
      const names = args.index === undefined ? (await rows.indexes()).map(({ name }) => name) : [args.index];
      if (names.length === 0) this.note('the collection has no indexes');
      const indexes: RebuiltIndex[] = [];
      const refusals: NokvError[] = [];
      for (const name of names) {
        try {
          indexes.push(await this.#rebuild(rows, name));
        } catch (error) {
          // A row that one index refuses must not keep the other indexes stale.
          if (!(error instanceof NokvError) || !('key' in error.details)) throw error;
          if (refusals.push(error) > 1) this.caution(error.message);
        }
      }
      if (refusals[0] !== undefined) throw unfinished(refusals[0]);
      return { collection: flags.collection, indexes };
    } finally {
      await store.close();
    }
  }

  async #rebuild(collection: DefinedRows, index: string): Promise<RebuiltIndex> {
    const format = (count: number): string => formatCountOf(count, 'row');
    const shown = harmlessCell(index);
    let rows = 0;
    await this.withProgress({ label: `Rebuilding ${shown}`, format }, (update) =>
      collection.rebuild({
        index,
        signal: this.signal,
        onProgress: (done) => update((rows = done.rows)),
      }),
    );
    this.log(`rebuilt ${shown}: ${format(rows)}`);
    return { name: index, rows };
  }
}

function unfinished({ code, message, details }: NokvError): NokvError {
  const hint = 'The index cannot be read yet. Change or delete the row, and run the command again';
  return new NokvError(code, message, { hint, details });
}
