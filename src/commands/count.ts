import { BaseCommand } from '../cli/command/base-command.js';
import { formatFor, viewFlags } from '../cli/flags/app-flags.js';
import { targetFlags } from '../cli/flags/common-flags.js';
import { formatCountOf } from '../base/text/units.js';
import { rangeOfFlags, rangeFlags } from '../cli/flags/range-flags.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import { collectionNotes, hideCollections } from '../transfer/app-data/collection-notes.js';
import { withDefinition } from '../transfer/app-data/definitions.js';
import { openAppView } from '../transfer/app-data/open-view.js';
import { openRowsToRead } from '../transfer/rows/open-rows.js';

export default class Count extends BaseCommand<typeof Count> {
  static override summary = 'Count the rows in a key range.';
  static override description =
    'Without a range, the command counts all rows. It reads no values. A workdir is opened read-only, so it may be in use.\n\n' +
    'On a terminal and without --collection, the command names the collections instead of counting their stored keys.';
  static override examples = [
    '<%= config.bin %> count --workdir ./data',
    '<%= config.bin %> count --prefix user: --workdir ./data',
  ];
  static override flags = { ...targetFlags, 'as-of': readTimeFlag, ...rangeFlags, ...viewFlags };

  override async run(): Promise<{ rows: number }> {
    // Bad flags are reported before the target is opened.
    await openAppView(this.flags);
    const store = await openRowsToRead(this.flags);
    const format = (count: number): string => formatCountOf(count, 'row');
    let rows = 0;
    try {
      const flags = await withDefinition(store, this.flags);
      const view = await openAppView(flags);
      const range = rangeOfFlags(flags, formatFor('key', flags['key-format'], view.isKeyJson));
      const isForReading = process.stdout.isTTY && !this.jsonEnabled();
      const hidden = isForReading ? await hideCollections(store, flags, range) : undefined;
      await this.withProgress({ label: 'Counting', format }, async (update) => {
        for await (const page of view.scan(store, { ...range, ...hidden?.bound, keysOnly: true })) {
          await this.checkInterrupt();
          rows += page.length;
          update(rows);
        }
      });
      if (hidden !== undefined) this.note(hidden.note);
      for (const note of await collectionNotes(store, flags, range, rows > 0)) this.note(note);
    } finally {
      await store.close();
    }
    this.log(String(rows));
    return { rows };
  }
}
