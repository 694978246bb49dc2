/**
 * Merges an encoded object into a stored row, for `put --merge` and `import --merge`. The row becomes a tree that is
 * split only along the changed fields, so all other fields keep their bytes.
 */

import { isDeepStrictEqual } from 'node:util';
import { compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { firstStep, isBlank, isPosition, MERGE_DEPTH_MAX } from '../decoded-rows/field-paths.js';
import { type Fields, isPlainObject, type RowFields } from '../decoded-rows/row-fields.js';
import { shown } from '../json-lines/row-line.js';

export interface MergeRules {
  /** Merges plain objects at every level, and reads a top-level name with dots as a path. */
  readonly isDeep?: boolean;
  /** The top-level fields of the given object that hold the key. Only a new row gets them. */
  readonly keyFields?: readonly string[];
  /** If true, a blank value adds no element to a list, because a sheet fills the columns of a short list with those. */
  readonly omitsBlankElements?: boolean;
  /** Tells what other rows have at a path, where this row has nothing and a position such as 0 follows. */
  readonly containerAt?: (path: readonly string[]) => 'arrays' | 'objects' | undefined;
  /** The name of the given object in errors. */
  readonly givenName?: string;
}

/** A field that a merge has written. */
export interface FieldChange {
  readonly path: readonly string[];
  /** The top-level name in the given object, or undefined for a field within one of its objects. */
  readonly column: string | undefined;
  readonly isNew: boolean;
  /** True if the field had these bytes already. */
  readonly isSame: boolean;
  readonly before: unknown;
  readonly after: unknown;
}

export interface MergedRow {
  readonly value: Uint8Array;
  readonly changes: readonly FieldChange[];
}

/**
 * A field, an element, or the row itself. Once an object or a list has been split, `fields` takes the place of `bytes`.
 * The elements of a list are its fields "0", "1" and so on.
 */
interface Node {
  readonly name: Uint8Array;
  readonly bytes: Uint8Array;
  readonly value: unknown;
  fields?: Map<string, Node> | undefined;
  readonly isWritten?: boolean;
}

const NO_BYTES = new Uint8Array(0);
const OBJECT_NAMES = { json: 'a JSON object', msgpack: 'a MessagePack object', object: 'an object' } as const;

export class RowMerger {
  readonly #format: RowFields;
  readonly #rules: MergeRules;

  constructor(format: RowFields, rules: MergeRules = {}) {
    this.#format = format;
    this.#rules = rules;
  }

  /**
   * Returns `stored` with the fields of `given`, or an error with the code NOKV_INVALID. An absent row has no `stored`.
   */
  merge(stored: Uint8Array | undefined, given: Uint8Array): MergedRow | NokvError {
    const { isDeep = false, keyFields = [], givenName = 'the value in the file' } = this.#rules;
    try {
      const columns = this.#fieldsOf(this.#rootOf(given, givenName));
      const row = stored === undefined ? emptyObject(NO_BYTES) : this.#rootOf(stored, 'the stored value');
      const changes: FieldChange[] = [];
      for (const [column, node] of columns) {
        if (stored !== undefined && keyFields.includes(column)) continue;
        if (isDeep) this.#writeAtPath(row, column, node, changes);
        else this.#write(row, [column], node, column, changes);
      }
      const value = this.#format.storable(this.#encode(row));
      this.#verify(row, value);
      return { value, changes };
    } catch (error) {
      if (error instanceof NokvError) return error;
      throw error;
    }
  }

  /** True if a merge of `given` would change nothing. */
  includes(stored: Uint8Array, given: Uint8Array): boolean {
    const merged = this.merge(stored, given);
    if (merged instanceof NokvError) return false;
    // A deep merge can write one field twice, as a member of an object and by its path. Only the result counts then.
    return merged.changes.every(({ isSame }) => isSame) || compareArrays(merged.value, stored) === 0;
  }

  #rootOf(bytes: Uint8Array, what: string): Node {
    const value = this.#format.decode(bytes);
    if (value !== undefined) {
      const node: Node = { name: NO_BYTES, bytes: this.#format.splittable(bytes, value), value };
      node.fields = this.#split(node);
      if (node.fields !== undefined) return node;
    }
    throw refusal(`${what} is not ${OBJECT_NAMES[this.#format.encoding]}`);
  }

  #fieldsOf(object: Node): Map<string, Node> {
    object.fields ??= this.#split(object);
    if (object.fields === undefined) throw refusal(OTHERS_CHANGE);
    return object.fields;
  }

  #split(object: Node): Map<string, Node> | undefined {
    const values = object.value as Fields;
    const parts = Array.isArray(values)
      ? this.#format.splitList(object.bytes)?.map((bytes, i) => [String(i), [NO_BYTES, bytes]] as const)
      : this.#format.split(object.bytes);
    if (parts === undefined) return undefined;
    const fields = new Map<string, Node>();
    for (const [field, [name, bytes]] of parts) {
      fields.set(field, {
        name,
        bytes,
        value: Object.hasOwn(values, field) ? values[field] : undefined,
      });
    }
    return fields;
  }

  /**
   * Creates the parents that are absent or null. It refuses other parents than objects and lists, which would be lost.
   */
  #writeAtPath(row: Node, column: string, given: Node, changes: FieldChange[]): void {
    const path: string[] = [];
    for (let [parent, name] = [row, column]; ;) {
      const fields = this.#fieldsOf(parent);
      const [field, rest] = firstStep(name, (one) => fields.has(one));
      if (path.push(field) > MERGE_DEPTH_MAX) throw refusal(TOO_DEEP);
      const isNewElement = Array.isArray(parent.value) && !fields.has(field);
      if (isNewElement && !isPosition(field)) throw notAnObject(column, path.slice(0, -1));
      if (isNewElement && this.#rules.omitsBlankElements === true && isBlank(given.value)) return;
      if (rest === undefined) {
        const node = field === column ? given : { ...given, name: this.#encodeName(field) };
        return this.#write(parent, path, node, column, changes);
      }
      let child = fields.get(field);
      if (child?.value === undefined || child.value === null) {
        fields.set(field, (child = this.#newParent(column, path, rest)));
      }
      if (!isPlainObject(child.value) && !Array.isArray(child.value)) throw notAnObject(column, path);
      [parent, name] = [child, rest];
    }
  }

  #newParent(column: string, path: readonly string[], rest: string): Node {
    const node = emptyObject(this.#encodeName(path.at(-1) as string));
    if (!isPosition(rest.split('.', 1)[0] as string)) return node;
    const container = this.#rules.containerAt?.(path);
    if (container !== undefined) return container === 'arrays' ? { ...node, value: [] } : node;
    const list = path.join('.');
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot merge: ${shown(column)} leads into ${shown(list)}, which is absent and could be a list or an object`,
      { hint: 'Nothing was written. Give the whole field', details: { list } },
    );
  }

  /** Writes `given` into the field of `parent` that `path` ends with. */
  #write(parent: Node, path: readonly string[], given: Node, column: string | undefined, changes: FieldChange[]): void {
    const [fields, field] = [this.#fieldsOf(parent), path.at(-1) as string];
    const old = fields.get(field);
    const isDescending = this.#rules.isDeep === true && isPlainObject(given.value);
    // A filter reads a map like an object, so the user expects its other entries to stay.
    if (isDescending && old?.value instanceof Map) {
      throw refusal(
        `${shown(path.join('.'))} is a map, and an object would replace all its entries`,
        'Give the whole map, as in {"$map":[["a",1]]}',
      );
    }
    if (isDescending && old !== undefined && isPlainObject(old.value)) {
      if (path.length >= MERGE_DEPTH_MAX) throw refusal(TOO_DEEP);
      for (const [name, node] of this.#fieldsOf(given)) this.#write(old, [...path, name], node, undefined, changes);
      return;
    }
    fields.set(field, { isWritten: true, ...given });
    const isSame = old !== undefined && compareArrays(old.bytes, given.bytes) === 0;
    changes.push({
      path,
      column,
      isNew: old === undefined,
      isSame,
      before: old?.value,
      after: given.value,
    });
  }

  #encodeName(name: string): Uint8Array {
    try {
      return this.#format.encodeName(name);
    } catch {
      throw refusal(
        `${this.#format.encoding === 'msgpack' ? 'MessagePack' : 'the encoding'} cannot store the name ${shown(name)}`,
        'Choose another name',
      );
    }
  }

  #encode({ bytes, value, fields }: Node): Uint8Array {
    if (fields === undefined) return bytes;
    if (Array.isArray(value)) return this.#format.joinList(elementsIn(fields).map((node) => this.#encode(node)));
    return this.#format.join([...fields.values()].map((node) => [node.name, this.#encode(node)]));
  }

  /**
   * MessagePack of another writer may have references between its fields, such as the records of msgpackr, which a
   * merge can break.
   */
  #verify(row: Node, value: Uint8Array): void {
    if (this.#format.encoding === 'json') return;
    if (!isDeepStrictEqual(this.#format.decode(value), expectedValue(row))) throw refusal(OTHERS_CHANGE);
  }
}

const OTHERS_CHANGE = 'other fields of the stored value would change';
const TOO_DEEP = `the fields are nested more than ${MERGE_DEPTH_MAX} levels deep`;

function emptyObject(name: Uint8Array): Node {
  return { name, bytes: NO_BYTES, value: {}, fields: new Map() };
}

function elementsIn(list: ReadonlyMap<string, Node>): Node[] {
  return Array.from({ length: list.size }, (_, i) => {
    const element = list.get(String(i));
    if (element !== undefined) return element;
    throw refusal(`a list would have a gap at position ${i}`, 'Give that element too, or the whole list');
  });
}

function notAnObject(column: string, path: readonly string[]): NokvError {
  return refusal(
    `${shown(column)} leads into ${shown(path.join('.'))}, which is not an object`,
    'Give the whole field',
  );
}

function expectedValue({ value, fields }: Node): unknown {
  if (fields === undefined) return value;
  if (Array.isArray(value)) return elementsIn(fields).map(expectedValue);
  const changed = [...fields].filter(([, node]) => node.isWritten === true || node.fields !== undefined);
  return {
    ...(value as Fields),
    ...Object.fromEntries(changed.map(([name, node]) => [name, expectedValue(node)])),
  };
}

function refusal(
  reason: string,
  advice = 'Check --value-encoding, or omit --merge to replace the whole value',
): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot merge: ${reason}`, {
    hint: `Nothing was written. ${advice}`,
  });
}
