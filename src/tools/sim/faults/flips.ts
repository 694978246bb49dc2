/** The record of the corruption that corruption-storm.ts has injected. */

import type { MemFs } from '../env/mem-fs.js';

interface Flip {
  readonly path: string;
  readonly offset: number;
  readonly mask: number;
  /** The value of the byte after the flip. */
  readonly flipped: number;
}

/** The bytes that were flipped on the disk of one store. */
export class Flips {
  readonly #flips: Flip[] = [];

  add(disk: MemFs, path: string, offset: number, mask: number): void {
    disk.rot(path, offset, mask);
    this.#flips.unshift({ path, offset, mask, flipped: disk.peek(path)?.[offset] ?? 0 });
  }

  /** Restores the bytes that are still flipped on the disk, or on a copy of it. Returns false if there are none. */
  undo(disk: MemFs): boolean {
    let isUndone = false;
    for (const { path, offset, mask, flipped } of this.#flips) {
      if (disk.peek(path)?.[offset] !== flipped) continue;
      disk.rot(path, offset, mask);
      isUndone = true;
    }
    return isUndone;
  }
}
