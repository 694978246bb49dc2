import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Config } from '@oclif/core/config';
import { describe, expect, it } from 'vitest';
import { completionLines } from '../../../src/cli/completion/complete.js';
import { shellHome } from '../../commands/support/in-shell.js';
import { ROOT } from '../../commands/support/spawn.js';
import { hasProgram } from '../../support/requires.js';

const config = await Config.load(ROOT);
const complete = (line: string): string[] =>
  completionLines(config, line.split(' ')).map((one) => one.replace(/\t.*/, ''));

describe('completionLines', () => {
  it.each([
    ['doc', 'words doctor'],
    ['back', 'words backup'],
    ['--v', 'words --version'],
    ['vlog ', 'words gc'],
    ['vlog --w', 'words --workdir'],
    ['help backup re', 'words restore'],
    ['completion ', 'words bash zsh fish'],
    ['scan --key-format h', 'words hex'],
    ['scan --key-format=h', 'words hex'],
    ['scan --json --j', 'words'],
    ['cluster up --split a --sp', 'words --split'],
    ['scan -w ', 'directories'],
    ['scan --workdir=a=b', 'directories'],
    ['scan --secret-file ', 'files'],
    ['scan --limit ', 'words'],
    ['import -w a --json --durability=os ', 'files'],
    ['sst ingest a b ', 'files'],
    ['get ', 'words'],
    ['get -- --', 'words'],
    ['nonsense ', 'words'],
  ])('answers "%s" with "%s"', (line, expected) => {
    expect(complete(line).join(' ')).toBe(expected);
  });

  it('reaches every command and every flag', () => {
    for (const { id, flags } of config.commands.filter(({ hidden, id }) => !hidden && id !== 'help')) {
      const words = id.split(':');
      expect(complete(words.join(' '))).toContain(words.at(-1));
      const names = Object.values(flags).flatMap(({ name, hidden }) => (hidden ? [] : [`--${name}`]));
      expect(complete(`${words.join(' ')} -`)).toEqual(expect.arrayContaining(names));
    }
  });
});

describe('nokv completion', () => {
  const { home, run } = shellHome();
  mkdirSync(join(home, 'my data'));
  writeFileSync(join(home, 'my rows'), '');

  it.runIf(hasProgram('bash'))('works in bash, which cuts words at = and :', async () => {
    const script = `eval "$(nokv completion bash)"
      COMP_LINE='nokv get user: --key-format=h' COMP_WORDS=(nokv get user : --key-format = h)
      COMP_POINT=\${#COMP_LINE} COMP_CWORD=6; _nokv; echo "\${COMPREPLY[@]}"`;
    expect((await run(script, 'bash')).stdout).toBe('hex\n');
  });

  it.runIf(hasProgram('zsh'))('works in zsh, on a terminal', async () => {
    const script = `zmodload zsh/zpty; zpty z zsh -f
      zpty -w z 'autoload compinit; compinit -uD; eval "$(nokv completion zsh)"; bindkey -e'
      zpty -w z $'nokv doc\\t--workdir=my\\t\\Caecho >typed \\nexit'
      zpty -r z >/dev/null; cat typed`;
    expect((await run(script, 'zsh')).stdout).toMatch(/^nokv doctor --workdir=my data\/?\n$/);
  });

  it.runIf(hasProgram('fish'))('works in fish', async () => {
    const script = `nokv completion fish | source; complete -C 'nokv doc'; complete -C 'nokv doctor --workdir=my'`;
    expect((await run(script, 'fish')).stdout).toMatch(/^doctor\tDiagnose.*\n--workdir=my data\/\n$/);
  });
});
