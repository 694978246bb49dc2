/**
 * The system row in which a cluster store records its lost ranges (lost-ranges.ts). Readers of the workdir need it too.
 */

import { TextDecoder, TextEncoder } from 'node:util';
import { ByteReader } from '../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { CorruptionError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';

const utf8 = new TextEncoder();
export const LOST_RANGES_KEY = utf8.encode('cluster/lost-ranges');
const FORMAT = 1;

/** The bounds are encoded keys of the default family, which stands for all families. */
export interface LostRange extends EncodedRange {
  /** Reads of the range fail with this error. */
  readonly error: CorruptionError;
  /** False if the range is kept in memory only. */
  readonly isStored: boolean;
}

const INCOMPLETE_HINT =
  'Start the store, so that it fetches the keys from a healthy replica, or read another store. "nokv check" lists the lost keys';

/** Refuses a store whose row names a lost range. `row` is undefined if the store has none. @throws CorruptionError */
export function mustHaveNoLostRanges(row: Uint8Array | undefined, workdir: string): void {
  const [lost] = row === undefined ? [] : decodeLostRanges(row, workdir);
  if (lost === undefined) return;
  const { file, offset } = lost.error;
  throw new CorruptionError(lossOf(lost), { file, offset }, { hint: INCOMPLETE_HINT });
}

/** Describes a lost range for an error or a finding. */
export function lossOf({ error }: LostRange): string {
  return `the store has lost keys that are not repaired yet (${String(error.details['what'])})`;
}

export function encodeLostRanges(ranges: readonly LostRange[]): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(FORMAT);
  writer.varint(ranges.length);
  for (const { lower, upper, error } of ranges) {
    writer.sized(lower);
    writer.sized(upper);
    writer.sized(utf8.encode(error.file));
    writer.varint(error.offset);
    writer.sized(utf8.encode(String(error.details['what'])));
  }
  return writer.copy();
}

/** @throws CorruptionError */
export function decodeLostRanges(bytes: Uint8Array, workdir: string): LostRange[] {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const text = (): string => new TextDecoder().decode(reader.sized());
  const format = reader.u8();
  const ranges: LostRange[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const [lower, upper] = [reader.sized().slice(), reader.sized().slice()];
    const where = { file: text(), offset: reader.read() };
    ranges.push({ lower, upper, error: new CorruptionError(text(), where), isStored: true });
  }
  if (format === FORMAT && reader.isDone) return ranges;
  throw new CorruptionError('row of lost ranges does not decode', { file: workdir, offset: 0 });
}
