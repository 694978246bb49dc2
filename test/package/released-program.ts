/** A program that compiled with the first release. installed.long.built.test.ts compiles it, but never runs it. */
export const RELEASED_PROGRAM = `
import type { BatchInput, Db, Key, PutOptions, ReadOptions, Row, Scan, ScanOptions, Transaction, Value, WriteOptions } from 'nokv';
import { open } from 'nokv';

export const opened: Promise<Db> = open('data');
export const inferred = (db: Awaited<ReturnType<typeof open>>): Db => db;
export const rows = (db: Db): IterableIterator<Row> => db.scan()[Symbol.iterator]();
export const rowsInTransaction = (txn: Transaction): IterableIterator<Row> => txn.scan()[Symbol.iterator]();

// Types that programs derive from methods. The compiler takes them from the last overload.
export const toParameter = (operations: BatchInput[]): Parameters<Db['batch']>[0] => operations;
export const fromParameter = (operations: Parameters<Db['batch']>[0]): readonly BatchInput[] => operations;
export const putArguments = (key: Key, value: Value, options: PutOptions): Parameters<Db['put']> => [key, value, options];
export const scanArguments = (options: ScanOptions): Parameters<Db['scan']> => [options];
export const bound = (db: Db, operations: BatchInput[]): Promise<void> => db.batch.bind(db)(operations);

// Programs read operations, too.
export function sizeOf(operation: BatchInput): number {
  if (operation.type === 'deleteRange') return operation.start.length + operation.end.length;
  const key: Key = operation.key;
  return key.length + (operation.type === 'put' ? operation.value.length : 0);
}

export const boundsOf = ({ gte, gt, lte, lt }: ScanOptions): (Key | undefined)[] => [gte, gt, lte, lt];

// A database fits the interface that a program has written for it.
interface Store {
  get(key: Key, options?: ReadOptions): Uint8Array | undefined;
  put(key: Key, value: Value, options?: PutOptions): Promise<void>;
  batch(operations: readonly BatchInput[], options?: WriteOptions): Promise<void>;
  scan(options?: ScanOptions): Scan;
}
export const asStore = (db: Db): Store => db;
`;
