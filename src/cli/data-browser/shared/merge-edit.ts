/** Carries an edit over to a row that has changed meanwhile. It works on JSON text, so numbers keep their digits. */

import { isObject, type JsonNode, parseTree, prettyJson } from './json-tree.js';
import { mergeLists } from './merge-lists.js';

/** Objects below this depth are merged as a whole. */
const DEPTH_MAX = 32;

/** Stands for the row itself among the names of fields. */
export const WHOLE_VALUE = 'the value';

type Maybe = JsonNode | undefined;

/**
 * Returns `current` with the changes that lead from `base` to `edited`. A field that the user has not touched keeps its
 * current value. The user's value wins where both have changed, and `overwritten` names those fields. Arrays are
 * merged element by element. All texts are valid JSON.
 */
export function mergeEdit(base: string, edited: string, current: string): { json: string; overwritten: string[] } {
  const overwritten: string[] = [];
  const merged = (nodes: readonly Maybe[], path: readonly string[]): string | undefined => {
    const [was, mine, theirs] = nodes.map(canonical);
    if (was === mine) return nodes[2]?.text;
    const [wasList, myList, theirList] = nodes.map(elementsOf);
    if (wasList && myList && theirList) {
      const { items, hasConflict } = mergeLists(wasList, myList, theirList);
      if (hasConflict) overwritten.push(path.join('.') || WHOLE_VALUE);
      return `[${items.join(',')}]`;
    }
    const objects = nodes.map(fieldsOf);
    const [, myFields, theirFields] = objects;
    if (!myFields || !theirFields || objects[0] === undefined || path.length === DEPTH_MAX) {
      if (theirs !== was && theirs !== mine) overwritten.push(path.join('.') || WHOLE_VALUE);
      return nodes[1]?.text;
    }
    const properties = [...new Set([...theirFields.keys(), ...myFields.keys()])].flatMap((name) => {
      const text = merged(
        objects.map((fields) => fields?.get(name)),
        [...path, name],
      );
      return text === undefined ? [] : [`${JSON.stringify(name)}:${text}`];
    });
    return `{${properties.join(',')}}`;
  };
  return { json: merged([base, edited, current].map(parseTree), []) as string, overwritten };
}

const canonical = (node: Maybe): string | undefined => node && prettyJson(node.text);

/** Returns the canonical texts of the elements of an array, and undefined for any other value. */
function elementsOf(node: Maybe): string[] | undefined {
  return node === undefined || isObject(node) ? undefined : node.children?.map(({ text }) => prettyJson(text));
}

/** Returns undefined for anything but an ordinary object. A tag, such as `{"$date":…}`, is one value. */
function fieldsOf(node: Maybe): Map<string, JsonNode> | undefined {
  if (node?.children === undefined || !isObject(node)) return undefined;
  const { children } = node;
  if (children.length === 1 && children[0]?.name?.startsWith('$') === true) return undefined;
  return new Map(children.map((child) => [child.name ?? '', child]));
}
