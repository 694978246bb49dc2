import { integer } from '@oclif/core/flags';
import { familyOf } from '../base/arguments/families.js';
import { NokvError } from '../base/errors.js';
import { intersectRanges, prefixEnd } from '../base/key-range.js';
import { formatBytes, formatCount, formatCountOf, formatPercent } from '../base/text/units.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { targetFlags } from '../cli/flags/common-flags.js';
import { type FlagRange, rangeOfFlags, rangeFlags } from '../cli/flags/range-flags.js';
import { formatKey, type TextFormat } from '../cli/format/key-format.js';
import { right, shortened } from '../cli/format/table.js';
import { type FailedStore, failedStoresOf, failureLine } from '../cli/reports/store-failures.js';
import { openDb } from '../engine/db.js';
import { createNodeEnv } from '../index.js';
import { refuseInvertedRange } from '../tools/decoded-rows/inverted-range.js';
import type { TypedKey } from '../tools/decoded-rows/typed-keys.js';
import { type CollectionPlace, formatPlace, placeOfKey } from '../tools/diagnose/collection-names.js';
import { findLargest, type LargeKey, type Largest as Found } from '../tools/diagnose/largest.js';

/** The maximum widths of prefixes and keys in the tables. */
const PREFIX_WIDTH = 32;
const KEY_WIDTH = 64;

const PROGRESS = { label: 'Measuring', format: (rows: number): string => formatCountOf(rows, 'row') };

interface FoundInCluster extends Found {
  /** False if the rows of some regions are missing. */
  readonly is_complete: boolean;
  readonly failed_stores: readonly FailedStore[];
}

const { limit: _, ...boundFlags } = rangeFlags;

export default class Largest extends InspectingCommand<typeof Largest> {
  static override summary = 'List the largest key prefixes and values.';
  static override description =
    'A prefix ends at the first character that is neither a letter nor a digit: the prefix of "user:42" is "user:". A collection ' +
    'counts as the first segment of its keys. Sizes are the key and value bytes of live rows, before compression; `nokv space` ' +
    'shows disk usage. The command reads no values. It opens the workdir read-only, so the workdir may be in use.\n\n' +
    'With --cluster, the stores measure the rows, and each row counts once. That needs the role monitor, and read access to the ' +
    'selected keys. See docs/operations/disk-space.md.';
  static override examples = [
    '<%= config.bin %> largest --workdir ./data',
    '<%= config.bin %> largest --prefix user: --depth 2 --limit 20 --workdir ./data',
    '<%= config.bin %> largest --cluster 127.0.0.1:20170',
  ];
  static readonly prefersWorkdir = true;
  static override flags = {
    ...targetFlags,
    limit: integer({
      description: 'number of prefixes, and of keys, to show',
      env: 'NOKV_LARGEST_TOP',
      default: 10,
      min: 1,
      max: 1000,
    }),
    depth: integer({
      description: 'number of key segments that form a prefix',
      env: 'NOKV_DEPTH',
      default: 1,
      min: 1,
    }),
    ...boundFlags,
  };

  override async run(): Promise<Found | FoundInCluster> {
    const { workdir } = this.flags;
    const range = rangeOfFlags({ ...this.flags, limit: undefined });
    await refuseInvertedRange(range);
    return workdir === undefined ? this.#runOnCluster(range) : this.#runOnWorkdir(workdir, range);
  }

  async #runOnWorkdir(workdir: string, range: FlagRange): Promise<Found> {
    const { limit: count, depth } = this.flags;
    const db = await openDb(createNodeEnv(), workdir, { readOnly: true });
    const found = await this.withProgress(PROGRESS, (update) =>
      findLargest(db, range, {
        count,
        depth,
        onProgress: (rows) => {
          update(rows);
          return this.checkInterrupt();
        },
      }),
    ).finally(() => db.close());
    await this.#print(found, true);
    return found;
  }

  async #runOnCluster({ prefix, gte, lt, columnFamily }: FlagRange): Promise<FoundInCluster> {
    const { flags, signal } = this;
    const { inspectCluster } = await import('../tools/diagnose/cluster-inspector.js');
    const range = intersectRanges({ start: gte, end: lt }, prefix && { start: prefix, end: prefixEnd(prefix) });
    const question = { family: familyOf({ columnFamily }), count: flags.limit, depth: flags.depth };
    const { largest, isComplete, failures } = await this.withProgress(PROGRESS, (onProgress) =>
      inspectCluster(flags, { signal, onProgress }, (inspector) => inspector.largest(range, question)),
    );
    // The encodings are rows too, and a read of a region that is unavailable would wait for its timeout.
    if (isComplete || largest.rows > 0) await this.#print(largest, isComplete);
    await this.output.flush();
    for (const failure of failures) this.caution(failureLine(failure));
    if (!isComplete) {
      const { code = 'NOKV_IO', hint = 'Run the command again' } = failures[0]?.error ?? {};
      this.failWith(new NokvError(code, 'The result lacks the regions of which no replica could be read', { hint }));
    }
    return { ...largest, is_complete: isComplete, failed_stores: failedStoresOf(failures) };
  }

  async #print({ rows, bytes, prefixes, keys }: Found, readsEncodings: boolean): Promise<void> {
    if (this.jsonEnabled()) return;
    const typed = readsEncodings ? await this.#typedKeys(keys) : [];
    const shown = (key: Uint8Array, width: number, format: TextFormat = this.flags['key-format']): string =>
      shortened(formatKey(key, format, process.stdout.isTTY), width);
    const hasPlaces = [...prefixes, ...keys].some(({ collection }) => collection !== undefined);
    const placeColumn = hasPlaces ? ['COLLECTION'] : [];
    const placeCell = (one: CollectionPlace): string[] =>
      hasPlaces ? [shortened(formatPlace(one), PREFIX_WIDTH)] : [];
    await this.text(`${formatCountOf(rows, 'row')}, ${formatBytes(bytes)}`);
    if (rows === 0) return;
    await this.text('');
    await this.table(
      [...placeColumn, 'PREFIX', right('ROWS'), right('SIZE'), right('SHARE'), right('LARGEST')],
      prefixes.map((one) => [
        ...placeCell(one),
        one.prefix === undefined ? '(none)' : one.part === undefined ? shown(ownPart(one.prefix), PREFIX_WIDTH) : '',
        formatCount(one.rows),
        formatBytes(one.bytes),
        formatPercent(one.bytes, bytes),
        formatBytes(one.largest_value_bytes),
      ]),
    );
    await this.text('');
    await this.table(
      [...placeColumn, 'KEY', right('VALUE')],
      keys.map((one, i) => {
        const { key = ownPart(one.key), isJson = false } = typed[i] ?? {};
        return [...placeCell(one), shown(key, KEY_WIDTH, isJson ? 'json' : undefined), formatBytes(one.value_bytes)];
      }),
    );
  }

  /** Returns the keys of collections as `nokv get` and `nokv find` take them, if their encodings can be read. */
  async #typedKeys(keys: readonly LargeKey[]): Promise<readonly (TypedKey | undefined)[]> {
    const rows = keys.map(({ key, collection, part }) => ({ key, collection: part ? undefined : collection }));
    if (this.flags['key-format'] !== 'auto' || rows.every(({ collection }) => collection === undefined)) return [];
    const { typedKeysOf } = await import('../tools/decoded-rows/typed-keys.js');
    const { openRowsToRead } = await import('../tools/row-store/open-rows.js');
    const store = await openRowsToRead(this.flags).catch((error: unknown) => {
      if (error instanceof NokvError) return undefined;
      throw error;
    });
    return store === undefined ? [] : typedKeysOf(store, rows).finally(() => store.close());
  }
}

/** Returns a stored key or prefix without the prefix of its collection. */
const ownPart = (stored: Uint8Array): Uint8Array => stored.subarray(placeOfKey(stored)[1]);
