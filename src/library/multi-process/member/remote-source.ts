/**
 * The change source of a member's backup follower. The follow loop, the target and the full backups are in the member,
 * and only the changes come from the owner (owner/log-server.ts). Each read names the point after the previous batch,
 * so a new owner continues there.
 *
 * A run (backup/log/run-note.ts) outlasts a takeover, because the new owner proves by the point's checksum that it has
 * the same history. If it cannot, the log has a gap, and the next chain gets a new run. A backup of the earlier history
 * is therefore never its base.
 */

import type { ChangeBatch, LogPoint, SourceIdentity } from '../../../backup/log/change-source.js';
import { identityOfDatabase } from '../../../backup/log/database-source.js';
import type { BackUp, OpenSource } from '../../../backup/log/follow-database.js';
import { unlessAborted } from '../../../base/time/aborted.js';
import { newIdentity } from '../../../engine/files/unique-identity.js';
import type { DbParts } from '../../../engine/parts.js';
import type { LogReply } from '../log-calls.js';
import type { RequestWriter } from './request-writer.js';
import type { Priority } from './requests.js';

export class RemoteSource implements OpenSource {
  readonly identity: SourceIdentity;
  run: string;
  latestMs = 0;
  workdirFormat: number;
  /**
   * While the caller of `followBackup` waits, the calls keep the process alive and can time out. Set it to `background`
   * afterwards.
   */
  priority: Priority = 'urgent';
  readonly #parts: DbParts;
  readonly #writer: RequestWriter;
  readonly #follower: number;
  readonly #backUp: BackUp;
  /** The point after the last batch. Undefined in the middle of a transaction. */
  #point: LogPoint | undefined = undefined;
  #stored: LogPoint | undefined = undefined;
  /** True while a `keepLog` is open. */
  #isKept = false;
  #isEnded = false;

  /** `follower` distinguishes the followers that this member starts. */
  constructor(parts: DbParts, writer: RequestWriter, follower: number, backUp: BackUp) {
    this.identity = identityOfDatabase(parts);
    this.run = newIdentity(parts.env.random);
    this.workdirFormat = parts.tree.formatVersion;
    this.#parts = parts;
    this.#writer = writer;
    this.#follower = follower;
    this.#backUp = backUp;
  }

  async claim(): Promise<void> {
    await this.#writer.call('claimLog', this.#follower, this.priority);
    this.#keep();
  }

  fetchLatestMs(signal: AbortSignal): Promise<number> {
    if (signal.aborted) return Promise.resolve(this.latestMs);
    return unlessAborted(this.#writer.call('claimLog', this.#follower, 'background'), signal);
  }

  async begin(signal: AbortSignal): Promise<LogPoint> {
    const run = newIdentity(this.#parts.env.random);
    const point = await this.#start(run, undefined, signal);
    this.run = run;
    return point;
  }

  async resume(point: LogPoint, signal: AbortSignal): Promise<void> {
    await this.#start(this.run, point, signal);
  }

  async #start(run: string, point: LogPoint | undefined, signal: AbortSignal): Promise<LogPoint> {
    signal.throwIfAborted();
    const reply = this.#writer.call('startLog', { follower: this.#follower, run, point }, this.priority);
    this.#stored = this.#take(await unlessAborted(reply, signal)).point;
    return this.#stored as LogPoint;
  }

  async next(signal: AbortSignal): Promise<ChangeBatch> {
    signal.throwIfAborted();
    // A new owner takes its latest time from the point, and thereby notices a clock that was set back.
    const point = this.#point && { ...this.#point, checkpointMs: this.latestMs };
    const request = { follower: this.#follower, run: this.run, point, stored: this.#stored };
    return this.#take(await unlessAborted(this.#writer.call('readLog', request, 'background'), signal));
  }

  #take({ batch, latestMs, workdirFormat }: LogReply): ChangeBatch {
    this.#point = batch.point;
    this.latestMs = latestMs;
    this.workdirFormat = workdirFormat;
    this.#keep();
    return { reportsUsers: true, ...batch };
  }

  /** A failure needs no report, because the next read fails in the same way. */
  #keep(): void {
    if (this.#isKept || this.#isEnded) return;
    this.#isKept = true;
    const onEnd = (): void => void (this.#isKept = false);
    this.#writer.call('keepLog', this.#follower, 'background').then(onEnd, onEnd);
  }

  stored(point: LogPoint): void {
    this.#stored = point;
  }

  /** The backup gets the run from here, because a new owner may have deleted the run note a moment ago. */
  fullBackup(signal: AbortSignal, verifiedId?: number): Promise<unknown> {
    const parts = this.#parts;
    const refresh = (): void => parts.core.member?.catchUp();
    return this.#backUp(signal, parts, refresh, () => this.run, verifiedId);
  }

  /** Resolves when another member can follow. If the owner cannot be reached, the claim ends with the connection. */
  async end(): Promise<void> {
    if (this.#isEnded) return;
    this.#isEnded = true;
    const release = (priority: Priority): Promise<void> =>
      this.#writer.call('releaseLog', this.#follower, priority).catch(() => undefined);
    // An urgent call is dropped after its timeout, while the open calls of this follower would claim the next owner
    // again.
    void release('background');
    await release('urgent');
  }
}
