/**
 * Keeps large, short-lived objects out of V8's dictionary mode. V8 fixes the size of a class's instances when it
 * creates the seventh, from the hidden classes that are alive at that time. If a full garbage collection has freed the
 * first six instances, V8 leaves no room for any field. An instance with more than about 12 fields, some of them
 * private, then becomes a hash table. This lasts for the life of the thread, and makes a short scan or transaction two
 * to three times slower.
 */

const INSTANCES = 7;

/** The classes whose size is fixed. No result depends on this set. */
// eslint-disable-next-line no-restricted-syntax -- V8 keeps one layout per class for the thread
const SETTLED = new Set<object>();

/**
 * Makes V8 fix the size of a class while an instance is alive. Call it at the end of the constructor. The first call
 * creates spare instances and drops them, so pass arguments with which the constructor has no side effects.
 */
export function settleLayout<A extends unknown[]>(type: new (...args: A) => object, ...args: NoInfer<A>): void {
  if (SETTLED.has(type)) return;
  SETTLED.add(type);
  for (let i = 0; i < INSTANCES; i++) new type(...args);
}
