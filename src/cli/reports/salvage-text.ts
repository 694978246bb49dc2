/** Reports what could not be read from a corrupt workdir. */

import { NokvError } from '../../base/errors.js';
import { formatCountOf } from '../../base/text/units.js';
import type { SalvageReport } from '../../library/embedded/salvage.js';
import { formatKey, type KeyFormat } from '../format/key-format.js';
import { findingLines } from './findings-text.js';

/** Matches the files that only list other files, and hold no rows. */
const MANIFEST_FILE = /^(CURRENT|MANIFEST-\d+)$/;

/** Returns the error for a command that found corruption or a newer format, or undefined if it found neither. */
export function salvageError({ doubtful_rows, lost_values, findings }: SalvageReport): NokvError | undefined {
  const bad = findings.filter(({ kind }) => ['damage', 'missing', 'format'].includes(kind));
  if (bad.length === 0 && lost_values === 0) return undefined;
  const details = { findings: bad.length, lost_values };
  if (lost_values === 0 && bad.every(({ kind }) => kind === 'format')) {
    const message = 'Not everything could be read: some files have a newer format';
    return new NokvError('NOKV_FORMAT', message, { details });
  }
  const isOnlyManifest = bad.every(({ kind, file }) => kind !== 'format' && MANIFEST_FILE.test(file));
  if (isOnlyManifest && lost_values === 0 && doubtful_rows === 0) {
    return new NokvError('NOKV_CORRUPTION', 'The workdir is damaged, but every row in its data files was read', {
      hint: 'Use the copy in place of the workdir. It is complete unless data files were deleted too',
      details,
    });
  }
  return new NokvError('NOKV_CORRUPTION', 'Not everything could be read: the workdir is damaged', {
    hint: 'Restore the missing rows from a backup, if you have one',
    details,
  });
}

/** The maximum number of findings to list. The rest are counted. */
const NAMED_MAX = 20;

/** Describes the losses. The list is empty if everything was readable. */
export function salvageLines(
  { doubtful_rows, lost_values, findings }: SalvageReport,
  isKeepingDoubtful: boolean,
  keyFormat: KeyFormat,
): string[] {
  const lines = findingLines(findings.slice(0, NAMED_MAX), keyFormat, true);
  if (findings.length > NAMED_MAX) {
    lines.push(`and ${formatCountOf(findings.length - NAMED_MAX, 'more finding')}: see --json`);
  }
  if (findings.some(({ kind, file }) => kind === 'damage' && /\.wal$/.test(file))) {
    lines.push('a log is damaged: the last writes are lost, whatever their keys');
  }
  if (lost_values > 0) lines.push(`${formatCountOf(lost_values, 'value')} cannot be read`);
  if (doubtful_rows > 0) {
    const done = isKeepingDoubtful ? 'kept' : 'left out (--keep-doubtful keeps them)';
    lines.push(`${formatCountOf(doubtful_rows, 'row')} ${done}: a newer value, or a delete, may be lost`);
  }
  return lines;
}

/** Names the Redis collections that may lack elements, and says what an import does with them. */
export function damagedCollectionLines(
  collections: readonly { readonly key: Uint8Array; readonly database: number }[],
  isKeepingDoubtful: boolean,
  keyFormat: KeyFormat,
): string[] {
  if (collections.length === 0) return [];
  const effect = isKeepingDoubtful
    ? 'an import takes them as they are'
    : 'an import needs --skip-bad, and leaves them out (--keep-doubtful keeps them)';
  const lines = collections
    .slice(0, NAMED_MAX)
    .map(({ key, database }) => `  ${formatKey(key, keyFormat, true)} in database ${database}`);
  if (collections.length > NAMED_MAX) lines.push('  and others: see --json with --out');
  return [`${formatCountOf(collections.length, 'Redis collection')} may lack elements; ${effect}:`, ...lines];
}
