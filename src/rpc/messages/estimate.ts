/** About how much a region has of a range: plain data, as in calls.ts. */

/** To the leader of the region of `start`, which answers from metadata. */
export interface EstimateCall {
  readonly kind: 'estimate';
  readonly family: number;
  /** Inclusive. */
  readonly start: Uint8Array | undefined;
  /** Exclusive. */
  readonly end: Uint8Array | undefined;
}

export interface RangeEstimate {
  readonly rows: number;
  /** Of keys and values. */
  readonly bytes: number;
}

export interface EstimateResult extends RangeEstimate {
  readonly kind: 'estimate';
  /** Where the range goes on in the next region; undefined: that was all. */
  readonly next: Uint8Array | undefined;
}
