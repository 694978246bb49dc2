/** Overlaps requests for many small objects, because an object store answers each one slowly. */

import { MIB } from '../../base/limits.js';

/** Each request listens to the same abort signal, and Node warns of more than ten listeners. */
const REQUESTS_MAX = 8;
const BYTES_MAX = 32 * MIB;

/**
 * Calls `request` for the items, several at a time, and yields each item with its result, in order. `bytesOf` bounds
 * the memory. No request is still running when the generator ends.
 */
export async function* readAhead<T, R>(
  items: Iterable<T>,
  request: (item: T) => Promise<R>,
  bytesOf: (item: T) => number,
): AsyncGenerator<readonly [T, R], void, void> {
  const pending: { readonly item: T; readonly result: Promise<R> }[] = [];
  let bytes = 0;
  const take = async (): Promise<readonly [T, R]> => {
    const { item, result } = pending.shift() as (typeof pending)[number];
    bytes -= bytesOf(item);
    return [item, await result];
  };
  try {
    for (const item of items) {
      const isFull = (): boolean => pending.length >= REQUESTS_MAX || bytes + bytesOf(item) > BYTES_MAX;
      while (pending.length > 0 && isFull()) yield await take();
      const result = request(item);
      // The error is reported when the item has its turn.
      result.catch(() => undefined);
      pending.push({ item, result });
      bytes += bytesOf(item);
    }
    while (pending.length > 0) yield await take();
  } finally {
    await Promise.allSettled(pending.map(({ result }) => result));
  }
}
