import { string } from '@oclif/core/args';
import { integer, option } from '@oclif/core/flags';
import { familyOf } from '../base/arguments/families.js';
import { NokvError } from '../base/errors.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { encodingFlags, formatFor } from '../cli/flags/app-flags.js';
import { keyFormatFlag, targetFlags } from '../cli/flags/common-flags.js';
import { formatKey, parseKey } from '../cli/format/key-format.js';
import { findingLines } from '../cli/reports/findings-text.js';
import { clusterLines, familyLine, VERSION_COLUMNS, versionCells } from '../cli/reports/found-key-text.js';
import { errorOfStores, failureLine, type StoreReports, storeReportsOf } from '../cli/reports/store-failures.js';
import { INSPECTED_ITEMS_MAX } from '../cluster/rpc/messages/inspect.js';
import type { EncodingFlags } from '../tools/decoded-rows/app-view.js';
import { type CollectionPlace, formatPlace, placeOfKey } from '../tools/diagnose/collection-names.js';
import type { FoundKey } from '../tools/diagnose/inspect/find-key.js';

const FAMILY_NAMES = ['default', 'lock', 'write'] as const;

interface Search {
  /** The stored key, and the text that stands for it in the output. */
  readonly key: Uint8Array;
  readonly shown: string;
  readonly families: readonly number[];
}

type FoundInCluster = { readonly key: Uint8Array } & StoreReports<FoundKey>;

export default class Find extends InspectingCommand<typeof Find> {
  static override summary = 'Show every stored version of a key.';
  static override description =
    'The command searches the logs, tables and value log. For each version, newest first, it shows where the version is stored, ' +
    'how it got there, and what shadows it. On a cluster node it also shows the region, any lock, and the Raft log entries of the ' +
    'key.\n\n' +
    'With --cluster, each store that has a replica of the key searches its own workdir. That needs the role monitor, and read ' +
    'access to all keys.\n\n' +
    'It only reads, so the workdir may be in use, crashed or corrupt. It exits with status 3 if it finds nothing, and 6 if ' +
    'something is unreadable. See docs/operations/find.md.';
  static override examples = [
    '<%= config.bin %> find user:42 --workdir ./data',
    '<%= config.bin %> find 00ff --key-format hex --workdir ./data --json',
    '<%= config.bin %> find ada --collection users --cluster 127.0.0.1:20170',
  ];
  static readonly prefersWorkdir = true;
  static override args = { key: string({ description: 'the key', required: true }) };
  static override flags = {
    ...targetFlags,
    collection: encodingFlags.collection,
    'key-encoding': encodingFlags['key-encoding'],
    'key-format': keyFormatFlag(),
    'column-family': option({
      description: 'column family (default: all that contain the key)',
      env: 'NOKV_COLUMN_FAMILY',
      options: FAMILY_NAMES,
    })(),
    limit: integer({
      description: 'maximum number of versions per column family, at most 1000 with --cluster',
      env: 'NOKV_VERSION_LIMIT',
      min: 1,
      default: 1000,
    }),
  };

  override async run(): Promise<(FoundKey | FoundInCluster) & CollectionPlace> {
    const { workdir, 'column-family': family } = this.flags;
    const families = (family ? [family] : FAMILY_NAMES).map((columnFamily) => familyOf({ columnFamily }));
    const search = { ...(await this.#key()), families };
    const found = await (workdir === undefined ? this.#runOnCluster(search) : this.#runOnWorkdir(workdir, search));
    return { ...found, ...placeOfKey(search.key)[0] };
  }

  /**
   * Only a key of a collection needs rows to be read, so the command finds a stored key in a workdir that does not
   * open.
   */
  async #key(): Promise<Pick<Search, 'key' | 'shown'>> {
    const { flags } = this;
    const { openRowCodec } = await import('../tools/decoded-rows/open-view.js');
    const codec = await openRowCodec(flags.collection === undefined ? flags : await this.#withEncodings());
    const format = formatFor('key', flags['key-format'], codec.isKeyJson);
    const typed = parseKey(this.args.key, format);
    const key = codec.storedKey(typed);
    return {
      key,
      shown: this.#keyText(key, codec.isPlain ? undefined : formatKey(typed, format, process.stdout.isTTY)),
    };
  }

  async #withEncodings(): Promise<EncodingFlags> {
    const { withEncodings } = await import('../tools/decoded-rows/recorded-encodings.js');
    const { openRowsToRead } = await import('../tools/row-store/open-rows.js');
    const rows = await openRowsToRead(this.flags);
    const { collection, 'key-encoding': encoding } = this.flags;
    return withEncodings(rows, { collection, 'key-encoding': encoding }).finally(() => rows.close());
  }

  /** Formats a stored key with the name of its collection. `own` replaces the text of the key within the collection. */
  #keyText(stored: Uint8Array, own?: string): string {
    const [place, offset] = placeOfKey(stored);
    const text = own ?? formatKey(stored.subarray(offset), this.flags['key-format'], process.stdout.isTTY);
    return offset === 0 ? text : `${text} of collection ${formatPlace(place)}`;
  }

  async #runOnWorkdir(workdir: string, search: Search): Promise<FoundKey> {
    const { findKey } = await import('../tools/diagnose/inspect/find-key.js');
    const { inspectorEnv } = await import('../tools/diagnose/inspect/workdir.js');
    const found = await findKey(inspectorEnv(), workdir, search.key, search.families, this.flags.limit);
    await this.#print(found, search);
    await this.showFindings(found.findings, this.flags['key-format']);
    if (isAbsent(found)) this.failWith(notFound(search));
    return found;
  }

  async #runOnCluster(search: Search): Promise<FoundInCluster> {
    const { flags, signal } = this;
    if (flags.limit > INSPECTED_ITEMS_MAX) {
      throw new NokvError('NOKV_INVALID', `Cannot use --limit ${flags.limit} with --cluster`, {
        hint: `Give at most ${INSPECTED_ITEMS_MAX}`,
      });
    }
    const { inspectCluster } = await import('../tools/diagnose/cluster-inspector.js');
    const { key, families } = search;
    const outcome = await inspectCluster(flags, { signal }, (inspector) =>
      inspector.find({ key, families, versionsMax: flags.limit }),
    );
    const { answers, failures } = outcome;
    for (const [i, { storeId, address, report }] of answers.entries()) {
      if (i > 0) await this.text('');
      await this.text(`STORE ${storeId} at ${address}`);
      await this.#print(report, search);
      for (const line of findingLines(report.findings, flags['key-format'], process.stdout.isTTY)) {
        await this.text(line);
      }
    }
    if (answers.length > 0 && failures.length > 0) await this.text('');
    for (const failure of failures) await this.paragraph(failureLine(failure), 2);
    await this.output.flush();
    const error = errorOfStores(outcome);
    if (error !== undefined) this.failWith(error);
    else if (answers.every(({ report }) => isAbsent(report))) this.failWith(notFound(search));
    return { key, ...storeReportsOf(outcome) };
  }

  async #print({ families, cluster, not_searched: notSearched }: FoundKey, { shown }: Search): Promise<void> {
    for (const [i, one] of families.entries()) {
      if (i > 0) await this.text('');
      await this.text(familyLine(one, shown));
      if (one.versions.length > 0) {
        await this.table(
          VERSION_COLUMNS,
          one.versions.map((version) => versionCells(version, this.flags['key-format'])),
        );
      }
      if (one.versions_left_out > 0) {
        await this.text(`${one.versions_left_out} older ones are left out: --limit`);
      }
    }
    if (cluster !== null) {
      if (families.length > 0) await this.text('');
      for (const line of clusterLines(cluster, (key) => this.#keyText(key))) await this.text(line);
    }
    for (const what of notSearched) await this.text(`not searched: ${what}`);
  }
}

/** Kinds of findings that cannot hide a version of the key. */
const HARMLESS = ['tail', 'orphan', 'foreign', 'key'];

/** True if the workdir has no trace of the key, and nothing unreadable could hide one. */
function isAbsent({ families, cluster, findings }: FoundKey): boolean {
  const traces = families.length + (cluster?.locks.length ?? 0) + (cluster?.raft_log.length ?? 0);
  return traces === 0 && findings.every(({ kind }) => HARMLESS.includes(kind));
}

function notFound({ shown }: Search): NokvError {
  return new NokvError('NOKV_NOT_FOUND', 'No version of the key is stored', { details: { key: shown } });
}
