/**
 * Works on the text of valid JSON without converting it to values. A conversion would round numbers above 2^53, reorder
 * the integer-like names of an object, and hide duplicate names. The caller must have validated the text with
 * JSON.parse, except for `problemOfSize`.
 */

import { JSON_VALUES_MAX } from '../../base/limits.js';
import { memorySize } from '../../env/node-host.js';

/**
 * A parsed value, such as an empty object, takes up to about 100 bytes of heap, and an encoding may convert it once
 * more.
 */
const HEAP_PER_VALUE = 256;
/** Any heap has room for the values of a shorter text, so they are not counted. */
const COUNTED_FROM_LENGTH = 65_536;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACE = 0x20;

/** Returns the offset after the string that begins at `start`. */
function stringEnd(json: string, start: number): number {
  for (let quote = json.indexOf('"', start + 1); quote >= 0; quote = json.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (json.charCodeAt(quote - 1 - backslashes) === BACKSLASH) backslashes++;
    if (backslashes % 2 === 0) return quote + 1;
  }
  return json.length + 1;
}

/**
 * Returns a clause that says why the text must not be given to JSON.parse, which would exhaust the heap, or undefined.
 */
export function problemOfSize(json: string, heapBytes?: number): string | undefined {
  if (json.length < COUNTED_FROM_LENGTH) return undefined;
  const heapValues = Math.floor((heapBytes ?? memorySize().heapBytes) / HEAP_PER_VALUE);
  const valuesMax = Math.min(JSON_VALUES_MAX, heapValues);
  if (json.length <= valuesMax) return undefined;
  // One of these characters precedes every name and every nested value.
  const token = /["[{,:]/g;
  let values = 0;
  while (token.test(json)) {
    if (json.charCodeAt(token.lastIndex - 1) === QUOTE) {
      token.lastIndex = stringEnd(json, token.lastIndex - 1);
    } else if (++values > valuesMax) {
      const advice = valuesMax < JSON_VALUES_MAX ? ', which is the limit for this heap size' : '';
      return `has more than ${valuesMax} JSON names and values${advice}`;
    }
  }
  return undefined;
}

/** Removes the white space between tokens. */
export function compactJson(json: string): string {
  // Joining the pieces in groups keeps the memory in proportion to the text, however much white space it has.
  let compact = '';
  const pieces: string[] = [];
  let from = 0;
  for (let at = 0; at < json.length;) {
    const unit = json.charCodeAt(at);
    if (unit === QUOTE) {
      at = stringEnd(json, at);
    } else if (unit > SPACE) {
      at++;
    } else {
      if (at > from && pieces.push(json.slice(from, at)) >= 4096) compact += pieces.splice(0).join('');
      from = ++at;
    }
  }
  return compact + pieces.join('') + json.slice(from);
}

/** Returns the name and the compact text of each property of an object, including duplicates. */
export function propertiesOf(object: string): [name: string, json: string][] {
  const json = compactJson(object);
  const properties: [string, string][] = [];
  for (let at = 1; json.charCodeAt(at) === QUOTE; at++) {
    const colon = stringEnd(json, at);
    const name = JSON.parse(json.slice(at, colon)) as string;
    at = valueEnd(json, colon + 1);
    properties.push([name, json.slice(colon + 1, at)]);
  }
  return properties;
}

/** Returns the compact text of each element of an array. */
export function elementsOf(array: string): string[] {
  const json = compactJson(array);
  const elements: string[] = [];
  for (let at = 1; at < json.length - 1; at++) elements.push(json.slice(at, (at = valueEnd(json, at))));
  return elements;
}

/** Returns the offset of the comma, brace or bracket that follows a property or an element. */
function valueEnd(json: string, start: number): number {
  let at = start;
  for (let depth = 0; at < json.length; at++) {
    const character = json[at];
    if (character === '"') at = stringEnd(json, at) - 1;
    else if (character === '{' || character === '[') depth++;
    else if (depth === 0 && (character === ',' || character === '}' || character === ']')) break;
    else if (character === '}' || character === ']') depth--;
  }
  return at;
}

/** Yields the text and the offset of each number. */
export function* numbersIn(json: string): Generator<[text: string, start: number], void, void> {
  const token = /"|-?\d[\d.eE+-]*/g;
  for (let found = token.exec(json); found !== null; found = token.exec(json)) {
    if (found[0] === '"') token.lastIndex = stringEnd(json, found.index);
    else yield [found[0], found.index];
  }
}
