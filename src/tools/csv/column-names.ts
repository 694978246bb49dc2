/** Compares the names of columns, and lists them in messages. */

import { shown } from '../json-lines/row-line.js';

const SHOWN_NAMES = 12;

export function isSameName(a: string, b: string): boolean {
  return a.trim().normalize().toLowerCase() === b.trim().normalize().toLowerCase();
}

export function listedNames(names: readonly string[]): string {
  return names.slice(0, SHOWN_NAMES).map(shown).join(', ') + (names.length > SHOWN_NAMES ? ', ...' : '');
}
