/** The steps of the tour that run commands on a workdir. */

import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { PROGRAM } from '../../lib/nokv.mjs';
import { checkRows, fill, keyOf, ROWS } from './rows.mjs';

/** Creates the closed workdir `db`, with tables and a value log. */
async function createWorkdir(open) {
  const db = await open('db');
  await fill(db);
  await db.flush();
  await db.close();
}

/** Returns a step that runs the commands on the workdir `db`. Afterwards, the workdir `result` must have all rows. */
function keepsRows(name, lines, result = 'db') {
  return {
    name: `commands: ${name}`,
    async run({ open, nokv }) {
      await createWorkdir(open);
      for (const line of lines) await nokv(line);
      checkRows(await open(result));
    },
  };
}

function assertNothingPlain(directory) {
  for (const name of readdirSync(directory, { recursive: true })) {
    const path = join(directory, name);
    assert(!statSync(path).isFile() || !readFileSync(path).includes(keyOf('')), `${path} is plain`);
  }
}

const onWorkdir = (...commands) => commands.map((command) => `${command} -w db`);

/** @type {import('./step.mjs').Step[]} */
export const COMMAND_STEPS = [
  {
    name: 'commands: help, put and get',
    async run({ open, nokv }) {
      await createWorkdir(open);
      await nokv('--help', /USAGE/);
      await nokv('put city Zürich -w db');
      await nokv('get city -w db', /Zürich/);
    },
  },
  {
    name: 'commands: export to a file',
    isShort: true,
    async run({ open, nokv }) {
      await createWorkdir(open);
      await nokv('export -w db --out rows.jsonl');
      assert(readFileSync('rows.jsonl', 'utf8').includes(keyOf(ROWS - 1)));
    },
  },
  {
    name: 'commands: import a CSV file with CRLF',
    async run({ open, nokv }) {
      await createWorkdir(open);
      writeFileSync('products.csv', 'sku,name\r\na,lamp\r\n');
      await nokv('import products.csv --key-column sku --collection products --value-encoding json -w db');
      await nokv('get a --collection products -w db', /"lamp"/);
    },
  },
  {
    name: 'commands: encrypt a workdir and its backup, and change the key',
    async run({ open, nokv }) {
      for (const name of ['old', 'new']) await nokv(`key create --out ${name}.key`);
      const withKey = (name) => ({ encryptionKey: readFileSync(`${name}.key`, 'utf8').trim() });
      const db = await open('db', withKey('old'));
      await fill(db);
      await db.backup('backups');
      for (const place of ['db', 'backups']) {
        await nokv(`key change --of ${place} --from-file old.key --to-file new.key`);
      }
      await db.close();
      await assert.rejects(open('db', withKey('old')), { code: 'NOKV_DENIED' });
      await nokv('check -w db --encryption-key-file new.key');
      await nokv('backup restore --from backups --to restored --encryption-key-file new.key');
      for (const place of ['db', 'backups', 'restored']) assertNothingPlain(place);
      for (const workdir of ['db', 'restored']) checkRows(await open(workdir, withKey('new')));
    },
  },
  keepsRows('inspect', onWorkdir('stats', 'manifest', 'vlog', 'check', 'doctor', 'space')),
  keepsRows('compact and collect', onWorkdir('compact', 'vlog gc')),
  keepsRows('repair', onWorkdir('repair --out repaired'), 'repaired'),
  keepsRows('migrate and roll back', onWorkdir('migrate plan', 'migrate init', 'regions', 'migrate rollback')),
  keepsRows(
    'back up and restore',
    [
      ...onWorkdir('backup create --to linked', 'backup create --to copied --copy'),
      'backup verify --from copied',
      'backup restore --from linked --to restored',
    ],
    'restored',
  ),
  {
    name: 'commands: export and ingest tables',
    async run({ open, nokv }) {
      await createWorkdir(open);
      await (await open('other')).close();
      await nokv('sst export -w db --out tables');
      const table = readdirSync('tables').find((name) => name.endsWith('.sst'));
      await nokv(`sst ingest -w other --move ${join('tables', table)}`);
      checkRows(await open('other'));
    },
  },
  {
    name: 'commands: write a CA, a topology and a benchmark report',
    async run({ nokv }) {
      await nokv('cert create-ca');
      await nokv('config init --nodes 3');
      await nokv('bench ycsb --records 500 --operations 500 --workloads AE --html report.html');
      assert(['raft_config.json', 'report.html'].every(existsSync));
    },
  },
  {
    name: 'commands: serve Redis, with a Lua script',
    async run({ start }) {
      const server = start(PROGRAM, 'redis', '-w', 'db', '--addr', '127.0.0.1:0');
      const [, port] = await server.until(() => /127\.0\.0\.1:([1-9]\d*)\D/.exec(server.output));
      const socket = connect(Number(port), '127.0.0.1');
      socket.write(`SET n 1\r\nINFO\r\nEVAL "return redis.call('incrby', 'n', 41)" 0\r\nQUIT\r\n`);
      assert.match((await socket.toArray()).join(''), /redis_version.*\n:42\r\n/s);
    },
  },
];
