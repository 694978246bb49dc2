/** Finds the unready indexes and unfinished upgrades of a database or a cluster, for the doctor. It reads no rows. */

import { NokvError } from '../../base/errors.js';
import { storedDefinitions } from '../../library/indexes/tools/stored-definitions.js';
import { definedPaths, openDefined } from '../../library/indexes/tools/tools.js';
import { comparePaths } from '../decoded-rows/collections.js';
import { versionedDefinitionOf } from '../decoded-rows/definitions.js';
import { placeOf, type RowStore } from '../row-store/row-store.js';
import type { IndexSurvey } from './survey.js';

/** Closes the store that `open` returns. A user who may not read the definitions gets an empty survey. */
export async function surveyIndexes(open: () => Promise<RowStore>): Promise<IndexSurvey> {
  const unready: IndexSurvey['unready'][number][] = [];
  const upgrades: NonNullable<IndexSurvey['upgrades']>[number][] = [];
  const unchecked: string[] = [];
  const onError = (error: unknown): void => {
    if (!(error instanceof NokvError)) throw error;
    if (error.code !== 'NOKV_DENIED') unchecked.push(error.message);
  };
  let store: RowStore | undefined;
  try {
    store = await open();
    const place = await placeOf(store);
    for (const collection of (await definedPaths(place)).sort(comparePaths)) {
      const { version = 1, upgrading } = versionedDefinitionOf((await storedDefinitions(place, [collection]))[0]) ?? {};
      if (upgrading !== undefined) {
        upgrades.push({ collection, from: upgrading.from, version, rows: upgrading.rows });
        continue;
      }
      const indexes = await (await openDefined(place, collection))?.indexes();
      for (const { name, state } of indexes ?? []) if (state !== 'ready') unready.push({ collection, name, state });
    }
  } catch (error) {
    onError(error);
  } finally {
    await store?.close();
  }
  return { unready, upgrades, unchecked };
}
