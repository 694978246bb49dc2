/**
 * The names of the writes that a region has seen last, with their answers: a write that is sent again gets its answer again, and is not
 * done twice. Every replica keeps them, in the order of the log.
 *
 * A name that is not here is new, if it was first sent after this replica took up the last name that it has forgotten; else nobody can
 * tell, and the answer is "unknown".
 */
import type { Env } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import { type Entry, ENTRY_NORMAL } from '../../raft/core/index.js';
import type { RegionLog } from '../../raft/log/region-log.js';
import { decodeCommands, type NamedCommand } from '../region/entry.js';
import type { RegionRow } from '../region/metadata.js';

/** Of the log that is read at a start. */
const NAMES_BYTES_MAX = 64 * MIB;
/** Names kept by each region. */
export const KNOWN_COMMANDS_MAX = 200_000;

export class KnownCommands {
  readonly #max: number;
  /** Answers by number, by client. */
  readonly #answers: Map<number, Map<number, number>>;
  /** In the order of the log, from #first on. */
  #order: NamedCommand[];
  /** When the name at the same place came, by the monotonic clock. */
  #times: number[];
  #first: number;
  /** Names first sent before this moment may have been forgotten. */
  forgottenMs: number;

  /** `forgottenMs`: the moment of the start, when the log had more names than are known now; else -Infinity. */
  constructor(forgottenMs: number, max = KNOWN_COMMANDS_MAX) {
    this.#max = max;
    this.#answers = new Map();
    this.#order = [];
    this.#times = [];
    this.#first = 0;
    this.forgottenMs = forgottenMs;
  }

  /** For a region that is split off: whoever sends again may send to it. */
  copy(): KnownCommands {
    const copy = new KnownCommands(this.forgottenMs, this.#max);
    for (let i = this.#first; i < this.#order.length; i++) {
      copy.add(this.#order[i] as NamedCommand, this.#times[i] as number);
    }
    return copy;
  }

  /** Names of a region that this one has taken in: in the order in which they came to this store. */
  takeIn(other: KnownCommands): void {
    const [order, times] = [this.#order, this.#times];
    let [i, j] = [this.#first, other.#first];
    this.#answers.clear();
    [this.#order, this.#times, this.#first] = [[], [], 0];
    this.forgottenMs = Math.max(this.forgottenMs, other.forgottenMs);
    while (i < order.length || j < other.#order.length) {
      const [atMs, otherMs] = [times[i] ?? Infinity, other.#times[j] ?? Infinity];
      if (atMs <= otherMs) this.add(order[i++] as NamedCommand, atMs);
      else this.add(other.#order[j++] as NamedCommand, otherMs);
    }
  }

  /** Its answer: `unmet` of NamedCommand. */
  find(client: number, number: number): number | undefined {
    return this.#answers.get(client)?.get(number);
  }

  add(command: NamedCommand, nowMs: number): void {
    const { client, number, unmet } = command;
    let answers = this.#answers.get(client);
    if (answers === undefined) this.#answers.set(client, (answers = new Map<number, number>()));
    answers.set(number, unmet);
    this.#order.push(command);
    this.#times.push(nowMs);
    if (this.#order.length - this.#first > this.#max) this.#forgetFirst();
  }

  #forgetFirst(): void {
    const { client, number } = this.#order[this.#first] as NamedCommand;
    this.forgottenMs = Math.max(this.forgottenMs, this.#times[this.#first] as number);
    const answers = this.#answers.get(client);
    answers?.delete(number);
    if (answers?.size === 0) this.#answers.delete(client);
    this.#first++;
    if (this.#first < this.#max) return;
    this.#order = this.#order.slice(this.#first);
    this.#times = this.#times.slice(this.#first);
    this.#first = 0;
  }
}

/** Names that a log has at a start; what was dropped from it before, or is in the log of another region, is forgotten as of now. */
export function knownFrom(
  log: RegionLog,
  { applied, parents }: RegionRow,
  { clock, simulation }: Pick<Env, 'clock' | 'simulation'>,
): KnownCommands {
  const nowMs = clock.monotonicMs();
  const skipped = Math.max(0, log.dataBytes - NAMES_BYTES_MAX);
  const first = Math.max(log.firstIndex(), log.indexWithin(skipped) + 1);
  const known = new KnownCommands(
    first > 2 || parents.length > 0 ? nowMs : Number.NEGATIVE_INFINITY,
    simulation?.knob('deduplicatedWritesMax', KNOWN_COMMANDS_MAX),
  );
  for (let index = first; index <= applied; index++) {
    const [entry] = log.entries(index, index + 1, Infinity) as [Entry];
    if (entry.data.length === 0 || entry.type !== ENTRY_NORMAL) continue;
    for (const command of decodeCommands(entry.data, `entry ${index}`)) known.add(command, nowMs);
  }
  return known;
}
