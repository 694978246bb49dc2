/**
 * The constants of the wire protocol: message kinds, size limits and timeouts. See docs/internals/formats/rpc.md. The
 * protocol versions are in base/features.ts.
 */

import { NokvError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';

/** The first bytes of a hello message. */
export const MAGIC = Uint8Array.from('NoKV-RPC', (letter) => letter.charCodeAt(0));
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
