/** A client that receives data outside of replies: pub/sub messages or MONITOR lines. */

import type { CommitSignal } from '../backend.js';
import type { Reply } from '../protocol/reply.js';

export interface Receiver {
  /**
   * Sends a frame of about `bytes` behind all earlier replies. With a `signal` it waits for that commit, and is dropped
   * when the commit fails. A client that has too much unread is cut off.
   */
  push(frame: Reply, bytes: number, signal: CommitSignal | undefined): void;
}
