/**
 * The exclusive lock of a workdir. Node has no flock, so every mechanism at hand is taken, and one
 * that is held by someone else refuses the whole:
 *
 * 1. this thread's own table (a second open in the process),
 * 2. a socket in Linux's abstract name space (socket-lock.ts),
 * 3. the LOCK file with the holder's name in it (lock-file.ts), and on it
 * 4. the kernel's file lock, where the optional native package is installed (kernel-lock.ts),
 * 5. without 4 a socket in the directory: containers do not see each other's pids (workdir-socket.ts),
 * 6. instead of 5 a heartbeat, on a disk that other machines may have open (lock-lease.ts).
 *
 * All end with the process, kill -9 included. Nothing has to be deleted by hand, unless 3 to 6 leave it open whether the
 * holder lives: that is refused, and the error says so.
 */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import type { Server } from 'node:net';
import { dirname, join } from 'node:path';
import { LockedError, NokvError } from '../../base/errors.js';
import type { DirectoryLock, Host, Timer } from '../../base/env.js';
import { isSharedDisk } from './disk-reach.js';
import { HolderWitness } from './holder-witness.js';
import {
  isAbandoned,
  type LockSite,
  readLockRecord,
  removeIfThere,
  takeLockFile,
} from './lock-file.js';
import type { LockFile } from './lock-file.js';
import { type LeaseClock, LockLease } from './lock-lease.js';
import { describeHolder, holderState, ownLockRecord } from './lock-record.js';
import { NodeClock } from '../node-clock.js';
import { trySocketLock } from './socket-lock.js';
import type { SocketLock } from './socket-lock.js';
import { errnoOf, toIoError } from '../system-error.js';
import { isSocketName, removeSocket, WorkdirSocket } from './workdir-socket.js';

/** The name under which engine/file-names.ts knows it. */
const LOCK_NAME = 'LOCK';

/** A beat is a small write. Who dies is taken over from after DEAD_BEATS of them. */
const BEAT_MS = 2000;

/** What belongs to a process that is being refused just now is younger. */
const STRAY_AGE_MS = 10_000;

/** Real paths of the workdirs this thread holds. */
const heldHere = new Set<string>();

const clock = new NodeClock();
const witness = new HolderWitness(() => clock.monotonicMs());

export interface DirectoryLockOptions {
  /** Default: by the kind of its file system. */
  readonly isShared?: boolean;
  /** Default BEAT_MS. */
  readonly beatMs?: number;
}

/**
 * @throws LockedError when anyone holds the directory. Its details have `retryMs` when it is not known yet whether the holder
 * lives: the same call, that much later, knows more (base/patient-lock.ts). IoError (op lock) when it cannot be written.
 */
export function takeDirectoryLock(
  directory: string,
  host: Host,
  options: DirectoryLockOptions = {},
): HeldDirectory {
  const realPath = resolve(directory);
  const lockPath = join(realPath, LOCK_NAME);
  if (heldHere.has(realPath)) {
    // The record says since when; somebody may have deleted the file.
    const record = readLockRecord(lockPath) ?? ownLockRecord(host);
    throw new LockedError({ workdir: directory, holder: describeHolder(record) });
  }
  const socket = trySocketLock(realPath);
  if (socket === 'held') {
    throw new LockedError({ workdir: directory, holder: describeHolder(readLockRecord(lockPath)) });
  }
  const held = new HeldDirectory(realPath, socket);
  try {
    held.take(directory, host, options);
    return held;
  } catch (error) {
    held.release();
    throw error;
  }
}

/** Who has the workdir open, as far as its LOCK file tells; undefined: nobody. Takes and writes nothing. */
export function holderOf(directory: string, host: Host): string | undefined {
  const record = readLockRecord(join(directory, LOCK_NAME));
  if (record === undefined || holderState(record, host) === 'dead') return undefined;
  return describeHolder(record);
}

export class HeldDirectory implements DirectoryLock {
  readonly #realPath: string;
  readonly #abstract: Server | 'unavailable';
  #socket: WorkdirSocket | undefined;
  #file: LockFile | undefined;
  #lease: LockLease | undefined;
  #released: boolean;
  isOfCopy: boolean;

  /** Use `takeDirectoryLock`. */
  constructor(realPath: string, abstract: Server | 'unavailable') {
    this.#realPath = realPath;
    this.#abstract = abstract;
    this.#socket = undefined;
    this.#file = undefined;
    this.#lease = undefined;
    this.#released = false;
    this.isOfCopy = false;
  }

  /** Of a shared disk: what has to be asked before each change. */
  get lease(): LockLease | undefined {
    return this.#lease;
  }

  take(workdir: string, host: Host, options: DirectoryLockOptions): void {
    const { isShared = isSharedDisk(this.#realPath), beatMs = BEAT_MS } = options;
    const listen = (): string => {
      if (isShared || process.platform !== 'linux') return '';
      this.#socket ??= WorkdirSocket.open(this.#realPath);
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
    const lockPath = join(this.#realPath, LOCK_NAME);
    this.#file = takeLockFile(lockPath, workdir, site);
    // Whoever has no kernel locks finds the socket alone.
    if (this.#file.isNameless) listen();
    if (isShared) this.#lease = new LockLease(lockPath, this.#file.record, LEASE_CLOCK);
    removeLeftOvers(lockPath, workdir, site, this.#socket?.name);
    witness.forget(this.#realPath);
    heldHere.add(this.#realPath);
  }

  release(): void {
    if (this.#released) return;
    this.#released = true;
    this.#lease?.end();
    this.#file?.release();
    this.#socket?.close();
    closeSocket(this.#abstract);
    heldHere.delete(this.#realPath);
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
    return realpathSync.native(directory);
  } catch (error) {
    throw toIoError('lock', directory, error);
  }
}

/**
 * Drafts, guards and sockets of processes that died while they took the lock. Requires: the lock file is ours.
 * @throws LockedError when somebody answers at a socket: a holder whose LOCK file was deleted
 */
function removeLeftOvers(
  lockPath: string,
  workdir: string,
  site: LockSite,
  ownSocket: string | undefined,
): void {
  const directory = dirname(lockPath);
  for (const name of namesIn(directory)) {
    if (!name.startsWith(`${LOCK_NAME}.`) || name === ownSocket) continue;
    const path = join(directory, name);
    try {
      if (name.includes('.new-')) {
        if (isAbandoned(path, site.host)) removeIfThere(path);
      } else if (name.endsWith('.takeover')) {
        takeLockFile(path, lockPath, site).release();
      } else if (isSocketName(name)) removeStray(path, name, workdir, site);
    } catch (error) {
      const isHeld = error instanceof LockedError && error.details['workdir'] === workdir;
      // Held by a process that is being refused just now, or not removable: either way harmless.
      if (isHeld || !(error instanceof NokvError || errnoOf(error) !== undefined)) throw error;
    }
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

/** A socket that no lock file names. @throws LockedError when somebody answers there, or may do so */
function removeStray(path: string, name: string, workdir: string, site: LockSite): void {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined || Date.now() - found.mtimeMs < STRAY_AGE_MS) return;
  const { state, retryMs } = site.witness.ask(dirname(path), name);
  const holder = 'a process whose LOCK file was deleted';
  if (state === 'alive') throw new LockedError({ workdir, holder });
  if (state === 'unsure') throw new LockedError({ workdir, holder, retryMs });
  removeSocket(path);
}
