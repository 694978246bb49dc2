/** Lets one piece of code run synchronously on an embedded database, and asynchronously on a cluster. */
export type Awaitable<T> = T | Promise<T>;

/** Calls `next` with the value, at once unless it is a promise. */
export function andThen<T, R>(value: Awaitable<T>, next: (value: T) => Awaitable<R>): Awaitable<R> {
  return value instanceof Promise ? value.then(next) : next(value);
}

/** Like `Promise.all`, but returns the values at once unless one of them is a promise. */
export function allOf<T>(values: readonly Awaitable<T>[]): Awaitable<readonly T[]> {
  return values.some((value) => value instanceof Promise) ? Promise.all(values) : (values as readonly T[]);
}
