/** Formats the findings of a workdir inspection as text. */
import type { Finding } from '../../engine/inspect/findings.js';
import { formatKey, formatRange, type KeyFormat } from '../format/key-format.js';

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
