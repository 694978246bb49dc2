/** The data commands on collections with the encoding `object`. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import Export from '../../../src/commands/export.js';
import Get from '../../../src/commands/get.js';
import Import from '../../../src/commands/import.js';
import IndexGet from '../../../src/commands/index/get.js';
import Put from '../../../src/commands/put.js';
import Scan from '../../../src/commands/scan.js';
import { encodeObject } from '../../../src/library/encoding/object/encode.js';
import { commandTarget, type Shape } from '../support/command-target.js';
import { runInProcess, type Runnable } from '../support/in-process.js';

const ADA = { name: 'Ada', born: new Date(0), address: { city: 'London', zip: 7n }, roles: new Set(['admin']) };
const ADA_TEXT =
  '{"name":"Ada","born":{"$date":"1970-01-01T00:00:00.000Z"},' +
  '"address":{"city":"London","zip":{"$bigint":"7"}},"roles":{"$set":["admin"]}}';

describe.each<Shape>(['a workdir', 'a workdir with a member', 'a cluster'])('on %s', (shape) => {
  async function start() {
    const { home, target, program } = await commandTarget(shape);
    const out = async (command: Runnable, line: string): Promise<string> => {
      const { status, stdout, stderr } = await runInProcess(command, [...line.split(' '), ...target]);
      expect(status, stderr).toBe(0);
      return stdout;
    };
    return { home, program, out };
  }

  it('read, filter, merge and import the rows of a defined collection', async () => {
    const { home, program, out } = await start();
    await program(async (db) => (await db.define('users')).index('city', { fields: ['address.city'] }));
    await out(Put, `1 ${ADA_TEXT} --collection users`);
    expect(await out(Get, '1 --collection users')).toBe(`${ADA_TEXT}\n`);
    expect(await out(Scan, '--collection users --where name=Ada --keys-only')).toBe('1\n');
    await out(Put, '1 {"address":{"city":"Bern"}} --merge --collection users');
    const csv = join(home, 'users.csv');
    writeFileSync(csv, 'id,born\n1,2000-01-31T00:00:00Z\n');
    await out(Import, `${csv} --collection users --key-column id --column-type id=number --merge`);
    expect(await out(IndexGet, 'city Bern --collection users --keys-only')).toBe('1\n');
    await program(async (db) => {
      const users = await db.define<number, object>('users');
      expect(users.valueEncoding).toBe('object');
      // The condition holds only if the commands have stored the bytes that the library would.
      await users.del(1, { ifValue: { ...ADA, born: new Date('2000-01-31'), address: { city: 'Bern', zip: 7n } } });
    });
  });

  it('move an export between msgpack and object', async () => {
    const { home, program, out } = await start();
    await program(async (db) => (await db.define<number, object>('old', { valueEncoding: 'msgpack' })).put(1, ADA));
    const [first, second] = [join(home, 'first.jsonl'), join(home, 'second.jsonl')];
    await out(Export, `--collection old --out ${first}`);
    await out(Import, `${first} --collection plain --key-encoding ordered --value-encoding object`);
    await out(Export, `--collection plain --out ${second}`);
    await out(Import, `${second} --collection packed --key-encoding ordered --value-encoding msgpack`);
    expect(await out(Get, '1 --collection packed')).toBe(`${ADA_TEXT}\n`);
    const stored = await program(async (db) =>
      db.collection('plain', { keyEncoding: 'ordered', valueEncoding: 'bytes' }).get(1),
    );
    expect(Buffer.from(stored!)).toEqual(encodeObject(ADA));
  });
});
