/**
 * Rewrites all rows of a collection for a higher version (docs/internals/indexes.md).
 *
 * 1. A trial runs the functions on every row without writing (trial.ts).
 * 2. One transaction stores the new version with the property `upgrading`, and drops all indexes. Every read and write
 *    checks the definition, so from then on no handle can use the collection. An ingest checks the definition only
 *    once, so this transaction fails while an ingest runs (ingest-lease.ts).
 * 3. Each step rewrites the next rows, and stores its position in the definition in the same transaction. Each row
 *    therefore changes exactly once, even if programs die or run the steps side by side.
 * 4. The last step removes `upgrading`.
 *
 * Only a program with the stored version runs steps, because only that program has the schema of that version. A
 * program with a higher version takes an unfinished upgrade over: it begins with its own trial, and then rewrites each
 * row from the version that the row has reached (position.ts).
 */

import { OWN_SYNC } from '../../../base/arguments/checks.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { CollectionKeys } from '../collection-keys.js';
import {
  decodeDefinition,
  type Definition,
  encodeDefinition,
  idsOf,
  type IndexShape,
  type RowForm,
  type Upgrading,
} from '../format/definition.js';
import { mustHoldKey } from '../format/row-key.js';
import { otherVersion, versionOf } from '../format/row-version.js';
import type { ByteReads, ByteTransaction, IndexHost } from '../host.js';
import { readStep, STEP_BYTES, STEP_ROWS, type StepRow } from '../maintenance/steps.js';
import type { AnyDefineOptions } from '../types.js';
import { fixedExpiry } from '../write/writes.js';
import { mustHaveNoIngest } from './ingest-lease.js';
import { firstPosition, keyAtPosition, lowestVersionOf, positionOf, rowVersionsOf } from './position.js';
import { RowUpgrader } from './row-upgrader.js';
import { isStillTried, Trial } from './trial.js';

/** What a `define` demands of the rows. */
export interface VersionRequest {
  readonly options: AnyDefineOptions;
  /** The key of the new rows. Without it, they keep the stored key. */
  readonly key: RowForm['key'];
  /** The declared indexes, which the new rows must fit. */
  readonly shapes: readonly IndexShape[];
  /** Finishes an adoption, which must precede the upgrade. */
  readonly adopt: (definition: Definition) => Promise<void>;
}

/**
 * Returns the definition once all rows have the version of the request. `mustAllow` refuses a new version while release
 * 0.10.0 may take part.
 * @throws (rejects) NokvError NOKV_INVALID for a missing function, a refused row or a running ingest; NOKV_FORMAT if
 * another program has stored a higher version; NOKV_READ_ONLY, NOKV_DENIED
 */
export async function upgrade(
  host: IndexHost,
  name: string,
  found: Definition,
  request: VersionRequest,
  mustAllow: () => Promise<void>,
): Promise<Definition> {
  const { options } = request;
  const own = versionOf(options);
  const keys = new CollectionKeys(host, name, found);
  try {
    for (let now = found; ; await host.env.clock.nextTurn()) {
      options.signal?.throwIfAborted();
      if (versionOf(now) > own) throw otherVersion(name, now, own);
      if (now.upgrading === undefined && versionOf(now) === own) {
        await keys.syncCommits();
        return now;
      }
      now = await (versionOf(now) < own ? begin(keys, now, request, mustAllow) : step(keys, options));
    }
  } catch (error) {
    // On a cluster, NOKV_READ_ONLY reports the failed disk of a store.
    throw hasCode(error, host.isEmbedded ? 'NOKV_READ_ONLY' : 'NOKV_DENIED') ? cannotWrite(name, own, error) : error;
  }
}

/** Reads the definition, whatever its version. @throws (rejects) as `definitionOf` if it is gone or replaced */
async function readDefinition(keys: CollectionKeys, reads: ByteReads): Promise<Definition> {
  const bytes = await reads.get(keys.definitionKey);
  const { key, version } = bytes === undefined ? keys.form : decodeDefinition(bytes, keys.name);
  return new CollectionKeys(keys.host, keys.name, { ...keys.encodings, key, version }).definitionOf(bytes);
}

/** Runs the trial, and stores the new version unless another program has been faster. Returns the definition. */
async function begin(
  keys: CollectionKeys,
  old: Definition,
  { options, key = old.key, shapes, adopt }: VersionRequest,
  mustAllow: () => Promise<void>,
): Promise<Definition> {
  const form = { ...keys.encodings, key, version: versionOf(options) };
  const upgraderOf = (found: Definition): RowUpgrader =>
    new RowUpgrader(keys.host, keys.name, lowestVersionOf(found), form, options, stateOf(found, options));
  // A missing function must be reported before an adoption moves further rows.
  upgraderOf(old);
  mustHoldKey(keys.name, form);
  await mustAllow();
  try {
    if (old.isAdopting) await adopt(old);
  } catch (error) {
    // Another program may have finished the adoption and begun the upgrade, which this program then continues.
    if (!hasCode(error, 'NOKV_FORMAT')) throw error;
    const now = await keys.read((reads) => readDefinition(keys, reads));
    if (versionOf(now) === versionOf(old)) throw error;
    return now;
  }
  await new Trial(upgraderOf({ ...old, isAdopting: false }), old, shapes).run(options);
  // A process of release 0.10.0 may have joined during the trial.
  await mustAllow();
  return keys.transaction(async (transaction) => {
    const now = await readDefinition(keys, transaction);
    if (!isStillTried(now, old) || now.isAdopting) return now;
    await mustHaveNoIngest(keys, transaction);
    const garbage = [...now.garbage, ...now.indexes.flatMap(idsOf)];
    const next = { ...now, ...form, indexes: [], garbage, upgrading: firstPosition(now) };
    transaction.put(keys.definitionKey, encodeDefinition(next));
    return next;
  }, OWN_SYNC);
}

/** Returns a sentence for hints, which says what programs can use a collection with this definition. */
function stateOf(definition: Definition, options: AnyDefineOptions): string {
  const version = versionOf(definition);
  if (definition.upgrading !== undefined) {
    const state = `The upgrade to version ${version} is unfinished, and no program can use the collection until it ends.`;
    return version === versionOf(options) ? state : `${state} The program with that version can still finish it.`;
  }
  if (definition.isAdopting) return 'The adoption is unfinished, and no program can use the collection until it ends.';
  if (options.adopt === true && version === 1) {
    return 'The rows have been adopted, so a define with version 1 reaches them, but a plain collection does not.';
  }
  return `The rows keep version ${version}, so the program with that version still works.`;
}

/** Upgrades the next rows, and returns the definition that the step has stored or found. */
async function step(keys: CollectionKeys, options: AnyDefineOptions): Promise<Definition> {
  const { definition, rows } = await keys.transaction(async (transaction) => {
    const now = await readDefinition(keys, transaction);
    const { upgrading } = now;
    if (upgrading === undefined || versionOf(now) !== versionOf(options)) return { definition: now, rows: undefined };
    const upgrader = new RowUpgrader(keys.host, keys.name, upgrading.from, now, options, stateOf(now, options));
    const done = await rewriteRows(upgrader, upgrading, rowVersionsOf(keys, now), transaction);
    const next = { ...now, upgrading: done.after === undefined ? undefined : done };
    transaction.put(keys.definitionKey, encodeDefinition(next));
    return { definition: next, rows: done.rows };
  }, keys.stepOptions());
  if (rows !== undefined) options.onProgress?.({ rows, version: versionOf(definition) });
  return definition;
}

/** Returns the position after the step, which lacks `after` if the step has reached the end. */
async function rewriteRows(
  upgrader: RowUpgrader,
  position: Upgrading,
  versionOfRow: (stored: Uint8Array) => number,
  transaction: ByteTransaction,
): Promise<Upgrading> {
  const { keys } = upgrader;
  const { prefix } = keys.format;
  const after = position.after === undefined ? undefined : keyAtPosition(keys, position.after);
  const limit = keys.host.env.simulation?.knob('backfillRows', STEP_ROWS);
  const read = await readStep(transaction, { prefix }, after, { limit });
  let { last } = read;
  const forRow = <T>(key: Uint8Array, work: () => T): T => {
    try {
      return work();
    } catch (error) {
      if (!transaction.isOpen) throw error;
      const fix =
        'Make the upgrade function accept this row, or delete the row with "nokv del". Then call define again';
      throw upgrader.failure(key, error, fix);
    }
  };
  const rows: StepRow[] = [];
  let bytes = 0;
  for (const row of read.rows) {
    const value = forRow(row.key, () => upgrader.valueOf(row, versionOfRow(row.key)));
    // The new rows may be far larger than the old ones, by which `readStep` has bounded the step.
    bytes += row.key.length + value.length;
    if (bytes > STEP_BYTES && rows.length > 0) {
      last = rows.at(-1)?.key;
      break;
    }
    rows.push({ ...row, value });
  }
  // No read finds the expired rows of this range, but they would reappear with their old version if the clock of an
  // embedded database were set back. The time of a cluster never goes back.
  if (keys.host.isEmbedded) transaction.clear({ prefix, ...(after && { gt: after }), ...(last && { lte: last }) });
  for (const { key, value, expiresAt } of rows) forRow(key, () => transaction.put(key, value, fixedExpiry(expiresAt)));
  return { ...position, rows: position.rows + rows.length, after: last && positionOf(keys, last) };
}

function cannotWrite(collection: string, version: number, cause: unknown): NokvError {
  const { code, details } = cause as NokvError;
  const what = `Cannot upgrade collection "${collection}" to version ${version}`;
  return new NokvError(code, `${what}: this program may not write to it`, {
    details: { ...details, collection, version },
    hint: `Start a program with version ${version} that may write. Call define again when its upgrade has finished`,
    cause,
  });
}
