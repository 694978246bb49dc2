/**
 * An ordered set of key names (`watchName`). The backends index their uncommitted writes with it, so that a script can
 * alternate between SCAN and writes without sorting all of its writes at each step. A name has one character per byte,
 * so string order equals byte order.
 */

import { lowerBound } from '../../base/lower-bound.js';

/** A page is split when it has this many names, which bounds the cost of an insertion. */
const PAGE_NAMES_MAX = 512;

export class SortedNames {
  /** The names in ascending order. No page is empty. */
  readonly #pages: string[][] = [];

  add(name: string): void {
    const pages = this.#pages;
    const at = Math.min(this.#pageAfter(name), pages.length - 1);
    if (pages[at - 1]?.at(-1) === name) return;
    const page = pages[at];
    if (page === undefined) {
      pages.push([name]);
      return;
    }
    const position = lowerBound(page, (other) => other <= name);
    if (page[position - 1] === name) return;
    page.splice(position, 0, name);
    if (page.length === PAGE_NAMES_MAX) pages.splice(at + 1, 0, page.splice(PAGE_NAMES_MAX / 2));
  }

  /** Returns the least name that is greater than `name`, or the least of all if `name` is undefined. */
  after(name: string | undefined): string | undefined {
    if (name === undefined) return this.#pages[0]?.[0];
    const page = this.#pages[this.#pageAfter(name)];
    return page?.[lowerBound(page, (other) => other <= name)];
  }

  /** Returns the index of the first page that has a greater name. */
  #pageAfter(name: string): number {
    return lowerBound(this.#pages, (page) => (page.at(-1) as string) <= name);
  }
}

/** Returns the least name after `name` in any of the sets. */
export function nameAfter(sets: readonly SortedNames[], name: string | undefined): string | undefined {
  let least: string | undefined;
  for (const set of sets) {
    const next = set.after(name);
    if (next !== undefined && (least === undefined || next < least)) least = next;
  }
  return least;
}
