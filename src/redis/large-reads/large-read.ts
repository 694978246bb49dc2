/**
 * A read that is too large for one turn of the event loop. It runs in short steps on one snapshot, and its reply is
 * sent in parts. See docs/internals/redis.md.
 */

import { MIB } from '../../base/limits.js';
import type { Snapshot } from '../backend.js';
import type { Protocol } from '../protocol/resp-writer.js';
import type { Steps } from './steps.js';

/**
 * The default for the row bytes that a command may read at once, and that one step aims for. Each row counts ROW_BYTES
 * more.
 */
export const STEP_BYTES = 2 * MIB;

/**
 * The stepwise form of a read command. It must send the same reply as `run`, through `steps`. @throws (rejects)
 * RedisError
 */
export type StepwiseRead = (steps: Steps, args: readonly Buffer[]) => Promise<void>;

/**
 * The result of a command closure that has found its read too large. It takes the place of the reply in the client's
 * queue.
 */
export class LargeRead {
  constructor(
    readonly read: StepwiseRead,
    readonly args: readonly Buffer[],
    readonly db: number,
    readonly protocol: Protocol,
    readonly snapshot: Snapshot,
  ) {}
}
