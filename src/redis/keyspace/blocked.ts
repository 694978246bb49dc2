/** Describes what a blocking command waits for when it cannot answer yet. */

import type { Reply } from '../protocol/reply.js';
import type { CollectionType } from '../rows/head.js';

export interface Blocked {
  /** The command runs again when one of these keys changes and has this type. */
  readonly keys: readonly Buffer[];
  readonly type: CollectionType;
  /** The timeout in milliseconds, or 0 to wait indefinitely. */
  readonly timeoutMs: number;
  /** The answer when the time is over. */
  readonly timeoutReply: Reply;
  /** The arguments for the next run, when they differ: XREAD replaces `$` by an id. */
  readonly args?: readonly Buffer[];
  /** For a stream: the consumer group, whose members compete for the same entries. */
  readonly group?: Buffer;
  /** True if the command also runs again, and then fails, when one of the keys is deleted or gets another type. */
  readonly needsKey?: boolean;
}
