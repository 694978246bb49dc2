import { expect, it } from 'vitest';
import { type Log, SILENT_LOG } from '../../src/base/env.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { NodeFailpoints } from '../../src/env/node-failpoints.js';

it('an ordinary Env has no failpoints', () => {
  expect(createNodeEnv().failpoints).toBeUndefined();
});

it('acts at every hit of a named failpoint, or only at the Nth', () => {
  const lines: string[] = [];
  const log: Log = {
    write: (_level, _event, fields) => void lines.push(Object.values(fields ?? {}).join(' ')),
  };
  const failpoints = new NodeFailpoints('before-commit=log, after-commit=sleep(1)@2', log);
  for (let i = 0; i < 3; i++) {
    for (const point of ['before-prewrite', 'before-commit', 'after-commit'] as const) failpoints.hit(point);
  }
  expect(lines).toEqual([
    'before-commit log 1',
    'before-commit log 2',
    'after-commit sleep(1) 2',
    'before-commit log 3',
  ]);
});

it.each([
  ['before-comit=kill', 'there is no failpoint "before-comit"'],
  ['before-commit', 'is not a rule'],
  ['before-commit=explode', 'is not a rule'],
  ['before-commit=kill@0', 'is not a rule'],
  ['before-commit=sleep(99999999)', 'is not a rule'],
  ['before-commit=log,before-commit=kill', 'twice'],
])('refuses %s', (text, message) => {
  expect(() => new NodeFailpoints(text, SILENT_LOG)).toThrow(message);
});
