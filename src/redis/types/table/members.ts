/** What both forms of a member table offer: unique names with values, in the slots 0 to size - 1. */

/** The value of every member of a set. */
export const NO_VALUE = new Uint8Array(0);

/** Bytes that are returned stay valid, and may be replied. */
export interface Members {
  readonly size: number;
  /** The approximate number of stored bytes. */
  readonly bytes: number;
  get(name: Uint8Array): Uint8Array | undefined;
  /** Returns the length of a member's value without reading a long value, or undefined if there is no such member. */
  valueLength(name: Uint8Array): number | undefined;
  /** Sets a member and returns true if it is new. A new member takes the slot after the last one. */
  set(name: Uint8Array, value: Uint8Array): boolean;
  /**
   * Deletes a member and returns true if it existed. Other members may move to lower slots, but never to higher ones.
   */
  delete(name: Uint8Array): boolean;
  nameAt(slot: number): Uint8Array;
  /** All names, the oldest first. */
  namesByAge(): Uint8Array[];
}

/** The slots from `start` up to, but without, `end`. */
export function* slotRange(start: number, end: number): Generator<number> {
  for (let slot = start; slot < end; slot++) yield slot;
}
