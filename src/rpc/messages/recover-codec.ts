/** The wire format of the recovery call and its result, after their tags (docs/internals/formats/rpc.md). */
import {
  bool,
  int,
  list,
  oneOf,
  optional,
  struct,
  union,
  variant,
} from '../../base/bytes/schema.js';
import { BOUNDS, STORE_ADDRESS, TRANSACTION } from './common-fields.js';
import {
  type RebuiltRegion,
  type RecoverResult,
  type RecoverStep,
  REPLICA_STATES,
  type ReplicaRange,
  type ReplicaReport,
} from './recover.js';

const REGION = struct<RebuiltRegion>({
  regionId: int,
  ...BOUNDS,
  source: int,
  learners: list(STORE_ADDRESS),
});

export const RECOVER_STEP = union<RecoverStep, 'step'>('step', {
  survey: variant(0, {}),
  freeze: variant(1, { peerIds: list(int) }),
  locks: variant(2, {}),
  outcomes: variant(3, { transactions: list(TRANSACTION) }),
  rebuild: variant(4, {
    frozen: list(int),
    abandoned: list(int),
    regions: list(REGION),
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

export const RECOVER_RESULT = struct<Omit<RecoverResult, 'kind'>>({
  replicas: list(REPLICA),
  connected: list(int),
  transactions: list(TRANSACTION),
  evidence: list(struct({ commitTs: int, recorded: optional(int) })),
});
