/**
 * Keeps an import from mixing the versions of a defined collection. An export states the version before the rows
 * (json-lines/version-line.ts). The rows of any other file have version 1, unless the user gives `--row-version`.
 */

import { NokvError } from '../../base/errors.js';
import type { RowsVersion } from '../../library/indexes/tools/copied-version.js';
import { formatPath } from '../decoded-rows/collections.js';
import type { LineReader } from '../json-lines/line-reader.js';
import type { ParsedLine } from '../json-lines/parse-line.js';
import { versionLineAt } from '../json-lines/version-line.js';

type Path = readonly string[];

export class SourceVersions {
  readonly #source: string;
  readonly #assumed: RowsVersion | undefined;
  /** The versions that apply to the current line, by the path of their collection as JSON. */
  readonly #stated = new Map<string, RowsVersion>();
  #latest: RowsVersion | undefined;

  /** `assumed` is the value of `--row-version`. */
  constructor(source: string, assumed?: number) {
    this.#source = source;
    this.#assumed = assumed === undefined ? undefined : { version: assumed };
  }

  /** Takes the current line of `reader`. */
  add(row: ParsedLine, reader: LineReader): void {
    const stated = typeof row === 'object' ? undefined : versionLineAt(reader);
    if (stated === undefined) return;
    if (stated.row_version === null) {
      this.#latest = undefined;
      this.#stated.clear();
      return;
    }
    this.#latest = { version: stated.row_version, upgrading: stated.upgrading };
    this.#stated.set(JSON.stringify(stated.collection), this.#latest);
  }

  /** Returns the version that the source or the user states for a stored key in the current line. */
  versionAt(path: Path): RowsVersion | undefined {
    return (this.#stated.size === 0 ? undefined : this.#stated.get(JSON.stringify(path))) ?? this.#assumed;
  }

  /**
   * Like `add`, for an import with `--collection`. Its file may come from a collection with another name. A plain or
   * absent `target` has version 1.
   * @throws NokvError NOKV_INVALID if the line is a row of another version than that of the target
   */
  addTo(path: Path, target: RowsVersion, row: ParsedLine, reader: LineReader): void {
    this.add(row, reader);
    if (typeof row === 'object') this.#compare(path, this.#latest ?? this.#assumed, target, reader.line, false);
  }

  /**
   * Checks a stored key of a collection that the target defines. `stated` is the result of `versionAt` for its line.
   * @throws NokvError NOKV_INVALID
   */
  mustFit(path: Path, stated: RowsVersion | undefined, target: RowsVersion, line: number): void {
    this.#compare(path, stated, target, line, true);
  }

  #compare(path: Path, stated: RowsVersion | undefined, target: RowsVersion, line: number, isWhole: boolean): void {
    const [found, wanted] = [stated?.version, target.version ?? 1];
    if ((found ?? 1) === wanted && stated?.upgrading === undefined && target.upgrading === undefined) return;
    const source = this.#source;
    const collection = formatPath(path);
    const refusal = (problem: string, hint: string): NokvError =>
      new NokvError('NOKV_INVALID', `Cannot import line ${line} of ${source}: ${problem}`, {
        hint,
        details: { source, line, collection, version: wanted },
      });
    if (target.upgrading !== undefined) {
      throw refusal(
        `the upgrade of the collection ${collection} has not finished`,
        `Start the program that has version ${wanted}, which continues it. Then import again`,
      );
    }
    // Only the export of a whole database brings its definition along.
    const start = isWhole
      ? 'import the file into an empty database'
      : `let a program define the collection with version ${found ?? 1} and the same encodings in an empty database, import the file`;
    const upgrade = `${start}, let the new program upgrade it there, and export the rows again`;
    if (stated?.upgrading !== undefined) {
      throw refusal(`the collection ${collection} was exported during an upgrade`, `First ${upgrade}`);
    }
    const has = `the collection ${collection} has version ${wanted}`;
    if (found === undefined) {
      throw refusal(
        `${has}, and the file states no version`,
        `If its rows have that version, give --row-version ${wanted}. An export without a version has version 1: ${upgrade}`,
      );
    }
    throw refusal(
      `its rows have version ${found}, but ${has}`,
      found < wanted ? `First ${upgrade}` : `First let a program with version ${found} define the collection`,
    );
  }
}
