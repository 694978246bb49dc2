/**
 * Computes the row that `modify` stores if the schema would not leave the stored row as it is. A Standard Schema can
 * only be run, and not inspected, so the merge compares four versions of each field.
 * docs/guides/schemas.md states the rules that result.
 */

import { isAligned, originsOf } from './pairing.js';
import type { Field } from './stale-fields.js';
import type { Path } from './validate.js';
import { assemble, isList, NONE, type Part, partOf, type Tree } from './value-tree.js';

export interface Versions {
  /** The path of `stored` in the stored row. */
  readonly origin: Path;
  readonly stored: Tree;
  /**
   * The schema's output for `stored`. It is undefined if the schema refuses that row, or has rearranged this part of
   * it.
   */
  readonly baseline: Tree | undefined;
  /** The result of the caller's function. */
  readonly given: Tree;
  /** The schema's output for `given`. */
  readonly output: Tree;
}

/** The reasons for which a field cannot be merged. */
export type Obstacle = 'transformed' | 'rearranged' | 'unknown' | 'lost' | 'omitted' | 'derived' | 'stale';

/**
 * Says whether a part lies in an element of a list, and whether that element equals the stored one with which it is
 * paired.
 */
type Pairing = 'none' | 'equal' | 'guessed';

/** Identifies a value with the name of its field, wherever it lies. The elements of a list have no name. */
const labelOf = (key: unknown, { id }: Tree): string => `${id} ${typeof key === 'string' ? key : ''}`;

export class RowMerge {
  readonly value: unknown;
  /** The unchanged fields that keep their stored value, although the schema's output has another one. */
  readonly kept: Path[] = [];
  /** The stored fields that the schema's output lacks. */
  readonly unknown: Path[] = [];
  /** The changed fields that the schema has transformed. */
  readonly transformed: Path[] = [];
  /** The fields that only the schema's output has, such as defaults. */
  readonly added: Path[] = [];
  /** The unchanged fields to which the schema gives a new value because of the change. */
  readonly derived: Path[] = [];
  /**
   * The unchanged fields that have three different values in `stored`, `baseline` and `output`. They keep the stored
   * one.
   */
  readonly disputed: Field[] = [];
  /** The fields that the function has added to a stored object, and that the schema's output lacks. */
  readonly dropped: Path[] = [];
  /** A stored part is fragile if the schema would transform or drop something in it. */
  readonly #fragile = new Set<Tree>();
  /** The labels of those transformed or dropped values, by which they are recognized after a move. */
  readonly #labels = new Set<string>();
  readonly #refusal: (obstacle: Obstacle, path: Path) => Error;

  /** @throws the result of `refusal` */
  constructor(row: Versions, refusal: (obstacle: Obstacle, path: Path) => Error) {
    this.#refusal = refusal;
    this.#markFragile(undefined, row.stored, row.baseline);
    this.value = this.#merge(row, [], 'none');
  }

  #markFragile(key: unknown, stored: Tree, baseline: Tree | undefined): boolean {
    if (stored === NONE || stored.id === baseline?.id) return false;
    const aligned = baseline && isAligned(stored, baseline) ? baseline : undefined;
    if (aligned === undefined) {
      this.#labels.add(labelOf(key, stored));
      this.#fragile.add(stored);
    }
    if (baseline === NONE) return true;
    for (const [name, part] of stored.parts) {
      if (this.#markFragile(name, part, aligned && partOf(aligned, name))) this.#fragile.add(stored);
    }
    return this.#fragile.has(stored);
  }

  #hasFragileValue(key: unknown, given: Tree): boolean {
    if (this.#labels.has(labelOf(key, given))) return true;
    return [...given.parts].some(([name, part]) => this.#hasFragileValue(name, part));
  }

  #merge(versions: Versions, path: Path, pairing: Pairing): unknown {
    const { stored, baseline, given, output } = versions;
    if (given.id === output.id && !this.#fragile.has(stored)) return output.value;
    if (isAligned(given, output)) {
      const own = {
        origin: versions.origin,
        stored: stored.kind === given.kind ? stored : NONE,
        baseline: baseline && isAligned(stored, baseline) ? baseline : undefined,
        given,
        output,
      };
      const parts = isList(given) ? this.#elements(own, path) : this.#fields(own, path, pairing);
      return assemble(given, parts);
    }
    if (given.id === output.id) return output.value;
    if (given === NONE) return noted(this.added, path, output);
    if (given.id === stored.id) return this.#unchanged(versions, path, pairing);
    return this.#changed(versions, path);
  }

  #elements(list: Versions, path: Path): Part[] {
    const origins = originsOf(list.stored, list.given);
    return Array.from(list.given.parts.keys(), (position) => {
      const element = versionsOf(list, position, origins.get(position));
      const { stored, given } = element;
      const pairing = stored.id === given.id && this.#fragile.has(stored) ? 'equal' : 'guessed';
      return [position, this.#merge(element, [...path, position], pairing)];
    });
  }

  #fields(object: Versions, path: Path, pairing: Pairing): Part[] {
    const { stored, given, output } = object;
    const fields: Part[] = [];
    for (const name of new Set([output, given, stored].flatMap(({ parts }) => [...parts.keys()]))) {
      const [field, own] = [versionsOf(object, name, name), [...path, name]];
      const isOmitted = given.kind === 'object' && !given.parts.has(name) && field.output === NONE;
      const isNew = stored !== NONE && field.stored === NONE && field.given !== NONE;
      if (isNew && field.output === NONE) this.dropped.push(own);
      const value = isOmitted ? this.#omitted(field, own, pairing) : this.#merge(field, own, pairing);
      if (value !== undefined || output.parts.has(name)) fields.push([name, value]);
    }
    return fields;
  }

  /**
   * A function that builds a new object leaves out the fields that its program does not know, and does not mean to
   * remove them.
   */
  #omitted({ stored, baseline }: Versions, path: Path, pairing: Pairing): unknown {
    if (stored === NONE || (baseline !== undefined && baseline !== NONE)) return undefined;
    // After a wrong guess, the field would end up in an unrelated element.
    if (baseline === undefined || pairing === 'guessed') throw this.#refusal('omitted', path);
    return stored.value;
  }

  #unchanged({ origin, stored, baseline, output }: Versions, path: Path, pairing: Pairing): unknown {
    if (output === NONE && (baseline ?? NONE) === NONE) return noted(this.unknown, path, stored);
    if (output.id === baseline?.id) return noted(this.kept, path, stored);
    // If the output for an equal element differs, the schema may have sorted the list in a way that `isAligned` has
    // missed.
    if (!this.#fragile.has(stored) && pairing !== 'equal') return noted(this.derived, path, output);
    this.disputed.push([path, origin]);
    return stored.value;
  }

  #changed({ stored, baseline, given, output }: Versions, path: Path): unknown {
    const key = path.at(-1);
    if (output === NONE) {
      if (this.#labels.has(labelOf(key, given))) return noted(this.unknown, path, given);
      if (stored !== NONE && (baseline ?? NONE) === NONE) throw this.#refusal('unknown', path);
      return undefined;
    }
    const isEdited = given.kind !== 'leaf' && given.kind === stored.kind;
    if (isEdited && this.#fragile.has(stored)) throw this.#refusal('rearranged', path);
    if (this.#hasFragileValue(key, given)) throw this.#refusal('transformed', path);
    return noted(this.transformed, path, output);
  }
}

function noted(paths: Path[], path: Path, chosen: Tree): unknown {
  paths.push(path);
  return chosen.value;
}

/** `storedKey` differs from `key` for an element that has moved. */
function versionsOf(whole: Versions, key: unknown, storedKey: unknown): Versions {
  return {
    origin: [...whole.origin, storedKey],
    stored: partOf(whole.stored, storedKey),
    baseline: whole.baseline && partOf(whole.baseline, storedKey),
    given: partOf(whole.given, key),
    output: partOf(whole.output, key),
  };
}
