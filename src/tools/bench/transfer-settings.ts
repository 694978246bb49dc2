/** Resolves the flags of `nokv bench transfer` into its settings. */

import type { BenchDurability } from './engine.js';
import { between } from './settings.js';
import { invalid } from './workloads.js';

export const TRANSFER_DEFAULTS = {
  accounts: 1000,
  concurrency: 16,
  durationMs: 10_000,
  valueSize: 100,
  seed: 42,
} as const;

export interface TransferSettings {
  readonly accounts: number;
  readonly clients: number;
  /** The duration of each phase. */
  readonly durationMs: number;
  /**
   * The percentages of cross-region transfers, one per phase. Default: 0, and also 100 if there are several regions.
   */
  readonly cross: readonly number[] | undefined;
  readonly valueBytes: number;
  readonly seed: number;
  readonly durability: BenchDurability;
}

/** undefined = not given. */
export interface GivenTransfers {
  readonly accounts: number | undefined;
  readonly concurrency: number | undefined;
  readonly durationMs: number | undefined;
  /** A comma-separated list of percentages, such as "0,100". */
  readonly cross: string | undefined;
  readonly valueSize: number | undefined;
  readonly seed: number | undefined;
  readonly durability: BenchDurability;
}

const ACCOUNTS_MAX = 1_000_000;
const CLIENTS_MAX = 65_536;
/** Rows of accounts live for a day. */
const DURATION_MS_MAX = 43_200_000;
/** The smallest value that holds a balance with its sign. */
const VALUE_BYTES_MIN = 20;
const VALUE_BYTES_MAX = 1024 * 1024;

/** @throws NokvError NOKV_INVALID naming what is wrong */
export function transferSettings(given: GivenTransfers): TransferSettings {
  const { durationMs = TRANSFER_DEFAULTS.durationMs, cross, durability } = given;
  if (!(durationMs >= 1 && durationMs <= DURATION_MS_MAX)) {
    throw invalid('duration is out of range', 'Give a time up to 12h, such as 10s');
  }
  return {
    accounts: between('accounts', given.accounts ?? TRANSFER_DEFAULTS.accounts, 2, ACCOUNTS_MAX),
    clients: between('concurrency', given.concurrency ?? TRANSFER_DEFAULTS.concurrency, 1, CLIENTS_MAX),
    durationMs,
    cross: cross === undefined ? undefined : percentsIn(cross),
    valueBytes: between('value-size', given.valueSize ?? TRANSFER_DEFAULTS.valueSize, VALUE_BYTES_MIN, VALUE_BYTES_MAX),
    seed: given.seed ?? TRANSFER_DEFAULTS.seed,
    durability,
  };
}

/** Parses a list such as "0,100" and drops duplicates. */
function percentsIn(text: string): readonly number[] {
  const percents = text.split(',').map((part) => (part.trim() === '' ? NaN : Number(part)));
  if (percents.every((percent) => Number.isInteger(percent) && percent >= 0 && percent <= 100)) {
    return [...new Set(percents)];
  }
  throw invalid(`"${text}" is no percentage`, 'Give a whole number from 0 to 100, or several: 0,50,100');
}
