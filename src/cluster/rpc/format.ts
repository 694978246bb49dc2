/**
 * The constants of the wire protocol: versions, message kinds, size limits and timeouts. See
 * docs/internals/formats/rpc.md.
 */

import { NokvError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';

/** The first bytes of a hello message. */
export const MAGIC = Uint8Array.from('NoKV-RPC', (letter) => letter.charCodeAt(0));
/** The range of protocol versions that this build supports. */
export const VERSION_MIN = 1;
export const VERSION_MAX = 8;
/** From this version on, a node serves change feeds. */
export const VERSION_OF_CHANGES = 2;
/** From this version on, a store estimates the size of ranges. */
export const VERSION_OF_ESTIMATES = 3;
/** From this version on, a store forwards requests for dashboard views to PD. */
export const VERSION_OF_RELAYED_VIEWS = 3;
/** From this version on every store can apply a write of the empty key. */
export const VERSION_OF_EMPTY_KEY = 3;
/** From this version on, connections carry the cluster record. */
export const VERSION_OF_CLUSTER_RECORD = 4;
/** From this version on nodes send their wall clocks, and a store can realign the cluster time. */
export const VERSION_OF_CLOCKS = 4;
/** From this version on, a status ends with the clocks and the alarms of the node. */
export const VERSION_OF_STATUS_TRAILER = 4;
/** From this version on, stores tell each other how fit they are to lead. */
export const VERSION_OF_FITNESS = 4;
/** From this version on, a status request can select the regions near some keys. */
export const VERSION_OF_NEARBY_REGIONS = 4;
/** From this version on, a store answers the calls of a backup follower. */
export const VERSION_OF_FOLLOWERS = 4;
/** From this version on, a store ingests tables. */
export const VERSION_OF_INGEST = 4;
/** Atomic operations, `keepExpiry`, and the versions of rows in reads and conditions. */
export const VERSION_OF_UPDATES = 4;
/** From this version on, a client can log in as a user. */
export const VERSION_OF_USERS = 4;
/** From this version on, a write can name its predecessors, and the leader keeps their order. */
export const VERSION_OF_PREDECESSORS = 5;
/** From this version on, the results for a backup follower end with the runs of the store. */
export const VERSION_OF_RUNS = 6;
/** From this version on, the status of a store with an encrypted workdir says so. */
export const VERSION_OF_ENCRYPTION = 7;
/** From this version on, the status of a store and PD's list of stores end with the progress of Raft snapshots. */
export const VERSION_OF_SNAPSHOT_STATUS = 8;
/** From this version on, a store compacts on request. */
export const VERSION_OF_COMPACTION = 8;
/**
 * From this version on, a store's report ends with its load, and a backup follower's survey with the lag of its log.
 */
export const VERSION_OF_LOAD = 8;
/** From this version on, a message with a cluster record ends with the record's encryption rule. */
export const VERSION_OF_ENCRYPTION_RULE = 8;
export const NONCE_BYTES = 16;
export const PROOF_BYTES = 32;

export { FRAME_HEADER_BYTES } from '../../base/bytes/frame-reader.js';
/** A message header holds the length and the kind. */
export const MESSAGE_HEADER_BYTES = 5;

export const KIND_HELLO = 1;
export const KIND_WELCOME = 2;
export const KIND_PROOF = 3;
export const KIND_REFUSAL = 4;
export const KIND_REQUEST = 5;
export const KIND_RESPONSE = 6;
export const KIND_CANCEL = 7;
export const KIND_PING = 8;
export const KIND_PONG = 9;
export const KIND_RAFT = 10;
export const KIND_FIRST_START = 11;
export const KIND_PULL = 12;
export const KIND_PIECE = 13;
export const KIND_REMOVAL = 14;
export const KIND_MERGE = 15;
export const KIND_HIBERNATE = 16;
export const KIND_RECORD = 17;
export const KIND_IDENTITY = 18;
export const KIND_CLOCK = 19;
export const KIND_FITNESS = 24;
export const KIND_REPAIR = 26;
export const KIND_LOGIN = 27;
export const KIND_CHALLENGE = 28;
export const KIND_ACCEPTED = 29;
export const KIND_CATALOG = 30;

/** The frame size limit during the handshake, when the other side is not yet authenticated. */
export const FRAME_BYTES_MAX_OPENING = 4 * KIB;
/** The size limit of a frame to a node. It fits a write of 16 MiB, a read set of 16 MiB, and their overhead. */
export const FRAME_BYTES_MAX_CALL = 40 * MIB;
/** The size limit of a frame to a caller. It fits the largest value that a migrated embedded database can hold. */
export const FRAME_BYTES_MAX_RESPONSE = 576 * MIB;
/** Once a frame has reached this size, the next message starts a new frame. */
export const FRAME_BYTES_FULL = 256 * KIB;

export const OPENING_MS_MAX = 5_000;
/**
 * A caller pings a silent node after this long while it waits for a response, and after the longer interval when it is
 * idle.
 */
export const PING_MS = 500;
export const PING_IDLE_MS = 15_000;
/** A caller closes the connection if the node stays silent for this long after a ping. */
export const NODE_SILENCE_MS_MAX = 3_000;
export const CALLER_SILENCE_MS_MAX = 60_000;

/** Returns the error for a protocol violation by the other side. It closes that connection and has no other effect. */
export function protocolViolation(reason: string): NokvError {
  return new NokvError('NOKV_REFUSED', `Cannot understand the other side: ${reason}`, {
    hint: 'Check that the address belongs to a nokv node, and that both sides run compatible versions',
    details: { reason },
  });
}
