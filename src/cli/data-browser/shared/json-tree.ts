/**
 * Reads the text of valid JSON as a tree, for the server and the page. JSON.parse would round large numbers, reorder
 * the names that look like integers, and hide duplicate names. No depth overflows the stack.
 */

import { CELL_LENGTH_MAX } from './limits.js';
import type { Cell } from './messages.js';

export interface JsonNode {
  /** The name of an object's property. */
  readonly name: string | undefined;
  /** The node's part of the source text. */
  text: string;
  /** The properties of an object or the elements of an array. Any other value has none. */
  readonly children: JsonNode[] | undefined;
}

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g;
/** Deeper levels get no more indentation, so that the formatted text stays in proportion to the source. */
const INDENTED_LEVELS_MAX = 32;

export const isObject = ({ text }: JsonNode): boolean => text.startsWith('{');

export function parseTree(json: string): JsonNode {
  const top: JsonNode = { name: undefined, text: '[', children: [] };
  const open: { readonly node: JsonNode; readonly start: number }[] = [];
  let [parent, name] = [top, undefined as string | undefined];
  for (const { 0: token, index } of json.matchAll(TOKEN)) {
    if (token === ',' || token === ':') continue;
    if (token === '}' || token === ']') {
      parent.text = json.slice(open.pop()?.start, index + 1);
      parent = open.at(-1)?.node ?? top;
    } else if (name === undefined && isObject(parent)) {
      name = JSON.parse(token) as string;
    } else {
      const isContainer = token === '{' || token === '[';
      const node: JsonNode = { name, text: token, children: isContainer ? [] : undefined };
      parent.children?.push(node);
      name = undefined;
      if (isContainer) open.push({ node: (parent = node), start: index });
    }
  }
  return top.children?.[0] ?? top;
}

/**
 * Returns the JSON with one property or element per line. A tagged scalar, such as `{"$date": "…"}`, stays on one line.
 */
export function prettyJson(json: string): string {
  const tokens = json.match(TOKEN) ?? [];
  const parts: string[] = [];
  let depth = 0;
  const newLine = (): string => `\n${'  '.repeat(Math.min(depth, INDENTED_LEVELS_MAX))}`;
  for (let at = 0; at < tokens.length; at++) {
    const [token, next] = [tokens[at] as string, tokens[at + 1] ?? ''];
    const isTag = token === '{' && next.startsWith('"$') && tokens[at + 3] !== '{';
    if (isTag && tokens[at + 4] === '}') {
      parts.push(`{${next}: ${tokens[at + 3] as string}}`);
      at += 4;
    } else if (token === '{' || token === '[') {
      if (next === '}' || next === ']') {
        parts.push(token, tokens[++at] as string);
      } else {
        depth++;
        parts.push(token, newLine());
      }
    } else if (token === '}' || token === ']') {
      depth--;
      parts.push(newLine(), token);
    } else {
      parts.push(token === ',' ? `,${newLine()}` : token === ':' ? ': ' : token);
    }
  }
  return parts.join('');
}

/** A node with its tag resolved (tools/decoded-rows/tagged-json.ts). */
export interface TypedNode extends Cell {
  /** True if the bytes are the MessagePack of another type, such as a typed array. */
  readonly isPacked?: boolean;
  /** For a container, `text` is the name of its type if that is not obvious, such as "Map". */
  readonly children?: readonly JsonNode[] | undefined;
}

/** `isTagged` is true if the text may have tags. The text of bytes is their base64. */
export function typed(node: JsonNode, isTagged: boolean): TypedNode {
  const { text, children } = node;
  if (children === undefined) {
    if (text.startsWith('"')) return { kind: 'string', text: JSON.parse(text) as string };
    return { kind: /^[tfn]/.test(text) ? 'constant' : 'number', text };
  }
  const plain: TypedNode = { kind: isObject(node) ? 'object' : 'array', text: '', children };
  const [only] = children;
  if (!isTagged || only === undefined || children.length > 1) return plain;
  const inner = (): string => String(JSON.parse(only.text));
  switch (only.name) {
    case '$date':
      return { kind: 'date', text: inner() };
    case '$bigint':
      return { kind: 'number', text: `${inner()}n` };
    case '$number':
      return { kind: 'number', text: inner() };
    case '$undefined':
      return { kind: 'constant', text: 'undefined' };
    case '$bytes':
      return { kind: 'bytes', text: inner() };
    case '$msgpack':
      return { kind: 'bytes', text: inner(), isPacked: true };
    case '$map':
      return { kind: 'array', text: 'Map', children: only.children?.map(mapEntry) };
    case '$set':
      return { kind: 'array', text: 'Set', children: only.children };
    case '$object':
      return { ...plain, children: only.children };
    default:
      return plain;
  }
}

/** Converts the pair of a Map into a property that has the JSON of the key as its name. */
function mapEntry(pair: JsonNode): JsonNode {
  const [key = pair, value = pair] = pair.children ?? [];
  return { ...value, name: key.text };
}

/** Returns the size of the bytes that base64 text stands for. */
export function bytesInBase64(text: string): number {
  return Math.floor((text.replace(/=+$/, '').length * 3) / 4);
}

export function cut(text: string, length = CELL_LENGTH_MAX): string {
  return text.length > length ? `${text.slice(0, length).replace(/[\ud800-\udbff]$/, '')}…` : text;
}

/** Returns a summary of a value in one line. */
export function cellOf(node: JsonNode, isTagged: boolean): Cell {
  const value = typed(node, isTagged);
  const { kind, text } = value;
  return {
    kind,
    text: cut(kind === 'string' ? text : summaryOf(value, isTagged, CELL_LENGTH_MAX)),
  };
}

/** Stops after about `room` characters. Each level takes at least one of them, which limits the recursion. */
function summaryOf(value: TypedNode, isTagged: boolean, room: number): string {
  const { kind, text, children } = value;
  if (kind === 'string') return JSON.stringify(cut(text));
  if (kind === 'date') return text.replace('T', ' ').replace('.000Z', 'Z');
  if (children === undefined) return kind === 'bytes' ? `${bytesInBase64(text)} bytes` : text;
  let inner = '';
  for (const child of children) {
    if (inner.length >= room) return bracketed(value, `${inner}…`);
    inner += (inner === '' ? '' : ', ') + (child.name === undefined ? '' : `${cut(child.name)}: `);
    inner += summaryOf(typed(child, isTagged), isTagged, room - inner.length - 1);
  }
  return bracketed(value, inner);
}

function bracketed({ kind, text }: TypedNode, inner: string): string {
  return kind === 'object' ? `{${inner}}` : `${text === '' ? '' : `${text} `}[${inner}]`;
}
