/**
 * The leader's end of remote runs. It has the gateway's command table and a Lua interpreter, but no clients,
 * subscribers or settings of its own. Whatever a program needs beyond its rows and its context makes it throw
 * ABANDONED.
 */

import type { Env } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import type { MemorySize } from '../../../base/memory-size.js';
import { Rights } from '../../acl/rights.js';
import { commandTable } from '../../all-commands.js';
import type { KeyspaceView } from '../../backend.js';
import type { Command } from '../../client.js';
import type { CommandTable, TableEntry } from '../../command-table.js';
import { isEval, isScript } from '../../command.js';
import { DATA_COMMANDS } from '../../commands/data-commands.js';
import { GatewayConfig } from '../../config/config.js';
import type { Guard } from '../../keyspace/guard.js';
import { Keyspace } from '../../keyspace/keyspace.js';
import { DEFAULT_SETTINGS } from '../../keyspace/settings.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import { ABANDONED } from '../../remote-run.js';
import {
  type AccessesValue,
  type ContextValue,
  mayRunAtLeader,
  type OutcomeValue,
  type ProgramValue,
  type StatisticsValue,
  TRACKS_ALL,
  TRACKS_NOTHING,
} from '../../remote/formats.js';
import { Discarded, runProgram } from '../../remote/programs.js';
import { RecordedEffects } from '../../remote/recorded-effects.js';
import type { Step } from '../../remote/run-queued.js';
import { DATABASES } from '../../rows/row-keys.js';
import type { Script } from '../../script.js';
import type { ScriptTools } from '../../scripting/script-engine.js';
import type { ScriptServer } from '../../scripting/script-run.js';
import { Scripts } from '../../scripting/scripts.js';
import { GatewayCounters } from '../../stats/counters.js';
import { RecordingView } from '../../tracking/recording-view.js';

/**
 * The memory from which the limits of scripts follow. A script that needs more runs in the gateway, not beside the
 * store.
 */
const SCRIPT_MEMORY = { heapBytes: 128 * MIB, totalBytes: 128 * MIB };

const GUARDS_MAX = 256;
/**
 * The time slices for loading the interpreter and compiling the scripts of a program. Lua compiles some texts in
 * quadratic time.
 */
const COMPILE_SLICES = 5;

/** Thrown before a program has run, if it names a script that this leader does not have. */
export const SCRIPT_MISSING = new Error('the leader lacks a script');

export interface ProgramRun {
  readonly outcome: OutcomeValue;
  /** True if the writes to the view must be dropped. */
  readonly isDiscarded: boolean;
}

/** What differs between a leader and a worker thread of a gateway. */
export interface RunnerSite {
  readonly memory: MemorySize;
  readonly usedMemoryShare: () => number;
  readonly mayRun: typeof mayRunAtLeader;
  /** See ScriptServer. */
  readonly spentMsMax?: number;
}

const AT_LEADER: RunnerSite = {
  memory: SCRIPT_MEMORY,
  usedMemoryShare: DEFAULT_SETTINGS.usedMemoryShare,
  mayRun: mayRunAtLeader,
};

type Counts = [calls: number, failed: number, rejected: number];

export class ProgramRunner implements ScriptServer {
  readonly backend = {};
  /** A gateway that has reached its size limit sends no scripts. */
  readonly sizeLimit = undefined;
  readonly clock: Env['clock'];
  readonly random: Env['random'];
  readonly config: GatewayConfig;
  readonly spentMsMax: number | undefined;
  readonly counters = new GatewayCounters();
  readonly table: CommandTable<Command>;
  /** The caller decides after each run whether its commands count. */
  readonly statistics: ScriptStatistics;
  readonly #scripts: Scripts;
  readonly #site: RunnerSite;
  /** The guards of recent programs, by their encoded rights. */
  readonly #guards = new Map<string, Guard>();
  #lastGuard: Guard | undefined;

  constructor({ clock, random, log }: Pick<Env, 'clock' | 'random' | 'log'>, tools: ScriptTools, site = AT_LEADER) {
    this.#site = site;
    this.config = new GatewayConfig({ memory: site.memory });
    this.spentMsMax = site.spentMsMax;
    this.clock = clock;
    this.random = random;
    this.#scripts = new Scripts(this, log, tools);
    this.table = commandTable(DATA_COMMANDS, this.#scripts);
    this.statistics = new ScriptStatistics(this.table, this.counters);
  }

  /** The gateway may be of a later release and know the command. */
  unsupported(): never {
    throw ABANDONED;
  }

  runInScript(): never {
    throw ABANDONED;
  }

  addScript(script: Script): void {
    this.#scripts.keep(script);
  }

  /** Loads the interpreter of EVAL. Returns true if it was missing. */
  loadLua(): boolean {
    return this.#scripts.engine.load('scripts');
  }

  /** Loads the interpreters that the commands of a program need. */
  loadLuaFor(program: Reply): void {
    const [, , , , commands] = program as ProgramValue;
    for (const [name] of commands) {
      const entry = this.table.find(name as Buffer);
      if (entry !== undefined) this.#scripts.loadLuaFor(entry.command);
    }
  }

  /**
   * Runs a program on a view. Its scripts stop after `sliceMs`.
   * @throws SCRIPT_MISSING; whatever the view throws; any other error if the program has to run in the gateway
   */
  run(program: Reply, context: Reply, view: KeyspaceView, sliceMs: number): ProgramRun {
    const [kind, db, protocol, tracking, commands, details, rights] = program as ProgramValue;
    const isKnown = Number.isInteger(db) && db >= 0 && db < DATABASES;
    if (!isKnown) throw ABANDONED;
    const steps = commands.map((args) => this.#stepOf(args));
    const recorded = tracking === TRACKS_NOTHING ? undefined : new RecordingView(view, tracking === TRACKS_ALL);
    const effects = new RecordedEffects(context as ContextValue, this.#site.mayRun);
    const [, streamNodeEntries] = context as ContextValue;
    const settings = {
      ...DEFAULT_SETTINGS,
      streamNodeEntries,
      usedMemoryShare: this.#site.usedMemoryShare,
      consumerAttempts: this.config.consumerAttempts,
    };
    const keyspace = new Keyspace(recorded ?? view, db, protocol, effects, settings);
    if (Buffer.isBuffer(rights)) keyspace.caller = this.#guardOf(rights);
    if (steps.some(({ entry }) => isScript(entry.command))) this.#compile(keyspace, steps, sliceMs);
    try {
      const value = runProgram(keyspace, kind, steps, details);
      const outcome: OutcomeValue =
        effects.list.length === 0 && recorded === undefined
          ? [value]
          : [value, false, keyspace.writes > 0, effects.list, accessesOf(recorded)];
      return { outcome, isDiscarded: false };
    } catch (error) {
      if (error instanceof Discarded) return { outcome: [error.value], isDiscarded: true };
      if (!(error instanceof RedisError)) throw error;
      return { outcome: [error, true, false, [], accessesOf(recorded)], isDiscarded: true };
    }
  }

  /**
   * A denial abandons the program, because only the gateway can log it. The script then runs there, with the same
   * rights.
   */
  #guardOf(rights: Buffer): Guard {
    if (this.#lastGuard?.rights.encoded.equals(rights) === true) return this.#lastGuard;
    const encoded = rights.toString();
    let guard = this.#guards.get(encoded);
    if (guard === undefined) {
      if (this.#guards.size >= GUARDS_MAX) this.#guards.clear();
      guard = {
        rights: Rights.decode(encoded),
        onScriptDenied: () => {
          throw ABANDONED;
        },
      };
      this.#guards.set(encoded, guard);
    }
    return (this.#lastGuard = guard);
  }

  #stepOf(args: readonly Buffer[]): Step {
    if (!args.every((arg) => Buffer.isBuffer(arg))) throw ABANDONED;
    const entry = this.table.find(args[0] as Buffer);
    if (entry === undefined || args.length < entry.argsMin || args.length > entry.argsMax) throw ABANDONED;
    const { command } = entry;
    if (command.kind !== 'session' && !this.#site.mayRun(command)) throw ABANDONED;
    return { entry, args };
  }

  /**
   * Compiles the scripts, and then starts their time slice. A script that exceeds its slice costs the interpreter, so
   * on a busy machine the next one would never get past loading it if that counted too.
   */
  #compile(keyspace: Keyspace, steps: readonly Step[], sliceMs: number): void {
    keyspace.scriptDeadlineMs = this.clock.monotonicMs() + COMPILE_SLICES * sliceMs;
    for (const { entry, args } of steps) {
      if (!isEval(entry.command)) continue;
      const script = this.#scripts.find(args[1] as Buffer);
      if (script === undefined) throw SCRIPT_MISSING;
      this.#scripts.engine.compile(keyspace, script);
    }
    keyspace.scriptDeadlineMs = this.clock.monotonicMs() + sliceMs;
    this.statistics.onScript();
  }
}

function accessesOf(view: RecordingView | undefined): AccessesValue | null {
  if (view === undefined) return null;
  return [[...view.writes], Array.from(view.reads, ([name, { seen, ttlMs }]) => [name, seen ?? null, ttlMs ?? null])];
}

/** Collects what scripts count in the command table of a leader, so that their gateway can report it in INFO. */
class ScriptStatistics {
  readonly #table: CommandTable;
  readonly #counters: GatewayCounters;
  readonly #commands = new Map<TableEntry, Counts>();
  readonly #errors = new Map<string, number>();
  #hasRunScript = false;

  constructor(table: CommandTable, counters: GatewayCounters) {
    this.#table = table;
    this.#counters = counters;
  }

  onScript(): void {
    this.#hasRunScript = true;
  }

  /**
   * Ends a run. The counts of an abandoned run are dropped, because the gateway counts its own run of the same script.
   */
  endRun(isKept: boolean): void {
    if (!this.#hasRunScript) return;
    this.#hasRunScript = false;
    for (const entry of this.#table.entries) {
      if (entry.calls + entry.rejected === 0) continue;
      if (isKept) {
        const [calls, failed, rejected] = this.#commands.get(entry) ?? [0, 0, 0];
        const { calls: a, failed: b, rejected: c } = entry;
        this.#commands.set(entry, [calls + a, failed + b, rejected + c]);
      }
      entry.calls = entry.failed = entry.rejected = 0;
    }
    for (const [code, count] of isKept ? this.#counters.errorsByCode : []) {
      this.#errors.set(code, (this.#errors.get(code) ?? 0) + count);
    }
    this.#counters.reset();
  }

  /** Returns the counts since the last call, or null if there are none. */
  take(): StatisticsValue | null {
    if (this.#commands.size + this.#errors.size === 0) return null;
    const commands = Array.from(this.#commands, ([{ name }, counts]) => [Buffer.from(name), ...counts] as const);
    const errors = [...this.#errors];
    this.#commands.clear();
    this.#errors.clear();
    return [commands, errors];
  }
}
