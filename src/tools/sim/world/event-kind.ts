/** Kinds of events, as they go into the hash of the trace. */
export const EVENT_KINDS = {
  timer: 1,
  turn: 2,
  accept: 3,
  dial: 4,
  data: 5,
  drain: 6,
  close: 7,
  network: 8,
  sync: 9,
  disk: 10,
  fault: 11,
  client: 12,
} as const;
