/** Shows a value in the panel: JSON as a tree, text as it is, and bytes as a dump. Large parts appear step by step. */

import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { bytesText, countText, durationText } from '../../../../cluster/pd/ui/format.js';
import { bytesInBase64, cellOf, cut, type JsonNode, parseTree, typed, type TypedNode } from '../../shared/json-tree.js';
import type { RowDetail } from '../../shared/messages.js';
import { Button, Icon } from '../controls.js';

const CHILDREN_STEP = 100;
const CHARACTERS_STEP = 4096;
const DUMP_STEP = 512;
const DUMP_LINE_BYTES = 8;
/** A container begins open above this depth, unless it has many children. */
const OPEN_DEPTH = 2;
const OPEN_CHILDREN_MAX = 12;

export function expiryText(expiresAt: number): string {
  const leftMs = expiresAt - Date.now();
  return leftMs > 0 ? `in ${durationText(leftMs)}` : 'now';
}

/** Formats a time in the zone of the browser. */
export function localTime(time: number | string): string {
  const date = new Date(time);
  if (Number.isNaN(date.getTime())) return 'beyond the range of dates';
  return date.toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'long' });
}

/**
 * Formats a time in the zone of the browser, in a form that searches and the field of the expiry accept: 2026-01-31
 * 13:00:00+01:00.
 */
export function zonedTime(time: number | string): string {
  const date = new Date(time);
  // The offsets of historical times have seconds, which this form lacks.
  const minutes = -Math.round(date.getTimezoneOffset());
  const shifted = new Date(date.getTime() + minutes * 60_000);
  if (Number.isNaN(shifted.getTime())) return 'beyond the range of dates';
  const offset = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
  const zone = minutes === 0 ? 'Z' : `${minutes < 0 ? '-' : '+'}${offset}`;
  return shifted
    .toISOString()
    .replace('T', ' ')
    .replace(/(?:\.000)?Z$/, zone);
}

export function ValueView({ row }: { readonly row: Pick<RowDetail, 'form' | 'text' | 'part'> }): JSX.Element {
  const { form, text } = row;
  const isJson = form === 'json' || form === 'tagged';
  const tree = useMemo(() => (isJson ? parseTree(text) : undefined), [isJson, text]);
  if (text === '') return <p class="soft">The value is empty.</p>;
  if (form === 'bytes') {
    return <Dump size={text.length / 2} byteAt={(at) => parseInt(text.slice(2 * at, 2 * at + 2), 16)} />;
  }
  if (tree === undefined) {
    return (
      <pre class="text">
        <LongText text={text} />
      </pre>
    );
  }
  const value = typed(tree, form === 'tagged');
  if (!value.children?.length) {
    return (
      <div class="tree">
        <Leaf value={value} />
      </div>
    );
  }
  return <Children parent={value} isTagged={form === 'tagged'} depth={0} first={row.part?.from ?? 0} />;
}

/** Returns how many of `total` items to show, and the button that shows more. */
export function useMore(total: number, step: number, noun: string): [number, JSX.Element | false] {
  const [shown, setShown] = useState(step);
  const label = `Show more of ${countText(total)} ${noun}`;
  return [shown, shown < total && <Button label={label} look="link" onClick={() => setShown(4 * shown)} />];
}

function LongText({ text }: { readonly text: string }): JSX.Element {
  const [shown, more] = useMore(text.length, CHARACTERS_STEP, 'characters');
  return (
    <>
      {cut(text, shown)}
      {more && ' '}
      {more}
    </>
  );
}

function Dump({ size, byteAt }: { readonly size: number; readonly byteAt: (at: number) => number }): JSX.Element {
  const [shown, more] = useMore(size, DUMP_STEP, 'bytes');
  const end = Math.min(size, shown);
  const lines: string[] = [];
  for (let start = 0; start < end; start += DUMP_LINE_BYTES) {
    const bytes = Array.from({ length: Math.min(DUMP_LINE_BYTES, end - start) }, (_, i) => byteAt(start + i));
    const digits = bytes.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const letters = bytes.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '·')).join('');
    lines.push(`${digits.padEnd(3 * Math.min(DUMP_LINE_BYTES, size))} ${letters}`);
  }
  return (
    <>
      <pre class="dump">{lines.join('\n')}</pre>
      {more}
    </>
  );
}

interface TreeProps {
  readonly isTagged: boolean;
  readonly depth: number;
}

/** `first` is the position of the first element. */
function Children({
  parent,
  first = 0,
  ...props
}: TreeProps & { readonly parent: TypedNode; readonly first?: number }): JSX.Element {
  const { children = [], kind } = parent;
  const [shown, more] = useMore(children.length, CHILDREN_STEP, kind === 'object' ? 'fields' : 'elements');
  return (
    <ul class="tree">
      {children.slice(0, shown).map((node, at) => (
        <Child {...props} node={node} name={node.name ?? String(first + at)} />
      ))}
      {more && <li>{more}</li>}
    </ul>
  );
}

function Child({
  node,
  name,
  isTagged,
  depth,
}: TreeProps & { readonly node: JsonNode; readonly name: string }): JSX.Element {
  const value = typed(node, isTagged);
  const count = value.children?.length ?? 0;
  const [isOpen, setOpen] = useState(depth < OPEN_DEPTH && count <= OPEN_CHILDREN_MAX);
  const label = (
    <span class="name" title={cut(name, CHARACTERS_STEP)}>
      {cut(name)}
    </span>
  );
  if (count === 0) {
    return (
      <li class="leaf">
        {label}
        <Leaf value={value} />
      </li>
    );
  }
  const size = `${value.text} ${countText(count)} ${value.kind === 'object' ? 'field' : 'element'}${count === 1 ? '' : 's'}`;
  return (
    <li>
      <button type="button" class="branch" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <Icon name="right" />
        {label}
        <span class="soft">{isOpen ? size : cellOf(node, isTagged).text}</span>
      </button>
      {isOpen && <Children parent={value} isTagged={isTagged} depth={depth + 1} />}
    </li>
  );
}

function Leaf({ value }: { readonly value: TypedNode }): JSX.Element {
  const { kind, text } = value;
  if (kind === 'string') {
    return (
      <div class="value string">
        "<LongText text={text} />"
      </div>
    );
  }
  if (kind === 'date') {
    return (
      <div class="value date">
        {text}
        <small>{zonedTime(text)}</small>
      </div>
    );
  }
  if (kind === 'object' || kind === 'array') {
    return <div class="value constant">{kind === 'object' ? '{}' : `${text} []`.trim()}</div>;
  }
  if (kind !== 'bytes') {
    return (
      <div class={`value ${kind}`}>
        <LongText text={text} />
      </div>
    );
  }
  const bytes = atob(text);
  return (
    <div class="value bytes">
      <small>
        {value.isPacked && 'A built-in object, such as a typed array, in MessagePack: '}
        {bytesText(bytesInBase64(text))}
      </small>
      {bytes !== '' && <Dump size={bytes.length} byteAt={(at) => bytes.charCodeAt(at)} />}
    </div>
  );
}
