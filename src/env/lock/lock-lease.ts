/**
 * A lease on a workdir that other machines may share, where neither kernel locks nor pids are reliable. The holder
 * increments `beat` in its LOCK file. Another process takes over if the file stays unchanged for DEAD_BEATS intervals
 * (holder-witness.ts).
 *
 * A holder that was paused (by a suspend, a debugger or a long computation) must not keep writing after a takeover.
 * Every disk write therefore calls `mustHold`, which verifies ownership of the file if the last heartbeat is
 * STALE_BEATS intervals old. STALE_BEATS is below DEAD_BEATS, so a write that began under a fresh lease has time to
 * finish. Jobs in worker threads skip the check: their files are unused until the manifest names them, and the manifest
 * write is checked.
 */

import { openSync, readFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { IoError } from '../../base/errors.js';
import { runBlocking, runOffThread, type SyncSteps } from '../../base/files/sync-steps.js';
import { NodeFile } from '../node-file.js';
import { readText } from '../pooled-calls.js';
import { beatOf, encodeLockRecord, type LockRecord } from './lock-record.js';

const STALE_BEATS = 4;

export interface LeaseClock {
  /** Both clocks are needed: the monotonic clock stops while the machine sleeps, and the wall clock can be set. */
  monotonicMs(): number;
  nowMs(): number;
  /** Calls `beat` periodically without keeping the process alive. Returns a function that stops the timer. */
  every(ms: number, beat: () => void): () => void;
}

export class LockLease {
  readonly #path: string;
  /** The prefix of every path in the workdir. */
  readonly #prefix: string;
  readonly #record: LockRecord;
  readonly #clock: LeaseClock;
  readonly #file: NodeFile;
  readonly #stop: () => void;
  #count = 0;
  #isBeating = false;
  #isLost = false;
  /** The start time of the last heartbeat that reached the disk. */
  #beatMonotonicMs: number;
  #beatWallMs: number;

  /** Requires: the file at `path` holds `record`, and is ours. */
  constructor(path: string, record: LockRecord, clock: LeaseClock) {
    this.#path = path;
    this.#prefix = join(dirname(path), sep);
    this.#record = record;
    this.#clock = clock;
    this.#file = new NodeFile(path, openSync(path, 'r+'));
    this.#beatMonotonicMs = clock.monotonicMs();
    this.#beatWallMs = clock.nowMs();
    this.#stop = clock.every(record.beatMs, () => void this.beat());
  }

  covers(path: string): boolean {
    return path.startsWith(this.#prefix);
  }

  /** Writes one heartbeat, unless the previous one is still in progress. Never rejects. */
  async beat(): Promise<void> {
    if (this.#isBeating || this.#isLost) return;
    this.#isBeating = true;
    const [monotonicMs, wallMs] = [this.#clock.monotonicMs(), this.#clock.nowMs()];
    try {
      const text = await new Promise<string | undefined>((resolve, reject) => {
        readText(this.#path, (error, found) => {
          if (error === null) resolve(found);
          else if (error.code === 'ENOENT') resolve(undefined);
          else reject(error);
        });
      });
      this.#isLost ||= !this.#isOurs(text);
      if (this.#isLost) return;
      this.#write();
      await this.#file.sync();
      this.#beatMonotonicMs = monotonicMs;
      this.#beatWallMs = wallMs;
    } catch {
      // The heartbeat failed. `mustHold` will notice when the last one becomes stale.
    } finally {
      this.#isBeating = false;
    }
  }

  /**
   * Call this before changing the disk at `path`. With a stale lease it blocks for a sync: the change follows in the
   * same synchronous call, and until other machines can see a new heartbeat, one of them may take over. @throws IoError
   * ESTALE if one has done so
   */
  mustHold(path: string): void {
    if (this.#isLost || !this.#isFresh()) runBlocking(this.#renewSteps(path));
  }

  /** Like `mustHold`, but renews a stale lease off the thread. */
  async mustHoldLater(path: string): Promise<void> {
    if (this.#isLost || !this.#isFresh()) await runOffThread(this.#renewSteps(path));
  }

  /** Like `mustHold`, but does not renew a stale lease, so it does not permit a change. */
  mustNotBeLost(path: string): void {
    if (this.#isLost || !this.#isFresh()) this.#mustOwnFile(path);
  }

  #mustOwnFile(path: string): void {
    this.#isLost ||= !this.#isOurs(readNow(this.#path));
    if (this.#isLost) throw new IoError({ op: 'write', path, errno: 'ESTALE' });
  }

  *#renewSteps(path: string): SyncSteps {
    const [monotonicMs, wallMs] = [this.#clock.monotonicMs(), this.#clock.nowMs()];
    this.#mustOwnFile(path);
    this.#write();
    yield this.#file;
    this.#beatMonotonicMs = monotonicMs;
    this.#beatWallMs = wallMs;
  }

  /** Stops the heartbeat. Call it before removing the file. Idempotent. */
  end(): void {
    this.#stop();
    this.#isLost = true;
    this.#file.close();
  }

  #isFresh(): boolean {
    const staleMs = this.#record.beatMs * STALE_BEATS;
    return (
      this.#clock.monotonicMs() - this.#beatMonotonicMs < staleMs &&
      Math.abs(this.#clock.nowMs() - this.#beatWallMs) < staleMs
    );
  }

  #write(): void {
    const bytes = Buffer.from(this.#textOf(++this.#count));
    this.#file.write(bytes, 0, bytes.length, 0);
  }

  #isOurs(text: string | undefined): boolean {
    return text !== undefined && withoutBeat(text) === withoutBeat(this.#textOf(0));
  }

  #textOf(count: number): string {
    return encodeLockRecord({ ...this.#record, beat: beatOf(count) });
  }
}

/** Strips the heartbeat counter, which may be changing while the file is read. */
function withoutBeat(text: string): string {
  return text.replace(/"beat":"\d*"/, '');
}

function readNow(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** A writable file in a leased workdir. Its changes check the lease. */
export class LeasedFile extends NodeFile {
  readonly #lease: LockLease;

  /** Takes over an open descriptor. */
  constructor(path: string, descriptor: number, lease: LockLease) {
    super(path, descriptor);
    this.#lease = lease;
  }

  override write(source: Uint8Array, start: number, length: number, position: number): number {
    this.#lease.mustHold(this.path);
    return super.write(source, start, length, position);
  }

  /** Leaves all bytes to `write`, because the lease could be lost while a write waits in the thread pool. */
  override writeUncached(): Promise<number> {
    return Promise.resolve(0);
  }

  override truncate(size: number): void {
    this.#lease.mustHold(this.path);
    super.truncate(size);
  }

  /** Syncs under the lease, because data that a successor may have missed must not be reported as durable. */
  override async sync(): Promise<void> {
    this.#lease.mustNotBeLost(this.path);
    await super.sync();
    await this.#lease.mustHoldLater(this.path);
  }

  override syncBlocking(): void {
    this.#lease.mustHold(this.path);
    super.syncBlocking();
    this.#lease.mustHold(this.path);
  }
}
