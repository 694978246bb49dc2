/**
 * The problems that an inspection found, as plain data. Inspectors record corruption as a finding and continue with
 * what is readable.
 *
 *   damage   corrupt bytes; commands exit with the status for corruption
 *   format   a file in a newer format than this build reads, which may well be intact
 *   missing  a file that the manifest names does not exist; treated like corruption
 *   tail     an incomplete end of a log, left by a crash or a live writer; the next open truncates it
 *   orphan   a database file that nothing refers to; the next open removes it
 *   foreign  a file that does not belong to the database; it is never touched
 *   key      the two key files of an encrypted workdir differ; one of them suffices
 */

import type { Fs } from '../../base/env.js';
import { CorruptionError, FormatError, IoError } from '../../base/errors.js';
import { FAMILY_SYSTEM, familyName, isEncodedKey, isFamilyEnd, userKeyOf } from '../key.js';

export type FindingKind = 'damage' | 'format' | 'missing' | 'tail' | 'orphan' | 'foreign' | 'key';

/** User keys, both included. */
export interface ReportedRange {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  /** The column families of the two bounds, if they differ. `lower` may then sort after `upper`. */
  readonly lower_family?: string;
  readonly upper_family?: string;
  /** True if the range extends to the end of a column family. `upper` is then empty and meaningless. */
  readonly is_open_ended?: true;
  /** True if both bounds are keys of the system family. It is not enumerable, so that it stays out of the reports. */
  readonly isSystem?: true;
}

export interface Finding {
  readonly kind: FindingKind;
  /** Name within the workdir, with '/' between the parts. */
  readonly file: string;
  /** Byte offset in the file. */
  readonly offset: number;
  readonly what: string;
  /** Keys that may be affected. */
  readonly key_range?: ReportedRange;
}

/** Findings of one inspection, in the order met, each place once. */
export class FindingList {
  readonly all: Finding[] = [];
  readonly #prefix: string;
  readonly #seen = new Set<string>();

  constructor(fs: Fs, workdir: string) {
    // The separator is that of the platform.
    this.#prefix = fs.join(workdir, 'x').slice(0, -1);
  }

  /** True if a file is corrupt, missing, or in a format that this build cannot read. */
  get isCorrupt(): boolean {
    return this.all.some(({ kind }) => ['damage', 'missing', 'format'].includes(kind));
  }

  /** The name of a path within the workdir. */
  nameOf(path: string): string {
    const name = path.startsWith(this.#prefix) ? path.slice(this.#prefix.length) : path;
    return name.replaceAll('\\', '/');
  }

  /** Adds a finding; `path` is that of the file, or its name in the workdir. */
  add(kind: FindingKind, path: string, offset: number, what: string, keyRange?: ReportedRange): void {
    const file = this.nameOf(path);
    const place = `${file} ${offset} ${kind === 'tail' ? kind : ''}`;
    if (this.#seen.has(place)) return;
    this.#seen.add(place);
    this.all.push({
      kind,
      file,
      offset,
      what,
      ...(keyRange === undefined ? {} : { key_range: keyRange }),
    });
  }

  /** Adds the finding that an error describes. Rethrows an error that is not about a file. */
  addError(error: unknown, keyRange?: ReportedRange): void {
    if (error instanceof CorruptionError) {
      const what = String(error.details['what'] ?? error.message);
      const kind = what === FILE_MISSING ? 'missing' : 'damage';
      this.add(kind, error.file, error.offset, what, keyRange);
      return;
    }
    if (error instanceof FormatError) {
      this.add('format', String(error.details['file'] ?? ''), 0, error.message, keyRange);
      return;
    }
    if (error instanceof IoError && error.errno === 'ENOENT') {
      this.add('missing', error.path, 0, FILE_MISSING, keyRange);
      return;
    }
    if (error instanceof IoError && error.errno === 'EIO') {
      this.add('damage', error.path, 0, 'the disk cannot read it', keyRange);
      return;
    }
    throw error;
  }

  /** Runs a step and records its error as a finding. Returns true if the step succeeded. */
  attempt(step: () => void, keyRange?: ReportedRange): boolean {
    try {
      step();
      return true;
    } catch (error) {
      this.addError(error, keyRange);
      return false;
    }
  }
}

export const FILE_MISSING = 'file is missing';

/** The user keys of an encoded range [lower, upper). */
export function reportedRangeOf(lower: Uint8Array, upper: Uint8Array): ReportedRange {
  const isOpen = isFamilyEnd(upper);
  const open = isOpen ? { is_open_ended: isOpen } : {};
  const keys = { lower: userKeyOfBound(lower), upper: userKeyOfBound(upper), ...open };
  const [lowerFamily, upperFamily] = [lower[0] ?? 0, (upper[0] ?? 0) - (isOpen ? 1 : 0)];
  if (lowerFamily === upperFamily && lowerFamily === FAMILY_SYSTEM) {
    Object.defineProperty(keys, 'isSystem', { value: true });
  }
  if (lowerFamily === upperFamily) return keys;
  return {
    ...keys,
    lower_family: familyName(lowerFamily),
    upper_family: familyName(upperFamily),
  };
}

/** A bound is an encoded key, its successor (one zero byte more), or a key cut short by an index. */
function userKeyOfBound(bound: Uint8Array): Uint8Array {
  if (isEncodedKey(bound, 0, bound.length)) return userKeyOf(bound);
  const before = bound.subarray(0, bound.length - 1);
  if (isEncodedKey(before, 0, before.length)) return userKeyOf(before);
  const terminated = new Uint8Array(bound.length + 1);
  terminated.set(bound);
  return bound.length > 1 ? userKeyOf(terminated) : new Uint8Array(0);
}
