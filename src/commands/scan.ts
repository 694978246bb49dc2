import { ListingCommand } from '../cli/command/listing-command.js';
import { formatsFor, viewFlags } from '../cli/flags/app-flags.js';
import { targetFlags, valueFormatFlag } from '../cli/flags/common-flags.js';
import { filterFlags } from '../cli/flags/filter-flags.js';
import { rangeOfFlags, listingFlags, rangeFlags } from '../cli/flags/range-flags.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import { collectionNotes, hideCollections } from '../tools/decoded-rows/collection-notes.js';
import { refuseInvertedRange } from '../tools/decoded-rows/inverted-range.js';
import { openAppView } from '../tools/decoded-rows/open-view.js';
import { withEncodings } from '../tools/decoded-rows/recorded-encodings.js';
import { rowFilter } from '../tools/filter/row-filter.js';
import { searchView } from '../tools/filter/row-search.js';
import { noMatchNotes, viewFilter } from '../tools/filter/view-filter.js';
import { encodeListedRow } from '../tools/json-lines/row-line.js';
import { openRowsToRead } from '../tools/row-store/open-rows.js';

export default class Scan extends ListingCommand<typeof Scan> {
  static override summary = 'Print keys and values in key order.';
  static override description =
    'Each line has a key, a tab and a value. A row that expires has its expiry time in a third column. With --json, each line is ' +
    'an object that `nokv import` can read, and the last line is {"end":true}. A workdir is opened read-only, so it may be in use.\n\n' +
    '--where and --contains filter the rows of the range, and --limit then counts the matches. See docs/guides/filters.md.\n\n' +
    'Without --collection or --json, the command names the collections instead of printing their stored keys.';
  static override examples = [
    '<%= config.bin %> scan --prefix user: --limit 10 --workdir ./data',
    '<%= config.bin %> scan --from a --to b --reverse --keys-only --workdir ./data',
    `<%= config.bin %> scan --collection orders --key-encoding ordered --value-encoding msgpack --prefix '["ada"]' --workdir ./data`,
    `<%= config.bin %> scan --collection orders --where 'cents<0' --where status=open --workdir ./data`,
    '<%= config.bin %> scan --redis --workdir ./data',
  ];
  static override flags = {
    ...targetFlags,
    'as-of': readTimeFlag,
    ...rangeFlags,
    ...filterFlags,
    ...listingFlags,
    'value-format': valueFormatFlag(),
    ...viewFlags,
  };

  override async run(): Promise<void> {
    // Bad flags are reported before the target is opened.
    formatsFor(this.flags, await openAppView(this.flags));
    rowFilter(this.flags.where ?? [], this.flags.contains);
    const store = await openRowsToRead(this.flags, this.watchedSignal);
    try {
      const flags = await withEncodings(store, this.flags);
      const view = await openAppView(flags);
      const formats = formatsFor(flags, view);
      const search = this.searchWith(viewFilter(flags));
      const range = {
        ...rangeOfFlags(flags, formats.key),
        reverse: flags.reverse,
        keysOnly: flags['keys-only'],
      };
      await refuseInvertedRange(range, flags);
      // `nokv import` reads the JSON lines, so a copy that is made with them must not lack the collections.
      const hidden = this.jsonEnabled() ? undefined : await hideCollections(store, flags, range);
      const pages = searchView(view, store, { ...range, ...hidden?.bound }, search);
      const rows = await this.printRows(pages, {
        ...formats,
        isKeyOnly: range.keysOnly,
        decodedJson: view.isDecoding ? encodeListedRow : undefined,
      });
      if (rows === undefined) return;
      if (this.jsonEnabled()) await this.jsonLine({ end: true, rows });
      await this.output.flush();
      if (rows === 0) for (const note of noMatchNotes(flags, this.rowsSearched)) this.note(note);
      if (hidden !== undefined) this.note(hidden.note);
      const rowsSeen = rows + this.rowsSearched;
      for (const note of await collectionNotes(store, flags, range, rowsSeen > 0)) this.note(note);
    } finally {
      await store.close();
    }
  }
}
