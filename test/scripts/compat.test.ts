/** The rules by which `npm run test:compat` finds and accepts differences. */

import { expect, it } from 'vitest';
import { ACCEPTED } from '../../scripts/drivers/compat/accepted.js';
import { commandDifferences, type Manifest } from '../../scripts/drivers/compat/commands.js';
import { missingSteps, unmatchedCommands } from '../../scripts/drivers/compat/differences.js';
import { PACKAGE_VERSION } from '../../src/base/version.js';
import { read } from '../docs/markdown.js';

const FLAG = { name: 'to', type: 'option', char: 't', env: 'NOKV_TO', options: ['a', 'b'], default: 'a' };
const manifestWith = (flag: object, args = {}): Manifest => ({
  commands: { 'backup:create': { flags: { to: { ...FLAG, ...flag } }, args } },
});

it.each([
  [{ name: 'target', aliases: ['to'], options: ['a', 'b', 'c'] }, []],
  [{ name: 'target' }, ['has lost --to']],
  [{ char: 'x', env: undefined }, ['--to has lost -t', '--to has lost NOKV_TO']],
  [{ default: 'b', options: ['b'] }, ['--to has lost its default, "a"', '--to has lost "a"']],
  [{ required: true }, ['requires --to']],
])('compares a flag that has changed to %j', (change, differences) => {
  expect(commandDifferences(manifestWith({}), manifestWith(change))).toEqual(
    differences.map((text) => `nokv backup create ${text}`),
  );
});

it('finds a lost command, and a lost or newly required argument', () => {
  const [without, withArgument] = [manifestWith({}), manifestWith({}, { key: { name: 'key', required: true } })];
  expect(commandDifferences(without, { commands: {} })).toEqual(['nokv backup create is gone']);
  expect(commandDifferences(withArgument, without)).toEqual(['nokv backup create has lost argument 1']);
  expect(commandDifferences(without, withArgument)).toEqual(['nokv backup create requires argument 1']);
  expect(commandDifferences(withArgument, withArgument)).toEqual([]);
});

it('reports a difference without an entry, and an entry without a difference', () => {
  const accepted = ['a', 'b'].map((command) => ({ command, step: 'step' }));
  expect(unmatchedCommands(accepted, ['b', 'c'])).toEqual(['Not accepted: c', 'Accepted, but does not occur: a']);
});

it('finds a step only in the section of the version', () => {
  const changelog =
    '# Changelog\n\n## 2.0\n\n### When you upgrade\n\n- Pass\n  `--new`.\n\n## 1.0\n\n- Pass `--old`.\n';
  const accepted = ['Pass `--new`.', 'Pass `--old`.', ''].map((step) => ({ command: 'a', step }));
  expect(missingSteps(accepted, changelog, '2.0')).toEqual([
    'The section 2.0 of CHANGELOG.md lacks the step "Pass `--old`."',
    'The section 2.0 of CHANGELOG.md lacks the step ""',
  ]);
});

it('the changelog has the step of every accepted difference', () => {
  expect(missingSteps(ACCEPTED, read('CHANGELOG.md'), PACKAGE_VERSION)).toEqual([]);
});
