/**
 * A sorted set, valid for one command. A counted tree holds the members in their order. While that is one page of
 * short members, the set is packed: it has no rows, and a member is found by a walk through the page. A larger set also
 * has member rows with the scores. It is never packed again. See docs/internals/formats/redis-zset.md.
 *
 *   packed body      flags u8 | root
 *   body with rows   flags u8 | size varint | bytes of member rows varint | next tree row varint | root
 *
 * Call `save` after changes. No score is NaN.
 */

import { compareArrays, equalBytes } from '../../../base/bytes/bytes.js';
import { putVarint, varintLength } from '../../../base/bytes/codec.js';
import { pooledPart } from '../../../base/bytes/pooled-bytes.js';
import { MIB } from '../../../base/limits.js';
import type { Collection } from '../../keyspace/collection.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { bodyStart, encodeHead } from '../../rows/head.js';
import { requireIntact } from '../../rows/intact.js';
import { cellCount, cellStart, type Page } from '../../rows/page.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';
import type { CollectionKind } from '../collection-kind.js';
import { MemberRows, ROWS_PER_MEMBER } from '../table/member-rows.js';
import { slotRange } from '../table/members.js';
import { varintAt, varintEnd } from '../table/varint-at.js';
import { type TreeEntry, TreeRows } from '../tree/tree-rows.js';
import { Tree } from '../tree/tree.js';
import {
  decodeScore,
  encodeScore,
  keyAboveScore,
  SCORE_BYTES,
  type ScoredMember,
  scoredMemberOf,
  scoreKey,
  scoreValue,
} from './score-key.js';

// Flags; on disk, frozen.
const HAS_ROWS = 1;
const COMPACT = 2;

/** The defaults of Redis for zset-max-listpack-entries and zset-max-listpack-value. */
export const COMPACT_MEMBERS_MAX = 128;
export const COMPACT_BYTES_MAX = 64;

const NEW_HEAD = Buffer.from(encodeHead('zset', undefined, Uint8Array.of(COMPACT), 1));
/**
 * A delete of at least this many ranks, and of half the set or more, copies the other members and drops all rows at
 * once.
 */
const REBUILD_REMOVED_MIN = 1024;
/** The size limit for the members that a rebuild copies. Each is stored three times. */
const REBUILD_BYTES_MAX = 3 * MIB;

export class SortedSet {
  /** Redis would hold it as a listpack. Such a set is scanned in one step, and stores -0 as 0. */
  isCompact: boolean;
  readonly #collection: Collection;
  #pages: TreeRows;
  #appliedTree: Tree;
  /**
   * Changes that are not yet applied to the tree; an undefined value is a delete. They are deferred because each one
   * allocates short-lived pages from a buffer pool. Member rows allocated between those pages would pin all of that
   * memory until the commit.
   */
  #waiting: { key: Uint8Array; value: Uint8Array | undefined }[] = [];
  /** The member rows. Undefined if the set is packed. */
  #members: MemberRows | undefined;

  constructor(collection: Collection) {
    const head = collection.head ?? NEW_HEAD;
    let rootAt = bodyStart(head);
    const flags = head[rootAt++] as number;
    this.isCompact = (flags & COMPACT) !== 0;
    this.#collection = collection;
    this.#pages = new TreeRows(collection);
    if (flags & HAS_ROWS) {
      const bytesAt = varintEnd(head, rootAt);
      const nextAt = varintEnd(head, bytesAt);
      this.#members = new MemberRows(collection, varintAt(head, rootAt), varintAt(head, bytesAt));
      this.#pages.next = varintAt(head, nextAt);
      rootAt = varintEnd(head, nextAt);
    }
    requireIntact(rootAt <= head.length);
    const root = collection.isNew ? undefined : pooledPart(head, rootAt, head.length - rootAt);
    this.#appliedTree = new Tree(this.#pages, root);
  }

  /** A key that does not exist gives an empty set. @throws WRONG_TYPE */
  static open(keyspace: Keyspace, key: Uint8Array): SortedSet {
    return new SortedSet(keyspace.openOrCreate(key, 'zset'));
  }

  get size(): number {
    return this.#members?.size ?? this.#tree().size;
  }

  /** The approximate number of stored bytes. The member rows hold each member twice, and the tree holds it once. */
  get bytes(): number {
    return this.#tree().root.length + Math.ceil(1.5 * (this.#members?.bytes ?? 0));
  }

  /** See Collection.isRemote. */
  get isRemote(): boolean {
    return this.#collection.isRemote;
  }

  /** True if the members have slots, which an incremental scan needs. */
  get hasSlots(): boolean {
    return this.#members !== undefined;
  }

  score(member: Uint8Array): number | undefined {
    if (this.#members === undefined) return scoreInPage(this.#tree().root, member);
    const value = this.#members.get(member);
    return value === undefined ? undefined : decodeScore(value);
  }

  rank(member: Uint8Array): number | undefined {
    const score = this.score(member);
    return score === undefined ? undefined : this.#tree().rank(scoreKey(score, member));
  }

  /** The number of members with a lower score, or an equal one too. */
  countBelowScore(score: number, orEqual: boolean): number {
    if (this.size === 0 || (score === -Infinity && !orEqual)) return 0;
    if (score === Infinity && orEqual) return this.size;
    return this.#tree().rank(orEqual ? keyAboveScore(score) : scoreKey(score));
  }

  /** The number of members below these bytes, or equal too. As in Redis, the members must ascend with their ranks. */
  countBelowMember(member: Uint8Array, orEqual: boolean): number {
    if (this.size === 0) return 0;
    const score = decodeScore(this.#tree().keyPrefixAt(0, SCORE_BYTES));
    if (this.countBelowScore(score, true) === this.size) {
      const key = scoreKey(score, member);
      return orEqual ? this.#tree().rankAfter(key) : this.#tree().rank(key);
    }
    // The scores differ, so the bound cannot be expressed as a tree key. Use a binary search by rank.
    let low = 0;
    for (let high = this.size; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const key = this.#tree().keyPrefixAt(middle, SCORE_BYTES + member.length + 1);
      const order = compareArrays(key.subarray(SCORE_BYTES), member);
      if (order < 0 || (order === 0 && orEqual)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The ranks [from, to), ascending. A long range is read as it is used: the set must not change meanwhile. */
  entries(from = 0, to = this.size): Iterable<ScoredMember> {
    const isAtOnce = to - from <= COMPACT_MEMBERS_MAX || this.#collection.isRemote;
    return isAtOnce ? this.slice(from, to) : scoredMembers(this.#tree().entries(from, to));
  }

  slice(from: number, to: number): ScoredMember[] {
    return this.#tree().slice(from, to).map(scoredMemberOf);
  }

  atRanks(ranks: readonly number[]): ScoredMember[] {
    this.#tree().prefetchRanks(ranks);
    return ranks.flatMap((rank) => this.slice(rank, rank + 1));
  }

  /** The members in the slots [start, end) that are wanted. A new score does not change a slot. Requires `hasSlots`. */
  inSlots(start: number, end: number, isWanted: (member: Uint8Array) => boolean): ScoredMember[] {
    const rows = this.#members as MemberRows;
    rows.prefetchSlots(() => slotRange(start, end));
    const members = Array.from(slotRange(start, end), (slot) => rows.nameAt(slot)).filter(isWanted);
    rows.prefetch(() => members);
    return members.map((member) => ({ member, score: decodeScore(rows.require(member)) }));
  }

  /** Call this before `score` of many members. See Collection.prefetch. */
  prefetchScores(members: () => Iterable<Uint8Array>): void {
    this.#members?.prefetch(members);
  }

  /** Call this before `set` of many members. */
  prefetchUpdates(updates: readonly ScoredMember[]): void {
    this.#tree().prefetchKeys(() => this.#keysOf(updates.map(({ member }) => member)), true);
    this.#tree().prefetchKeys(() => updates.map(({ member, score }) => scoreKey(score, member)));
  }

  /** Redis gives up the listpack as soon as one command names more members than a listpack holds. */
  expectMembers(count: number): void {
    this.isCompact &&= count <= COMPACT_MEMBERS_MAX;
  }

  /** Sets the score of a member. Returns true if the member is new. */
  set(member: Uint8Array, score: number): boolean {
    const before = this.score(member);
    if (before !== score) this.change(member, before, score);
    return before === undefined;
  }

  /** Like `set`, for a caller that has already read the score. `before` is undefined for a new member. */
  change(member: Uint8Array, before: number | undefined, score: number): void {
    if (before !== undefined) this.#waiting.push({ key: scoreKey(before, member), value: undefined });
    else this.isCompact &&= this.size < COMPACT_MEMBERS_MAX && member.length <= COMPACT_BYTES_MAX;
    const stored = this.isCompact && score === 0 ? 0 : score;
    this.#waiting.push({ key: scoreKey(stored, member), value: scoreValue(stored) });
    if (this.#members !== undefined) this.#members.set(member, encodeScore(stored));
    else this.#maybeUnpack();
  }

  /** Fills an empty set with `count` different members, given in its order. */
  fill(entries: Iterable<ScoredMember>, count: number): void {
    if (count > COMPACT_MEMBERS_MAX) {
      this.isCompact = false;
      this.#members = new MemberRows(this.#collection);
      this.#tree().build(addedTo(this.#members, entries));
      return;
    }
    const few = [...entries];
    this.isCompact &&= few.every(({ member }) => member.length <= COMPACT_BYTES_MAX);
    for (const { member, score } of few) this.change(member, undefined, score);
  }

  /** Deletes members, and returns how many of them existed. */
  delete(members: readonly Uint8Array[]): number {
    const before = this.size;
    const keys = this.#keysOf(members);
    if (keys.length === 0) return 0;
    this.#tree().prefetchKeys(() => keys, true);
    this.#deleteRows(members);
    if (keys.length > 1) this.#pages.hold();
    for (const key of keys) this.#tree().delete(key);
    return before - this.size;
  }

  /** Checks the write limit before `count` members are read for `deleteRanks`. @throws as Collection.expectWrites */
  expectRemoval(count: number): void {
    this.#collection.expectWrites(ROWS_PER_MEMBER * Math.min(count, this.size - count));
  }

  /** Deletes the ranks [from, to) of the set. `entries`: what they hold, if the caller has read it. */
  deleteRanks(from: number, to: number, entries?: Iterable<ScoredMember>): void {
    if (to - from === this.size) {
      this.#clear();
      return;
    }
    if (to - from >= REBUILD_REMOVED_MIN) {
      this.expectRemoval(to - from);
      if (2 * (to - from) >= this.size && this.#maybeRebuildWithout(from, to)) return;
      this.#collection.expectWrites(ROWS_PER_MEMBER * (to - from));
    }
    if (this.#members !== undefined) {
      const members: Uint8Array[] = [];
      for (const { member } of entries ?? this.entries(from, to)) members.push(member);
      this.#deleteRows(members);
    }
    this.#tree().deleteRanks(from, to);
  }

  /** Writes the key, or deletes it when the set is empty. */
  save(): void {
    if (this.size === 0) {
      this.#collection.remove();
      return;
    }
    this.#applyWaiting();
    this.#pages.flush();
    const members = this.#members;
    const fields = members === undefined ? [] : [members.size, members.bytes, this.#pages.next];
    const { root } = this.#tree();
    let length = 1 + root.length;
    for (const field of fields) length += varintLength(field);
    const head = this.#collection.allocateHead(length);
    let at = head.length - length;
    head[at++] = (this.isCompact ? COMPACT : 0) | (members === undefined ? 0 : HAS_ROWS);
    for (const field of fields) at = putVarint(head, at, field);
    head.set(root, at);
    this.#collection.saveHead(head);
  }

  #tree(): Tree {
    this.#applyWaiting();
    return this.#appliedTree;
  }

  #applyWaiting(): void {
    if (this.#waiting.length === 0) return;
    if (this.#waiting.length > 1 && this.#members !== undefined) this.#pages.hold();
    for (const { key, value } of this.#waiting) {
      if (value === undefined) this.#appliedTree.delete(key);
      else this.#appliedTree.put(key, value);
    }
    this.#waiting = [];
  }

  #clear(): void {
    this.#collection.dropRows();
    this.#members = undefined;
    this.#waiting = [];
    this.#pages = new TreeRows(this.#collection);
    this.#appliedTree = new Tree(this.#pages);
  }

  /**
   * Rebuilds a set with member rows without the ranks [from, to). Returns false, and changes nothing, if too much would
   * be copied.
   */
  #maybeRebuildWithout(from: number, to: number): boolean {
    const kept: ScoredMember[] = [];
    let bytes = 0;
    for (const side of [this.#tree().entries(0, from), this.#tree().entries(to)]) {
      for (const entry of scoredMembers(side)) {
        bytes += entry.member.length;
        if (bytes > REBUILD_BYTES_MAX) return false;
        kept.push(entry);
      }
    }
    const before = this.#members as MemberRows;
    before.prefetch(() => kept.map(({ member }) => member));
    // No member may move to a higher slot: a scan that is under way would miss it.
    const bySlot = kept.map((entry) => ({ entry, slot: before.slotOf(entry.member) })).sort((a, b) => a.slot - b.slot);
    this.#clear();
    this.#members = new MemberRows(this.#collection);
    for (const { entry } of bySlot) this.#members.add(entry.member, encodeScore(entry.score));
    this.#tree().build(kept.map(treeEntryOf));
    return true;
  }

  /** Returns the tree keys of the given members, skipping those that do not exist. */
  #keysOf(members: readonly Uint8Array[]): Uint8Array[] {
    this.prefetchScores(() => members);
    const keys: Uint8Array[] = [];
    for (const member of members) {
      const score = this.score(member);
      if (score !== undefined) keys.push(scoreKey(score, member));
    }
    return keys;
  }

  #deleteRows(members: readonly Uint8Array[]): void {
    const rows = this.#members;
    if (rows === undefined) return;
    rows.prefetchDeletes(members);
    for (const member of members) rows.delete(member);
  }

  #maybeUnpack(): void {
    this.#applyWaiting();
    if (this.#pages.next === 0) return;
    const rows = new MemberRows(this.#collection);
    for (const { member, score } of this.entries()) rows.add(member, encodeScore(score));
    this.#members = rows;
  }
}

/** Requires a leaf without long keys. */
function scoreInPage(leaf: Page, member: Uint8Array): number | undefined {
  const keyLength = SCORE_BYTES + member.length;
  for (let i = 0, count = cellCount(leaf); i < count; i++) {
    const keyAt = cellStart(leaf, i) + 1;
    if (leaf[keyAt - 1] !== keyLength) continue;
    // Members often begin alike, so the last byte is compared first.
    if (member.length > 0 && leaf[keyAt + keyLength - 1] !== member[member.length - 1]) continue;
    if (equalBytes(leaf, keyAt + SCORE_BYTES, member, 0, member.length)) {
      return cellStart(leaf, i + 1) > keyAt + keyLength ? -0 : decodeScore(leaf, keyAt);
    }
  }
  return undefined;
}

function* scoredMembers(entries: Iterable<TreeEntry>): Generator<ScoredMember> {
  for (const entry of entries) yield scoredMemberOf(entry);
}

/** Adds each member to the rows, and gives its entry for the tree. */
function* addedTo(rows: MemberRows, entries: Iterable<ScoredMember>): Generator<TreeEntry> {
  for (const entry of entries) {
    rows.add(entry.member, encodeScore(entry.score));
    yield treeEntryOf(entry);
  }
}

function treeEntryOf({ member, score }: ScoredMember): TreeEntry {
  return { key: scoreKey(score, member), value: scoreValue(score) };
}

/** The order of a sorted set. */
export function compareScored(a: ScoredMember, b: ScoredMember): number {
  spend(ELEMENT_STEPS);
  if (a.score === b.score) return compareArrays(a.member, b.member);
  return a.score < b.score ? -1 : 1;
}

export const SORTED_SET_KIND: CollectionKind = {
  encoding: (collection) => (new SortedSet(collection).isCompact ? 'listpack' : 'skiplist'),
  bytes: (collection) => new SortedSet(collection).bytes,
  copy(from, to) {
    const source = new SortedSet(from);
    to.expectWrites(ROWS_PER_MEMBER * source.size);
    const target = new SortedSet(to);
    target.isCompact = source.isCompact;
    target.fill(source.entries(), source.size);
    target.save();
  },
};
