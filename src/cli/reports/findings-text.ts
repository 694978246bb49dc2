/** Formats the findings of a workdir inspection as text. */

import type { Finding } from '../../engine/corruption/findings.js';
import { formatKey, formatRange, type KeyFormat } from '../format/key-format.js';

/** The column at which the text of a finding begins, after its kind. */
export const FINDING_INDENT = 8;

/** Returns the word with which the report of a check begins. Files of a newer format may well be intact. */
export function verdictOf(isSound: boolean, findings: readonly Finding[]): string {
  if (isSound) return 'sound';
  const isDamaged = findings.some(({ kind }) => kind === 'damage' || kind === 'missing');
  return isDamaged ? 'DAMAGED' : 'NEWER FORMAT';
}

/**
 * True if not even the header of the manifest was read. A report is then empty, and its zeros say nothing about the
 * database.
 */
export function lacksManifest(findings: readonly Finding[]): boolean {
  return findings.some(
    ({ kind, file, offset }) =>
      ['damage', 'missing', 'format'].includes(kind) && offset === 0 && /^MANIFEST-\d+$/.test(file),
  );
}

/** Returns one line per finding, such as "damage  00012.sst at 4096: block checksum mismatch, keys a .. k". */
export function findingLines(findings: readonly Finding[], keyFormat: KeyFormat, isTerminal: boolean): string[] {
  return findings.map(({ kind, file, offset, what, key_range: range }) => {
    const place = offset === 0 ? file : `${file} at ${offset}`;
    if (range === undefined) return `${kind.padEnd(7)} ${place}: ${what}`;
    const isOne =
      range.lower_family === undefined &&
      range.is_open_ended !== true &&
      Buffer.compare(range.lower, range.upper) === 0;
    const keys = isOne
      ? `key ${formatKey(range.lower, keyFormat, isTerminal)}`
      : `keys ${formatRange(range, keyFormat, isTerminal)}`;
    return `${kind.padEnd(7)} ${place}: ${what}, ${keys}`;
  });
}

/** A hint names at most this many files, and this many regions for each. */
const FILES_MAX = 3;
const REGIONS_MAX = 10;

/** Returns a sentence for each corrupt file, such as "00012.sst affects regions 2, 5. ". */
export function regionsText(regions: ReadonlyMap<string, readonly number[]>): string {
  const sentences = [...regions].slice(0, FILES_MAX).map(([file, ids]) => {
    const more = ids.length > REGIONS_MAX ? ` and ${ids.length - REGIONS_MAX} more` : '';
    return `${file} affects region${ids.length === 1 ? '' : 's'} ${ids.slice(0, REGIONS_MAX).join(', ')}${more}. `;
  });
  return sentences.join('') + (regions.size > FILES_MAX ? 'Further files are corrupt too. ' : '');
}
