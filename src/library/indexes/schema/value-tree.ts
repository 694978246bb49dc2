/**
 * A uniform view of the objects, arrays, maps and sets in a value, in which any two parts can be compared in constant
 * time.
 */

import { isAnyArrayBuffer, isDate, isMap, isSet } from 'node:util/types';
import { rangeError } from '../../../base/errors.js';
import { MODIFY_DEPTH_MAX } from '../../../base/limits.js';
import { isError } from '../../../base/realms.js';
import { codeOfError } from '../../encoding/msgpack.js';
import { copied } from '../copied-argument.js';
import type { Path } from './validate.js';

/**
 * `pairs` is a `Map` with objects as keys. Decoding changes their identity, so it is treated as a list of its entries.
 */
type Kind = 'leaf' | 'object' | 'map' | 'array' | 'set' | 'pairs';
export type Part = readonly [key: unknown, value: unknown];

export interface Tree {
  readonly kind: Kind;
  readonly value: unknown;
  /**
   * The trees of one `Forest` have the same id if their values are equal. A field that is undefined equals a missing
   * one.
   */
  readonly id: number;
  /** The fields by their names, or the elements by their positions. */
  readonly parts: ReadonlyMap<unknown, Tree>;
}

/** The tree of `undefined`, and of a missing part. */
export const NONE: Tree = { kind: 'leaf', value: undefined, id: 0, parts: new Map() };

export const partOf = (tree: Tree, key: unknown): Tree => tree.parts.get(key) ?? NONE;
export const partAt = (tree: Tree, path: Path): Tree => path.reduce(partOf, tree);
export const isList = ({ kind }: Pick<Tree, 'kind'>): boolean => kind === 'array' || kind === 'set' || kind === 'pairs';

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const tagOf = (value: object): string => Object.prototype.toString.call(value);

export class Forest {
  readonly #ids = new Map<string, number>();

  /** @throws RangeError if the value is too deep, or has a cycle */
  treeOf(value: unknown, depth = 0): Tree {
    if (value === undefined) return NONE;
    const kind = kindOf(value);
    if (kind === 'leaf') return { kind, value, id: this.#idOf(textOf(value)), parts: NONE.parts };
    checkDepth(depth);
    const parts = new Map<unknown, Tree>();
    const texts: string[] = [];
    for (const [key, inner] of partsOf(kind, value as object)) {
      const part = this.treeOf(inner, depth + 1);
      parts.set(key, part);
      if (isList({ kind })) texts.push(String(part.id));
      else if (part !== NONE || kind === 'map') texts.push(`${this.#idOf(textOf(key))}:${part.id}`);
    }
    if (kind === 'object') texts.sort();
    return { kind, value, id: this.#idOf(`${kind}(${texts.join()})`), parts };
  }

  #idOf(text: string): number {
    const id = this.#ids.get(text) ?? this.#ids.size + 1;
    this.#ids.set(text, id);
    return id;
  }
}

function checkDepth(depth: number): void {
  if (depth >= MODIFY_DEPTH_MAX) {
    throw rangeError(`Cannot modify: the row has a cycle, or more than ${MODIFY_DEPTH_MAX} levels`);
  }
}

export function kindOf(value: unknown): Kind {
  if (!isObject(value)) return 'leaf';
  if (Array.isArray(value)) return 'array';
  if (tagOf(value) === '[object Object]') {
    return typeof (value as { toJSON?: unknown }).toJSON === 'function' ? 'leaf' : 'object';
  }
  if (isMap(value)) return [...value.keys()].some(isObject) ? 'pairs' : 'map';
  return isSet(value) ? 'set' : 'leaf';
}

function partsOf(kind: Kind, value: object): Iterable<Part> {
  if (kind === 'object') return Object.entries(value);
  return kind === 'map' ? (value as Iterable<Part>) : [...(value as Iterable<unknown>)].entries();
}

/** Returns a text that two leaves share only if they are equal. */
function textOf(leaf: unknown): string {
  if (!isObject(leaf)) return `${typeof leaf} ${String(leaf)}`;
  if (isDate(leaf)) return `date ${leaf.getTime()}`;
  if (isError(leaf)) return `error ${codeOfError(leaf)} ${String(leaf)}`;
  const view = isAnyArrayBuffer(leaf) ? new Uint8Array(leaf) : leaf;
  if (!ArrayBuffer.isView(view)) return tagOf(leaf) + (leaf as RegExp).toString();
  return tagOf(leaf) + Buffer.from(view.buffer, view.byteOffset, view.byteLength).toString('latin1');
}

/**
 * Builds a value of the same kind as `tree`. Unlike an assignment, `fromEntries` makes `__proto__` an ordinary field.
 */
export function assemble({ kind }: Pick<Tree, 'kind'>, parts: readonly Part[]): unknown {
  if (kind === 'object') return Object.fromEntries(parts as [string, unknown][]);
  if (kind === 'map') return new Map(parts);
  const elements = parts.map(([, value]) => value);
  if (kind === 'pairs') return new Map(elements as Part[]);
  return kind === 'set' ? new Set(elements) : elements;
}

/** Replaces the part at a path. The value `undefined` removes a field. */
export type Edit = readonly [path: Path, value: unknown];

/**
 * Returns a copy that a schema may change in place. An instance of a class is not copied. @throws the errors of
 * `Forest.treeOf`
 */
export function copyOfValue(value: unknown, depth = 0): unknown {
  const kind = kindOf(value);
  if (kind === 'leaf') return copied(value);
  checkDepth(depth);
  if (kind === 'array') return Array.from(value as unknown[], (one) => copyOfValue(one, depth + 1));
  if (kind !== 'object') {
    const parts = [...partsOf(kind, value as object)];
    return assemble(
      { kind },
      parts.map(([key, part]) => [key, copyOfValue(part, depth + 1)]),
    );
  }
  if (isInstance(value)) return value;
  // The spread makes `__proto__` an own field, so the assignment below does not reach the prototype's setter.
  const copy: Record<string, unknown> = { ...(value as object) };
  for (const name of Object.keys(copy)) if (isObject(copy[name])) copy[name] = copyOfValue(copy[name], depth + 1);
  return copy;
}

/** Like `copyOfValue`, but applies edits. It also copies an instance of a class that is edited. */
export function copyOf(tree: Tree, edits: readonly Edit[] = [], depth = 0): unknown {
  if (edits.length === 0) return copyOfValue(tree.value);
  const byKey = new Map<unknown, Edit[]>();
  for (const edit of edits) {
    const [path, value] = edit;
    if (path.length === depth) return value;
    const group = byKey.get(path[depth]) ?? [];
    byKey.set(path[depth], group);
    group.push(edit);
  }
  if (tree.kind === 'leaf') return copied(tree.value);
  const parts: Part[] = [];
  for (const key of new Set([...tree.parts.keys(), ...byKey.keys()])) {
    const value = copyOf(partOf(tree, key), byKey.get(key), depth + 1);
    if (value !== undefined || !byKey.has(key) || isList(tree)) parts.push([key, value]);
  }
  return assemble(tree, parts);
}

function isInstance(value: unknown): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype !== null && Object.getPrototypeOf(prototype) !== null;
}

/** Yields every leaf of a tree with its path, which begins with `path`. */
export function* leavesOf(tree: Tree, path: Path = []): Generator<Edit, void, void> {
  if (tree.kind === 'leaf') yield [path, tree.value];
  for (const [key, part] of tree.parts) yield* leavesOf(part, [...path, key]);
}

/** Yields the paths of the smallest parts in which two trees of one `Forest` differ. */
export function* differencesOf(a: Tree, b: Tree, path: Path = []): Generator<Path, void, void> {
  if (a.id === b.id) return;
  if (a.kind === 'leaf' || a.kind !== b.kind) {
    yield path;
  } else {
    for (const key of new Set([...a.parts.keys(), ...b.parts.keys()])) {
      yield* differencesOf(partOf(a, key), partOf(b, key), [...path, key]);
    }
  }
}
