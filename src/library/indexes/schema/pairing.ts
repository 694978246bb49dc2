/**
 * Finds out which element of an earlier list each element of a later list stems from. The work is linear in the size of
 * the lists.
 */

import { isList, type Tree } from './value-tree.js';

/** The elements that have no partner yet, by their positions. */
type Unpaired = Map<unknown, Tree>;

/**
 * Maps positions in `later` to positions in `earlier`. It pairs equal elements first, then objects that share a
 * distinctive field such as an id, and then the rest in their order. Only the first kind of pair is certain.
 */
export function originsOf(earlier: Tree, later: Tree): ReadonlyMap<unknown, unknown> {
  const origins = new Map<unknown, unknown>();
  const [sources, targets] = [new Map(earlier.parts), new Map(later.parts)];
  for (const rule of [samePlace, sameValue, sharedFields, nextInOrder]) {
    const find = rule(sources, targets);
    for (const [position, element] of targets) {
      const origin = find(element, position);
      if (!sources.delete(origin)) continue;
      origins.set(position, origin);
      targets.delete(position);
    }
  }
  return origins;
}

/** Returns the position of the source of an element, or undefined. */
type Finder = (element: Tree, position: unknown) => unknown;

function samePlace(sources: Unpaired): Finder {
  return ({ id }, position) => (sources.get(position)?.id === id ? position : undefined);
}

function sameValue(sources: Unpaired): Finder {
  const positions = new Map<number, unknown[]>();
  for (const [position, { id }] of sources) {
    const group = positions.get(id) ?? [];
    positions.set(id, group);
    group.push(position);
  }
  return ({ id }) => positions.get(id)?.pop();
}

/**
 * A field that only one source has is a vote for that source. A source goes to the element that has the most votes for
 * it.
 */
function sharedFields(sources: Unpaired, targets: Unpaired): Finder {
  const fieldsOf = ({ parts }: Tree): string[] => Array.from(parts, ([name, { id }]) => `${id} ${String(name)}`);
  const positionOfField = new Map<string, unknown>();
  for (const [position, element] of sources) {
    for (const field of fieldsOf(element)) {
      positionOfField.set(field, positionOfField.has(field) ? undefined : position);
    }
  }
  const claims = new Map<unknown, { readonly position: unknown; readonly count: number }>();
  for (const [position, element] of targets) {
    const votes = new Map<unknown, number>();
    for (const candidate of fieldsOf(element).map((field) => positionOfField.get(field))) {
      if (sources.has(candidate)) votes.set(candidate, (votes.get(candidate) ?? 0) + 1);
    }
    let best = position;
    for (const [candidate, count] of votes) if (count > (votes.get(best) ?? 0)) best = candidate;
    const count = votes.get(best) ?? 0;
    if (count > (claims.get(best)?.count ?? 0)) claims.set(best, { position, count });
  }
  const origins = new Map(Array.from(claims, ([source, { position }]) => [position, source]));
  return (_element, position) => origins.get(position);
}

function nextInOrder(sources: Unpaired): Finder {
  const positions = sources.keys();
  return () => positions.next().value;
}

/**
 * True if each part of a schema's output stems from the part of its input with the same key. A schema may sort or
 * filter a list.
 */
export function isAligned(input: Tree, output: Tree): boolean {
  if (input.kind === 'leaf' || input.kind !== output.kind) return false;
  if (!isList(input) || input.id === output.id) return true;
  if (input.parts.size !== output.parts.size) return false;
  return [...originsOf(input, output)].every(([position, origin]) => position === origin);
}
