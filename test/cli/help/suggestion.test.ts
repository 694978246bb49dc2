import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { type KnownCommand, suggestCommand, wordsOfId } from '../../../src/cli/help/suggestion.js';
import { ROOT } from '../../commands/support/spawn.js';

const manifest = JSON.parse(readFileSync(`${ROOT}/oclif.manifest.json`, 'utf8')) as {
  commands: Record<string, KnownCommand & { hidden?: boolean }>;
};
const COMMANDS = Object.values(manifest.commands).filter(({ hidden }) => hidden !== true);
const suggested = (line: string): string | undefined =>
  suggestCommand(COMMANDS, wordsOfId(line.replaceAll(' ', ':')))?.join(' ');

it.each([
  ['store list', 'stores'],
  ['stores ls', 'stores'],
  ['list regions', 'regions'],
  ['store drain 3', 'stores drain 3'],
  ['drain 3', 'stores drain 3'],
  ['create backup', 'backup create'],
  ['backup-create', 'backup create'],
  ['backups ls', 'backup list'],
  ['backups ls ./shop', 'backup list --from ./shop'],
  ['backups ls s3://backups/shop', 'backup list --from s3://backups/shop'],
  ['users delete ada', 'user remove ada'],
  ['cluster status', 'cluster info'],
  ['delete user ada', 'user remove ada'],
  ['backups remove', 'help backup'],
  ['delete k', 'del k'],
  ['set k v', 'put k v'],
  ['stat ./data', 'stats --workdir ./data'],
  ['stores localhost:20170', 'stores --cluster localhost:20170'],
  ['stores 10.0.0.1:20170,10.0.0.2:20170', 'stores --cluster 10.0.0.1:20170,10.0.0.2:20170'],
  ['vlog C:\\data', 'vlog --workdir C:\\data'],
  ['bakup verfy', 'backup verify'],
  ['bakup', 'help backup'],
  ['backup help', 'help backup'],
  ['sst list', undefined],
  ['stores nonsense', undefined],
  ['foo', undefined],
  ['list', undefined],
])('takes "%s" for "%s"', (line, meant) => {
  expect(suggested(line)).toBe(meant);
});

it('finds every command after a change of number, and never leaves a subject that the user has named', () => {
  const ids = COMMANDS.map(({ id }) => id.split(':'));
  const subjects = new Set(ids.map(([first]) => first!));
  for (const [first = '', ...rest] of ids) {
    const other = first.endsWith('s') ? first.slice(0, -1) : `${first}s`;
    if (subjects.has(other) || first === 'help') continue;
    expect(suggested([other, ...rest].join(' '))).toBe([first, ...rest].join(' '));
    for (const verb of ['list', 'add', 'check', 'remove']) {
      const words = suggested(`${other} ${verb}`)?.replace(/^help /, '') ?? first;
      expect(words.split(' ')[0], `${other} ${verb}`).toBe(first);
    }
  }
});
