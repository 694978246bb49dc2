/** Typical mistakes of a program, for published-types.long.built.test.ts, which compares the compiler's messages. */

export const PRELUDE = `import { type Database, type Db, open } from 'nokv';
import { type ClusterClient, connect, type TypedClient } from 'nokv/client';
interface User { name: string; age: number }
declare const db: Db<string, User>, client: TypedClient<string, User>, either: Database<string, User>;
declare const bytes: Db, byteClient: ClusterClient, ada: User;`;

/** Each mistake, and the length of its message with the declarations of 0.10.0, in TypeScript 5.4 and in 7. */
export const MISTAKES: readonly (readonly [code: string, typescript54: number, typescript7: number])[] = [
  ["open('data', { cacheSize: 5 })", 878, 198],
  ['db.get(42)', 88, 88],
  ["db.get('ada').name", 45, 45],
  ["db.put('ada', { name: 'Ada' })", 182, 96],
  ["db.put('ada', ada, { ttl: 5 })", 700, 197],
  ["db.delete('ada')", 74, 74],
  ["db.scan({ start: 'a' })", 607, 215],
  ["db.batch([{ type: 'put', key: 'ada', value: 5 }])", 3588, 1134],
  ["db.transaction((txn) => txn.put('ada', 5))", 86, 86],
  ["db.transaction((txn) => txn.scan({ limit: '5' }))", 481, 144],
  ["bytes.put('ada', ada)", 97, 114],
  // With 0.10.0, the first message was three characters shorter, because it called the `ClusterClient` a `ByteClient`.
  ["connect('node:1', { timeout: 5 })", 1033, 234],
  ["client.get('ada').name", 81, 81],
  ["client.get('ada', { stale: true })", 1014, 233],
  ["client.put('ada', ada, { ttl: 5 })", 979, 258],
  ["client.scan({ start: 'a' })", 1108, 265],
  ['client.stats()', 105, 105],
  ["client.transaction((txn) => txn.put('ada', ada, { ifAbsent: true }))", 934, 207],
  ["byteClient.put('ada', ada)", 559, 166],
  ["either.page({ limit: '5' })", 512, 144],
];
