/** The data browser's work on JSON text: trees, formatting, cells, and the merge of an edit after a conflict. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { jsonKeyText } from '../../../src/cli/data-browser/data/value-text.js';
import { cellOf, type JsonNode, parseTree, prettyJson } from '../../../src/cli/data-browser/shared/json-tree.js';
import { mergeEdit } from '../../../src/cli/data-browser/shared/merge-edit.js';
import { parseText } from '../../../src/cli/format/key-format.js';
import { linkOpener } from '../../../src/env/platform/desktop.js';
import { compactJson } from '../../../src/tools/json-lines/json-text.js';

const SCALARS = ['1', '-0.5e3', 'null', 'true', '""', '"a\\"b\\\\"', '"{[,: ]}"', '"\u2028\u00a0"', '"$date"'];

function randomJson(prng: Prng, depth: number): string {
  const pick = <T>(items: readonly T[]): T => items[prng.u32() % items.length]!;
  const kind = depth === 0 ? 0 : prng.u32() % 3;
  if (kind === 0) return pick(SCALARS);
  const items = Array.from({ length: prng.u32() % 4 }, () => randomJson(prng, depth - 1));
  if (kind === 1) return `[${items.join(',')}]`;
  return `{${items.map((item, i) => `"${pick(['$x', 'a', '', '\\"'])}${i}":${item}`).join(',')}}`;
}

function valueOf({ text, children }: JsonNode): unknown {
  if (children === undefined) return JSON.parse(text);
  if (text.startsWith('[')) return children.map(valueOf);
  return Object.fromEntries(children.map((child) => [child.name, valueOf(child)]));
}

describe('JSON text', () => {
  it('keeps every token when it is formatted, and parses like JSON.parse', () => {
    const prng = new Prng(103);
    for (let i = 0; i < 2000; i++) {
      const json = randomJson(prng, 4);
      expect(compactJson(prettyJson(json))).toBe(json);
      expect(valueOf(parseTree(prettyJson(json)))).toEqual(JSON.parse(json));
    }
  });

  it('keeps large numbers, the order of names and duplicate names', () => {
    const members = parseTree('{"b":12345678901234567890,"1":1.0,"b":2}').children!;
    expect(members.map(({ name, text }) => `${name}=${text}`)).toEqual(['b=12345678901234567890', '1=1.0', 'b=2']);
  });

  it('handles any depth, in space that is proportional to the text', () => {
    const json = `${'['.repeat(100_000)}${']'.repeat(100_000)}`;
    expect(prettyJson(json).length).toBeLessThan(100 * json.length);
    expect(cellOf(parseTree(json), true).text.length).toBeLessThan(210);
  });

  it('resolves tags only in tagged JSON', () => {
    const tree = parseTree(
      '[{"$date":"2026-01-31T12:00:00.000Z"},{"$bigint":"7"},{"$bytes":"AP8="},{"$set":["a"]},{"$object":{"$date":1}}]',
    );
    expect(cellOf(tree, true).text).toBe('[2026-01-31 12:00:00Z, 7n, 2 bytes, Set ["a"], {$date: 1}]');
    expect(cellOf(tree.children![1]!, false)).toEqual({ kind: 'object', text: '{$bigint: "7"}' });
  });

  it.each(['ada', '42', 'true', '', ' a', '"q"', '[1', "'a", 'a\nb', '\uFFFD', '1e3', 'a\\b', '\u202e'])(
    'shows the key %j so that it can be typed again',
    (key) => {
      const shown = jsonKeyText(Buffer.from(JSON.stringify(key)));
      expect(JSON.parse(Buffer.from(parseText(shown, 'json')).toString())).toBe(key);
    },
  );
});

describe('an edit after a conflict', () => {
  it.each([
    [
      'takes the current value of an untouched field',
      '{"a":1,"b":1}',
      '{ "a": 2, "b": 1 }',
      '{"a":1,"b":99999999999999999999}',
      '{"a":2,"b":99999999999999999999}',
    ],
    ['keeps the fields that either side has added', '{}', '{"a":1}', '{"b":2}', '{"b":2,"a":1}'],
    [
      'leaves out the fields that either side has removed',
      '{"a":1,"b":2,"c":3}',
      '{"b":2,"c":3}',
      '{"a":1,"c":3}',
      '{"c":3}',
    ],
    [
      'merges nested objects',
      '{"o":{"x":1,"y":1}}',
      '{"o":{"x":2,"y":1}}',
      '{"o":{"x":1,"y":3}}',
      '{"o":{"x":2,"y":3}}',
    ],
    ['prefers the edit where both have changed', '{"a":[1]}', '{"a":[2]}', '{"a":[3]}', '{"a":[2]}'],
    ['keeps an element that was appended', '[1,2]', '[1,5]', '[1,2,3]', '[1,5,3]'],
    ['follows an element that has shifted', '[1,2,3]', '[1,5,3]', '[2,3,4]', '[5,3,4]'],
    ['appends after the other insertion', '[]', '[1]', '[2]', '[2,1]'],
    ['inserts the same element once', '[1]', '[1,2]', '[0,1,2]', '[0,1,2]'],
    ['keeps the positions among equal elements', '[0,0,0]', '[1,0,0]', '[0,0,2]', '[1,0,2]'],
    ['mixes no two elements', '[{"id":1,"n":1}]', '[{"id":1,"n":2}]', '[{"id":7,"n":1}]', '[{"id":1,"n":2}]'],
    [
      'does not mix tags',
      '{"a":{"$bigint":"1"}}',
      '{"a":{"$bigint":"2"}}',
      '{"a":{"$bytes":""}}',
      '{"a":{"$bigint":"2"}}',
    ],
  ])('%s', (_, base, edited, current, expected) => {
    expect(compactJson(mergeEdit(base, edited, current).json)).toBe(expected);
  });

  it.each([
    ['[255,0,0]', '[0,0,255]', '[255,128,0]'],
    ['["admin","a","b"]', '["a","b","admin"]', '["a","b"]'],
    ['[1,2,3]', '[2,3]', '[2,3,1]'],
    ['[1]', '[1,7]', '[1,7,8]'],
  ])('does not guess how to merge %s, edited to %s, with %s', (base, edited, current) => {
    expect(mergeEdit(base, edited, current)).toEqual({ json: edited, overwritten: ['the value'] });
  });

  it.each(['[1,2,3]', '[2,3,1]'])('keeps a move without a warning if the current array is %s', (current) => {
    expect(mergeEdit('[1,2,3]', '[2,3,1]', current)).toEqual({ json: '[2,3,1]', overwritten: [] });
  });

  it('names the fields in which it replaces the other change', () => {
    const [base, edited] = ['{"o":{"a":[1]},"b":1,"c":1}', '{"o":{"a":[2]},"b":2,"c":2}'];
    expect(mergeEdit(base, edited, '{"o":{"a":[3]},"b":2,"c":1}').overwritten).toEqual(['o.a']);
    expect(mergeEdit(base, edited, '{"o":{"a":[1,3]},"b":2,"c":1}').overwritten).toEqual([]);
    expect(mergeEdit('1', '2', '3').overwritten).toEqual(['the value']);
  });
});

it('opens a link only on a desktop', () => {
  expect(linkOpener('linux', {})).toBeUndefined();
  expect(linkOpener('linux', { WAYLAND_DISPLAY: 'wayland-0' })).toEqual(['xdg-open']);
  expect(linkOpener('darwin', {})).toEqual(['open']);
  expect(linkOpener('darwin', { SSH_CONNECTION: '10.0.0.1 5 10.0.0.2 22' })).toBeUndefined();
  expect(linkOpener('win32', {})?.[0]).toBe('rundll32');
});
