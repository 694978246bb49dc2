import { BaseCommand } from '../cli/command/base-command.js';
import { columnFamilyFlag, targetFlags } from '../cli/flags/common-flags.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import { formatPath, listCollections } from '../tools/decoded-rows/collections.js';
import { openRowsToRead } from '../tools/row-store/open-rows.js';

export default class Collections extends BaseCommand<typeof Collections> {
  static override summary = 'List the collections that have rows or are defined.';
  static override description =
    'Each line has the name of a collection. A nested collection is printed as "outer > inner". The mark "(defined)" follows ' +
    'the name of a defined collection. With --json, each line is {"collection":["outer","inner"]}, with "defined":true for a defined ' +
    'collection, and the last line is {"end":true,...}. A workdir is opened read-only, so it may be in use.';
  static override examples = [
    '<%= config.bin %> collections --workdir ./data',
    '<%= config.bin %> collections --cluster 127.0.0.1:20170 --json',
  ];
  static override flags = {
    ...targetFlags,
    'as-of': readTimeFlag,
    'column-family': columnFamilyFlag(),
  };

  override async run(): Promise<void> {
    const store = await openRowsToRead(this.flags, this.watchedSignal);
    try {
      const paths = await listCollections(store, this.flags['column-family'], this.signal);
      const isJson = this.jsonEnabled();
      for (const { path, isDefined } of paths) {
        const mark = isDefined ? '  (defined)' : '';
        const printed = isJson
          ? this.jsonLine({ collection: path, ...(isDefined && { defined: true }) })
          : this.output.line(formatPath(path) + mark);
        if (!(await printed)) return;
      }
      if (isJson) await this.jsonLine({ end: true, collections: paths.length });
      else if (paths.length === 0) this.note('there are no collections');
    } finally {
      await store.close();
    }
  }
}
