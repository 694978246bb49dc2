/** Adapts NoKV transactions to the interface of the recorded-transaction workload. */
import type { ClusterClient, ClusterTransaction } from '../../client/index.js';
import type { Value } from '../check/register.js';
import { decodeValue, encodeValue } from './rows.js';
import type { FoundRows, SimTransaction, SimTransactions } from '../program.js';

export function nokvTransactions(client: ClusterClient): SimTransactions {
  return {
    run: (body, isSerializable) => {
      const isolation = isSerializable ? 'serializable' : 'snapshot';
      return client.update((txn) => body(openOf(txn)), { isolation });
    },
    view: (body) => client.view((txn) => body(openOf(txn))),
    write: (rows) =>
      client.batch(
        [...rows].map(([key, value]) => ({ type: 'put', key, value: encodeValue(value) })),
      ),
    read: async (keys, staleMs) =>
      (await client.getMany(keys, staleMs === 0 ? {} : { staleMs })).map(decodeValue),
  };
}

function openOf(txn: ClusterTransaction): SimTransaction {
  return {
    read: async (keys) => {
      const [first] = keys;
      if (keys.length === 1 && first !== undefined) return [decodeValue(await txn.get(first))];
      return (await txn.getMany(keys)).map(decodeValue);
    },
    scan: async (gte, lt, limit, reverse) => rowsOf(txn.scan({ gte, lt, limit, reverse })),
    write: (key, value) => {
      txn.put(key, encodeValue(value));
    },
  };
}

/** Collects the rows of a scan with their values. */
export async function rowsOf(
  scan: AsyncIterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>,
): Promise<FoundRows> {
  const rows = new Map<string, string>();
  for await (const { key, value } of scan) {
    rows.set(new TextDecoder().decode(key), decodeValue(value) as NonNullable<Value>);
  }
  return rows;
}
