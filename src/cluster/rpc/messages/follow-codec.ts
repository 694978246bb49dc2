/** The wire format of the backup follower's calls and results (docs/internals/formats/rpc.md). */

import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../../base/bytes/byte-writer.js';
import {
  bool,
  bytes,
  int,
  list,
  optional,
  optionalBytes,
  struct,
  variant,
  type Variants,
} from '../../../base/bytes/schema.js';
import { VERSION_OF_LOAD, VERSION_OF_RUNS } from '../format.js';
import { CHANGED_ROWS, POSITION } from './changes-codec.js';
import { BOUNDS, RANGE, STORE_ADDRESS, TRANSACTION } from './common-fields.js';
import type {
  AppliedEntry,
  FollowCall,
  FollowResult,
  HistoryPage,
  ResolvedRegion,
  ResolveTsCall,
  StoreRuns,
  UnorderedInterval,
} from './follow.js';
import { CALL_HISTORY, CALL_RESOLVE_TS, RESULT_HISTORY, RESULT_RESOLVE_TS } from './tags.js';

export const FOLLOW_CALLS: Variants<FollowCall, 'kind'> = {
  // The encoder leaves the lag to `writeLagTrailer`, which knows the protocol version.
  survey: {
    tag: CALL_RESOLVE_TS,
    body: {
      write: (writer, { timestamp }) => writer.varint(timestamp),
      read(reader) {
        const timestamp = reader.read();
        return reader.isDone ? { timestamp } : { timestamp, logLagMs: reader.read() };
      },
    },
  },
  history: variant(CALL_HISTORY, {
    upTo: int,
    bytesMax: int,
    parts: list(struct({ regionId: int, term: int, ...RANGE, after: POSITION })),
  }),
};

/** Ends a survey with the lag of the follower's log, if there is one and the store can read it. */
export function writeLagTrailer(writer: ByteWriter, call: ResolveTsCall, protocol: number): void {
  if (protocol >= VERSION_OF_LOAD && call.logLagMs !== undefined) writer.varint(call.logLagMs);
}

const INTERVAL = struct<UnorderedInterval>({ from: int, to: int });

const REGION = struct<ResolvedRegion>({
  regionId: int,
  rangeVersion: int,
  term: int,
  ...BOUNDS,
  voters: list(int),
  votersOutgoing: list(int),
  maxVersion: int,
  safePoint: int,
  unordered: INTERVAL,
  ownTimeMs: int,
});

const PAGE = struct<HistoryPage>({
  rows: CHANGED_ROWS,
  next: optional(POSITION),
  cutAt: optionalBytes,
  unordered: INTERVAL,
});

export const FOLLOW_RESULTS: Variants<FollowResult, 'kind'> = {
  survey: variant(RESULT_RESOLVE_TS, {
    stores: list(STORE_ADDRESS),
    offsetMs: int,
    bans: int,
    restoreRevision: int,
    isRestoring: bool,
    terms: list(struct({ regionId: int, peerId: int, term: int })),
    resolved: list(REGION),
    locks: list(struct({ transaction: TRANSACTION, key: bytes, isExpired: bool })),
  }),
  history: variant(RESULT_HISTORY, { pages: list(PAGE) }),
};

export const STORE_RUNS = struct<StoreRuns>({
  storeId: int,
  createdMs: int,
  runs: list(struct({ id: int, segment: int, bytes: int })),
});

const APPLIED = list(struct<AppliedEntry>({ regionId: int, index: int, term: int }));

/** Ends a result with the runs of the store. An older caller would close the connection at these bytes. */
export function writeRunsTrailer(writer: ByteWriter, result: FollowResult, protocol: number): void {
  if (protocol < VERSION_OF_RUNS || result.runs === undefined) return;
  STORE_RUNS.write(writer, result.runs);
  if (result.kind === 'survey') APPLIED.write(writer, result.applied ?? []);
}

/** Returns the result with the fields of the trailer that ends the message, if there is one. */
export function withRunsTrailer(result: FollowResult, reader: ByteReader): FollowResult {
  if (reader.isDone) return result;
  const runs = STORE_RUNS.read(reader);
  if (result.kind === 'history') return { ...result, runs };
  return { ...result, runs, applied: APPLIED.read(reader) };
}
