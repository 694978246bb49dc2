/** Reports the stores that gave no answer to `nokv space`, `nokv largest` or `nokv find`. */

import { NokvError } from '../../base/errors.js';
import { escapeUnprintable } from '../../base/text/escaped-text.js';
import type { Finding } from '../../engine/corruption/findings.js';
import type { StoreAnswers, StoreFailure } from '../../tools/diagnose/cluster-inspector.js';

export interface FailedStore {
  readonly store_id: number;
  readonly address: string;
  readonly error: { readonly code: string; readonly message: string };
}

/** The result on a cluster, as --json prints it. Each of the `stores` has the fields of the result for a workdir. */
export interface StoreReports<T> {
  readonly stores: readonly ({ readonly store_id: number; readonly address: string } & T)[];
  readonly failed_stores: readonly FailedStore[];
}

export function failedStoresOf(failures: readonly StoreFailure[]): FailedStore[] {
  return failures.map(({ storeId, address, error: { code, message } }) => ({
    store_id: storeId,
    address,
    error: { code, message },
  }));
}

export function storeReportsOf<T>({ answers, failures }: StoreAnswers<T>): StoreReports<T> {
  const stores = answers.map(({ storeId, address, report }) => ({ store_id: storeId, address, ...report }));
  return { stores, failed_stores: failedStoresOf(failures) };
}

export function failureLine({ storeId, error }: StoreFailure): string {
  return `store ${storeId} gave no answer: ${escapeUnprintable(error.message)}`;
}

/** Returns the error of the command if a store has failed, or has found a corrupt or missing file. */
export function errorOfStores({
  answers,
  failures,
}: StoreAnswers<{ readonly findings: readonly Finding[] }>): NokvError | undefined {
  const corrupt = answers.filter(({ report }) => report.findings.some(({ kind }) => CORRUPT.includes(kind)));
  if (corrupt.length > 0) {
    const hint = 'Run "nokv doctor --cluster ADDRESSES"';
    return new NokvError('NOKV_CORRUPTION', `Damage found on ${storesText(corrupt)}`, { hint });
  }
  const first = failures[0]?.error;
  if (first === undefined) return undefined;
  // A partial result has the exit status of the other commands that report on every node, such as `nokv clients`.
  const code = first.code === 'NOKV_IO' && answers.length > 0 ? 'NOKV_UNHEALTHY' : first.code;
  return new NokvError(code, `The result lacks ${storesText(failures)}`, { hint: first.hint });
}

const CORRUPT = ['damage', 'missing'];

function storesText(stores: readonly { readonly storeId: number }[]): string {
  return `${stores.length === 1 ? 'store' : 'stores'} ${stores.map(({ storeId }) => storeId).join(', ')}`;
}
