/**
 * Keeps an import from mixing the versions of a defined collection. An export states the version before the rows
 * (json-lines/version-line.ts). The rows of any other file have version 1, unless the user gives `--row-version`.
 */

import { NokvError } from '../../base/errors.js';
import { formatPath } from '../decoded-rows/collections.js';
import type { LineReader } from '../json-lines/line-reader.js';
import type { ParsedLine } from '../json-lines/parse-line.js';
import { type VersionLine, versionLineAt } from '../json-lines/version-line.js';

type Path = readonly string[];

/** The version of a collection in the target. A plain or absent collection has version 1. */
interface Target {
  readonly version?: number | undefined;
  readonly upgrading?: object | undefined;
}

export class SourceVersions {
  readonly #source: string;
  readonly #assumed: number | undefined;
  /** The lines that have stated a version, by the path of their collection as JSON. */
  readonly #stated = new Map<string, VersionLine>();
  #latest: VersionLine | undefined;

  /** `assumed` is the value of `--row-version`. */
  constructor(source: string, assumed?: number) {
    this.#source = source;
    this.#assumed = assumed;
  }

  /** Takes the current line of `reader`. */
  add(row: ParsedLine, reader: LineReader): void {
    const stated = typeof row === 'object' ? undefined : versionLineAt(reader);
    if (stated === undefined) return;
    this.#latest = stated;
    this.#stated.set(JSON.stringify(stated.collection), stated);
  }

  /**
   * Like `add`, for an import with `--collection`. Its file may come from a collection with another name.
   * @throws NokvError NOKV_INVALID if the line is a row of another version than that of the target
   */
  addTo(path: Path, target: Target, row: ParsedLine, reader: LineReader): void {
    this.add(row, reader);
    if (typeof row === 'object') this.#compare(path, this.#latest, target, reader.line);
  }

  /** Checks a stored key of a collection that the target defines. @throws NokvError NOKV_INVALID */
  mustFit(path: Path, target: Target, line: number): void {
    this.#compare(path, this.#stated.get(JSON.stringify(path)), target, line);
  }

  #compare(path: Path, stated: VersionLine | undefined, target: Target, line: number): void {
    const [found, wanted] = [stated?.row_version ?? this.#assumed, target.version ?? 1];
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
    const upgrade =
      'import the file into an empty database, let the new program upgrade it there, and export the rows again';
    if (stated?.upgrading === true) {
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
