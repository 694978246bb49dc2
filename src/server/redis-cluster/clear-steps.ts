/** Deleting more rows than one write can: in the order of keys, each step a write of its own. */
import { hasCode, type NokvError } from '../../base/errors.js';
import type { ClusterCalls } from '../../client/cluster-calls.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { keyAfter } from '../../engine/key-range.js';
import type { RowSpan } from '../../gateway/keyspace/row-keys.js';
import { CLEAR_REFUSED, CLEAR_ROWS_MAX } from '../../rpc/calls.js';
import type { ClusterReader } from './cluster-reader.js';

/** Below what one write may clear: keys may come meanwhile. */
const STEP_ROWS = CLEAR_ROWS_MAX / 5;
const STEP_BYTES = 1024 * 1024;

export function isTooMuchToClear(error: unknown): boolean {
  return hasCode(error, 'NOKV_INVALID') && (error as NokvError).details['reason'] === CLEAR_REFUSED;
}

interface Host {
  readonly calls: ClusterCalls;
  readonly reader: ClusterReader;
}

/** At once where that goes, else in steps. */
export async function clearRows(host: Host, spans: readonly RowSpan[]): Promise<void> {
  try {
    await clear(host.calls, spans);
  } catch (error) {
    if (!isTooMuchToClear(error)) throw error;
    await clearInSteps(host, spans);
  }
}

/** Others see some of the rows gone, and the rest not yet. Rows that come meanwhile may stay. */
export async function clearInSteps(
  { calls, reader }: Host,
  spans: readonly RowSpan[],
): Promise<void> {
  for (const span of spans) {
    let start: Uint8Array | undefined = span.start;
    while (start !== undefined) {
      const step = { start, end: span.end, rowsMax: STEP_ROWS, bytesMax: STEP_BYTES };
      const { rows, isEnd } = await reader.scan(step, reader.begin());
      const last = rows.at(-1);
      if (last === undefined) break;
      const end = keyAfter(last.key);
      await clear(calls, [{ start, end }]);
      start = isEnd ? undefined : end;
    }
  }
}

async function clear(calls: ClusterCalls, spans: readonly RowSpan[]): Promise<void> {
  const clears = spans.map((span) => ({ family: FAMILY_DEFAULT, ...span }));
  await calls.run('write', { kind: 'write', conditions: [], clears, operations: [] }, 0);
}
