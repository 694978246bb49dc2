/** The wire format of calls to PD and their results (docs/internals/formats/rpc.md). */

import { type Codec, int, list, oneOf, struct, text, variant, type Variants } from '../../../base/bytes/schema.js';
import type { PdCall, PdResult, ReportedOperator, ReportedStore, TimestampCall } from './pd.js';
import { REPORT_CALL } from './status-codec.js';
import {
  CALL_IDS,
  CALL_REPORT,
  CALL_STORES,
  CALL_TERM,
  CALL_TIMESTAMP,
  CALL_VIEW,
  RESULT_NUMBERS,
  RESULT_REPORT,
  RESULT_STORES,
  RESULT_TERM,
  RESULT_UNCONFIRMED,
  RESULT_VIEW,
} from './tags.js';
import { Trailer } from './trailer.js';

export const PD_CALLS: Variants<PdCall, 'kind'> = {
  timestamp: variant(CALL_TIMESTAMP, { count: int, above: int, oldest: int }),
  term: variant(CALL_TERM, {}),
  ids: variant(CALL_IDS, { count: int }),
  report: { tag: CALL_REPORT, body: REPORT_CALL },
  stores: variant(CALL_STORES, {
    step: oneOf(['look', 'drain', 'return', 'remove']),
    storeId: int,
  }),
  view: variant(CALL_VIEW, { name: text }),
};

export const TIMESTAMP_TRAILER = new Trailer<Pick<TimestampCall, 'witness'>>({ witness: [1, int] });

const ROUNDED: Codec<number> = { ...int, write: (writer, ms) => writer.varint(Math.round(ms)) };

const STORE = struct<Omit<ReportedStore, 'diskBytes'>>({
  storeId: int,
  address: text,
  host: text,
  state: oneOf(['up', 'silent', 'dead', 'draining', 'drained']),
  replicas: int,
  leaders: int,
  bytes: int,
  freeBytes: int,
  silentMs: ROUNDED,
});

const OPERATOR = struct<ReportedOperator>({
  state: oneOf(['planned', 'running', 'done', 'failed', 'refused']),
  kind: oneOf(['lead', 'move', 'add', 'remove', 'merge']),
  regionId: int,
  regions: int,
  from: int,
  to: int,
  reason: text,
  problem: text,
  agoMs: ROUNDED,
  tookMs: ROUNDED,
});

export const PD_RESULTS: Variants<PdResult, 'kind'> = {
  numbers: variant(RESULT_NUMBERS, { first: int }),
  unconfirmed: variant(RESULT_UNCONFIRMED, { first: int, term: int, witnessPeerId: int }),
  term: variant(RESULT_TERM, { term: int, peerId: int }),
  report: variant(RESULT_REPORT, { safePoint: int, released: int }),
  stores: variant(RESULT_STORES, { stores: list(STORE), operators: list(OPERATOR) }),
  view: variant(RESULT_VIEW, { json: text }),
};
