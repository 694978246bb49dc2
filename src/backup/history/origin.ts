/**
 * The origin of a history. A restored or copied database has the identity of its original, and a repaired one has a new
 * identity, so identities do not show how the chains of a target are related. A workdir therefore notes which logged
 * changes it has, in `changes/origin.json`. From that note, a follower computes the origin of each chain that it begins
 * (chain-origin.ts).
 *
 * An origin never decides which changes a restore applies. It selects a source for "latest", tells which changes a
 * state lacks, and lets a restored database continue its chain. A missing or malformed origin therefore counts as
 * unknown. Releases up to 0.8.0 ignore both records.
 */

import type { Fs } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { isJsonObject, type JsonObject, jsonLine, readObjectFile } from '../../base/files/json-file.js';
import { replaceTextSteps } from '../../base/files/replace-file.js';
import { runOffThread, type SyncSteps } from '../../base/files/sync-steps.js';
import { CHANGES_DIRECTORY, ORIGIN_NAME } from '../../engine/files/file-names.js';
import { type Choice, decodeChoice } from './choice-record.js';
import { decodeForkPoint, encodeForkPoint, type FollowerFork, type ForkPoint, isOfRestore } from './fork-point.js';

/** A history forgets its oldest ancestors beyond this number. */
const ANCESTORS_MAX = 100;
/** A note forgets its oldest fork points from other targets beyond this number. */
const EARLIER_MAX = 16;
/** A note forgets its oldest targets beyond this number. */
const TARGETS_MAX = 16;

/** A point of a chain. `position` is a token of the database that has written it. */
export interface ChainPoint {
  readonly chain: string;
  readonly sequence: number;
  readonly position: string;
}

/**
 * States that a restored database had, at its own `sequence` and `position`, the state from which the chain goes on at
 * `from`.
 */
export interface Continuation {
  readonly from: ChainPoint;
  readonly sequence: number;
  readonly position: string;
}

/** The full backup whose files a restore has read and verified. */
export interface VerifiedBackup {
  /**
   * The location of the target. A mirror of a target has the same objects, but the restore says nothing about their
   * state.
   */
  readonly target: string;
  readonly id: number;
}

/** The content of a workdir's note. */
export interface Origin {
  /** The ids of the other sources from which a repair or a restore has made this one, oldest first. */
  readonly ancestors: readonly string[];
  readonly forkPoint?: ForkPoint | undefined;
  /** The earlier fork points that no chain of the present target has replaced, newest first. */
  readonly earlier?: readonly ForkPoint[] | undefined;
  /** Set if the database was restored to the end of a chain (continuation.ts). */
  readonly continuation?: Continuation | undefined;
  /** Set if the database was restored. */
  readonly verified?: VerifiedBackup | undefined;
  /**
   * The locations of the targets that have accepted a write of this workdir's follower, newest first. The followers of
   * releases up to 0.10.0 leave it undefined.
   */
  readonly targets?: readonly string[] | undefined;
  /** Set if the restore has left out other states of the target on purpose (choice.ts). */
  readonly choice?: Choice | undefined;
}

/** What a chain records about the history before it. The fields stay valid when a prune removes earlier chains. */
export interface ChainOrigin extends Pick<Origin, 'ancestors' | 'forkPoint'> {
  /** The lowest counter that a chain of this source or of an ancestor has had in the target. */
  readonly firstCounter: number;
  /** The sequence number at which the chain began. */
  readonly sequence: number | undefined;
  /**
   * The ids of the earlier chains of this source that have changes which this history lacks. Undefined if one could not
   * be read.
   */
  readonly lacks: readonly string[] | undefined;
}

/**
 * Returns the fork point in a note that names one of these chains. Otherwise it returns that of a restore, or else the
 * newest one.
 */
export function forkPointIn(note: Origin | undefined, ids: ReadonlySet<string>): ForkPoint | undefined {
  const all = [note?.forkPoint, ...(note?.earlier ?? [])];
  return all.find((one) => ids.has(one?.chain ?? '')) ?? all.find(isOfRestore) ?? all[0];
}

export function joinAncestors(...lists: readonly (readonly string[] | undefined)[]): string[] {
  return [...new Set(lists.flatMap((list) => list ?? []))].slice(-ANCESTORS_MAX);
}

const textOf = (json: unknown): string | undefined => (typeof json === 'string' ? json : undefined);
const numberOf = (json: unknown): number | undefined => (typeof json === 'number' ? json : undefined);
const textsOf = (json: unknown): string[] => (Array.isArray(json) ? json.flatMap((item) => textOf(item) ?? []) : []);

/** Returns the field `origin` of a chain's object. */
export function encodeChainOrigin(origin: ChainOrigin): object {
  const { lacks, forkPoint, sequence, ancestors, firstCounter } = origin;
  return { lacks, departure: encodeForkPoint(forkPoint), sequence, ancestors, firstCounter };
}

/** Decodes the field `origin` of a chain's object. */
export function decodeChainOrigin(json: unknown): ChainOrigin | undefined {
  if (!isJsonObject(json) || typeof json['firstCounter'] !== 'number') return undefined;
  const { ancestors, departure, firstCounter, sequence, lacks } = json;
  return {
    ancestors: textsOf(ancestors),
    forkPoint: decodeForkPoint(departure),
    firstCounter,
    sequence: numberOf(sequence),
    lacks: Array.isArray(lacks) ? textsOf(lacks) : undefined,
  };
}

function decodeContinuation(json: unknown): Continuation | undefined {
  if (!isJsonObject(json) || !isJsonObject(json['from'])) return undefined;
  const [own, from] = [json, json['from']].map(({ sequence, position }) =>
    typeof sequence === 'number' && typeof position === 'string' ? { sequence, position } : undefined,
  );
  const chain = textOf(json['from']['chain']);
  return own && from && chain !== undefined ? { from: { chain, ...from }, ...own } : undefined;
}

function decodeVerified(json: unknown): VerifiedBackup | undefined {
  const { target, id }: JsonObject = isJsonObject(json) ? json : {};
  return typeof target === 'string' && typeof id === 'number' ? { target, id } : undefined;
}

function readNote(fs: Fs, directory: string): JsonObject | undefined {
  try {
    return readObjectFile(fs, fs.join(directory, ORIGIN_NAME));
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
    return undefined;
  }
}

/**
 * A run keeps the point at which it first opened a chain, so a follower that retries does not rewrite the note each
 * time.
 */
function isAlreadyNoted(noted: ForkPoint | undefined, next: FollowerFork): boolean {
  if (noted?.chain !== next.chain) return false;
  if (next.kind === 'stopped') return noted.kind === 'stopped' && noted.sequence === next.sequence;
  return noted.kind === 'following' && noted.opened?.run === next.opened?.run;
}

/** True if a follower has written the note without naming its target, as those of releases up to 0.10.0 do. */
function hasUnnamedTarget(note: Origin | undefined): boolean {
  return note?.forkPoint !== undefined && !isOfRestore(note.forkPoint) && note.targets === undefined;
}

/** Returns the identity of the database that has written the note of a workdir. */
export function notedDatabase(fs: Fs, workdir: string): string | undefined {
  const database = readNote(fs, fs.join(workdir, CHANGES_DIRECTORY))?.['database'];
  return typeof database === 'string' ? database : undefined;
}

/**
 * The note of one database. It names the identity of that database, so a note that an earlier database has left behind
 * is ignored.
 */
export class OriginNote {
  readonly #fs: Fs;
  readonly #directory: string;
  readonly #database: string;
  readonly #run: (steps: SyncSteps) => Promise<void>;

  /**
   * In an open database, `run` must keep the steps apart from those of the change history, which deletes drafts in the
   * same directory.
   */
  constructor(fs: Fs, workdir: string, database: string, run: (steps: SyncSteps) => Promise<void> = runOffThread) {
    this.#run = run;
    this.#fs = fs;
    this.#directory = fs.join(workdir, CHANGES_DIRECTORY);
    this.#database = database;
  }

  /** Returns undefined if the note is absent or unreadable. */
  read(): Origin | undefined {
    const fields = readNote(this.#fs, this.#directory);
    if (fields?.['database'] !== this.#database) return undefined;
    const { ancestors, departure, earlier } = fields;
    return {
      ancestors: textsOf(ancestors),
      forkPoint: decodeForkPoint(departure),
      earlier: Array.isArray(earlier) ? earlier.flatMap((one) => decodeForkPoint(one) ?? []) : [],
      continuation: decodeContinuation(fields['continuation']),
      verified: decodeVerified(fields['verified']),
      targets: 'targets' in fields ? textsOf(fields['targets']) : undefined,
      choice: decodeChoice(fields['choice']),
    };
  }

  /**
   * True if the workdir has followed the target at this location, or was restored from it. If the note does not name
   * the target that the workdir has followed, every location counts as that target until `advance` names one.
   */
  knowsTarget(location: string): boolean {
    const note = this.read();
    return hasUnnamedTarget(note) || note?.verified?.target === location || note?.targets?.includes(location) === true;
  }

  /**
   * Records that the target with these locations has accepted a write. If the note cannot be written, the target only
   * stays unknown.
   */
  addTarget(locations: readonly string[]): Promise<void> {
    return this.#run(this.#addTargetSteps(locations));
  }

  *#addTargetSteps(locations: readonly string[]): SyncSteps {
    const before = this.read();
    if (before === undefined) return;
    const targets = [...new Set([...locations, ...(before.targets ?? [])])].slice(0, TARGETS_MAX);
    try {
      yield* this.#writeSteps({ ...before, targets });
    } catch (error) {
      if (!(error instanceof IoError)) throw error;
    }
  }

  /** @throws (rejects) IoError */
  write(origin: Origin): Promise<void> {
    return this.#run(this.#createSteps(origin));
  }

  *#createSteps(origin: Origin): SyncSteps {
    this.#fs.makeDirectory(this.#directory);
    yield* this.#writeSteps(origin);
  }

  *#writeSteps({ ancestors, forkPoint, earlier, continuation, verified, targets, choice }: Origin): SyncSteps {
    const text = jsonLine({
      database: this.#database,
      ancestors,
      departure: encodeForkPoint(forkPoint),
      earlier: earlier?.map(encodeForkPoint),
      continuation,
      verified,
      targets,
      choice,
    });
    yield* replaceTextSteps(this.#fs, this.#directory, ORIGIN_NAME, text);
  }

  /**
   * Records that the database has the changes of a chain up to a fork point. `replaced` lists the chains of the same
   * target, whose fork points this one replaces. The log must go on when the database's own disk is full, so a failure
   * only removes the outdated note. This method creates no directory, because that would bring back a deleted workdir,
   * which a restore then refuses. `locations` name the target, for a note that has not named it so far.
   */
  advance(forkPoint: FollowerFork, replaced: readonly string[] = [], locations: readonly string[] = []): Promise<void> {
    return this.#run(this.#advanceSteps(forkPoint, replaced, locations));
  }

  *#advanceSteps(forkPoint: FollowerFork, replaced: readonly string[], locations: readonly string[]): SyncSteps {
    const before = this.read();
    if (isAlreadyNoted(before?.forkPoint, forkPoint)) return;
    const earlier = [before?.forkPoint ?? [], before?.earlier ?? []]
      .flat()
      .filter((one) => one.chain !== forkPoint.chain && !replaced.includes(one.chain ?? ''))
      .slice(0, EARLIER_MAX);
    const targets = hasUnnamedTarget(before) ? locations : (before?.targets ?? []);
    try {
      yield* this.#writeSteps({ ancestors: [], ...before, forkPoint, earlier, targets });
    } catch (error) {
      if (!(error instanceof IoError)) throw error;
      this.#remove();
    }
  }

  #remove(): void {
    try {
      this.#fs.remove(this.#fs.join(this.#directory, ORIGIN_NAME));
    } catch (error) {
      // An outdated note can cause a needless refusal, but it hides none.
      if (!(error instanceof IoError)) throw error;
    }
  }
}
