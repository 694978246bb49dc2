/**
 * The maintainers of the scenario `indexes` also define, fill and drop another collection, with encodings of their
 * choice. Every definition uses the same index ids, so a late step of an earlier `drop` or `dropIndex` would leave an
 * index incomplete.
 */

import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import type { ClusterClient } from '../../../../library/client/index.js';
import { collectionPrefix } from '../../../../library/encoding/collection-prefix.js';
import { internalPrefixOf } from '../../../../library/indexes/format/layout.js';
import { pick } from '../../pick.js';
import { isExpected, isNokvError, retryOn } from '../../retry.js';
import { Violation } from '../../violation.js';

const NAME = 'scratch';
const VALUE_ENCODINGS = ['json', 'msgpack', 'object'] as const;

const hasOtherEncodings = (error: unknown): boolean => isNokvError(error) && 'valueEncoding' in error.details;

const { insist } = retryOn(isExpected, 50);
/** Another maintainer may drop the collection or its index at any time. */
const { attempt } = retryOn(
  (error) =>
    isExpected(error) ||
    hasOtherEncodings(error) ||
    hasCode(error, 'NOKV_NOT_FOUND') ||
    hasCode(error, 'NOKV_HISTORY_GONE'),
  50,
);

/**
 * Rethrows an error of `define`. With the right encodings, it refuses the name only if a key has outlived its
 * definition.
 */
function reportOrphans(error: unknown): never {
  const isRefused = hasCode(error, 'NOKV_INVALID') && !hasOtherEncodings(error);
  throw isRefused ? new Violation('indexes', String(error)) : error;
}

/** Takes the collection through one life, unless a fault or another maintainer interrupts it. @throws Violation */
export async function defineAndDrop(env: Env, client: ClusterClient, random: Prng): Promise<void> {
  const valueEncoding = pick(random, ...VALUE_ENCODINGS);
  await attempt(env, async () => {
    const rows = await client
      .define<string, { n: number }>(NAME, {
        keyEncoding: 'utf8',
        valueEncoding,
      })
      .catch(reportOrphans);
    await rows.index('n', { fields: ['n'] });
    await rows.put(`k${random.below(4)}`, { n: random.below(4) });
    const report = await rows.check();
    if (!report.isConsistent) throw new Violation('indexes', `check of ${NAME} reports ${JSON.stringify(report)}`);
    await (random.chance(1, 3) ? rows.dropIndex('n') : rows.drop());
  });
}

/** Drops the collection when no other program runs, and requires that no key is left. @throws Violation */
export async function dropFinally(env: Env, client: ClusterClient): Promise<void> {
  for (const valueEncoding of VALUE_ENCODINGS) {
    try {
      const rows = await insist(env, () =>
        client.define(NAME, { keyEncoding: 'utf8', valueEncoding }).catch(reportOrphans),
      );
      await insist(env, () => rows.drop());
      break;
    } catch (error) {
      if (!hasOtherEncodings(error)) throw error;
    }
  }
  const prefix = internalPrefixOf(collectionPrefix(new Uint8Array(0), NAME));
  const left = await insist(env, () => client.count({ prefix, keyEncoding: 'stored' }));
  if (left > 0) throw new Violation('indexes', `drop has left ${left} keys`);
}
