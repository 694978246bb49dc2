/** Reads a key range in steps of bounded size, for adoptions, upgrades, backfills, checks and `clear`. */

import { checkCallbacks } from '../../../base/arguments/early-checks.js';
import { checkNames } from '../../../base/arguments/option-names.js';
import type { Awaitable } from '../../../base/awaitable.js';
import { MIB } from '../../../base/limits.js';
import type { ByteRow } from '../../queries/row-source.js';
import type { ByteRange, ByteReads, IndexHost } from '../host.js';
import type { StepOptions } from '../types.js';

export const STEP_ROWS = 200;
/** A step exceeds this size only if it has a single row. */
export const STEP_BYTES = 2 * MIB;

export type StepRow = Required<ByteRow>;

/** Returns what a row adds to the size of a step, beyond its key and value. */
export type ExtraBytes = (row: ByteRow) => number;

export interface StepPlan {
  /** May name a snapshot. */
  readonly at?: object;
  readonly limit?: number | undefined;
  readonly extraBytes?: ExtraBytes | undefined;
}

export interface Step {
  readonly rows: readonly StepRow[];
  /** The key after which the next step starts. Undefined at the end of the range. */
  readonly last: Uint8Array | undefined;
}

/** Reads the first rows of a range after the key `after`, with their expiry times. */
export async function readStep(
  reads: ByteReads,
  range: ByteRange,
  after: Uint8Array | undefined,
  { at, limit = STEP_ROWS, extraBytes }: StepPlan = {},
): Promise<Step> {
  const scan = reads.scan({ limit, ...range, ...(after && { gt: after }), ...at });
  const rows: StepRow[] = [];
  try {
    for (let bytes = 0; rows.length < limit;) {
      const row = await scan.next();
      if (row === undefined) return { rows, last: undefined };
      const { key, value } = row;
      bytes += key.length + value.length + (extraBytes?.(row) ?? 0);
      if (bytes > STEP_BYTES && rows.length > 0) break;
      const expiresAt = row.expiresAt ?? (await reads.getEntry(key, at))?.expiresAt;
      // Without a snapshot, the row may have expired since the scan began.
      rows.push({ key, value, expiresAt: expiresAt ?? 1 });
    }
    return { rows, last: rows.at(-1)?.key };
  } finally {
    scan.close();
  }
}

/** Yields the rows of a range step by step, and lets the event loop run between the steps. */
export async function* stepsOf(
  host: IndexHost,
  range: ByteRange,
  { signal }: StepOptions,
  plan?: StepPlan,
): AsyncGenerator<readonly StepRow[], void, void> {
  for (let after: Uint8Array | undefined; ; await host.env.clock.nextTurn()) {
    signal?.throwIfAborted();
    const { rows, last } = await readStep(host.store, range, after, plan);
    yield rows;
    if (last === undefined) return;
    after = last;
  }
}

/** `at` may select a past state or a column family. */
export function hasRows(reads: ByteReads, prefix: Uint8Array, at?: object): Awaitable<boolean> {
  const scan = reads.scan({ prefix, limit: 1, keysOnly: true, ...at });
  let first: Awaitable<ByteRow | undefined>;
  try {
    first = scan.next();
    if (first instanceof Promise) return first.finally(() => scan.close()).then((row) => row !== undefined);
    return first !== undefined;
  } finally {
    if (!(first instanceof Promise)) scan.close();
  }
}

/** Validates the options of a call that also accepts the options `others`. @throws TypeError */
export function checkStepOptions(options: StepOptions, ...others: string[]): void {
  checkNames(options, new Set(['signal', 'onProgress', ...others]));
  checkCallbacks(options);
}
