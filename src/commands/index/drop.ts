import { string } from '@oclif/core/args';
import { NokvError } from '../../base/errors.js';
import { harmlessCell } from '../../base/text/harmless-text.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { definedCollectionFlag } from '../../cli/flags/app-flags.js';
import { optionsFlag, targetFlags } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { confirm } from '../../cli/io/confirm.js';
import { type CollectionPath, formatPath } from '../../tools/decoded-rows/collections.js';
import { openCollection } from '../../tools/decoded-rows/index-rows.js';
import { openRowsToRead, openRowsToWrite } from '../../tools/row-store/open-rows.js';

export default class IndexDrop extends BaseCommand<typeof IndexDrop> {
  static override summary = 'Remove an index of a defined collection.';
  static override description =
    'The command deletes the index and its entries, and keeps the rows. It asks for confirmation. Without a terminal it needs ' +
    '--yes; otherwise it changes nothing and exits with status 2. If there is no such index, it exits with status 3.\n\n' +
    'Remove the index from your program first. A running program can no longer read it, and a program that still declares it ' +
    'builds it again at its next start.';
  static override examples = [
    '<%= config.bin %> index drop city --collection users --workdir ./data',
    '<%= config.bin %> index drop city --collection users --yes --cluster 127.0.0.1:20170',
  ];
  static override args = {
    index: string({ description: 'the name of the index', required: true }),
  };
  static override flags = {
    ...targetFlags,
    collection: definedCollectionFlag()({ required: true }),
    yes: toggle({
      char: 'y',
      description: 'do not ask for confirmation',
      env: 'NOKV_INDEX_DROP_YES',
    }),
    options: optionsFlag,
  };

  override async run(): Promise<{ collection: CollectionPath; index: string }> {
    const { flags } = this;
    const { index } = this.args;
    // The question is asked before the open for writing, so that no lock is held while the user thinks.
    const question = await this.#question();
    if (!flags.yes) await confirm(question, this.signal, 'Nothing was dropped');
    const store = await openRowsToWrite(flags, flags.options, { createIfMissing: false });
    try {
      const rows = await openCollection(store, flags.collection);
      if (!(await unlessAborted(rows.dropIndex(index), this.signal))) throw this.#notFound();
    } finally {
      await store.close();
    }
    this.log(`dropped ${harmlessCell(index)}`);
    return { collection: flags.collection, index };
  }

  /** @throws (rejects) NokvError NOKV_NOT_FOUND if there is no such index */
  async #question(): Promise<string> {
    const { collection } = this.flags;
    const store = await openRowsToRead(this.flags);
    try {
      const indexes = await (await openCollection(store, collection)).indexes();
      const found = indexes.find(({ name }) => name === this.args.index);
      if (found === undefined) throw this.#notFound();
      return `Drop the ${found.unique ? 'unique ' : ''}index "${found.name}" of ${formatPath(collection)}`;
    } finally {
      await store.close();
    }
  }

  #notFound(): NokvError {
    const [collection, { index }] = [formatPath(this.flags.collection), this.args];
    return new NokvError('NOKV_NOT_FOUND', `Cannot drop: ${collection} has no index "${index}"`, {
      details: { collection, index },
    });
  }
}
