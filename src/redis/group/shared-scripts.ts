/**
 * Makes SCRIPT LOAD and SCRIPT FLUSH apply to all gateways of a cluster. SCRIPT LOAD stores the text in a shared row,
 * and a gateway fetches that row when a client names a script that it lacks. SCRIPT FLUSH deletes the rows, and then
 * changes a shared value, which makes the other gateways empty their caches.
 *
 *   scripts/SHA      the text of a script
 *   script-flush     the run id of the gateway that flushed last, and its count of flushes
 */

import { watchName } from '../backend.js';
import type { SharedRows } from './cluster-link.js';
import type { SharedState } from './shared-state.js';

/** The script cache of this gateway (scripting/scripts.ts). */
export interface LocalScripts {
  find(sha: Buffer): object | undefined;
  adopt(text: Buffer): void;
  flush(): void;
}

const SHA_DIGITS = 40;
const ROWS = 'scripts/';
const FLUSH = 'script-flush';
/** The rows expire, because some applications generate scripts without end and never flush them. */
const TTL_MS = 30 * 24 * 3_600_000;
const FETCH_SCRIPTS_MAX = 1000;

export class SharedScripts {
  readonly #rows: SharedRows;
  readonly #state: SharedState;
  readonly #scripts: LocalScripts;
  readonly #runId: string;
  #flushes = 0;
  /** The loads and fetches in progress, which the next flush waits for. */
  readonly #running = new Set<Promise<void>>();
  /** The texts of the scripts that clients have loaded here, and that the cluster has not stored yet, by SHA. */
  readonly #unstored = new Map<string, Uint8Array>();
  #isRetrying = false;
  /** The last flush, which later loads and fetches wait for. It never rejects. */
  #flushed: Promise<void> = Promise.resolve();

  constructor(rows: SharedRows, state: SharedState, scripts: LocalScripts, runId: string) {
    this.#rows = rows;
    this.#state = state;
    this.#scripts = scripts;
    this.#runId = runId;
    state.follow(FLUSH, (value) => {
      if (watchName(value) !== this.#mark) scripts.flush();
    });
  }

  get #mark(): string {
    return `${this.#runId} ${this.#flushes}`;
  }

  /**
   * Adds the named scripts to this gateway's cache, as far as they are stored. Returns undefined if none is missing.
   */
  fetch(shas: readonly Buffer[]): Promise<void> | undefined {
    const missing = shas
      .filter((sha) => sha.length === SHA_DIGITS && this.#scripts.find(sha) === undefined)
      .map((sha) => sha.toString('latin1').toLowerCase());
    if (missing.length === 0) return undefined;
    return this.#afterFlush(async () => {
      for (let i = 0; i < missing.length; i += FETCH_SCRIPTS_MAX) {
        const names = missing.slice(i, i + FETCH_SCRIPTS_MAX).map((sha) => ROWS + sha);
        for (const text of await this.#rows.get(names)) {
          if (text !== undefined) this.#scripts.adopt(Buffer.from(text));
        }
      }
    });
  }

  /** Stores a script. If that fails, `storeLater` takes over. */
  store(sha: string, text: Uint8Array): Promise<void> {
    return this.#put(sha, text).catch((error: unknown) => {
      this.storeLater(sha, text);
      throw error;
    });
  }

  /** Keeps a script for the next `retry`. */
  storeLater(sha: string, text: Uint8Array): void {
    this.#unstored.set(sha, new Uint8Array(text));
  }

  /**
   * Stores the scripts that were loaded during an outage and have not been flushed since. It stops at a failure, and
   * never rejects.
   */
  async retry(): Promise<void> {
    if (this.#isRetrying) return;
    this.#isRetrying = true;
    try {
      for (const [sha, text] of this.#unstored) {
        if (this.#scripts.find(Buffer.from(sha)) !== undefined) await this.#put(sha, text);
        this.#unstored.delete(sha);
      }
    } catch {
      // The next poll calls this method again.
    }
    this.#isRetrying = false;
  }

  #put(sha: string, text: Uint8Array): Promise<void> {
    return this.#afterFlush(() => this.#rows.put(ROWS + sha, text, TTL_MS));
  }

  flush(): Promise<void> {
    const flushed = Promise.allSettled([this.#flushed, ...this.#running]).then(async () => {
      await this.#rows.clear(ROWS);
      this.#flushes++;
      await this.#state.update(FLUSH, () => Buffer.from(this.#mark));
    });
    this.#flushed = flushed.catch(() => undefined);
    return flushed;
  }

  #afterFlush(work: () => Promise<void>): Promise<void> {
    const running = this.#flushed.then(work).finally(() => this.#running.delete(running));
    this.#running.add(running);
    return running;
  }
}
