/**
 * Chooses the primary: the gateway that all gateways of an access class (access-class.ts) name to Sentinel clients.
 * Every gateway can serve every command, so no guarantee depends on the choice. It only has to be alive, and should be
 * stable, because clients reconnect when it changes.
 *
 *   primary/CLASS    JSON: {"address": "HOST:PORT", "epoch": N, "beat": N, "hasResigned": true or absent}
 *
 * The row is created at the first Sentinel query, so a cluster without Sentinel clients has no background writes. The
 * primary raises `beat` after each poll. Another gateway takes over with a compare-and-set when several of its own
 * polls have found the same value. Counting polls needs no clocks, and does not count an election in the row's region,
 * during which the primary cannot write either.
 *
 * A gateway that cannot read the row, or cannot replace a dead primary's row, names itself until the row changes.
 */

import type { Clock } from '../../base/env.js';
import type { SharedRows } from './cluster-link.js';
import { decodeJson, encodeJson, type SharedState } from './shared-state.js';

interface PrimaryRow {
  readonly address: string;
  readonly epoch: number;
  readonly beat: number;
  readonly hasResigned?: true;
}

/** The consecutive polls without a new beat after which the primary counts as dead. */
const SILENT_POLLS_MAX = 3;
/** The consecutive failed polls after which the row counts as unavailable. */
const FAILED_POLLS_MAX = 2;
/** A primary whose last beat is older than this may be dead. */
const SUSPECT_MS = 900;

export class Election {
  /** The address that this gateway names. It is undefined until a Sentinel query has reached any gateway. */
  primary: string | undefined;
  readonly #own: string;
  readonly #rowName: string;
  readonly #rows: SharedRows;
  readonly #state: SharedState;
  readonly #clock: Clock;
  readonly #onSwitch: (from: string, to: string) => void;
  #row: PrimaryRow | undefined;
  #hasRowChanged = false;
  #silentPolls = 0;
  #failedPolls = 0;
  /**
   * The start of the last read that found a new beat, on the monotonic clock. An election may have delayed the end of
   * that read.
   */
  #beatMs = -Infinity;

  /** `own` is the address of this gateway. */
  constructor(
    own: string,
    parts: {
      readonly rows: SharedRows;
      readonly state: SharedState;
      readonly clock: Clock;
      readonly accessClass: string;
    },
    onSwitch: (from: string, to: string) => void,
  ) {
    this.#own = own;
    this.#rowName = `primary/${parts.accessClass}`;
    this.#rows = parts.rows;
    this.#state = parts.state;
    this.#clock = parts.clock;
    this.#onSwitch = onSwitch;
    parts.state.follow(this.#rowName, (value, readMs) => this.#onRow(decode(value), readMs));
  }

  /** Stops following the row. If this gateway is the primary, another one takes over as after its death. */
  leave(): void {
    this.#state.unfollow(this.#rowName);
  }

  get epoch(): number {
    return this.#row?.epoch ?? 0;
  }

  /** True if `primary` is this gateway, or has shown a moment ago that it is alive. */
  get isCertain(): boolean {
    return this.primary === this.#own || this.#clock.monotonicMs() - this.#beatMs < SUSPECT_MS;
  }

  #onRow(row: PrimaryRow, readMs: number): void {
    // The first row that a gateway reads may be arbitrarily old.
    const isAlive = this.#row !== undefined && row.hasResigned !== true;
    this.#beatMs = isAlive ? readMs : -Infinity;
    this.#row = row;
    this.#hasRowChanged = true;
    this.#name(row.address);
  }

  #name(address: string): void {
    const before = this.primary;
    this.primary = address;
    if (before !== undefined && before !== address) this.#onSwitch(before, address);
  }

  /** Creates the row if it does not exist. Afterwards `primary` is defined. It never rejects. */
  async begin(): Promise<void> {
    if ((await this.#state.refresh()) && this.#row === undefined) await this.#claim();
    this.primary ??= this.#own;
  }

  /**
   * Acts on a poll of the shared state, at a gateway that can serve. `hasRead` is false if the poll has failed. It
   * never rejects.
   */
  async step(hasRead: boolean): Promise<void> {
    if (this.primary === undefined) return;
    this.#failedPolls = hasRead ? 0 : this.#failedPolls + 1;
    this.#silentPolls = hasRead && !this.#hasRowChanged ? this.#silentPolls + 1 : 0;
    this.#hasRowChanged = false;
    const row = this.#row;
    if (!hasRead) {
      if (this.#failedPolls >= FAILED_POLLS_MAX) this.#name(this.#own);
    } else if (row?.address === this.#own) {
      await this.#write({ address: this.#own, epoch: row.epoch, beat: row.beat + 1 });
    } else if (row === undefined || row.hasResigned || this.#silentPolls >= SILENT_POLLS_MAX) {
      await this.#claim();
    }
  }

  async #claim(): Promise<void> {
    const isWritten = await this.#write({ address: this.#own, epoch: this.epoch + 1, beat: 0 });
    if (isWritten !== false) this.#name(this.#own);
    await this.#state.refresh();
  }

  /**
   * Replaces the row that was read last. Resolves to false if it has changed since, and to undefined if the write has
   * failed.
   */
  #write(row: PrimaryRow): Promise<boolean | undefined> {
    return this.#rows.replace(this.#rowName, this.#state.get(this.#rowName), encodeJson(row)).catch(() => undefined);
  }

  /** Makes a gateway the primary. @throws NokvError (rejects) as a write does */
  appoint(address: string): Promise<void> {
    return this.#state.update(this.#rowName, (value) => {
      const epoch = value === undefined ? 0 : decode(value).epoch;
      return encodeJson({ address, epoch: epoch + 1, beat: 0 } satisfies PrimaryRow);
    });
  }

  /**
   * If this gateway is the primary, lets another one take over at its next poll. No step may run or follow. It never
   * rejects.
   */
  async resign(): Promise<void> {
    if (this.primary !== this.#own || !(await this.#state.refresh())) return;
    if (this.#row?.address === this.#own) await this.#write({ ...this.#row, hasResigned: true });
  }
}

function decode(value: Uint8Array): PrimaryRow {
  return decodeJson(value) as PrimaryRow;
}
