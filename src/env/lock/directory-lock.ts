/**
 * The exclusive lock on a workdir. Node has no flock, so the lock combines all available mechanisms, and fails if any
 * of them is held elsewhere:
 *
 *  1. this thread's own table, which catches a second open in the process;
 *  2. a socket in Linux's abstract namespace (socket-lock.ts);
 *  3. the LOCK file, which names the holder (lock-file.ts);
 *  4. the kernel's lock on that file, if the optional native package is installed (kernel-lock.ts);
 *  5. without 4, a socket in the directory, because containers cannot see each other's pids (workdir-socket.ts);
 *  6. instead of 5, a heartbeat, on a disk that other machines may share (lock-lease.ts).
 *
 * All of them end with the process, even after kill -9. Manual cleanup is needed only if 3 to 6 cannot tell whether the
 * holder is alive. The lock is then refused with an error that says so.
 */

import { readdirSync, rmdirSync, statfsSync, statSync, unlinkSync } from 'node:fs';
import type { Server } from 'node:net';
import { dirname, join } from 'node:path';
import type { DirectoryLock, Host, Timer } from '../../base/env.js';
import { LockedError, NokvError } from '../../base/errors.js';
import { LOCK_NAME } from '../../base/files/marker-names.js';
import type { SyncSteps } from '../../base/files/sync-steps.js';
import { NodeClock } from '../node-clock.js';
import { existingRealPath } from '../platform/files.js';
import { IS_DISK_KNOWN } from '../platform/locks.js';
import { errnoOf, toIoError } from '../system-error.js';
import { ignoreLockFiles } from './git-ignore.js';
import { HolderWitness } from './holder-witness.js';
import { isAbandoned, type LockSite, readLockRecord, takeLockFileSteps } from './lock-file.js';
import type { LockFile } from './lock-file.js';
import { type LeaseClock, LockLease } from './lock-lease.js';
import { describeHolder, heldBy, holderState, ownLockRecord } from './lock-record.js';
import { trySocketLock } from './socket-lock.js';
import type { SocketLock } from './socket-lock.js';
import { isSocketName, removeIfThere, WorkdirSocket } from './workdir-socket.js';

/** The heartbeat interval. Another process may take over the lock after DEAD_BEATS missed heartbeats. */
const BEAT_MS = 2000;

/** Younger stray files may belong to a process that is trying to take the lock right now. */
const STRAY_AGE_MS = 10_000;

/** Real paths of the workdirs this thread holds. */
const heldHere = new Set<string>();

const clock = new NodeClock();
const witness = new HolderWitness(() => clock.monotonicMs());

/** Magic numbers (linux/magic.h, man 2 statfs) of file systems that belong to one kernel at a time. */
const OWN_DISKS: ReadonlySet<number> = new Set([
  0xef53, // ext2, ext3, ext4
  0x58465342, // xfs
  0x9123683e, // btrfs
  0x2fc12fc1, // zfs
  0xf2f52010, // f2fs
  0xca451a4e, // bcachefs
  0x01021994, // tmpfs
  0x858458f6, // ramfs
  0x794c7630, // overlayfs
  0x61756673, // aufs
  0x3153464a, // jfs
  0x52654973, // reiserfs
  0x24051905, // ubifs
  0x3434, // nilfs2
  0x4d44, // fat
  0x2011bab0, // exfat
  0x7366746e, // ntfs3
]);

export interface DirectoryLockOptions {
  /** Whether other machines may share the disk. By default this follows from the type of the file system. */
  readonly isShared?: boolean;
  /** Default BEAT_MS. */
  readonly beatMs?: number;
}

/**
 * Takes the lock. @throws LockedError if it is held. If the holder's liveness is not known yet, the details have
 * `retryMs`, after which the call should be repeated (base/files/patient-lock.ts). IoError (op lock) if the directory
 * is not writable.
 */
export function* takeDirectoryLockSteps(
  directory: string,
  host: Host,
  options: DirectoryLockOptions = {},
): SyncSteps<HeldDirectory> {
  const realPath = resolve(directory);
  const lockPath = join(realPath, LOCK_NAME);
  if (heldHere.has(realPath)) {
    // The record has the time of locking, but the file may have been deleted.
    const record = readLockRecord(lockPath) ?? ownLockRecord(host);
    throw heldBy(directory, record, host);
  }
  const socket = trySocketLock(realPath);
  if (socket === 'held') throw heldBy(directory, readLockRecord(lockPath), host);
  const held = new HeldDirectory(realPath, socket);
  try {
    yield* held.takeSteps(directory, host, options);
    return held;
  } catch (error) {
    held.release();
    throw error;
  }
}

/**
 * Describes the holder according to the LOCK file, or returns undefined if there is none. It neither locks nor writes.
 */
export function holderOf(directory: string, host: Host): string | undefined {
  const record = readLockRecord(join(directory, LOCK_NAME));
  if (record === undefined || holderState(record, host) === 'dead') return undefined;
  return describeHolder(record);
}

export class HeldDirectory implements DirectoryLock {
  readonly realPath: string;
  readonly #abstract: Server | 'unavailable';
  #socket: WorkdirSocket | undefined = undefined;
  #file: LockFile | undefined = undefined;
  #lease: LockLease | undefined = undefined;
  #released = false;
  isOfCopy = false;

  /** Use `takeDirectoryLockSteps`. */
  constructor(realPath: string, abstract: Server | 'unavailable') {
    this.realPath = realPath;
    this.#abstract = abstract;
  }

  /** The lease that must be checked before each write. It exists only on a shared disk. */
  get lease(): LockLease | undefined {
    return this.#lease;
  }

  isDisplaced(): boolean {
    return this.#file?.isDisplaced() === true;
  }

  markWorkdir(): void {
    if (this.#socket !== undefined) ignoreLockFiles(this.realPath);
  }

  *takeSteps(workdir: string, host: Host, options: DirectoryLockOptions): SyncSteps {
    const { isShared = isSharedDisk(this.realPath), beatMs = BEAT_MS } = options;
    const listen = (): string => {
      if (isShared || !IS_DISK_KNOWN) return '';
      this.#socket ??= WorkdirSocket.open(this.realPath);
      return this.#socket?.name ?? '';
    };
    const site: LockSite = {
      host,
      isShared,
      beatMs: isShared ? beatMs : 0,
      listen,
      witness,
      onCopy: () => {
        this.isOfCopy = true;
      },
    };
    const lockPath = join(this.realPath, LOCK_NAME);
    this.#file = yield* takeLockFileSteps(lockPath, workdir, site);
    // The lock file is empty, so a process without kernel locks can detect this holder only by its socket.
    if (this.#file.isNameless) listen();
    if (isShared) this.#lease = new LockLease(lockPath, this.#file.record, LEASE_CLOCK);
    yield* removeLeftOversSteps(lockPath, workdir, site, this.#socket?.name);
    witness.forget(this.realPath);
    heldHere.add(this.realPath);
  }

  release(): void {
    if (this.#released) return;
    this.#released = true;
    this.#lease?.end();
    this.#file?.release();
    this.#socket?.close();
    closeSocket(this.#abstract);
    // An attempt that failed may have lost the lock to another one of this thread, while it waited for a sync.
    if (this.#file !== undefined) heldHere.delete(this.realPath);
  }
}

const LEASE_CLOCK: LeaseClock = {
  monotonicMs: () => clock.monotonicMs(),
  nowMs: () => clock.nowMs(),
  every: (ms, beat) => {
    let timer: Timer;
    const arm = (): void => {
      timer = clock.setTimer(ms, () => {
        arm();
        beat();
      });
    };
    arm();
    return () => {
      timer.cancel();
    };
  },
};

function closeSocket(socket: SocketLock): void {
  if (typeof socket !== 'string') socket.close();
}

function resolve(directory: string): string {
  try {
    return existingRealPath(directory);
  } catch (error) {
    throw toIoError('lock', directory, error);
  }
}

/**
 * Removes the drafts, guards and sockets of processes that died while taking the lock. The caller must hold the lock
 * file.
 * @throws LockedError if a socket has a listener, which is a holder whose LOCK file was deleted
 */
function* removeLeftOversSteps(
  lockPath: string,
  workdir: string,
  site: LockSite,
  ownSocket: string | undefined,
): SyncSteps {
  const directory = dirname(lockPath);
  for (const name of namesIn(directory)) {
    if (!name.startsWith(`${LOCK_NAME}.`) || name === ownSocket) continue;
    const path = join(directory, name);
    try {
      if (name.includes('.new-')) {
        if (isAbandoned(path, site.host)) removeDraft(path);
      } else if (name.endsWith('.takeover')) {
        (yield* takeLockFileSteps(path, lockPath, site)).release();
      } else if (isSocketName(name)) {
        removeStray(path, name, workdir, site);
      }
    } catch (error) {
      const isHeld = error instanceof LockedError && error.details['workdir'] === workdir;
      // The file belongs to a competing process or cannot be removed. Both cases are harmless.
      if (isHeld || !(error instanceof NokvError || errnoOf(error) !== undefined)) throw error;
    }
  }
}

/** A draft is an empty directory if root was killed while it created one (hand-over.ts). */
function removeDraft(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    // macOS reports a directory with EPERM.
    if (!/^(EISDIR|EPERM)$/.test(errnoOf(error) ?? '')) throw error;
    rmdirSync(path);
  }
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    return [];
  }
}

/** Removes a socket that no lock file names. @throws LockedError if the socket has, or may have, a listener */
function removeStray(path: string, name: string, workdir: string, site: LockSite): void {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined || Date.now() - found.mtimeMs < STRAY_AGE_MS) return;
  const { state, retryMs } = site.witness.probe(dirname(path), name);
  const holder = 'a process whose LOCK file was deleted';
  if (state === 'alive') throw new LockedError({ workdir, holder });
  if (state === 'unsure') throw new LockedError({ workdir, holder, retryMs });
  removeIfThere(path);
}

/**
 * True if other machines may share a directory's disk. Kernel locks and sockets then cannot prove that a holder is
 * dead, because they cover only this machine. Every file system that is not known to be local counts as shared, such as
 * network disks, FUSE and folders shared with a VM host. Outside Linux the type is unavailable, and the result is
 * false.
 */
export function isSharedDisk(directory: string): boolean {
  if (!IS_DISK_KNOWN) return false;
  try {
    // Some platforms extend the sign of 32 bits.
    return !OWN_DISKS.has(statfsSync(directory).type >>> 0);
  } catch {
    return true;
  }
}
