/** Compares the command line of each release with this build's, as their oclif manifests describe them. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tsImport } from 'tsx/esm/api';

const commandsOf = (root) => JSON.parse(readFileSync(join(root, 'oclif.manifest.json'), 'utf8')).commands;
const namesOf = ({ name, aliases = [] }) => [name, ...aliases];

/** Returns what a script could pass to the released flag, but not to the current one. */
function lossesOf(released, flag, sharedVariables) {
  const { char, env, options, multiple, allowNo } = released;
  const hasVariable = flag.env === env || sharedVariables[env]?.includes(flag.env);
  return [
    flag.type !== released.type && `its type, ${released.type}`,
    char !== undefined && flag.char !== char && `-${char}`,
    env !== undefined && !hasVariable && env,
    multiple && !flag.multiple && 'repeated values',
    allowNo && !flag.allowNo && 'its negation',
    ...(options ?? []).map((value) => flag.options?.includes(value) === false && `"${value}"`),
  ].filter(Boolean);
}

function breaksOfCommand(released, command, sharedVariables) {
  if (command === undefined) return ['is gone'];
  const [before, flags] = [Object.values(released.flags), Object.values(command.flags)];
  const breaks = before.flatMap((old) =>
    namesOf(old).flatMap((name) => {
      const flag = flags.find((one) => namesOf(one).includes(name));
      if (flag === undefined) return [`has lost --${name}`];
      return lossesOf(old, flag, sharedVariables).map((loss) => `--${name} has lost ${loss}`);
    }),
  );
  for (const flag of flags) {
    const wasRequired = before.some((old) => old.required && namesOf(flag).includes(old.name));
    if (flag.required && !wasRequired) breaks.push(`now requires --${flag.name}`);
  }
  return breaks;
}

/** Returns a description of each break. */
export async function checkCommands(root, releases) {
  const variables = join(root, 'src/cli/flags/variables.ts');
  const { SHARED_VARIABLES } = await tsImport(variables, import.meta.url);
  const current = commandsOf(root);
  return releases.flatMap(({ version, folder }) => {
    const released = Object.entries(commandsOf(folder));
    console.log(`${version}: ${released.length} commands compared`);
    return released.flatMap(([id, command]) =>
      breaksOfCommand(command, current[id], SHARED_VARIABLES).map(
        (text) => `${version}: nokv ${id.replace(':', ' ')} ${text}`,
      ),
    );
  });
}
