/** Formats the findings of a workdir inspection as text. */
import type { Finding } from '../../engine/inspect/findings.js';
import { formatKey, formatRange, type KeyFormat } from '../format/key-format.js';

/** The column at which the text of a finding begins, after its kind. */
export const FINDING_INDENT = 8;

/** Returns the word with which the report of a check begins. Files of a newer format may well be intact. */
export function verdictOf(isSound: boolean, findings: readonly Finding[]): string {
  if (isSound) return 'sound';
  const isDamaged = findings.some(({ kind }) => kind === 'damage' || kind === 'missing');
  return isDamaged ? 'DAMAGED' : 'NEWER FORMAT';
}

/** True if not even the header of the manifest was read. A report is then empty, and its zeros say nothing about the database. */
export function lacksManifest(findings: readonly Finding[]): boolean {
  return findings.some(
    ({ kind, file, offset }) =>
      ['damage', 'missing', 'format'].includes(kind) && offset === 0 && /^MANIFEST-\d+$/.test(file),
  );
}

/** Returns one line per finding, such as "damage  00012.sst at 4096: block checksum mismatch, keys a .. k". */
export function findingLines(
  findings: readonly Finding[],
  keyFormat: KeyFormat,
  isTerminal: boolean,
): string[] {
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
