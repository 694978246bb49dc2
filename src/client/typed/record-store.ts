/** Connects the guards of recorded encodings (views/encoding-guards.ts) to a cluster client. */

import { IN_METADATA } from '../../base/rows/metadata-key.js';
import { collectionNameOf } from '../../encoding/encoding-record.js';
import { definitionKeyOf, notPlain } from '../../indexes/format/layout.js';
import { EncodingGuards, type RecordStore } from '../../views/encoding-guards.js';
import type { ClusterClient } from '../cluster-client.js';

/** Returns the guards of a client. They are created here, because the commands use a client without the encodings. */
export function guardsOf(client: ClusterClient & { encodingGuards?: EncodingGuards }): EncodingGuards {
  return (client.encodingGuards ??= new EncodingGuards(recordsOf(client)));
}

function recordsOf(client: ClusterClient): RecordStore {
  return {
    // The calls of a closed client reject, as the call that waits for the check would.
    isClosed: false,
    read: (key) => client.get(key, IN_METADATA),
    swap: (key, value, expected) => client.put(key, value, { ifValue: expected, ...IN_METADATA }),
    replace: (key, value) => (value === undefined ? client.del(key, IN_METADATA) : client.put(key, value, IN_METADATA)),
    scan: (options) => client.scan(options),
    async mustBePlain(prefix) {
      if ((await client.get(definitionKeyOf(prefix))) !== undefined) throw notPlain(collectionNameOf(prefix) as string);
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
