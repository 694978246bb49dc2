/** Numbers that reach the wire, and its limits. docs/internals/formats/rpc.md */
import { NokvError } from '../base/errors.js';
import { KIB, MIB } from '../base/limits.js';

/** The first bytes of what a caller says. */
export const MAGIC = Uint8Array.from('NoKV-RPC', (letter) => letter.charCodeAt(0));
/** The versions that this build speaks. */
export const VERSION_MIN = 1;
export const VERSION_MAX = 4;
/** From this version on a node tells changes. */
export const VERSION_OF_CHANGES = 2;
/** From this version on a store estimates ranges, */
export const VERSION_OF_ESTIMATES = 3;
/** and passes views on to the control plane. */
export const VERSION_OF_RELAYED_VIEWS = 3;
/** From this version on every store can apply a write of the empty key. */
export const VERSION_OF_EMPTY_KEY = 3;
/** From this version on, connections carry the cluster record. */
export const VERSION_OF_CLUSTER_RECORD = 4;
/** From this version on nodes send their wall clocks, and a store can realign the cluster time. */
export const VERSION_OF_CLOCKS = 4;
export const NONCE_BYTES = 16;
export const PROOF_BYTES = 32;

/** Length and checksum. */
export const FRAME_HEADER_BYTES = 8;
/** Length and kind. */
export const MESSAGE_HEADER_BYTES = 5;

export const KIND_HELLO = 1;
export const KIND_WELCOME = 2;
export const KIND_PROOF = 3;
export const KIND_REFUSAL = 4;
export const KIND_REQUEST = 5;
export const KIND_ANSWER = 6;
export const KIND_CANCEL = 7;
export const KIND_PING = 8;
export const KIND_PONG = 9;
export const KIND_RAFT = 10;
export const KIND_FIRST_START = 11;
export const KIND_PULL = 12;
export const KIND_PIECE = 13;
export const KIND_REMOVAL = 14;
export const KIND_MERGE = 15;
export const KIND_REST = 16;
export const KIND_RECORD = 17;
export const KIND_IDENTITY = 18;
export const KIND_CLOCK = 19;

/** Of a frame, while nobody knows who calls. */
export const FRAME_BYTES_MAX_OPENING = 4 * KIB;
/** To a node: a proposal of 16 MiB, the keys of as much that it depends on, and what goes with them. */
export const FRAME_BYTES_MAX_CALL = 40 * MIB;
/** To a caller: the largest value of an embedded database, and more. */
export const FRAME_BYTES_MAX_ANSWER = 576 * MIB;
/** A frame that has so much takes no further message. */
export const FRAME_BYTES_FULL = 256 * KIB;

export const OPENING_MS_MAX = 5_000;
/** A caller that waits for something says something at least this often; one that does not, this often. */
export const PING_MS = 500;
export const PING_IDLE_MS = 15_000;
/** A node that is silent for so long after a ping is gone. */
export const NODE_SILENCE_MS_MAX = 3_000;
export const CALLER_SILENCE_MS_MAX = 60_000;

/** What the other side said makes no sense: its connection is closed, and nothing else. */
export function nonsense(reason: string): NokvError {
  return new NokvError('NOKV_REFUSED', `Cannot understand the other side: ${reason}`, {
    hint: 'Check that the address is the one of a nokv node, and the versions of both sides',
    details: { reason },
  });
}
