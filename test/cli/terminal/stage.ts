/** The files on which the commands of cases.ts work. Each run has a directory of its own beside them. */

import { randomBytes } from 'node:crypto';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { EMPTY_CATALOG } from '../../../src/base/auth/catalog.js';
import { writeUsersFile } from '../../../src/cluster/config/users-file.js';
import { open } from '../../../src/index.js';
import { encodePlan } from '../../../src/library/client/admin/recover/plan-file.js';
import { nokv } from '../../commands/support/in-thread.js';
import { NokvProcess } from '../../commands/support/nokv-process.js';
import { outputOf } from '../../commands/support/spawn.js';
import { freePort } from '../../support/ports.js';

const ROWS = 48_000;
const BATCH_ROWS = 1000;
/** The least size of each large file or workdir. */
export const LARGE_BYTES = 40 * 1024 * 1024;

const keyOf = (row: number): string => `k${String(row).padStart(6, '0')}`;
const text = (): string => randomBytes(690).toString('base64');

async function inBatches<T>(
  rows: number,
  rowOf: (key: string) => T,
  write: (batch: T[]) => Promise<void>,
): Promise<void> {
  for (let first = 0; first < rows; first += BATCH_ROWS) {
    await write(Array.from({ length: BATCH_ROWS }, (_, i) => rowOf(keyOf(first + i))));
  }
}

/** `db` has a single table, so that a command which looks at the signal only between two files fails. */
async function writeWorkdirs(base: string): Promise<void> {
  const db = await open(join(base, 'db'));
  const put = (key: string) => ({ type: 'put' as const, key, value: text() });
  await inBatches(ROWS, put, (batch) => db.batch(batch));
  await db.flush();
  await db.close();

  // The live rows precede the deleted ones, so a command has begun its work when it meets those.
  cpSync(join(base, 'db'), join(base, 'deleted'), { recursive: true });
  const deleted = await open(join(base, 'deleted'));
  await inBatches(
    ROWS,
    (key) => ({ type: 'del' as const, key }),
    (batch) => deleted.batch(batch),
  );
  await deleted.batch(Array.from({ length: BATCH_ROWS }, (_, i) => ({ type: 'put', key: `a${i}`, value: '' })));
  await deleted.close();

  const shop = await open(join(base, 'shop'));
  const users = await shop.define<string, { city: string; text: string }>('users');
  await users.index('city', { fields: ['city'] });
  const user = (key: string) => ({ ...put(key), value: { city: 'Oslo', text: text() } });
  await inBatches(ROWS, user, (batch) => users.batch(batch));
  await shop.flush();
  await shop.close();

  // A sixth of the value log is garbage, which is below the ratio of the automatic collection.
  for (const rows of [6000, 1000]) {
    const values = await open(join(base, 'values'), { valueLogFileBytes: 16 * 1024 * 1024 });
    const large = (key: string) => ({ ...put(key), value: randomBytes(8192) });
    await inBatches(rows, large, (batch) => values.batch(batch));
    await values.flush();
    await values.compact();
    await values.close();
  }
}

/** The reports on this workdir are quick, and have rows, collections, index entries and garbage to show. */
async function writeSmallWorkdir(path: string): Promise<void> {
  const db = await open(path);
  const users = await db.define<string, { city: string }>('users');
  await users.index('city', { fields: ['city'] });
  await inBatches(
    BATCH_ROWS,
    (key) => ({ type: 'put' as const, key, value: { city: key === keyOf(1) ? 'Rome' : 'Oslo' } }),
    (batch) => users.batch(batch),
  );
  for (let i = 0; i < 3; i++) await db.put('photo', randomBytes(8192));
  await db.flush();
  await db.close();
}

/** An RDB file of version 9 with string keys. A checksum of zero is not checked. */
function rdbFile(): Buffer {
  const string = (value: string): Buffer =>
    Buffer.concat([Buffer.of(0x40 | (value.length >> 8), value.length & 0xff), Buffer.from(value)]);
  const keys = Array.from({ length: ROWS }, (_, row) => [Buffer.of(0), string(keyOf(row)), string(text())]);
  return Buffer.concat([Buffer.from('REDIS0009'), ...keys.flat(), Buffer.of(0xff), Buffer.alloc(8)]);
}

export async function buildStage(base: string): Promise<void> {
  const at = (name: string): string => join(base, name);
  const run = (...args: string[]): void => void outputOf(nokv(args));
  await writeWorkdirs(base);
  await writeSmallWorkdir(at('small'));
  run('backup', 'create', '-w', at('small'), '--to', at('small-backups'));
  run('sst', 'export', '-w', at('small'), '--out', at('small-tables'));
  run('export', '-w', at('db'), '--out', at('checked.jsonl'));
  cpSync(at('checked.jsonl'), at('rows.jsonl'));
  run('sst', 'export', '-w', at('db'), '--out', at('tables'), '--name', 'rows');
  run('backup', 'create', '-w', at('db'), '--to', at('backups'));
  cpSync(at('db'), at('node'), { recursive: true });
  run('migrate', 'init', '-w', at('node'));
  await (await open(at('store'))).close();
  run('migrate', 'init', '-w', at('store'));
  const address = `127.0.0.1:${await freePort()}`;
  const store = new NokvProcess(['serve', '-w', at('store'), '--addr', address], {}, { onEnd: () => undefined });
  await store.printed('serves at').finally(() => store.end('SIGTERM'));
  run('config', 'init', '--pd', '1', '--config', at('raft_config.json'));
  run('cert', 'create-ca', '--dir', at('certs'));
  for (const name of ['old.key', 'new.key']) run('key', 'create', '--out', at(name));
  writeFileSync(at('shared.toml'), 'multiProcess = true\n');
  writeFileSync(at('dump.rdb'), rdbFile());
  writeUsersFile(at('users.json'), EMPTY_CATALOG);
  const plan = { clusterId: 'small', identity: '1', clusterVersion: 2, lostStores: [2] };
  writeFileSync(at('plan.json'), encodePlan({ ...plan, survivors: [], ranges: [] }));
}
