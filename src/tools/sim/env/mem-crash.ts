/** Crash policies, which decide for each piece of unsynced data whether it reached the disk before a power loss. */

import { Prng } from '../../../base/prng.js';
import { SECTOR_BYTES } from './mem-file-node.js';
import type { DirectoryChange, TreeCrashChooser } from './mem-tree.js';

/** A piece of unsynced state with `count` possible outcomes: 0 is the durable state, and count - 1 the newest. */
export interface CrashPiece {
  readonly kind: 'sector' | 'size' | 'directory';
  readonly path: string;
  readonly count: number;
  /** For kind 'sector': the sector number. */
  readonly sector?: number;
  /** For kind 'size': the candidate sizes. */
  readonly sizes?: readonly number[];
  /** For kinds 'sector' and 'size': the stamp of the mutation that produced each state. The durable state has 0. */
  readonly stamps?: readonly number[];
  /** For kind 'directory': the change. `to` is the target of a rename, and '' otherwise. */
  readonly change?: DirectoryChange;
  readonly to?: string;
}

/** A policy that chooses at random from a seed. */
export interface SeededCrash {
  readonly seed: number;
  /** The percentage of pieces that keep their newest state. By default it is drawn at random, and may be 0 or 100. */
  readonly keepPercent?: number;
  /** The percentage of kept sectors that are torn. Default 0. */
  readonly tearPercent?: number;
  /** What unwritten sectors inside a file hold. Default 'either', drawn for each. */
  readonly fill?: 'zeros' | 'garbage' | 'either';
}

/** A policy in which the caller makes each choice. */
export interface ChosenCrash {
  /**
   * Returns the index of the surviving state, below `piece.count`. The order of calls depends only on the earlier
   * choices.
   */
  readonly choose: (piece: CrashPiece) => number;
  /** Returns how many bytes of a kept sector are new; the rest are old. Default: SECTOR_BYTES. */
  readonly tear?: (path: string, sector: number) => number;
  /** Default 'zeros'. */
  readonly fill?: 'zeros' | 'garbage';
}

export type CrashPolicy = SeededCrash | ChosenCrash;

/** The strictest legal disk: nothing unsynced survives. */
export const LOSE_UNSYNCED: CrashPolicy = { choose: () => 0 };

/** The luckiest disk: everything was written back just in time. */
export const KEEP_UNSYNCED: CrashPolicy = { choose: (piece) => piece.count - 1 };

export function createChooser(policy: CrashPolicy): TreeCrashChooser {
  return 'choose' in policy ? new CallerChooser(policy) : new SeededChooser(policy);
}

class CallerChooser implements TreeCrashChooser {
  readonly #policy: ChosenCrash;

  constructor(policy: ChosenCrash) {
    this.#policy = policy;
  }

  size(path: string, sizes: readonly number[], stamps: readonly number[]): number {
    return this.#choose({ kind: 'size', path, count: sizes.length, sizes, stamps });
  }

  sector(path: string, sector: number, stamps: readonly number[]): number {
    return this.#choose({ kind: 'sector', path, count: stamps.length, sector, stamps });
  }

  keepChange(change: DirectoryChange, path: string, to: string): boolean {
    return this.#choose({ kind: 'directory', path, count: 2, change, to }) === 1;
  }

  tear(path: string, sector: number): number {
    return this.#policy.tear?.(path, sector) ?? SECTOR_BYTES;
  }

  fill(_path: string, sector: number, content: Uint8Array): void {
    if (this.#policy.fill === 'garbage') new Prng(sector + 1).fill(content);
  }

  #choose(piece: CrashPiece): number {
    const choice = this.#policy.choose(piece);
    if (Number.isInteger(choice) && choice >= 0 && choice < piece.count) return choice;
    throw new RangeError(`A crash chooser must answer below ${piece.count}, got ${choice}`);
  }
}

/** Unless told otherwise a crash keeps none, few, half, most or all of the pieces. */
const KEEP_PERCENTS = [0, 10, 50, 90, 100];

class SeededChooser implements TreeCrashChooser {
  readonly #random: Prng;
  readonly #keepPercent: number;
  readonly #tearPercent: number;
  readonly #fill: 'zeros' | 'garbage' | 'either';

  constructor(policy: SeededCrash) {
    this.#random = new Prng(policy.seed);
    const drawn = KEEP_PERCENTS[this.#random.below(KEEP_PERCENTS.length)] as number;
    this.#keepPercent = policy.keepPercent ?? drawn;
    this.#tearPercent = policy.tearPercent ?? 0;
    this.#fill = policy.fill ?? 'either';
  }

  size(_path: string, sizes: readonly number[]): number {
    return this.#state(sizes.length);
  }

  sector(_path: string, _sector: number, stamps: readonly number[]): number {
    return this.#state(stamps.length);
  }

  keepChange(): boolean {
    return this.#state(2) === 1;
  }

  tear(): number {
    if (!this.#random.chance(this.#tearPercent, 100)) return SECTOR_BYTES;
    return 1 + this.#random.below(SECTOR_BYTES - 1);
  }

  fill(_path: string, _sector: number, content: Uint8Array): void {
    if (this.#fill === 'zeros') return;
    if (this.#fill === 'garbage' || this.#random.chance(1, 2)) this.#random.fill(content);
  }

  #state(count: number): number {
    if (this.#random.chance(this.#keepPercent, 100)) return count - 1;
    return this.#random.below(count - 1);
  }
}
