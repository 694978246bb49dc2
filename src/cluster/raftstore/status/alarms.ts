/**
 * The alarms that a store or PD member has raised. They live in memory only: after a restart, the code that finds a
 * fault raises its alarm again. That code also clears the alarm when the fault has ended.
 */

import type { Env } from '../../../base/env.js';
import type { Alarm, AlarmKind } from '../../rpc/messages/alarms.js';

/** Every status and every report to PD carries the details, so a longer one is cut. */
const DETAIL_LENGTH_MAX = 500;

interface Raised {
  detail: string;
  readonly sinceMs: number;
}

export class Alarms {
  readonly #env: Pick<Env, 'clock' | 'log'>;
  /** The raised alarms by kind and region id. */
  readonly #raised = new Map<AlarmKind, Map<number, Raised>>();

  constructor(env: Pick<Env, 'clock' | 'log'>) {
    this.#env = env;
  }

  /**
   * Raises an alarm and logs it. If the alarm is raised already, only its detail changes, so a caller may repeat this
   * on every tick.
   */
  raise(kind: AlarmKind, detail: string, regionId = 0): void {
    const text = detail.length > DETAIL_LENGTH_MAX ? `${detail.slice(0, DETAIL_LENGTH_MAX)}...` : detail;
    const ofKind = this.#raised.getOrInsertComputed(kind, () => new Map<number, Raised>());
    const raised = ofKind.get(regionId);
    if (raised !== undefined) {
      raised.detail = text;
      return;
    }
    ofKind.set(regionId, { detail: text, sinceMs: this.#env.clock.monotonicMs() });
    this.#env.log.write('warn', 'alarm raised', { kind, region: regionId, detail: text });
  }

  /** Clears an alarm. Does nothing if the alarm is not raised. */
  clear(kind: AlarmKind, regionId = 0): void {
    if (this.#raised.get(kind)?.delete(regionId) !== true) return;
    this.#env.log.write('info', 'alarm cleared', { kind, region: regionId });
  }

  has(kind: AlarmKind, regionId = 0): boolean {
    return this.#raised.get(kind)?.has(regionId) === true;
  }

  get list(): Alarm[] {
    const nowMs = this.#env.clock.monotonicMs();
    return [...this.#raised].flatMap(([kind, ofKind]) =>
      Array.from(ofKind, ([regionId, { detail, sinceMs }]) => ({
        kind,
        regionId,
        detail,
        ageMs: Math.round(nowMs - sinceMs),
      })),
    );
  }
}
