/** Every command that changes rows applies each variable that selects rows, or refuses it. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FlagInput } from '@oclif/core/interfaces';
import { afterEach, expect, it, vi } from 'vitest';
import { refuseIgnoredSelection, type SelectionRules } from '../../../src/cli/flags/selection.js';
import { ROOT } from '../../commands/support/spawn.js';

const FOLDER = join(ROOT, 'src/commands');
const SOURCES = new Map(
  readdirSync(FOLDER, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => [file.slice(0, -3), readFileSync(join(FOLDER, file), 'utf8')]),
);
/** The functions through which a command can write rows. */
const WRITERS =
  /\b(openRowsToWrite|openWorkdir|openShellStore|openTarget|undoRange|ingestIntoCluster|openTableWriter|new TableWriter)\(/;
/** These commands open a workdir for writing, but change no row. */
const MAINTENANCE = ['compact', 'index/drop', 'index/rebuild', 'upgrade'];

const SELECTION = {
  NOKV_COLLECTION: 'orders',
  NOKV_COLUMN_FAMILY: 'lock',
  NOKV_KEY_ENCODING: 'ordered',
  NOKV_REDIS_DB: '3',
  NOKV_TO: 'm',
};
/** The variables of SELECTION that each command refuses, when it is given --prefix if it has that flag. */
const REFUSED: Readonly<Record<string, readonly string[]>> = {
  del: ['NOKV_TO'],
  import: ['NOKV_REDIS_DB'],
  put: ['NOKV_REDIS_DB'],
  'redis/import': ['NOKV_COLLECTION', 'NOKV_COLUMN_FAMILY', 'NOKV_REDIS_DB'],
  shell: [],
  'sst/build': ['NOKV_COLLECTION', 'NOKV_KEY_ENCODING', 'NOKV_REDIS_DB'],
  'sst/ingest': ['NOKV_COLLECTION', 'NOKV_REDIS_DB'],
  undo: ['NOKV_TO'],
};

afterEach(() => void vi.unstubAllEnvs());

async function refusedBy(
  name: string,
  variables: Readonly<Record<string, string>>,
  hasPrefix = true,
): Promise<string[]> {
  const { default: command } = (await import(join(FOLDER, `${name}.ts`))) as {
    default: SelectionRules & { flags: FlagInput };
  };
  return Object.entries(variables).flatMap(([variable, value]) => {
    vi.stubEnv(variable, value);
    try {
      refuseIgnoredSelection(hasPrefix && 'prefix' in command.flags ? { prefix: 'p' } : {}, command.flags, command);
      return [];
    } catch (error) {
      expect(error).toMatchObject({ code: 'NOKV_INVALID', details: { variable } });
      return [variable];
    } finally {
      vi.unstubAllEnvs();
    }
  });
}

it('knows every command that writes rows', () => {
  const writers = [...SOURCES].filter(([name, source]) => WRITERS.test(source) && !MAINTENANCE.includes(name));
  expect(writers.map(([name]) => name).sort()).toEqual(Object.keys(REFUSED));
});

it.each(Object.entries(REFUSED))('%s refuses the variables that it has no flag for', async (name, refused) => {
  expect(await refusedBy(name, SELECTION)).toEqual(refused);
  expect(
    await refusedBy(name, {
      NOKV_COLUMN_FAMILY: 'default',
      NOKV_KEY_ENCODING: 'utf8',
      NOKV_COLLECTION: '',
    }),
  ).toEqual([]);
});

it('lets a command that names its keys ignore a key range', async () => {
  expect(await refusedBy('del', SELECTION, false)).toEqual([]);
});
