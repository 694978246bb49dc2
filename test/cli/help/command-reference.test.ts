/** The generated command reference, and the parts of docs/reference/cli.md that repeat the code. Needs no build. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import { EXIT_STATUS } from '../../../src/cli/command/exit-status.js';
import { ROOT } from '../../commands/support/spawn.js';

interface Flag {
  readonly name: string;
  readonly env?: string;
  readonly hidden?: boolean;
}

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');
const { commands } = JSON.parse(read('oclif.manifest.json')) as {
  commands: Record<string, { id: string; hidden?: boolean; examples?: string[]; flags: Record<string, Flag> }>;
};
const nameIn = (row: string): string | undefined => /--(?:\[no-\])?([\w-]+)/.exec(row)?.[1];

it('docs/reference/commands.md is what the build generates from the manifest', async () => {
  const { commandReference, REFERENCE_FILE } = (await import(
    pathToFileURL(join(ROOT, 'scripts/build/command-reference.mjs')).href
  )) as { commandReference: (root: string) => string; REFERENCE_FILE: string };
  expect(read(REFERENCE_FILE), 'run npm run build').toBe(commandReference(ROOT));
});

describe('the flags in docs/reference/commands.md', () => {
  const page = read('docs/reference/commands.md');
  const sections = new Map(
    page.split(/^#+ /m).map((text) => [text.slice(0, text.indexOf('\n')).toLowerCase().replaceAll(' ', '-'), text]),
  );
  const rowsOf = (text = ''): string[] => text.match(/^\| `-.*$/gm) ?? [];

  /** Returns the rows that a reader finds for a command: its own, the global ones, and those that it links to. */
  function rowsFor(id: string): string[] {
    const section = sections.get(`nokv-${id.replaceAll(':', '-')}`) ?? '';
    const linked = [...section.matchAll(/^- .*\(#([\w-]+)\): (.*)$/gm)].flatMap(([, anchor = '', names = '']) =>
      rowsOf(sections.get(anchor)).filter((row) => names.includes(`\`--${nameIn(row)}\``)),
    );
    return [...rowsOf(section), ...rowsOf(sections.get('global-flags')), ...linked];
  }

  it('are each described once', () => {
    const rows = rowsOf(page);
    expect(rows.length).toBeGreaterThan(100);
    expect(rows.filter((row, i) => rows.indexOf(row) !== i)).toEqual([]);
  });

  it('can all be reached from their command, with their own variable', () => {
    const missing = Object.values(commands)
      .filter(({ hidden }) => hidden !== true)
      .flatMap(({ id, flags }) => {
        const rows = rowsFor(id);
        return Object.values(flags)
          .filter(({ hidden }) => hidden !== true)
          .filter(({ name, env = '' }) => !rows.some((row) => nameIn(row) === name && row.includes(env)))
          .map(({ name }) => `${id} --${name}`);
      });
    expect(missing).toEqual([]);
  });
});

it('every top-level command belongs to exactly one group of the help', () => {
  const { oclif } = JSON.parse(read('package.json')) as {
    oclif: { commandGroups: Record<string, string[]> };
  };
  const visible = Object.values(commands).filter(({ hidden }) => hidden !== true);
  const names = new Set(visible.map(({ id }) => id.split(':')[0]));
  expect(Object.values(oclif.commandGroups).flat().sort()).toEqual([...names].sort());
});

it('examples use the current name of each flag, never an alias', () => {
  const unknown = Object.values(commands).flatMap(({ id, examples = [], flags }) => {
    const call = new RegExp(`%> ${id.replaceAll(':', ' ')} ([^|;&]*)`);
    // The value of --exec is a line for the shell, which has its own options.
    return examples
      .map((example) => example.replaceAll(/--exec '[^']*'/g, '--exec'))
      .flatMap((example) => call.exec(example)?.[1]?.match(/(?<=--)[a-z-]+/g) ?? [])
      .filter((name) => !(name in flags) && !(name.replace(/^no-/, '') in flags))
      .map((name) => `${id} --${name}`);
  });
  expect(unknown).toEqual([]);
});

it('docs/reference/cli.md lists every error code under its exit status', () => {
  const rows = read('docs/reference/cli.md').matchAll(/^\| (\d+) \|.*$/gm);
  const documented = [...rows].flatMap(([row, status]) =>
    (row.match(/NOKV_[A-Z_]+/g) ?? []).map((code) => [code, Number(status)] as const),
  );
  expect(Object.fromEntries(documented)).toEqual({ ...EXIT_STATUS, NOKV_INTERNAL: 1 });
});
