/** The text and the JSON result of `nokv compact --cluster`. */

import { NokvError } from '../../base/errors.js';
import { formatBytes, formatCountOf, formatDuration } from '../../base/text/units.js';
import type { StoreOutcome } from '../../library/client/admin/compact.js';

/** The sizes are null for a store that has not reached the end of its run. */
interface StoreSummary {
  store_id: number;
  address: string;
  state: StoreOutcome['state'];
  before_bytes: number | null;
  after_bytes: number | null;
  freed_bytes: number | null;
  history_bytes: number | null;
  /** How far back the store keeps old versions. It is null too if the store keeps all of them. */
  history_ms: number | null;
  elapsed_ms: number;
  error: { code: string; message: string } | null;
}

export interface ClusterCompactSummary {
  stores: StoreSummary[];
  freed_bytes: number;
  history_bytes: number;
}

function storeSummaryOf(outcome: StoreOutcome): StoreSummary {
  const { storeId, address, state, result, error, elapsedMs } = outcome;
  return {
    store_id: storeId,
    address,
    state,
    before_bytes: result?.beforeBytes ?? null,
    after_bytes: result?.afterBytes ?? null,
    // Clients may have written more than the compaction has freed.
    freed_bytes: result === undefined ? null : Math.max(0, result.beforeBytes - result.afterBytes),
    history_bytes: result?.historyBytes ?? null,
    history_ms: result === undefined || result.historyMs === 0 ? null : result.historyMs,
    elapsed_ms: elapsedMs,
    error: error === undefined ? null : { code: error.code, message: error.message },
  };
}

export function clusterSummaryOf(outcomes: readonly StoreOutcome[]): ClusterCompactSummary {
  const stores = outcomes.map(storeSummaryOf);
  const sum = (field: 'freed_bytes' | 'history_bytes'): number =>
    stores.reduce((total, store) => total + (store[field] ?? 0), 0);
  return { stores, freed_bytes: sum('freed_bytes'), history_bytes: sum('history_bytes') };
}

export function storeLines(outcome: StoreOutcome): string[] {
  const { storeId, result, error, elapsedMs } = outcome;
  const texts = [];
  if (result !== undefined) {
    const freed = formatBytes(storeSummaryOf(outcome).freed_bytes ?? 0);
    const sizes = `${formatBytes(result.beforeBytes)} -> ${formatBytes(result.afterBytes)}`;
    const history = formatBytes(result.historyBytes);
    texts.push(`freed ${freed} (${sizes}), history ${history}, ${formatDuration(elapsedMs)}`);
  }
  if (error !== undefined) texts.push(`failed: ${error.message}`);
  return texts.map((text) => `store ${storeId}: ${text}`);
}

export function totalLines({ stores, ...total }: ClusterCompactSummary): string[] {
  const count = stores.filter((store) => store.freed_bytes !== null).length;
  const lines = [`freed ${formatBytes(total.freed_bytes)} on ${formatCountOf(count, 'store')}`];
  if (total.history_bytes === 0) return lines;
  const holding = stores.filter((store) => (store.history_bytes ?? 0) > 0);
  const reachMs = Math.max(...holding.map((store) => store.history_ms ?? Infinity));
  const reach = reachMs === Infinity ? '' : ` from the last ${formatDuration(reachMs)}`;
  return [
    ...lines,
    `The history holds back ${formatBytes(total.history_bytes)} of deleted and overwritten rows${reach}. ` +
      'They stay for the window that "nokv cluster history" shows, and longer while a snapshot or a backup reads them.',
  ];
}

/** Returns the error of the command if a store has failed. It has the code and the hint of the first failure. */
export function failureOfStores(outcomes: readonly StoreOutcome[]): NokvError | undefined {
  const failed = outcomes.filter(({ error }) => error !== undefined);
  const first = failed[0]?.error;
  if (first === undefined) return undefined;
  const ids = failed.map(({ storeId }) => storeId);
  const message = `Cannot finish the compaction of ${ids.length === 1 ? 'store' : 'stores'} ${ids.join(', ')}`;
  return new NokvError(first.code, message, { hint: first.hint, details: { stores: ids.join() } });
}
