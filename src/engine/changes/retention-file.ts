/**
 * `changes/retention.json`: how much change history the workdir keeps. The settings belong to the workdir, so that a
 * process which opens it with default options, such as `nokv put`, does not discard history that the application needs.
 *
 *   {"changeHistoryMs":604800000,"changeHistoryBytes":1073741824}
 *
 * The file is written when an open gives other settings, and always before the index of the history. Builds that do not
 * know the file delete it. An index without it therefore means that the history was kept under unknown settings.
 */

import type { Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { jsonLine, readObjectFile } from '../../base/files/json-file.js';
import { replaceTextSteps } from '../../base/files/replace-file.js';
import { directorySync, type SyncSteps } from '../../base/files/sync-steps.js';
import { CHANGES_DIRECTORY } from '../files/file-names.js';
import { CHANGE_HISTORY_MS_MAX, type OpenOptions, type Options, resolveOptions } from '../options.js';

export const RETENTION_NAME = 'retention.json';

/** Every option that decides which change history is kept. */
export type RetentionSettings = Pick<Options, 'changeHistoryMs' | 'changeHistoryBytes'>;

export interface LoadedRetention {
  /** For each setting: the value that the caller gave, else the stored one, else the default. */
  readonly settings: RetentionSettings;
  /**
   * `stored`: the file holds `settings`. `given`: the caller chose them, and they must be stored. `default`: neither.
   */
  readonly source: 'stored' | 'given' | 'default';
}

/** Requires that `given` is valid. A file that cannot be read counts as absent. */
export function loadRetention(fs: Fs, workdir: string, given: OpenOptions): LoadedRetention {
  const stored = readStored(fs, fs.join(workdir, CHANGES_DIRECTORY, RETENTION_NAME));
  const base = stored ?? resolveOptions({});
  const { changeHistoryMs = base.changeHistoryMs, changeHistoryBytes = base.changeHistoryBytes } = given;
  const settings = { changeHistoryMs, changeHistoryBytes };
  if (stored === undefined) {
    const isGiven = (given.changeHistoryMs ?? given.changeHistoryBytes) !== undefined;
    return { settings, source: isGiven ? 'given' : 'default' };
  }
  const isSame = changeHistoryMs === stored.changeHistoryMs && changeHistoryBytes === stored.changeHistoryBytes;
  return { settings, source: isSame ? 'stored' : 'given' };
}

/** Replaces the file atomically and durably. @throws IoError */
export function* storeRetentionSteps(fs: Fs, workdir: string, settings: RetentionSettings): SyncSteps {
  const { changeHistoryMs, changeHistoryBytes } = settings;
  const directory = fs.join(workdir, CHANGES_DIRECTORY);
  fs.makeDirectory(directory);
  yield* replaceTextSteps(fs, directory, RETENTION_NAME, jsonLine({ changeHistoryMs, changeHistoryBytes }));
  yield directorySync(fs, workdir);
}

function readStored(fs: Fs, path: string): RetentionSettings | undefined {
  try {
    const { changeHistoryMs, changeHistoryBytes } = (readObjectFile(fs, path) ?? {}) as OpenOptions;
    if (changeHistoryMs === undefined || changeHistoryBytes === undefined) return undefined;
    return resolveOptions({ changeHistoryMs, changeHistoryBytes });
  } catch (error) {
    if (error instanceof NokvError) return undefined;
    throw error;
  }
}

/**
 * The limits for `keptBytes` of history that were kept under unknown settings. The age limit is the highest that an
 * application can have set. The default size limit holds, unless
 * the history is larger already, which proves that the application allows more.
 */
export function cautiousRetention(keptBytes: number): RetentionSettings {
  const { changeHistoryBytes } = resolveOptions({});
  return {
    changeHistoryMs: CHANGE_HISTORY_MS_MAX,
    changeHistoryBytes: keptBytes > changeHistoryBytes ? Infinity : changeHistoryBytes,
  };
}
