/**
 * The part of the cluster record with which an administrator steers a running cluster: leader evictions, the pause of
 * balancing, the snapshot rate and the log level. See docs/operations/steering.md.
 *
 * An eviction and a pause are stored as the wall time at which they end, so no node has to write anything when they
 * expire. Each node compares that time with the wall time that a majority of the clocks confirms.
 */

import { checked, int, list, struct } from '../../../base/bytes/schema.js';
import type { LogLevel } from '../../../base/env.js';
import { SNAPSHOT_RATE_MIN } from '../../../base/limits.js';
import { LOG_LEVELS } from '../../../base/text/log-line.js';
import type { ActiveEviction, ActiveSteering } from './active-steering.js';
import { laterSetting, REVISION, type Setting, SETTING, UNSET } from './setting.js';

/** The record keeps the evictions of this many stores, because it must fit into a frame of the handshake. */
export const EVICTIONS_MAX = 64;

/**
 * Keeps leaders off a store. `value` is the wall time of the end in milliseconds, or 0 if an administrator has ended
 * the eviction. The evictions of all stores share one sequence of revisions.
 */
export interface Eviction extends Setting {
  readonly storeId: number;
}

export interface Steering {
  /** The wall time in milliseconds at which the pause of balancing ends, or 0. */
  readonly pause: Setting;
  /** The bytes of Raft snapshots that each store sends per second at most, or 0 if each store follows its flag. */
  readonly snapshotRate: Setting;
  /** 1 plus the index in LOG_LEVELS, or 0 if each node follows its flag. */
  readonly logLevel: Setting;
  /** At most one entry per store, the latest change first. */
  readonly evictions: readonly Eviction[];
}

export const NO_STEERING: Steering = { pause: UNSET, snapshotRate: UNSET, logLevel: UNSET, evictions: [] };

/** Merges two copies. Returns `own` itself if `other` adds nothing. */
export function mergeSteering(own: Steering | undefined, other: Steering | undefined): Steering | undefined {
  if (own === undefined || other === undefined) return own ?? other;
  const merged: Steering = {
    pause: laterSetting(own.pause, other.pause),
    snapshotRate: laterSetting(own.snapshotRate, other.snapshotRate),
    logLevel: laterSetting(own.logLevel, other.logLevel),
    evictions: mergeEvictions(own.evictions, other.evictions),
  };
  const fields = Object.keys(merged) as (keyof Steering)[];
  return fields.every((field) => merged[field] === own[field]) ? own : merged;
}

/**
 * Merges store by store, so that simultaneous commands for different stores all take effect. Every node drops the same
 * oldest entries, so the result does not depend on the order of the merges.
 */
function mergeEvictions(own: readonly Eviction[], other: readonly Eviction[]): readonly Eviction[] {
  const byStore = new Map<number, Eviction>();
  for (const one of [...own, ...other]) byStore.set(one.storeId, laterSetting(byStore.get(one.storeId) ?? one, one));
  const sorted = [...byStore.values()].sort((a, b) => b.revision - a.revision || a.storeId - b.storeId);
  const merged = sorted.slice(0, EVICTIONS_MAX);
  return merged.length === own.length && merged.every((one, i) => one === own[i]) ? own : merged;
}

/** The cluster's snapshot rate, or undefined if each store follows its flag. */
export const snapshotRateOf = (steering: Steering | undefined): number | undefined =>
  steering?.snapshotRate.value || undefined;

/** The cluster's log level, or undefined if each node follows its flag. */
export const logLevelOf = (steering: Steering | undefined): LogLevel | undefined =>
  steering && LOG_LEVELS[steering.logLevel.value - 1];

/** Returns what is in force at the wall time `wallMs`, or undefined if nothing is. */
export function activeSteering(steering: Steering | undefined, wallMs: number): ActiveSteering | undefined {
  if (steering === undefined) return undefined;
  const leftMsOf = ({ value }: Setting): number => Math.max(0, Math.ceil(value - wallMs));
  const evictions = steering.evictions
    .filter((one) => leftMsOf(one) > 0)
    .map((one) => ({ storeId: one.storeId, leftMs: leftMsOf(one) }))
    .sort((a, b) => a.storeId - b.storeId);
  const pauseLeftMs = leftMsOf(steering.pause);
  return pauseLeftMs > 0 || evictions.length > 0 ? { pauseLeftMs, evictions } : undefined;
}

/** The time for which leaders are still kept off a store, or 0. */
export const evictionLeftMs = (active: ActiveSteering | undefined, storeId: number): number =>
  active?.evictions.find((one) => one.storeId === storeId)?.leftMs ?? 0;

export const STEERING = struct<Steering>({
  pause: SETTING,
  snapshotRate: checked(SETTING, ({ value }) => value === 0 || value >= SNAPSHOT_RATE_MIN),
  logLevel: checked(SETTING, ({ value }) => value <= LOG_LEVELS.length),
  evictions: list(struct<Eviction>({ storeId: int, value: int, revision: REVISION }), EVICTIONS_MAX),
});

export const ACTIVE_STEERING = struct<ActiveSteering>({
  pauseLeftMs: int,
  evictions: list(struct<ActiveEviction>({ storeId: int, leftMs: int }), EVICTIONS_MAX),
});
