import { formatCountOf } from '../base/text/units.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { columnFamilyFlag, targetFlags } from '../cli/flags/common-flags.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import type { Definition } from '../library/indexes/format/definition.js';
import { definitionKeyOf } from '../library/indexes/format/layout.js';
import { formatPath, listCollections, prefixOfPath } from '../tools/decoded-rows/collections.js';
import { readDefinition, versionedDefinitionOf } from '../tools/decoded-rows/definitions.js';
import { openRowsToRead } from '../tools/row-store/open-rows.js';

export default class Collections extends BaseCommand<typeof Collections> {
  static override summary = 'List the collections that have rows or are defined.';
  static override description =
    'Each line has the name of a collection. A nested collection is printed as "outer > inner". The mark "(defined)" follows ' +
    'the name of a defined collection, and shows a version above 1 and the progress of an unfinished upgrade. With --json, each ' +
    'line is {"collection":["outer","inner"]}, with "defined":true, "version" and "upgrading":{"from":1,"rows":400} where they ' +
    'apply, and the last line is {"end":true,...}. A workdir is opened read-only, so it may be in use.';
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
        const stored = isDefined ? await readDefinition(store, definitionKeyOf(prefixOfPath(path))) : undefined;
        const { version, upgrading: position } = versionedDefinitionOf(stored) ?? {};
        const upgrading = position && { from: position.from, rows: position.rows };
        const mark = isDefined ? `  (defined${versionText({ version, upgrading })})` : '';
        const printed = isJson
          ? this.jsonLine({ collection: path, ...(isDefined && { defined: true, version, upgrading }) })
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

function versionText({ version, upgrading }: Pick<Definition, 'version' | 'upgrading'>): string {
  if (version === undefined) return '';
  if (upgrading === undefined) return `, version ${version}`;
  return `, upgrading from version ${upgrading.from} to ${version}, ${formatCountOf(upgrading.rows, 'row')} done`;
}
