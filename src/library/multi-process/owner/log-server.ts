/**
 * The owner's side of `followBackup`. It reads the database's changes for the one member that follows them
 * (member/remote-source.ts), and knows nothing of the target. It holds one batch at a time, and the times of the writes
 * that the target lacks.
 */

import type { ChangeBatch } from '../../../backup/log/change-source.js';
import { alreadyFollowed, DatabaseSource } from '../../../backup/log/database-source.js';
import { ClosedError, NokvError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import type { DbParts } from '../../../engine/parts.js';
import type { LogRead, LogReply, LogStart } from '../log-calls.js';
import { violation } from '../protocol.js';
import type { ConnectedMember } from './connected-member.js';

/** A batch ends at this size, so that the other members' writes do not wait long. */
const BATCH_BYTES_MAX = 16 * MIB;
const RUN = /^[0-9a-f]{16}$/;

interface Claim {
  readonly member: ConnectedMember;
  readonly follower: number;
  readonly source: DatabaseSource;
  /** Each function answers a `keepLog`. */
  readonly onEnd: (() => void)[];
  /** False until the source has begun or resumed. */
  isPositioned: boolean;
  isReading: boolean;
}

export class LogServer {
  readonly #parts: DbParts;
  #claim: Claim | undefined = undefined;

  constructor(parts: DbParts) {
    this.#parts = parts;
  }

  /**
   * Returns the latest time of a write. @throws NokvError NOKV_INVALID if the database has another follower, as all
   * calls do
   */
  claim(member: ConnectedMember, follower: number): number {
    return this.#claimOf(member, follower).source.latestMs;
  }

  /**
   * Resolves when the follower has ended. The open call reaches a new owner at once, which then records times and
   * retains the WAL.
   */
  keep(member: ConnectedMember, follower: number): Promise<void> {
    const { onEnd } = this.#claimOf(member, follower);
    return new Promise((resolve) => onEnd.push(resolve));
  }

  /** Begins at the present, or resumes after a point. The reply has no transactions. */
  async start(member: ConnectedMember, request: LogStart): Promise<LogReply> {
    const claim = this.#claimOf(member, request.follower);
    const { source } = claim;
    if (!RUN.test(request.run)) throw violation('a malformed run');
    source.run = request.run;
    claim.isPositioned = false;
    let { point } = request;
    if (point === undefined) point = await source.begin();
    else await source.resume(point);
    claim.isPositioned = true;
    return replyOf(source, { transactions: [], point, hasMore: true });
  }

  /** Returns the next batch. After a takeover, it first resumes after the last batch that the member has received. */
  async read(member: ConnectedMember, request: LogRead): Promise<LogReply> {
    const claim = this.#claimOf(member, request.follower);
    const { source } = claim;
    if (claim.isReading) throw violation('two reads of the change log');
    claim.isReading = true;
    try {
      if (!claim.isPositioned) {
        if (request.point === undefined) throw interrupted();
        await this.start(member, request);
      }
      if (request.stored !== undefined) source.stored(request.stored);
      return replyOf(source, await source.next());
    } finally {
      claim.isReading = false;
    }
  }

  /** Ends the member's follower, if it has that number or none is given. */
  release(member: ConnectedMember, follower?: number): void {
    const claim = this.#claim;
    if (claim?.member !== member || (follower ?? claim.follower) !== claim.follower) return;
    this.#claim = undefined;
    claim.source.end();
    for (const resolve of claim.onEnd) resolve();
  }

  #claimOf(member: ConnectedMember, follower: number): Claim {
    if (member.isClosed) throw new ClosedError('follow');
    if (this.#claim === undefined) {
      // The member takes the full backups.
      const source = new DatabaseSource(this.#parts, () => Promise.resolve());
      source.batchBytesMax = BATCH_BYTES_MAX;
      this.#claim = { member, follower, source, onEnd: [], isPositioned: false, isReading: false };
    }
    if (this.#claim.member !== member || this.#claim.follower !== follower) throw alreadyFollowed();
    return this.#claim;
  }
}

function replyOf({ latestMs, workdirFormat }: DatabaseSource, batch: ChangeBatch): LogReply {
  return { batch: { unknown: undefined, ...batch }, latestMs, workdirFormat };
}

/** The follower then resumes from what the target has, as after any error. */
function interrupted(): NokvError {
  return new NokvError(
    'NOKV_CHANGED',
    'Cannot read changes: the owner of the database changed in the middle of a large transaction',
    { retryable: true },
  );
}
