/** The id of a stream entry: milliseconds and a sequence number, 64 bits each, in one integer that orders them. */
export type StreamId = bigint;

export const PART_MAX = 2n ** 64n - 1n;
export const ID_MAX: StreamId = 2n ** 128n - 1n;

export function streamId(ms: bigint, seq: bigint): StreamId {
  return (ms << 64n) | seq;
}

export function msOf(id: StreamId): bigint {
  return id >> 64n;
}

export function seqOf(id: StreamId): bigint {
  return BigInt.asUintN(64, id);
}

export function idText(id: StreamId): string {
  return `${msOf(id)}-${seqOf(id)}`;
}
