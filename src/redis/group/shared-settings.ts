/**
 * Makes CONFIG SET apply to all gateways of a cluster. As on one Redis server, a change always succeeds, and lasts
 * until the server stops, which here means all of its gateways.
 *
 * A gateway applies a change at once, and keeps trying to store it. It also keeps itself listed in the row
 * (`SettingsRow`).
 *
 * A reset can lower maxmemory and so delete keys. A starting gateway therefore resets the stored values only if all
 * listed gateways have recorded a clean exit. Otherwise it keeps them and warns. Before a reset it holds a roll call,
 * by which a running gateway can still object if it is not listed, because its entry is not written yet or the write
 * has failed. A running gateway whose values were reset all the same stores them again.
 */

import type { Clock, Log } from '../../base/env.js';
import type { GatewayConfig, SettingChange } from '../config/config.js';
import { decodeJson, encodeJson, type SharedState } from './shared-state.js';

const NAME = 'settings';
/**
 * These settings protect one listener or describe one process. A password must not be stored in the cluster, either.
 */
const LOCAL: ReadonlySet<string> = new Set([
  'appendfsync',
  'maxclients',
  'nokv-script-time-limit',
  'protected-mode',
  'requirepass',
]);
/** A roll call lasts for four polls of the other gateways. */
const ROLL_CALL_READS = 20;
const ROLL_CALL_PAUSE_MS = 100;
/** A stopping gateway waits this long for the record of its exit. The cluster may be stopping too. */
const LEAVE_MS = 1000;

/**
 * The shared row `settings`: the values of CONFIG SET, and the gateways that may still be using them. Both are in one
 * row, so that one compare-and-set can check that no gateway is listed and reset the values.
 *
 *   settings    JSON: {"revision": N, "pairs": [[name, value or null], ...], "gateways": {place: run id, ...}, and the
 *               optional flags}
 *
 * A gateway is listed from its start until its clean exit. Its entry never expires, because a silent gateway may only
 * be stalled. After a crash, the next gateway at the same place takes the entry over, and removes it at its own exit.
 *
 * A row that release 0.5.0 has stored lacks the list, or has `isInDoubt` without `isLeftOver`. Its list proves nothing,
 * so such a row keeps its values.
 */
export interface SettingsRow {
  /** Makes a setting that was changed and changed back differ from a gateway's copy. */
  readonly revision: number;
  /**
   * In the order in which they were last set, because some settings have two names. Null stands for a gateway's initial
   * value.
   */
  readonly pairs: readonly SettingChange[];
  /** The run ids by place, which is a host name and a listening address. */
  readonly gateways: Readonly<Record<string, string>>;
  /** True if gateways may be missing from the list. It stays set for as long as any setting has a value. */
  readonly hasUnlisted?: true;
  /** Asks the running gateways to rewrite the row. */
  readonly isInDoubt?: true;
  /**
   * Set together with `isInDoubt` by a gateway that has found the list empty. The gateways listed since have not
   * applied the pairs.
   */
  readonly isLeftOver?: true;
}

/** Bounds the entries that crashed gateways leave at places which are never used again. */
const GATEWAYS_MAX = 256;

export class SharedSettings {
  /** Defined during the roll call, for which commands must wait. It never rejects. */
  rollCall: Promise<void> | undefined;
  readonly #state: SharedState;
  readonly #config: GatewayConfig;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #runId: string;
  readonly #placeOf: () => string | undefined;
  /** The name of this gateway's entry in the list, from the first attempt to write it. */
  #place: string | undefined;
  /** True once this run has written its entry. A gateway at the same place may replace the run id later. */
  #hasJoined = false;
  #isLeaving = false;
  /** The stored pairs that this gateway has applied. */
  #stored: readonly SettingChange[] = [];
  /** The changes that this gateway has applied and the cluster lacks. They take precedence. */
  #unstored: readonly SettingChange[] = [];
  /** The last attempt to store them. It never rejects. */
  #storing: Promise<void> = Promise.resolve();
  #attempts = 0;
  #hasStoreFailed = false;

  /** `placeOf` returns a name that a restarted gateway has again, and that no two running gateways share. */
  constructor(state: SharedState, host: SettingsHost, log: Log, placeOf: () => string | undefined) {
    this.#state = state;
    this.#config = host.config;
    this.#clock = host.clock;
    this.#runId = host.runId;
    this.#log = log;
    this.#placeOf = placeOf;
    state.follow(NAME, () => {
      if (state.reads > 1) {
        if (this.rollCall === undefined) this.#adopt();
      } else if (isLeftOver(this.#row)) {
        this.rollCall = this.#holdRollCall();
      } else {
        this.#adoptAtStart();
      }
    });
  }

  /** False while the other gateways may have settings that this one does not know. */
  get isCurrent(): boolean {
    return this.#state.reads > 0 && !this.#state.hasFailed && this.rollCall === undefined;
  }

  /**
   * Reads the settings again, which brings in every change that was stored before this call. Resolves to `isCurrent`.
   */
  async confirm(): Promise<boolean> {
    await this.#state.refresh();
    return this.isCurrent;
  }

  get #row(): SettingsRow {
    return decodeRow(this.#state.get(NAME));
  }

  /**
   * Like `GatewayConfig.setAll`, for all gateways. If the cluster is to store something, the result is a promise for
   * the end of the first attempt, which never rejects.
   */
  setAll(pairs: readonly SettingChange[]): string | undefined | Promise<void> {
    const problem = this.#config.setAll(pairs);
    const shared = pairs
      .filter(([name]) => this.#config.isMutable(name) && !LOCAL.has(name))
      .map(([name, value]): SettingChange => [name, value === null ? null : this.#valueOf(name)]);
    if (problem !== undefined || shared.length === 0) return problem;
    this.#unstored = merge(this.#unstored, shared);
    return this.isCurrent ? this.#store() : undefined;
  }

  /**
   * Lists this gateway, answers a roll call, and stores what earlier attempts could not. The group calls this after
   * each poll.
   */
  step(): void {
    const { gateways, isInDoubt = false } = this.#row;
    const isListed = this.#hasJoined && Object.hasOwn(gateways, this.#place ?? '');
    const isDue = !isListed || isInDoubt || this.#unstored.length > 0;
    if (isDue && this.isCurrent && this.#attempts === 0) void this.#store();
  }

  /** Records the clean exit of this gateway, if the cluster takes the write in time. It never rejects. */
  async leave(): Promise<void> {
    this.#isLeaving = true;
    if (this.#place === undefined || this.#state.hasFailed) return;
    await new Promise<void>((resolve) => {
      const timer = this.#clock.setTimer(LEAVE_MS, resolve);
      void this.#store()
        .then(resolve)
        .then(() => timer.cancel());
    });
  }

  /** Returns the list with this gateway, or without it once it is leaving. The entry of a successor stays. */
  #listIn({ gateways }: SettingsRow): SettingsRow['gateways'] {
    this.#place ??= this.#placeOf() ?? this.#runId;
    if (!this.#isLeaving) return { ...gateways, [this.#place]: this.#runId };
    return Object.fromEntries(Object.entries(gateways).filter(([, id]) => id !== this.#runId));
  }

  #store(): Promise<void> {
    this.#attempts++;
    return (this.#storing = this.#storing.then(async () => {
      const sent = this.#unstored;
      try {
        await this.#state.update(NAME, (value) => {
          const row = decodeRow(value);
          return encodeJson(nextRow(row, merge(row.pairs, sent), this.#listIn(row)));
        });
        this.#hasJoined = true;
        this.#unstored = this.#unstored.filter((pair) => !sent.includes(pair));
        this.#hasStoreFailed = false;
        // Another gateway may have changed the same setting since. After a failed read, the copy would lack even this
        // write.
        if (this.isCurrent) this.#adopt();
      } catch (error) {
        const message = String(error);
        if (!this.#hasStoreFailed) this.#log.write('warn', 'redis_sharing_failed', { message });
        this.#hasStoreFailed = true;
      }
      this.#attempts--;
    }));
  }

  /** If the cluster fails meanwhile, the stored pairs count as confirmed. */
  async #holdRollCall(): Promise<void> {
    const state = this.#state;
    try {
      await state.update(NAME, (value) => {
        const row = decodeRow(value);
        if (!isLeftOver(row)) return undefined;
        const next = nextRow(row, row.pairs, this.#listIn(row));
        return encodeJson({ ...next, isInDoubt: true, isLeftOver: true } satisfies SettingsRow);
      });
      for (let i = 0; i < ROLL_CALL_READS && this.#row.isLeftOver && !state.hasFailed; i++) {
        await this.#clock.sleep(ROLL_CALL_PAUSE_MS);
        await state.refresh();
      }
      if (this.#row.isLeftOver && !state.hasFailed) await this.#reset();
    } catch (error) {
      this.#log.write('warn', 'redis_sharing_failed', { message: String(error) });
    }
    this.rollCall = undefined;
    this.#adoptAtStart();
  }

  /** Deletes the stored values, unless another gateway has objected or has deleted them first. */
  async #reset(): Promise<void> {
    let pairs: readonly SettingChange[] = [];
    await this.#state.update(NAME, (value) => {
      const row = decodeRow(value);
      pairs = row.isLeftOver ? row.pairs : [];
      return row.isLeftOver && encodeJson(nextRow(row, [], row.gateways));
    });
    if (pairs.length > 0) this.#log.write('warn', 'redis_settings_reset', { settings: namesOf(pairs) });
  }

  /**
   * Warns if stored values override the flags, because an operator who restarts a gateway expects its flags to apply.
   * The list does not show whether its gateways run or have crashed, so a restart beside running gateways warns too.
   */
  #adoptAtStart(): void {
    const { pairs, gateways, hasUnlisted = false } = this.#row;
    const before = pairs.map(([name]) => this.#valueOf(name));
    this.#adopt();
    const kept = pairs.filter(([name], i) => this.#valueOf(name) !== before[i]);
    if (kept.length === 0) return;
    this.#log.write('warn', 'redis_settings_kept', {
      settings: namesOf(kept),
      gateways: Object.keys(gateways).join(', '),
      hasUnlisted,
      hint: 'Values of CONFIG SET override the flags until all of these gateways have stopped cleanly. CONFIG UNSET returns to the flags',
    });
  }

  /** Each pair is applied alone, because a newer gateway may have stored a setting that this one lacks. */
  #adopt(): void {
    const { pairs } = this.#row;
    this.#unstored = merge(without(this.#stored, pairs), this.#unstored);
    this.#stored = pairs;
    for (const [name, wanted] of merge(pairs, this.#unstored)) {
      const before = this.#valueOf(name);
      if (LOCAL.has(name) || before === wanted) continue;
      const problem = this.#config.setAll([[name, wanted]]);
      const value = wanted ?? this.#valueOf(name);
      if (problem !== undefined) this.#log.write('warn', 'redis_setting_ignored', { name, value, problem });
      else if (value !== before) this.#log.write('info', 'redis_setting_applied', { name, value });
    }
  }

  #valueOf(name: string): string {
    const value = this.#config.matching([Buffer.from(name)])[0]?.[1] ?? '';
    // The limits of the other classes cannot change, and depend on the memory of each gateway.
    return name === 'client-output-buffer-limit' ? value.slice(value.indexOf('pubsub')) : value;
  }
}

interface SettingsHost {
  readonly config: GatewayConfig;
  readonly clock: Clock;
  readonly runId: string;
}

function namesOf(pairs: readonly SettingChange[]): string {
  return pairs.map(([name]) => name).join(', ');
}

function without(pairs: readonly SettingChange[], others: readonly SettingChange[]): SettingChange[] {
  return pairs.filter(([name]) => others.every(([other]) => other !== name));
}

function merge(pairs: readonly SettingChange[], changed: readonly SettingChange[]): SettingChange[] {
  return [...without(pairs, changed), ...changed];
}

export function decodeRow(value: Uint8Array | undefined): SettingsRow {
  if (value === undefined) return { revision: 0, pairs: [], gateways: {} };
  const row = decodeJson(value) as Omit<SettingsRow, 'gateways'> & Partial<SettingsRow>;
  const isFromOlderRelease = row.gateways === undefined || (row.isInDoubt && !row.isLeftOver);
  return { gateways: {}, ...row, ...(isFromOlderRelease && { hasUnlisted: true }) };
}

/**
 * True if the row has values, and every gateway that has listed itself since they were set has also recorded its exit.
 */
function isLeftOver(row: SettingsRow): boolean {
  if (!hasValues(row.pairs) || row.hasUnlisted) return false;
  return row.isLeftOver ?? Object.keys(row.gateways).length === 0;
}

/** Returns the next revision of a row, which is not in doubt. */
function nextRow(row: SettingsRow, pairs: readonly SettingChange[], gateways: SettingsRow['gateways']): SettingsRow {
  const entries = Object.entries(gateways);
  const hasUnlisted = entries.length > GATEWAYS_MAX || (row.hasUnlisted && hasValues(pairs));
  return {
    revision: row.revision + 1,
    pairs,
    gateways: Object.fromEntries(entries.slice(-GATEWAYS_MAX)),
    ...(hasUnlisted && { hasUnlisted }),
  };
}

function hasValues(pairs: readonly SettingChange[]): boolean {
  return pairs.some(([, value]) => value !== null);
}
