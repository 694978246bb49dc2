/** Compares two command lines, as their oclif manifests describe them. Additions and help texts are no differences. */

/** A flag, or a positional argument. */
interface Input {
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly type?: string;
  readonly char?: string;
  readonly env?: string;
  readonly options?: readonly string[];
  readonly default?: unknown;
  readonly multiple?: boolean;
  readonly allowNo?: boolean;
  readonly required?: boolean;
}

interface Command {
  readonly flags: Readonly<Record<string, Input>>;
  readonly args: Readonly<Record<string, Input>>;
}

export interface Manifest {
  readonly commands: Readonly<Record<string, Command>>;
}

/** Returns the inputs by what a script writes to pass them: each name of a flag, and the position of an argument. */
function inputsOf({ flags, args }: Command): Map<string, Input> {
  return new Map([
    ...Object.values(flags).flatMap((flag) =>
      [flag.name, ...(flag.aliases ?? [])].map((name): [string, Input] => [`--${name}`, flag]),
    ),
    ...Object.values(args).map((arg, i): [string, Input] => [`argument ${i + 1}`, arg]),
  ]);
}

/** Returns what a script could rely on in the released input, but cannot in the current one. */
function lossesOf(released: Input, input: Input): string[] {
  const { type, char, env, options = [], multiple, allowNo } = released;
  const fallback = JSON.stringify(released.default) as string | undefined;
  return [
    input.type !== type && `its type, ${type}`,
    char !== undefined && input.char !== char && `-${char}`,
    env !== undefined && input.env !== env && env,
    fallback !== undefined && JSON.stringify(input.default) !== fallback && `its default, ${fallback}`,
    multiple === true && input.multiple !== true && 'repeated values',
    allowNo === true && input.allowNo !== true && 'its negation',
    ...options.map((value) => input.options?.includes(value) === false && `"${value}"`),
  ].filter((loss) => loss !== false);
}

function differencesOfCommand(released: Command, command: Command | undefined): string[] {
  if (command === undefined) return ['is gone'];
  const inputs = inputsOf(command);
  const differences: string[] = [];
  const wereRequired = new Set<Input>();
  for (const [name, old] of inputsOf(released)) {
    const input = inputs.get(name);
    if (input === undefined) {
      differences.push(`has lost ${name}`);
      continue;
    }
    differences.push(...lossesOf(old, input).map((loss) => `${name} has lost ${loss}`));
    if (old.required === true) wereRequired.add(input);
  }
  for (const [name, input] of inputs) {
    if (input.required === true && !wereRequired.has(input)) differences.push(`requires ${name}`);
  }
  return differences;
}

/** Describes each change that can break a script for the released command line. */
export function commandDifferences(released: Manifest, current: Manifest): string[] {
  return Object.entries(released.commands).flatMap(([id, command]) =>
    differencesOfCommand(command, current.commands[id]).map((text) => `nokv ${id.replaceAll(':', ' ')} ${text}`),
  );
}
