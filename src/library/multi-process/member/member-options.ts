/** Divides the options of `open` between a member and the owner. See docs/guides/several-processes.md#options. */

import type { Log } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import { type MemtableKind, type OpenOptions, resolveOptions } from '../../../engine/options.js';
import { type Hello, optionText, type Welcome } from '../protocol.js';

/** The owner reads rows only for conditions and counters. */
const OWNER_CACHE_BYTES_MAX = 8 * MIB;

/**
 * Each member has its own value of these options, or they change the workdir for all. The owner's value of any other
 * option applies.
 */
const NOT_OF_OWNER: readonly string[] = [
  ...['readOnly', 'createIfMissing', 'errorIfExists', 'lockTimeoutMs', 'shared', 'multiProcess'],
  ...['durability', 'cacheBytes', 'indexCacheBytes', 'transactionTimeoutMs'],
  ...['upgradeFormat', 'changeHistoryMs', 'changeHistoryBytes'],
];

export function settingsOf({ upgradeFormat, changeHistoryMs, changeHistoryBytes }: OpenOptions): Hello['settings'] {
  return { upgradeFormat, changeHistoryMs, changeHistoryBytes };
}

/** A takeover must neither create a database nor undo the settings of a member that has joined since. */
export function ownerOptionsOf(given: OpenOptions, isTakeover: boolean): OpenOptions {
  const cacheBytes = Math.min(resolveOptions(given).cacheBytes, OWNER_CACHE_BYTES_MAX);
  const options = { ...given, cacheBytes, lockTimeoutMs: 0 };
  if (!isTakeover) return options;
  const { changeHistoryMs: _ms, changeHistoryBytes: _bytes, ...rest } = options;
  return { ...rest, createIfMissing: false, errorIfExists: false };
}

/** Returns the options of the member's read-only engine. Its memtables must hold the owner's WAL segments. */
export function readerOptionsOf(given: OpenOptions, welcome: Welcome | undefined): OpenOptions {
  const options = { ...given, readOnly: true };
  if (welcome === undefined) return options;
  const { memtable = '""', memtableBytes } = welcome.options;
  return {
    ...options,
    memtable: JSON.parse(memtable) as MemtableKind,
    memtableBytes: Number(memtableBytes),
  };
}

/**
 * Logs the options that the member has given in vain. A rolling restart must be able to change them, so they are no
 * error.
 */
export function warnOfDifferences(log: Log, workdir: string, given: OpenOptions, { options, pid }: Welcome): void {
  for (const [option, value] of Object.entries(given)) {
    if (value === undefined || NOT_OF_OWNER.includes(option)) continue;
    const [wanted, used] = [optionText(value), options[option]];
    if (wanted !== used) {
      log.write('warn', 'the owner of the database uses another option', {
        workdir,
        option,
        wanted,
        used,
        ownerPid: pid,
      });
    }
  }
}
