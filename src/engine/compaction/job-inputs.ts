/** The input tables of a job: opened when they are reached; those of a sorted run are closed when it moves on. */

import type { EncodedRange } from '../../base/key-range.js';
import { outsideOf } from '../encoded-ranges.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { MergingCursor } from '../iterators/merging.js';
import { type RangeTombstone, RangeTombstones } from '../range-tombstones.js';
import { sumOfBytes } from '../sst/table-meta.js';
import { LevelCursor } from '../tree/level-cursor.js';
import type { CompactionJobInput } from './job-spec.js';
import type { TableAccess, TableSource } from './table-access.js';

export class JobInputs {
  readonly #inputs: readonly CompactionJobInput[];
  readonly #access: TableAccess;
  readonly #open = new Map<number, TableSource>();
  #cursor: EntryCursor | undefined = undefined;

  constructor(inputs: readonly CompactionJobInput[], access: TableAccess) {
    this.#inputs = inputs;
    this.#access = access;
  }

  get bytes(): number {
    return sumOfBytes(this.#inputs.map((input) => input.meta));
  }

  /** Returns the range tombstones of the inputs, without the parts inside `vacated`. */
  rangeTombstones(vacated: readonly EncodedRange[]): RangeTombstones {
    const list: RangeTombstone[] = [];
    for (const input of this.#inputs) {
      if (input.meta.rangeTombstones === 0) continue;
      for (const tombstone of this.#tableOf(input).rangeTombstones()) {
        if (vacated.length === 0) list.push(tombstone);
        else for (const piece of outsideOf(tombstone, vacated)) list.push({ ...tombstone, ...piece });
      }
    }
    return new RangeTombstones(list);
  }

  /** A merge: every L0 table by itself, every other level as one sorted run. */
  newCursor(): EntryCursor {
    const sources: EntryCursor[] = [];
    const levels = new Map<number, CompactionJobInput[]>();
    for (const input of this.#inputs) {
      const level = levels.get(input.level) ?? [];
      level.push(input);
      levels.set(input.level, level);
    }
    for (const [level, inputs] of levels) {
      if (level === 0) for (const input of inputs) sources.push(this.#tableOf(input).newCursor());
      else sources.push(this.#levelCursorOf(inputs));
    }
    const [only] = sources;
    const cursor = only !== undefined && sources.length === 1 ? only : new MergingCursor(sources);
    this.#cursor = cursor;
    return cursor;
  }

  close(): void {
    this.#cursor?.close();
    for (const table of this.#open.values()) table.close();
    this.#open.clear();
  }

  /**
   * Returns a cursor over one level. A job only moves forward, so each table is closed as soon as the cursor has passed
   * it.
   */
  #levelCursorOf(inputs: readonly CompactionJobInput[]): LevelCursor {
    let current: CompactionJobInput | undefined;
    return new LevelCursor(
      inputs.map((input) => input.meta),
      (index) => {
        if (current !== undefined) this.#close(current);
        const input = inputs[index] as CompactionJobInput;
        current = input;
        return this.#tableOf(input).newCursor();
      },
    );
  }

  #close(input: CompactionJobInput): void {
    this.#open.get(input.meta.fileNumber)?.close();
    this.#open.delete(input.meta.fileNumber);
  }

  #tableOf(input: CompactionJobInput): TableSource {
    const known = this.#open.get(input.meta.fileNumber);
    if (known !== undefined) return known;
    const opened = this.#access.open(input.path, input.meta);
    this.#open.set(input.meta.fileNumber, opened);
    return opened;
  }
}
