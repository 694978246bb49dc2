/**
 * Protects large, short-lived objects from a slow layout. V8 fixes the size of a class's instances when it creates the seventh, from the
 * shapes that are alive then. If a full garbage collection has just freed all earlier instances, it leaves no room for any field. Every
 * later instance with more than about 12 fields then becomes a hash table, for the life of the process.
 */

const INSTANCES = 7;

/** The classes whose size is fixed. No result depends on this set. */
// eslint-disable-next-line no-restricted-syntax -- V8 keeps one layout per class for the thread
const SETTLED = new Set<object>();

/** Returns how many spare instances the constructor of `type` should create, so that V8 fixes their size while one is alive. */
export function sparesToSettle(type: object): number {
  if (SETTLED.has(type)) return 0;
  SETTLED.add(type);
  return INSTANCES;
}
