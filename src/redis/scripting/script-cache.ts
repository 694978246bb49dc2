/** An LRU cache of scripts by their SHA-1. */
import { MIB } from '../../base/limits.js';
import type { Script } from './script.js';

export const CACHED_SCRIPTS_MAX = 10_000;
const CACHED_BYTES_MAX = 64 * MIB;

export class ScriptCache {
  /** The total size of the script sources. */
  bytes = 0;
  /** In the order of their last use. */
  readonly #scripts = new Map<string, Script>();
  readonly #onEvicted: (script: Script) => void;
  #newest: Script | undefined;

  constructor(onEvicted: (script: Script) => void) {
    this.#onEvicted = onEvicted;
  }

  get size(): number {
    return this.#scripts.size;
  }

  use(sha: string): Script | undefined {
    const script = this.#scripts.get(sha);
    if (script !== undefined && script !== this.#newest) this.add(script);
    return script;
  }

  add(script: Script): void {
    this.remove(script);
    this.#scripts.set(script.sha, script);
    this.#newest = script;
    this.bytes += script.source.length;
    while (this.size > CACHED_SCRIPTS_MAX || this.bytes > CACHED_BYTES_MAX) {
      const oldest = this.#scripts.values().next().value as Script;
      this.remove(oldest);
      this.#onEvicted(oldest);
    }
  }

  remove({ sha, source }: Script): void {
    if (this.#scripts.delete(sha)) this.bytes -= source.length;
  }

  clear(): void {
    this.#scripts.clear();
    this.#newest = undefined;
    this.bytes = 0;
  }
}
