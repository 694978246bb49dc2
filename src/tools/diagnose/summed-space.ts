/** Adds up the reports of `nokv space` on the stores of a cluster. Pure. */

import { largestCollections } from '../../engine/inspect/collection-sizes.js';
import type { WorkdirSpace } from './inspect/workdir-space.js';

/** Each store reports only its largest collections, so the sum of a small one may be too low. */
export function summedSpace(reports: readonly WorkdirSpace[]): WorkdirSpace {
  const windows = reports.flatMap(({ history_window_ms: ms }) => ms ?? []);
  const collections = reports.flatMap((one) => one.collections ?? []);
  const categories = reports.flatMap((one) => one.categories);
  const actions = reports.flatMap((one) => one.actions);
  return {
    workdir: '',
    free_bytes: null,
    findings: [],
    total_bytes: reports.reduce((sum, one) => sum + one.total_bytes, 0),
    history_bytes: reports.reduce((sum, one) => sum + (one.history_bytes ?? 0), 0),
    ...(windows.length === 0 ? {} : { history_window_ms: Math.max(...windows) }),
    categories: summedBy(categories, 'category', ['bytes']),
    actions: summedBy(actions, 'action', ['returns_bytes']),
    collections: largestCollections(summedBy(collections, 'name', ['live_bytes', 'garbage_bytes'])),
  };
}

/** Merges the items with equal `name`. The other fields are those of the first one. */
function summedBy<T extends Record<F, number>, F extends keyof T>(
  items: readonly T[],
  name: keyof T,
  fields: readonly F[],
): T[] {
  return [...Map.groupBy(items, (item) => item[name]).values()].map((group) => ({
    ...(group[0] as T),
    ...Object.fromEntries(fields.map((field) => [field, group.reduce((sum, item) => sum + item[field], 0)])),
  }));
}
