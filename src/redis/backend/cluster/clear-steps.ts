/** Deletes more rows than one write can, in key order and with one write per step. */
import { isTooMuchToClear } from '../../../client/range-deletes.js';
import type { ClusterCalls } from '../../../client/routing/cluster-calls.js';
import { keyAfter } from '../../../engine/key-range.js';
import { watchName } from '../../backend.js';
import type { RowSpan } from '../../keyspace/row-keys.js';
import type { ClusterReader } from './cluster-reader.js';
import { storedSpanOf } from '../local-rows.js';

const STEP_ROWS = 10_000;
const STEP_BYTES = 1024 * 1024;

export { isTooMuchToClear };

export interface ClearHost {
  readonly calls: ClusterCalls;
  readonly reader: ClusterReader;
}

/** Deletes the rows of `spans` in one write if possible, and otherwise in steps. */
export async function clearRows(host: ClearHost, spans: readonly RowSpan[]): Promise<void> {
  const clears = spans.map(storedSpanOf);
  try {
    await host.calls.run('write', { kind: 'write', conditions: [], clears, operations: [] }, 0);
  } catch (error) {
    if (!isTooMuchToClear(error)) throw error;
    await clearInSteps(host, spans, new Set());
  }
}

/**
 * Deletes the rows of `spans`, except those whose names (`watchName`) are in `spared`. This is not atomic: other clients see some
 * rows disappear before others, and rows that are written meanwhile may survive.
 */
export async function clearInSteps(
  { calls, reader }: ClearHost,
  spans: readonly RowSpan[],
  spared: ReadonlySet<string>,
): Promise<void> {
  for (const { family, ...span } of spans.map(storedSpanOf)) {
    let start: Uint8Array | undefined = span.start;
    while (start !== undefined) {
      const step = { family, start, end: span.end, rowsMax: STEP_ROWS, bytesMax: STEP_BYTES };
      const { rows, isEnd } = await reader.scan(step, reader.begin());
      const operations = rows
        .filter(({ key }) => spared.size === 0 || !spared.has(watchName(key)))
        .map(({ key }) => ({ type: 'del', family, key }) as const);
      if (operations.length > 0) {
        const bytes = operations.reduce((sum, { key }) => sum + key.length, 0);
        await calls.run('write', { kind: 'write', conditions: [], operations }, bytes);
      }
      const last = rows.at(-1);
      start = isEnd || last === undefined ? undefined : keyAfter(last.key);
    }
  }
}
