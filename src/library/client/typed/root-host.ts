/** Connects the calls of the root (src/library/handles/root) to a cluster client. */

import { familyOf } from '../../../base/arguments/families.js';
import { checkOperations } from '../../../engine/requests.js';
import type { RootHost } from '../../handles/root/root-rows.js';
import { deletesOf } from '../../handles/root/root-writes.js';
import type { ClusterClient } from '../cluster-client.js';

export function rootHostOf(client: ClusterClient): RootHost {
  return {
    unwritten: undefined,
    check: (operations) => void checkOperations(operations, 0),
    write: (operations, options, expand) => client.writeExpanded(operations, options, async () => expand()),
    writeAfter: (earlier, start) => client.holdWrites(earlier, start),
    clear(range = {}, options = {}, plan) {
      if (plan === undefined) return client.clear(range, options);
      return client.clearPlanned(range, options, async () => {
        const [family, { ranges, keys }] = [familyOf(range), await plan()];
        return {
          ranges: ranges.map(({ start, end }) => ({ family, start, end })),
          writes: keys.map((key) => deletesOf(family, [key])),
        };
      });
    },
    count: (range, options, keys) =>
      keys === undefined ? client.count(range, options) : client.countOwn(keys, range, options),
    estimate: (range) => client.estimate(range),
  };
}
