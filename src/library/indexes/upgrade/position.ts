/** Tells from the position of an upgrade which version a stored row has. */

import type { CollectionLayout } from '../collection-keys.js';
import type { Definition, Upgrading } from '../format/definition.js';
import { versionOf } from '../format/row-version.js';

/** Returns the lowest version that a row may have. */
export const lowestVersionOf = (definition: Definition): number => definition.upgrading?.from ?? versionOf(definition);

/** Encodes the stored key of a row for a position. */
export const positionOf = (keys: CollectionLayout, stored: Uint8Array): string =>
  Buffer.from(stored.subarray(keys.format.prefix.length)).toString('base64');

/** The inverse of `positionOf`. */
export const keyAtPosition = (keys: CollectionLayout, position: string): Uint8Array =>
  keys.rowKey(Buffer.from(position, 'base64'));

/** Returns the position from which an upgrade to a higher version starts, even if that of `old` is unfinished. */
export function firstPosition(old: Definition): Upgrading {
  const { after, earlier }: Partial<Upgrading> = old.upgrading ?? {};
  const all = after === undefined ? earlier : [{ version: versionOf(old), last: after }, ...(earlier ?? [])];
  return { from: lowestVersionOf(old), rows: 0, earlier: all };
}

/** Returns a function that gives the version of the row with a stored key, in the state that has this definition. */
export function rowVersionsOf(keys: CollectionLayout, definition: Definition): (stored: Uint8Array) => number {
  const { from, earlier = [] } = firstPosition(definition);
  const reached = earlier.map(({ version, last }) => ({ version, last: keyAtPosition(keys, last) }));
  return (stored) => reached.find(({ last }) => Buffer.compare(stored, last) <= 0)?.version ?? from;
}
