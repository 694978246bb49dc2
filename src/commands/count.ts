import { formatCountOf } from '../base/text/units.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { formatFor, viewFlags } from '../cli/flags/app-flags.js';
import { targetFlags } from '../cli/flags/common-flags.js';
import { filterFlags } from '../cli/flags/filter-flags.js';
import { rangeOfFlags, rangeFlags } from '../cli/flags/range-flags.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import { collectionNotes, hideCollections } from '../tools/decoded-rows/collection-notes.js';
import { refuseInvertedRange } from '../tools/decoded-rows/inverted-range.js';
import { openAppView } from '../tools/decoded-rows/open-view.js';
import { withEncodings } from '../tools/decoded-rows/recorded-encodings.js';
import { rowFilter } from '../tools/filter/row-filter.js';
import { searchView } from '../tools/filter/row-search.js';
import { noMatchNotes, viewFilter } from '../tools/filter/view-filter.js';
import { openRowsToRead } from '../tools/row-store/open-rows.js';

export default class Count extends BaseCommand<typeof Count> {
  static override summary = 'Count the rows in a key range.';
  static override description =
    'Without a range, the command counts all rows. Without a filter, it reads no values. ' +
    'A workdir is opened read-only, so it may be in use.\n\n' +
    '--where and --contains filter the rows of the range, and --limit then counts the matches. See docs/guides/filters.md.\n\n' +
    'Without --collection, the command names the collections instead of counting their stored keys.';
  static override examples = [
    '<%= config.bin %> count --workdir ./data',
    '<%= config.bin %> count --prefix user: --workdir ./data',
    `<%= config.bin %> count --collection orders --where 'cents<0' --workdir ./data`,
  ];
  static override flags = {
    ...targetFlags,
    'as-of': readTimeFlag,
    ...rangeFlags,
    ...filterFlags,
    ...viewFlags,
  };

  override async run(): Promise<{ rows: number }> {
    // Bad flags are reported before the target is opened.
    await openAppView(this.flags);
    rowFilter(this.flags.where ?? [], this.flags.contains);
    const store = await openRowsToRead(this.flags, this.watchedSignal);
    const format = (count: number): string => formatCountOf(count, 'row');
    let [rows, rowsSearched] = [0, 0];
    try {
      const flags = await withEncodings(store, this.flags);
      const view = await openAppView(flags);
      const range = rangeOfFlags(flags, formatFor('key', flags['key-format'], view.isKeyJson));
      await refuseInvertedRange(range, flags);
      const matches = viewFilter(flags);
      const hidden = await hideCollections(store, flags, range);
      await this.withProgress({ label: matches ? 'Searching' : 'Counting', format }, async (update) => {
        const onPage = (read: number): Promise<void> => {
          update((rowsSearched += read));
          return this.checkInterrupt();
        };
        const keys = { ...range, ...hidden?.bound, keysOnly: true };
        for await (const page of searchView(view, store, keys, matches && { matches, onPage })) {
          rows += page.length;
          // A search reports its pages itself, also those without a match.
          if (matches === undefined) await onPage(page.length);
        }
      });
      if (rows === 0) for (const note of noMatchNotes(flags, rowsSearched)) this.note(note);
      if (hidden !== undefined) this.note(hidden.note);
      for (const note of await collectionNotes(store, flags, range, rows + rowsSearched > 0)) this.note(note);
    } finally {
      await store.close();
    }
    this.log(String(rows));
    return { rows };
  }
}
