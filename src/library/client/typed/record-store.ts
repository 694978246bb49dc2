/** Connects the guards of recorded encodings (library/handles/encoding-guards.ts) to a cluster client. */

import { ClosedError } from '../../../base/errors.js';
import { intersectRanges, isEmptyRange, type UserRange } from '../../../base/key-range.js';
import { IN_METADATA } from '../../../base/rows/metadata-key.js';
import { boundsOf, keyRangeOf } from '../../../engine/key-range.js';
import { collectionNameOf } from '../../encoding/encoding-record.js';
import { EncodingGuards, type RecordStore, type TestedRange, type TestedScan } from '../../handles/encoding-guards.js';
import { definitionKeyOf, notPlain } from '../../indexes/format/layout.js';
import type { ClusterClient } from '../cluster-client.js';
import type { ClusterScan } from '../cluster-scan.js';

/** Returns the guards of a client. They are created here, because the commands use a client without the encodings. */
export function guardsOf(client: ClusterClient & { encodingGuards?: EncodingGuards }): EncodingGuards {
  return (client.encodingGuards ??= new EncodingGuards(recordsOf(client)));
}

function recordsOf(client: ClusterClient): RecordStore {
  return {
    // The calls of a closed client reject, as the call that waits for the check would.
    isClosed: false,
    read: (key) => client.get(key, IN_METADATA),
    swap: (key, value, expected) =>
      client.writeExempt([{ type: 'put', key, value, ifValue: expected, ...IN_METADATA }]),
    replace: (key, value) => (value === undefined ? client.del(key, IN_METADATA) : client.put(key, value, IN_METADATA)),
    scan: (options) => scanByRegion(client, options),
    async mustBePlain(prefix) {
      if ((await client.get(definitionKeyOf(prefix))) !== undefined) throw notPlain(collectionNameOf(prefix) as string);
    },
    refuseIfClosing() {
      if (!client.byteIndexHost.open.isClosed) return undefined;
      const refused = Promise.reject(new ClosedError('start a call', 'client'));
      // A scan or a transaction looks at the result only later, or never.
      refused.catch(() => undefined);
      return refused;
    },
    track(check) {
      const { env, open } = client.byteIndexHost;
      // A commit that has waited for the check sends its request within the same turn.
      const nextTurn = (): Promise<void> => env.clock.nextTurn();
      const ended = check.then(nextTurn, nextTurn).then(() => void open.commits.delete(ended));
      open.commits.add(ended);
    },
  };
}

/** Scans each region by itself. A scan across regions needs PD, but the write that is waiting for it does not. */
function scanByRegion(client: ClusterClient, { reverse, limit, ...range }: TestedRange): TestedScan {
  const parts: UserRange[] = [];
  for (let rest = keyRangeOf(range); !isEmptyRange(rest);) {
    const end = client.regionRangeOf(rest.start)?.end;
    parts.push(intersectRanges(rest, { start: undefined, end }));
    if (end === undefined) break;
    rest = { start: end, end: rest.end };
  }
  // The next part is the last one.
  if (!reverse) parts.reverse();
  let scan: ClusterScan | undefined;
  let left = limit;
  return {
    async take(count) {
      while (left > 0) {
        const rows = (await scan?.take(count)) ?? [];
        left -= rows.length;
        const next = rows.length === 0 ? parts.pop() : undefined;
        if (next === undefined) return rows;
        scan = client.scan({ reverse, limit: left, ...boundsOf(next) });
      }
      return [];
    },
    close: () => scan?.close(),
  };
}
