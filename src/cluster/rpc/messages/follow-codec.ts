/** The wire format of the backup follower's calls and results (docs/internals/formats/rpc.md). */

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
import { positionalField, Trailer } from './trailer.js';

export const FOLLOW_CALLS: Variants<FollowCall, 'kind'> = {
  survey: variant(CALL_RESOLVE_TS, { timestamp: int }),
  history: variant(CALL_HISTORY, {
    upTo: int,
    bytesMax: int,
    parts: list(struct({ regionId: int, term: int, ...RANGE, after: POSITION })),
  }),
};

export const SURVEY_TRAILER = new Trailer<Pick<ResolveTsCall, 'logLagMs'>>(
  { logLagMs: [1, int] },
  positionalField('logLagMs', int),
);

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

export const STORE_RUNS = struct<StoreRuns>({
  storeId: int,
  createdMs: int,
  runs: list(struct({ id: int, segment: int, bytes: int })),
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
    runs: STORE_RUNS,
    applied: list(struct<AppliedEntry>({ regionId: int, index: int, term: int })),
  }),
  history: variant(RESULT_HISTORY, { pages: list(PAGE), runs: STORE_RUNS }),
};
