/** The wire format of admin calls and results (docs/internals/formats/rpc.md). */

import {
  bool,
  bytes,
  type Codec,
  int,
  list,
  oneOf,
  optional,
  optionalBytes,
  struct,
  text,
  union,
  variant,
  type Variants,
} from '../../../base/bytes/schema.js';
import { type AdminCall, type AdminResult, type ChangePeerCall, NEAR_KEYS_MAX } from './admin.js';
import { CLUSTER_RECORD } from './cluster-record.js';
import { BOUNDS, RANGE, SNAPSHOT, STORE_ADDRESS, TRANSACTION } from './common-fields.js';
import { COMPACTION_STATES, type CompactResult, type CompactStep } from './compact.js';
import { INSPECT_CALL, INSPECT_RESULT } from './inspect.js';
import {
  type RebuiltRegion,
  type RecoverResult,
  type RecoverStep,
  REPLICA_STATES,
  type ReplicaRange,
  type ReplicaReport,
} from './recover.js';
import { STATUS_RESULT } from './status-codec.js';
import {
  CALL_ACCESS,
  CALL_COMPACT,
  CALL_CONTENT_DIGEST,
  CALL_DIGEST,
  CALL_DROP_HISTORY,
  CALL_FORGET,
  CALL_JOIN,
  CALL_JOIN_FROM,
  CALL_LEAD,
  CALL_MEMBERS,
  CALL_MERGE,
  CALL_REALIGN_TIME,
  CALL_RECORD,
  CALL_RECOVER,
  CALL_SPLIT,
  CALL_STATUS,
  CALL_STATUS_NEAR,
  RESULT_ACCESS,
  RESULT_COMPACT,
  RESULT_DIGEST,
  RESULT_RECORD,
  RESULT_RECOVER,
  RESULT_STATUS,
} from './tags.js';
import { Trailer } from './trailer.js';

const PEER = struct<Pick<ChangePeerCall, 'storeId' | 'peerId' | 'address'>>({
  storeId: int,
  peerId: int,
  address: text,
});

/** The first byte of a ChangePeerCall is 0 for a removal, 1 for an addition, and this value for a replacement. */
const REPLACES = 2;

const CHANGE_PEER: Codec<Omit<ChangePeerCall, 'kind'>> = {
  write(writer, call) {
    writer.u8(call.replaces === undefined ? Number(call.isAdded) : REPLACES);
    PEER.write(writer, call);
    if (call.replaces !== undefined) writer.varint(call.replaces);
  },
  read(reader) {
    const how = reader.u8();
    if (how > REPLACES) reader.ok = false;
    const call = { isAdded: how > 0, ...PEER.read(reader) };
    return how === REPLACES ? { ...call, replaces: reader.read() } : call;
  },
};

const REBUILT_REGION = struct<RebuiltRegion>({
  regionId: int,
  ...BOUNDS,
  source: int,
  learners: list(STORE_ADDRESS),
});

const RECOVER_STEP = union<RecoverStep, 'step'>('step', {
  survey: variant(0, {}),
  freeze: variant(1, { peerIds: list(int) }),
  locks: variant(2, {}),
  outcomes: variant(3, { transactions: list(TRANSACTION) }),
  rebuild: variant(4, {
    frozen: list(int),
    abandoned: list(int),
    regions: list(REBUILT_REGION),
    decisions: list(struct({ transaction: TRANSACTION, commitTs: int })),
    epoch: int,
    timestamp: int,
  }),
  identify: variant(5, { identity: int }),
});

const REPLICA_RANGE = struct<ReplicaRange>({
  ...BOUNDS,
  regionId: int,
  rangeVersion: int,
  lastTerm: int,
  lastIndex: int,
  timeMs: int,
});

const REPLICA = struct<ReplicaReport>({
  regionId: int,
  peerId: int,
  state: oneOf(REPLICA_STATES),
  term: int,
  copies: list(REPLICA_RANGE),
  peers: list(struct({ peerId: int, storeId: int })),
  voters: list(int),
  outgoing: list(int),
  related: list(int),
  isCorrupt: bool,
});

const RECOVER_RESULT = struct<Omit<RecoverResult, 'kind'>>({
  replicas: list(REPLICA),
  connected: list(int),
  transactions: list(TRANSACTION),
  evidence: list(struct({ commitTs: int, recorded: optional(int) })),
});

const COMPACT_STEP = union<CompactStep, 'step'>('step', {
  start: variant(0, {
    runId: int,
    ...BOUNDS,
    replicated: list(struct({ regionId: int, index: int })),
  }),
  poll: variant(1, { runId: int }),
});

export const COMPACT_TRAILER = new Trailer<Pick<CompactResult, 'percent'>>({ percent: [1, int] });

export const ADMIN_CALLS: Variants<AdminCall, 'kind'> = {
  status: [
    variant(CALL_STATUS, {}, (call) => call.near === undefined),
    variant(CALL_STATUS_NEAR, {
      near: struct({ count: int, keys: list(optionalBytes, NEAR_KEYS_MAX) }),
    }),
  ],
  lead: variant(CALL_LEAD, { storeId: int }),
  members: { tag: CALL_MEMBERS, body: CHANGE_PEER },
  join: [
    variant(CALL_JOIN, { clusterId: text }, (call) => call.from === undefined),
    variant(CALL_JOIN_FROM, {
      clusterId: text,
      from: struct({ regionId: int, rangeVersion: int }),
    }),
  ],
  forget: variant(CALL_FORGET, { peerId: int }),
  split: variant(CALL_SPLIT, {
    key: bytes,
    regionId: int,
    peers: list(struct({ storeId: int, peerId: int })),
  }),
  merge: variant(CALL_MERGE, { into: int }),
  digest: variant(CALL_DIGEST, { ...RANGE, rowsMax: int, applied: int, at: SNAPSHOT }),
  'content-digest': variant(CALL_CONTENT_DIGEST, { ...RANGE, timeMs: int }),
  'drop-history': variant(CALL_DROP_HISTORY, {}),
  'realign-time': variant(CALL_REALIGN_TIME, {}),
  compact: { tag: CALL_COMPACT, body: COMPACT_STEP },
  inspect: INSPECT_CALL,
  recover: { tag: CALL_RECOVER, body: RECOVER_STEP },
  record: variant(CALL_RECORD, { merge: optional(CLUSTER_RECORD) }),
  access: variant(CALL_ACCESS, { offer: optionalBytes }),
};

export const ADMIN_RESULTS: Variants<AdminResult, 'kind'> = {
  status: { tag: RESULT_STATUS, body: STATUS_RESULT },
  digest: variant(RESULT_DIGEST, {
    totals: struct({ low: int, high: int, rows: int, bytes: int, maxVersion: int }),
    next: optionalBytes,
  }),
  compact: variant(RESULT_COMPACT, {
    state: oneOf(COMPACTION_STATES),
    beforeBytes: int,
    readBytes: int,
    afterBytes: int,
    historyBytes: int,
    historyMs: int,
    lackingBytes: int,
  }),
  inspect: INSPECT_RESULT,
  recover: { tag: RESULT_RECOVER, body: RECOVER_RESULT },
  record: variant(RESULT_RECORD, { record: CLUSTER_RECORD, versionMax: int, nokvVersion: text }),
  access: variant(RESULT_ACCESS, { catalog: bytes }),
};
