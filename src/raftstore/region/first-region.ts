/** A region as a new cluster begins with it. */
export interface FirstRegion {
  readonly regionId: number;
  /** User keys [start, end); undefined: no bound. */
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
  /** Store ids. */
  readonly members: readonly number[];
}

/** The region that covers all keys, when there is only one. */
export const WHOLE_REGION = 1;

export function wholeRegion(members: readonly number[]): FirstRegion {
  return { regionId: WHOLE_REGION, start: undefined, end: undefined, members };
}

/** Ids of those of which a store has a replica, or, when it has none, of the one that it waits for. */
export function regionsOfStore(regions: readonly FirstRegion[], storeId: number): number[] {
  const own = regions.filter(({ members }) => members.includes(storeId));
  return (own.length > 0 ? own : regions.slice(0, 1)).map(({ regionId }) => regionId);
}
