/** The commands keep to the encodings of a collection, and grant collections by name. */

import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { KeySet } from '../../../src/base/auth/permissions.js';
import Del from '../../../src/commands/del.js';
import Export from '../../../src/commands/export.js';
import Import from '../../../src/commands/import.js';
import Put from '../../../src/commands/put.js';
import RoleAdd from '../../../src/commands/role/add.js';
import RoleGrant from '../../../src/commands/role/grant.js';
import RoleList from '../../../src/commands/role/list.js';
import RoleRevoke from '../../../src/commands/role/revoke.js';
import Scan from '../../../src/commands/scan.js';
import Shell from '../../../src/commands/shell.js';
import { open } from '../../../src/index.js';
import { prefixOfPath } from '../../../src/tools/decoded-rows/collections.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { runInProcess, type Runnable } from '../support/in-process.js';

const ENCODINGS = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;
const BOTH = '--key-encoding ordered --value-encoding msgpack';

afterEach(() => void vi.unstubAllEnvs());

/**
 * Creates a database with an encoded row at the top level and in the collection products. A member keeps it open during
 * the test.
 */
async function shop(multiProcess = false) {
  const home = temporaryDirectory();
  const workdir = join(home, 'db');
  const db = await open(workdir, { ...ENCODINGS, multiProcess });
  await db.put('name', { text: 'Shop' });
  await db.collection('products').put('rice', { name: 'Rice' });
  if (multiProcess) onTestFinished(() => db.close());
  else await db.close();
  const run = (command: Runnable, line: string, ...more: string[]) =>
    runInProcess(command, [...line.split(' ').filter(Boolean), '--workdir', workdir, ...more]);
  return { home, workdir, run };
}

describe('a collection with ordered keys and msgpack values', () => {
  it.each([false, true])(
    'is written with them, although no flag names them (beside a member: %s)',
    async (isShared) => {
      const { run } = await shop(isShared);
      for (const scope of ['--collection products', '']) {
        expect((await run(Put, `tea 7 ${scope}`)).status).toBe(0);
        expect((await run(Scan, `--prefix t ${BOTH} ${scope}`)).stdout).toBe('"tea"\t7\n');
        expect((await run(Shell, scope, '-e', 'begin', '-e', 'del tea', '-e', 'commit')).status).toBe(0);
        expect((await run(Scan, `--prefix t ${BOTH} ${scope}`)).stdout).toBe('');
      }
    },
  );

  it('accepts its encodings and bytes from flags and variables, but no others', async () => {
    const { run } = await shop();
    expect((await run(Put, `tea {"a":1} --collection products ${BOTH}`)).status).toBe(0);
    expect((await run(Del, 'tea --collection products --key-encoding ordered')).status).toBe(0);
    expect((await run(Put, 'a b --collection products --column-family lock')).status).toBe(0);
    vi.stubEnv('NOKV_KEY_ENCODING', 'bytes');
    vi.stubEnv('NOKV_VALUE_ENCODING', 'utf8');
    expect((await run(Put, 'a b --collection products')).status).toBe(2);
    expect((await run(Put, 'a b --collection products --value-encoding bytes')).status).toBe(0);
  });

  it.each(['--collection products', ''])('takes its own export back: "%s"', async (scope) => {
    const { home, run } = await shop();
    const file = join(home, 'rows.jsonl');
    await run(Export, scope, '--out', file);
    expect(await run(Import, scope, file)).toMatchObject({ status: 0 });
    expect((await run(Del, `b072696365 --key-format hex --key-encoding bytes ${scope}`)).status).toBe(0);
  });
});

describe('the grant of a collection', () => {
  async function withRole() {
    const { workdir, run } = await shop();
    await run(RoleAdd, 'app');
    const listed = async (): Promise<{ revision: number; prefixes: Buffer[] }> => {
      const { data } = JSON.parse((await run(RoleList, '--json --key-format hex')).stdout) as {
        data: { revision: number; roles: [{ grants: { prefix: string }[] }] };
      };
      const prefixes = data.roles[0].grants.map(({ prefix }) => Buffer.from(prefix, 'hex'));
      return { revision: data.revision, prefixes };
    };
    return { workdir, run, listed };
  }

  it('covers its rows and nested collections in one change, and nothing else', async () => {
    const { run, listed } = await withRole();
    const { revision } = await listed();
    const { stdout } = await run(RoleGrant, 'app --collection a --collection b');
    expect(stdout).toBe('role app has read access to the collection a > b\n');
    const after = await listed();
    expect(after.revision).toBe(revision + 1);
    const keys = new KeySet(after.prefixes);
    const paths = ['a', 'a b', 'a b \0r', 'a b c d', 'a bc', 'a bc d', 'a c', 'b'];
    expect(paths.filter((path) => keys.has(prefixOfPath(path.split(' '))))).toEqual(paths.slice(1, 4));
    expect((await run(RoleRevoke, 'app --collection a')).stderr).toContain('NOKV_NOT_FOUND');
    expect((await run(RoleRevoke, 'app --collection a --collection b')).status).toBe(0);
    expect((await listed()).prefixes).toEqual([]);
  });

  it('is refused with an empty name or other keys, and never comes from NOKV_COLLECTION', async () => {
    const { run, listed } = await withRole();
    expect((await run(RoleGrant, 'app', '--collection', '')).status).toBe(2);
    vi.stubEnv('NOKV_COLLECTION', 'a');
    for (const line of ['app p --collection a', 'app --all-keys --collection a', 'app']) {
      expect((await run(RoleGrant, line)).status).toBe(2);
    }
    await run(RoleGrant, 'app p');
    expect((await listed()).prefixes).toEqual([Buffer.from('p')]);
  });

  it('is listed by name, and as prefixes in JSON', async () => {
    const { run } = await withRole();
    await run(RoleGrant, 'app --collection a');
    await run(RoleGrant, 'app ffff62ff --key-format hex');
    expect((await run(RoleList, '')).stdout.match(/read .*/g)).toEqual([
      expect.stringMatching(/ \(collection a\)$/),
      expect.stringMatching(/ \(collection b, without nested collections\)$/),
    ]);
    expect((await run(RoleList, '--json')).stdout.replaceAll('\\\\', '\\').match(/\\xff[^"]*/g)).toEqual(
      ['a\\xfe', 'a\\xff', 'b\\xff'].map((end) => `\\xff\\xff${end}`),
    );
    expect((await run(RoleRevoke, 'app --collection b')).status).toBe(0);
  });
});
