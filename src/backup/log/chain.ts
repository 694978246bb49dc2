/**
 * Reads one chain of the change log, without a lock and while its follower goes on.
 *
 * The chunks of a chain form a tree, because a follower that was killed or has lost its lock may leave a short branch
 * behind. Every path from a chunk back to the first one is a true history of the source. Readers therefore choose a
 * last chunk, and walk backwards.
 *
 * Opening a chain and searching it list only a few folders, however long the chain is.
 */

import { TextDecoder } from 'node:util';
import { CorruptionError, FormatError, type NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { type ChainOrigin, decodeChainOrigin, encodeChainOrigin } from '../history/origin.js';
import { exists } from '../target/read-object.js';
import { locationOf } from '../target/target.js';
import type { LoggedTransaction, SourceIdentity, Stretch } from './change-source.js';
import {
  type Chunk,
  type ChunkEnd,
  type ChunkInfo,
  type ClosedChunk,
  corruptLog,
  decodeChunk,
  isClosed,
  parseChunkName,
  transactionsOf,
  versionedJson,
  versionedLine,
} from './chunk.js';
import {
  BASE_NAME,
  CHAIN_NAME,
  chainFolder,
  chainName,
  chunkFolder,
  counterOf,
  endName,
  FLOOR_NAME,
  folderOf,
  headName,
  LOG_FOLDER,
  NONCE_NAME,
  UNKNOWN_NAME,
  UNPROVEN_NAME,
} from './layout.js';

const CACHED_FOLDERS = 64;

/** Returns the ids of a target's chains, oldest first. */
export async function chainIds(store: ObjectStore, signal?: AbortSignal): Promise<string[]> {
  const objects = await store.listDirect(LOG_FOLDER, signal);
  const ids = objects.flatMap(({ name }) => CHAIN_NAME.exec(name)?.[1] ?? []);
  return ids.sort((a, b) => counterOf(a) - counterOf(b) || (a < b ? -1 : 1));
}

export interface DecodedChunk extends Pick<Chunk, 'header'> {
  readonly transactions: readonly LoggedTransaction[];
}

/** The content of a chain's object. */
export interface ChainRecord {
  readonly source: SourceIdentity;
  /** Undefined if a release up to 0.8.0 has begun the chain. */
  readonly origin: ChainOrigin | undefined;
}

export function encodeChain({ kind, id, name, encrypted }: SourceIdentity, origin?: ChainOrigin): Uint8Array {
  return versionedLine({ kind, id, name, origin: origin && encodeChainOrigin(origin), encrypted });
}

/**
 * Returns undefined if the chain has just been pruned. @throws (rejects) CorruptionError, FormatError; the errors of
 * the store
 */
export async function readChainRecord(
  store: ObjectStore,
  id: string,
  signal: AbortSignal | undefined,
): Promise<ChainRecord | undefined> {
  const bytes = await store.get(chainName(id), signal);
  return bytes && recordOf(bytes, locationOf(store, chainName(id)));
}

/** True for the errors that say that an object's content cannot be used. */
export function isUnreadable(error: unknown): error is NokvError {
  return error instanceof CorruptionError || error instanceof FormatError;
}

/** Opens all chains, oldest first. `problems` names those that cannot be read. */
export async function openChains(
  store: ObjectStore,
  signal?: AbortSignal,
): Promise<{ readonly chains: Chain[]; readonly problems: NokvError[] }> {
  const chains: Chain[] = [];
  const problems: NokvError[] = [];
  for (const id of await chainIds(store, signal)) {
    try {
      const chain = await Chain.open(store, id, signal);
      if (chain !== undefined) chains.push(chain);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      problems.push(error);
    }
  }
  return { chains, problems };
}

export class Chain {
  readonly id: string;
  readonly source: SourceIdentity;
  readonly origin: ChainOrigin | undefined;
  /** The chunks below this number have been pruned. */
  floor = 0;
  readonly unknown: Stretch[] = [];
  /** The sequence numbers of the full backups that may belong to another history of the source. */
  readonly unproven = new Set<number>();
  /** Undefined unless the chain has ended. */
  endReason: string | undefined;
  /** The closed chunk that reaches furthest. Undefined if there is none. */
  tip: ClosedChunk | undefined;
  /** The id of a full backup that was a base of the chain. Undefined while the chain waits for its first one. */
  baseId: number | undefined;
  /** Set if the head is corrupt or missing. Nothing then proves that the tip is the last chunk that was written. */
  headProblem: NokvError | undefined;
  /** Set if the end mark of an encrypted target is corrupt. */
  endProblem: NokvError | undefined;
  readonly #store: ObjectStore;
  readonly #signal: AbortSignal | undefined;
  /**
   * Listings include the head as an ordinary chunk. Its content is kept, because the follower may replace the object.
   */
  #head: Chunk | undefined;
  readonly #folders = new Map<number, readonly ChunkInfo[]>();
  /** The names of the chunks that listings omit. */
  readonly #excluded = new Set<string>();
  /** The chunks that the marks of each nonce name. */
  readonly #nonces = new Map<string, Pick<ChunkInfo, 'number' | 'sum'>[]>();

  private constructor(
    store: ObjectStore,
    id: string,
    { source, origin }: ChainRecord,
    signal: AbortSignal | undefined,
  ) {
    this.id = id;
    this.source = source;
    this.origin = origin;
    this.#store = store;
    this.#signal = signal;
  }

  /**
   * Returns undefined if the chain has just been pruned. `signal` applies to all later calls, too.
   * @throws (rejects) CorruptionError, FormatError; the errors of the store
   */
  static async open(store: ObjectStore, id: string, signal?: AbortSignal): Promise<Chain | undefined> {
    const record = await readChainRecord(store, id, signal);
    if (record === undefined) return undefined;
    const chain = new Chain(store, id, record, signal);
    await chain.#readHead();
    await chain.#readMarks();
    await chain.#findTip();
    // A stretch is marked before its chunks are written, so this second reading has the marks of all chunks up to the
    // tip.
    await chain.#readMarks();
    await chain.#checkHeadExists();
    return chain;
  }

  async #readHead(): Promise<void> {
    const file = locationOf(this.#store, headName(this.id));
    try {
      const bytes = await this.#store.get(headName(this.id), this.#signal);
      if (bytes === undefined) return;
      const head = decodeChunk(bytes, file);
      if (head.header.chain !== this.id) throw corruptLog('it belongs to another log', file);
      this.#head = head;
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.headProblem = error;
    }
  }

  /** A follower stores the head before chunk 1, which may have happened since `#readHead`. */
  async #checkHeadExists(): Promise<void> {
    if (this.#head !== undefined || (this.tip?.number ?? 0) === 0) return;
    if (await exists(this.#store, headName(this.id), this.#signal)) return;
    const what = 'the head of the log is missing, and its last chunks may be missing too';
    this.headProblem = corruptLog(what, this.locationOf(headName(this.id)));
  }

  async #readMarks(): Promise<void> {
    this.unknown.length = 0;
    this.#nonces.clear();
    for (const { name } of await this.#store.listDirect(chainFolder(this.id), this.#signal)) {
      this.floor = Math.max(this.floor, Number(FLOOR_NAME.exec(name)?.[1] ?? 0));
      const [, after, before] = UNKNOWN_NAME.exec(name) ?? [];
      if (after !== undefined) this.unknown.push({ afterMs: Number(after), beforeMs: Number(before) });
      const unproven = UNPROVEN_NAME.exec(name)?.[1];
      if (unproven !== undefined) this.unproven.add(Number(unproven));
      const [, nonce, number, sum = ''] = NONCE_NAME.exec(name) ?? [];
      if (nonce !== undefined) {
        const chunk = { number: Number(number), sum: Number.parseInt(sum, 16) };
        this.#nonces.set(nonce, [...(this.#nonces.get(nonce) ?? []), chunk]);
      }
      const baseId = BASE_NAME.exec(name)?.[1];
      if (baseId !== undefined) this.baseId = Number(baseId);
      if (name === endName(this.id)) this.endReason ??= await this.#readEndReason();
    }
  }

  /**
   * The name of the mark proves the end. Its content is only a message, whose damage must not make the chain
   * unreadable.
   */
  async #readEndReason(): Promise<string> {
    try {
      return new TextDecoder().decode(await this.#store.get(endName(this.id), this.#signal));
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.endProblem = error;
      return 'its reason is unreadable';
    }
  }

  /** The head follows the newest closed chunk, so this usually lists two folders. */
  async #findTip(): Promise<void> {
    const first = folderOf(Math.max(this.floor, this.#head?.info.number ?? 0));
    for (let folder = first; ; folder++) {
      const chunks = await this.chunksIn(folder);
      if (chunks.length === 0) return;
      this.tip = furthest([...(this.tip === undefined ? [] : [this.tip]), ...chunks]);
    }
  }

  /** Returns the chunks of a folder in ascending order. */
  async chunksIn(folder: number): Promise<readonly ChunkInfo[]> {
    const cached = this.#folders.get(folder);
    if (cached !== undefined) return cached;
    const objects = await this.#store.listDirect(chunkFolder(this.id, folder), this.#signal);
    const listed = objects.flatMap((object) => parseChunkName(object) ?? []);
    const head = this.#head?.info;
    if (head !== undefined && !listed.some(({ name }) => name === head.name)) listed.push(head);
    const chunks = listed
      .filter(({ number }) => number >= this.floor && folderOf(number) === folder)
      .filter(({ name }) => !this.#excluded.has(name))
      .sort((a, b) => a.number - b.number);
    if (this.#folders.size >= CACHED_FOLDERS) this.#folders.clear();
    this.#folders.set(folder, chunks);
    return chunks;
  }

  /**
   * True if the log has recorded this nonce of a full backup. A mark does not count if its chunk was never stored, or
   * if the follower has continued with another chunk, because the source may have been rolled back in between.
   */
  async hasNonce(nonce: string): Promise<boolean> {
    const numbered = async (number: number): Promise<ChunkInfo[]> =>
      (await this.chunksIn(folderOf(number))).filter((one) => one.number === number);
    for (const { number, sum } of this.#nonces.get(nonce) ?? []) {
      if ((await numbered(number + 1)).some(({ previous }) => previous === sum)) return true;
      const rivals = await numbered(number);
      if (rivals.length === 1 && rivals[0]?.sum === sum) return true;
    }
    return false;
  }

  /** Treats a corrupt chunk as missing from now on. */
  exclude({ name, number }: ChunkInfo): void {
    this.#excluded.add(name);
    this.#folders.delete(folderOf(number));
  }

  /** Yields `last` and its predecessors. It ends at the floor, or before a missing chunk. */
  async *backFrom(last: ChunkInfo): AsyncGenerator<ChunkInfo, void, void> {
    let chunk = last;
    yield chunk;
    while (chunk.number > this.floor) {
      const child = chunk;
      const chunks = await this.chunksIn(folderOf(child.number - 1));
      for (let i = chunks.length - 1; i >= 0; i--) {
        const candidate = chunks[i] as ChunkInfo;
        if (candidate.number !== chunk.number - 1 || candidate.sum !== chunk.previous) continue;
        chunk = candidate;
        yield chunk;
      }
      if (chunk === child) return;
    }
  }

  /** Returns the closed chunk that reaches furthest among those with the highest numbers below `number`. */
  async lastBelow(number: number): Promise<ClosedChunk | undefined> {
    for (let folder = folderOf(number); folder >= folderOf(this.floor); folder--) {
      const found = furthest((await this.chunksIn(folder)).filter((one) => one.number < number));
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /**
   * Binary search for the first closed chunk, from number `from` on, that satisfies a condition which then stays true.
   */
  async first(isReached: (end: ChunkEnd) => boolean, from = 0): Promise<ClosedChunk | undefined> {
    if (this.tip === undefined) return undefined;
    let found: ClosedChunk | undefined;
    let low = folderOf(Math.max(from, this.floor));
    let high = folderOf(this.tip.number);
    while (low <= high) {
      const middle = Math.floor((low + high) / 2);
      let folder = middle;
      let closed: ClosedChunk[] = [];
      for (; closed.length === 0 && folder <= high; folder++) {
        closed = (await this.chunksIn(folder)).filter(isClosed).filter((one) => one.number >= from);
      }
      const match = closed.find(({ end }) => isReached(end));
      if (match === undefined && closed.length > 0) low = folder;
      else high = middle - 1;
      found = match ?? found;
    }
    return found;
  }

  /**
   * Reads a chunk, and checks that it is the one that its name describes. @throws (rejects) CorruptionError,
   * FormatError
   */
  async read({ name }: ChunkInfo, signal = this.#signal): Promise<Chunk> {
    if (name === this.#head?.info.name) return this.#head;
    const file = this.locationOf(name);
    const bytes = await this.#store.get(name, signal);
    if (bytes === undefined) throw corruptLog('log chunk is missing', file);
    const chunk = decodeChunk(bytes, file);
    if (chunk.info.name === name) return chunk;
    const { chain, number } = chunk.header;
    const what = chain === this.id ? `chunk ${number}` : 'a chunk of another log';
    throw corruptLog(`it does not match its name, but holds ${what}`, file);
  }

  /**
   * Reads a chunk that the caller can do without. Returns undefined if it is missing or corrupt, which `verify`
   * reports.
   */
  async readIfIntact(info: ChunkInfo): Promise<DecodedChunk | undefined> {
    try {
      const chunk = await this.read(info);
      return {
        header: chunk.header,
        transactions: transactionsOf(chunk, this.locationOf(info.name)),
      };
    } catch (error) {
      if (isUnreadable(error)) return undefined;
      throw error;
    }
  }

  /** True if the chunk is stored only as the head. */
  isHead({ name }: ChunkInfo): boolean {
    return name === this.#head?.info.name;
  }

  /** Returns the error for the missing predecessor of a chunk. */
  missingBefore({ number }: ChunkInfo): CorruptionError {
    const folder = this.locationOf(chunkFolder(this.id, folderOf(number - 1)));
    return corruptLog(`log chunk ${number - 1} is missing`, folder);
  }

  locationOf(name: string): string {
    return locationOf(this.#store, name);
  }
}

function furthest(chunks: readonly ChunkInfo[]): ClosedChunk | undefined {
  const ascending = (a: ClosedChunk, b: ClosedChunk): number =>
    a.end.checkpointMs - b.end.checkpointMs || a.end.sequence - b.end.sequence || a.number - b.number;
  return chunks.filter(isClosed).sort(ascending).at(-1);
}

function recordOf(bytes: Uint8Array, file: string): ChainRecord {
  const { kind, id, name, origin, encrypted } = versionedJson(bytes, file) as Readonly<Record<string, unknown>>;
  const isKind = kind === 'database' || kind === 'cluster';
  if (isKind && typeof id === 'string' && typeof name === 'string') {
    return {
      source: { kind, id, name, ...(encrypted === true ? { encrypted } : {}) },
      origin: decodeChainOrigin(origin),
    };
  }
  throw corruptLog('the log does not name its source', file);
}
