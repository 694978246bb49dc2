/**
 * The part of Env for a database that several processes share (src/library/multi-process): the sockets and the head
 * file in its workdir, and the thread of its owner. See docs/internals/members.md.
 */

import type { PlainError } from './errors.js';

/** The names of the files that members keep in a workdir. */
export const OWNER_SOCKET_NAME = 'LOCK.owner';
export const HEAD_NAME = 'LOCK.head';
export const OWNER_KEY_PREFIX = 'LOCK.owner-';
export const JOIN_KEY_PREFIX = 'LOCK.join-';
const PREFIXES = ['LOCK.member-', OWNER_KEY_PREFIX, JOIN_KEY_PREFIX];

export function isMemberFileName(name: string): boolean {
  return name === OWNER_SOCKET_NAME || name === HEAD_NAME || PREFIXES.some((prefix) => name.startsWith(prefix));
}

/** What a member passes to the thread that competes for the workdir. It is plain data. */
export interface OwnerStart {
  readonly workdir: string;
  /** The options of `open`. */
  readonly options: object;
  /** The id of the member that has started the thread. */
  readonly host: string;
  /** The member's keys for the workdir. Absent if it was given none, and empty for an explicit `false`. */
  readonly keys?: readonly Uint8Array[] | undefined;
  /** The data key, once the member has it. With it, the member can take over after the user's key was changed. */
  readonly dataKey?: Uint8Array | undefined;
}

/** What that thread reports to its member. It is plain data. */
export type OwnerNotice =
  /** The thread is the owner, and listens. */
  | { readonly type: 'ready' }
  /** An attempt has found the workdir locked, and the thread keeps trying. `error` is the LockedError. */
  | { readonly type: 'locked'; readonly error: PlainError }
  /** The thread has ended, and has released the workdir. This is its last notice. */
  | { readonly type: 'ended'; readonly error: PlainError | undefined };

export interface OwnerThread {
  /** Makes the thread close the database, or stop competing for it. The notice `ended` follows. */
  stop(): void;
}
