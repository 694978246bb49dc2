/**
 * The scripts of a gateway. As in Redis they are a cache in memory: a client that is told NOSCRIPT sends the text
 * again.
 */

import type { Log } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import type { ScriptMetrics } from '../client.js';
import { type CommandSpec, isEval, isScript } from '../command.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { parseScript, type Script } from '../script.js';
import type { LibraryLoader } from './functions/function-subcommands.js';
import type { LibraryCode, LoadedLibrary } from './functions/library.js';
import { ScriptEngine, type ScriptTools } from './script-engine.js';
import type { ScriptServer } from './script-run.js';

export const SHA_DIGITS = 40;

export const CACHED_SCRIPTS_MAX = 10_000;
const CACHED_BYTES_MAX = 64 * MIB;

export class Scripts implements ScriptMetrics, LibraryLoader {
  readonly engine: ScriptEngine;
  readonly sha1: (bytes: Uint8Array) => string;
  readonly #tools: ScriptTools;
  /** Two caches, so that a flood of EVALs does not evict what SCRIPT LOAD has loaded. */
  readonly #loaded: ScriptCache;
  readonly #evaluated: ScriptCache;
  /**
   * The results of `once`, keyed by the argument array of the call. Undefined on a backend that runs each closure only
   * once.
   */
  readonly #outcomes: WeakMap<readonly Buffer[], unknown> | undefined;

  constructor(server: ScriptServer, log: Log, tools: ScriptTools) {
    this.engine = new ScriptEngine(server, log, tools);
    this.#tools = tools;
    this.sha1 = (bytes) => tools.sha1(bytes);
    const forget = (script: Script): void => this.engine.forget(script);
    this.#loaded = new ScriptCache(forget);
    this.#evaluated = new ScriptCache(forget);
    this.#outcomes = server.backend.updateAtOnce === undefined ? new WeakMap() : undefined;
  }

  get count(): number {
    return this.#loaded.size + this.#evaluated.size;
  }

  get sourceBytes(): number {
    return this.#loaded.bytes + this.#evaluated.bytes;
  }

  get luaBytes(): number {
    return this.engine.usedBytes('scripts');
  }

  get functionBytes(): number {
    return this.engine.usedBytes('functions');
  }

  /**
   * Loads the interpreter that a command needs, if any. Returns true if it was missing, so that the caller reads the
   * time again.
   */
  loadLuaFor(command: CommandSpec): boolean {
    return isScript(command) && this.engine.load(isEval(command) ? 'scripts' : 'functions');
  }

  /**
   * Runs `work` once per call. Changes to the cache are not rolled back with a closure, so a rerun gets the first
   * result again.
   */
  once<T>(args: readonly Buffer[], work: () => T): T {
    const outcomes = this.#outcomes;
    if (outcomes === undefined) return work();
    if (!outcomes.has(args)) outcomes.set(args, work());
    return outcomes.get(args) as T;
  }

  /** Finds a script by its SHA-1, in upper or lower case. */
  find(sha: Buffer): Script | undefined {
    return sha.length === SHA_DIGITS ? this.#use(sha.toString('latin1').toLowerCase()) : undefined;
  }

  findByText(text: Buffer): Script | undefined {
    return this.#use(this.#tools.sha1(text));
  }

  /** Adds a script that a gateway has sent to this leader. It is compiled when it first runs. */
  keep(script: Script): void {
    if (this.#use(script.sha) === undefined) this.#evaluated.add(script);
  }

  /** For EVAL. @throws RedisError when it does not compile */
  add(keyspace: Keyspace, text: Buffer): Script {
    const sha = this.#tools.sha1(text);
    const known = this.#use(sha);
    if (known !== undefined) return known;
    const script = parseScript(sha, text);
    this.engine.compile(keyspace, script);
    this.#evaluated.add(script);
    return script;
  }

  /** For SCRIPT LOAD. @throws as `add` */
  load(keyspace: Keyspace, text: Buffer): Script {
    const script = this.add(keyspace, text);
    this.#evaluated.remove(script);
    this.#loaded.add(script);
    return script;
  }

  /** Adds a script that another gateway has loaded. It is compiled when it first runs. */
  adopt(text: Buffer): void {
    const sha = this.#tools.sha1(text);
    if (this.#use(sha) === undefined) this.#loaded.add(parseScript(sha, text));
  }

  flush(): void {
    this.#loaded.clear();
    this.#evaluated.clear();
    this.engine.forgetAll();
  }

  loadLibraries(keyspace: Keyspace, args: readonly Buffer[], libraries: readonly LibraryCode[]): LoadedLibrary[] {
    return this.once(args, () => libraries.map((code) => this.engine.loadLibrary(keyspace, code)));
  }

  forgetLibrary(name: string | undefined): void {
    this.engine.forgetLibrary(name);
  }

  #use(sha: string): Script | undefined {
    return this.#evaluated.use(sha) ?? this.#loaded.use(sha);
  }
}

/** An LRU cache of scripts by their SHA-1. */
class ScriptCache {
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
