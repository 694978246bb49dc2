/** What stores tell each other, one way, as plain data; note-codec.ts has the bytes. */
import type { Message } from '../../raft/core/index.js';

/** A raft message with what the receiver needs to find its replica; one for another peer id is dropped. */
export interface RaftEnvelope {
  readonly regionId: number;
  readonly rangeVersion: number;
  readonly memberVersion: number;
  /** `from` and `to` are peer ids. */
  readonly message: Message;
}

/** First start of a region: what a member knows of the peer ids of all (raft/region/first-start.ts). */
export interface FirstStartNote {
  readonly regionId: number;
  readonly storeId: number;
  readonly peerId: number;
  /** Peer ids by store id, as this member keeps them; undefined: it has not heard of all yet. */
  readonly kept: ReadonlyMap<number, number> | undefined;
  /** It has started, and tells this as an answer to one that has not. */
  readonly isStarted: boolean;
}

/**
 * A live replica to which no leader speaks asks the others whether it is still a member. Who has applied a later change of members, and
 * does not find it there, tells it so: ids are never used again.
 */
export interface RemovalNote {
  readonly regionId: number;
  /** Of who asks. */
  readonly peerId: number;
  /** As who says this has applied it. */
  readonly memberVersion: number;
  /** The answer; there is none for a member. */
  readonly isRemoved: boolean;
}

/**
 * What a store has of a region that waits for another one to decide about it (raft/store/merges.ts).
 *
 *   ready    it has all of its rows, and the other region at that version
 *   waiting  it cannot say whether it has
 *   over     it has waited long enough: the other region shall have a later version
 *   taken    the answer of one that knows: the region is part of the other one
 *   free     likewise: it never will be
 */
export interface MergeNote {
  readonly regionId: number;
  readonly into: number;
  /** Of the range of the other region. */
  readonly version: number;
  /** Of the entry since which it waits. */
  readonly index: number;
  readonly state: MergeNoteState;
}

export type MergeNoteState = 'ready' | 'waiting' | 'over' | 'taken' | 'free';

/** A store asks for the next piece of a copy of a region that was offered to it (raft/store/copy-receiver.ts). */
export interface PullNote {
  readonly regionId: number;
  /** As the offer names it. */
  readonly ticket: number;
  readonly file: number;
  readonly at: number;
  /** It is installed, or not needed: nothing more is asked for. */
  readonly isDone: boolean;
}

export interface PieceNote {
  readonly regionId: number;
  readonly ticket: number;
  /** `gone`: there is no such copy any more; `waits`: it is being written. */
  readonly state: PieceState;
  /** How many there are. */
  readonly files: number;
  readonly file: number;
  readonly fileBytes: number;
  readonly at: number;
  readonly data: Uint8Array;
}

export type PieceState = 'gone' | 'waits' | 'data';

/** All members have what the leader has, and nobody uses the region: it rests until something comes (raft/store/resting.ts). */
export interface RestNote {
  /** 0: the store says only that it is there. */
  readonly regionId: number;
  readonly term: number;
  /** Of the last entry. */
  readonly index: number;
}

/** A store without a cluster identity asks another member of a region for it, or gets the answer (raft/store/identity-search.ts). */
export interface IdentityNote {
  readonly regionId: number;
  /** The peer ids of the sender and the receiver. Only a store of the same cluster knows both. */
  readonly from: number;
  readonly to: number;
  /** The identity if `isDecided` is set. Otherwise the sender's proposal, or 0. */
  readonly identity: number;
  readonly isDecided: boolean;
}

/** The wall clock of the sender and the time offset of the cluster, in milliseconds (raft/store/clock-exchange.ts). */
export interface ClockNote {
  readonly wallMs: number;
  readonly offsetMs: number;
}

/** One-way, between stores; may be lost. */
export type PeerNote =
  | { readonly kind: 'raft'; readonly envelope: RaftEnvelope }
  | { readonly kind: 'first-start'; readonly note: FirstStartNote }
  | { readonly kind: 'removal'; readonly note: RemovalNote }
  | { readonly kind: 'merge'; readonly note: MergeNote }
  | { readonly kind: 'rest'; readonly note: RestNote }
  | { readonly kind: 'identity'; readonly note: IdentityNote }
  | { readonly kind: 'clock'; readonly note: ClockNote }
  | { readonly kind: 'pull'; readonly note: PullNote }
  | { readonly kind: 'piece'; readonly note: PieceNote };
