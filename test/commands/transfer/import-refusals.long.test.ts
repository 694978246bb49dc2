/** What `nokv import` refuses before it writes, and the flags that state the other intent. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, it, vi } from 'vitest';
import Import from '../../../src/commands/import.js';
import { commandTarget } from '../support/command-target.js';
import { runInProcess } from '../support/in-process.js';

type Row = Record<string, unknown>;

const ENCODINGS = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;
const ADA = { id: 'a', email: 'a@x', age: 40, tags: ['x', 'y'], to: { city: 'Rome', zip: 1 }, at: new Date(0) };

async function shop(stored: readonly Row[] = [ADA]) {
  const { home, target, program } = await commandTarget('a workdir');
  await program(async (db) => {
    const users = await db.define<string, Row>('users', ENCODINGS);
    await users.index('email', { fields: ['email'], unique: true });
    await users.index('age', { fields: ['age'] });
    await users.index('city', { fields: ['to.city'] });
    await users.index('tag', { fields: ['tags'], each: 'tags' });
    await users.batch(stored.map((value) => ({ type: 'put', key: value['id'] as string, value })));
  });
  const plain = async (text: string, flags: string, isPipe = false) => {
    const file = join(home, 'rows');
    writeFileSync(file, text, 'latin1');
    // Small chunks make a refused line begin in an earlier chunk than the one that ends it.
    const chunks = (text.match(/[^]{1,7}/g) ?? []).map((part) => Buffer.from(part, 'latin1'));
    if (isPipe) vi.spyOn(process as { stdin: Readable }, 'stdin', 'get').mockReturnValue(Readable.from(chunks));
    const answer = await runInProcess(Import, [isPipe ? '-' : file, ...flags.split(' ').filter(Boolean), ...target]);
    return { ...answer, stderr: answer.stderr.replace(/\s+/g, ' ') };
  };
  const run = (text: string, flags = '', isPipe = false) =>
    plain(text, `--collection users --key-column id ${flags}`, isPipe);
  const rows = (): Promise<Row[]> =>
    program(async (db) => {
      const users = await db.define<string, Row>('users', ENCODINGS);
      return (await users.scan().take(2000)).map(({ value }) => value);
    });
  return { run, plain, rows, program };
}

const refusal = (reason: RegExp) => ({ status: 2, stderr: expect.stringMatching(reason) as string });
const WHOLE = '"email":"a@x","age":1,"tags":[],"at":null';

it.each<[string, string, RegExp, string]>([
  ['id,email\nn,n@x\na,a@x', '', /line 3 .* erase the stored fields "age", "tags", "to", "at".* --merge/, '--replace'],
  [`{"id":"a",${WHOLE},"to":{"city":"Oslo"}}`, '', /erase the stored field "to.zip"/, '--replace'],
  [`{"id":"a",${WHOLE},"to":null}`, '', /erase the stored fields "to.city", "to.zip"/, '--replace'],
  ['id,email\nn,n@x\nn,m@x\n', '', /line 3 .* earlier line has the key "n"/, '--allow repeated-keys'],
  ['id,Email\nn,a@x\n', '--allow new-fields', /"Email", but the index "email" reads/, '--allow mismatches'],
  ['id,mail\nn,a@x\n', '', /lacks "email", which the index "email" needs/, '--allow new-fields'],
  ['{"id":"n","to":{"City":"Oslo"}}\n', '', /"to.City", but the index "city"/, '--allow mismatches'],
  ['id,to.city\nn,Oslo\n', '--allow new-fields', /top-level field with dots.* --merge/, '--allow mismatches'],
  ['id,age\nn,12\n', '--column-type age=text', /has text, but .* numbers.* age=number/, '--allow mismatches'],
  ['{"id":"n","tags":["x",1]}\n', '', /index "tag" reads, the file has numbers/, '--allow mismatches'],
  ['{"id":7}\n', '', /as keys, the file has numbers/, '--allow mismatches'],
  ['id,age\nA,1\n', '', /"A" differs only in case from the stored key "a"/, '--allow mismatches'],
  ['id,age\nn,1\nm,old\n', '', /line 3 .* is not a number/, '--skip-bad'],
  ['id,age\na,1\nTotal,1\n', '--merge', /line 3 .* no stored row has the key "Total"/, '--allow new-rows'],
  ['id,aeg\na,1\n', '--merge', /no stored row has the field "aeg"/, '--allow new-fields'],
  ['{"id":"a","to.zap":1}\n', '--update-only', /Did you mean "to.zip"/, '--allow new-fields'],
  ['id,age\na,\n', '--merge', /blank the stored value of "age".* --omit-empty/, '--allow blanks'],
  ['{"id":"a","to":{"zip":null}}\n', '--merge', /blank the stored value of "to.zip"/, '--allow blanks'],
  ['{"id":"a","to":{"zap":1}}\n', '--merge', /no stored row has the field "to.zap"/, '--allow new-fields'],
  ['id,to\na,"{""zap"":1}"\n', '--merge', /Did you mean "to.zip"/, '--allow new-fields'],
  ['{"id":"n","to":{"zap":1}}\n', '--merge --allow new-rows', /the field "to.zap"/, '--allow new-fields'],
  ['{"id":"a","at":"2026-02-01T00:00:00Z"}\n', '--merge', /"at", the file has text.*\$date/, '--allow mismatches'],
  ['{"id":"a","to":{"zip":"2"}}\n', '--merge', /"to.zip", the file has text, but .* numbers/, '--allow mismatches'],
  ['id,to\na,"{""zip"":""2""}"\n', '--merge', /"to.zip", the file has text/, '--allow mismatches'],
])('refuses %j with "%s", as its dry run predicts', async (text, flags, reason, remedy) => {
  const { run, rows } = await shop();
  const refused = await run(text, flags);
  expect(refused).toMatchObject(refusal(reason));
  expect(refused.stderr).toContain(remedy);
  expect(await run(text, `${flags} --dry-run`)).toEqual(refused);
  expect(await rows()).toEqual([ADA]);
  expect(await run(text, `${flags} ${remedy}`)).toMatchObject({ status: 0 });
  expect(await rows()).not.toEqual([ADA]);
});

it.each(['--replace', '--allow blanks'])('blanks a stored value for an empty cell only with %s', async (remedy) => {
  const stored = { id: 'a', email: 'a@x', age: 40, note: null };
  const { run, rows } = await shop([stored]);
  expect(await run('id,email,age\na,a@x,\n')).toMatchObject(refusal(/blank the stored value of "age".* --replace/));
  expect(await run('id,email,age\na,,40\n')).toMatchObject(refusal(/blank the stored value of "email"/));
  expect(await rows()).toEqual([stored]);
  expect(await run('id,email,age,note\na,a@x,41,\nn,n@x,,\n')).toMatchObject({ status: 0 });
  expect(await run('id,email,age,note\na,a@x,,\n', remedy)).toMatchObject({ status: 0 });
  expect((await rows())[0]).toMatchObject({ age: null });
});

it('gives a column the type of the stored rows', async () => {
  const { run, rows } = await shop();
  const text = 'id,email,age,tags,at\nn,007,12,"[""z""]",2026-01-31\n';
  expect(await run(text, '--quiet')).toMatchObject({ status: 0, stderr: '' });
  expect((await rows())[1]).toEqual({ id: 'n', email: '007', age: 12, tags: ['z'], at: new Date('2026-01-31') });
});

it('finds a rare field and a rare type beyond the first rows of the collection', async () => {
  const stored = Array.from({ length: 1100 }, (_, i): Row => ({ id: `u${1000 + i}`, n: i }));
  const last = { id: 'z', n: 'text', rare: 1 };
  const { run, rows } = await shop([...stored, last]);
  expect(await run('id,n\nu1000,5\nz,5\n', '--merge')).toMatchObject(refusal(/line 3 .* --column-type n=text/));
  expect(await run('id,rare,n\nu1000,5,5\n', '--merge')).toMatchObject(refusal(/have numbers and text/));
  expect(await run('id,rare\nu1000,5\n', '--merge')).toMatchObject({ status: 0 });
  expect(await rows()).toEqual([{ id: 'u1000', n: 0, rare: 5 }, ...stored.slice(1), last]);
});

it('checks the last line of a long file before it writes the first', async () => {
  const { run, rows } = await shop();
  const lines = Array.from({ length: 1100 }, (_, i) => `n${i},${String(i).padEnd(1000, 'x')}\n`);
  expect(await run(`id,email\n${lines.join('')}a,a@x\n`)).toMatchObject(refusal(/line 1102 .* Nothing was written/));
  expect(await rows()).toEqual([ADA]);
});

it('names --column-type for a cell that does not fit the type of the stored rows', async () => {
  const { run } = await shop();
  expect(await run('id,age\nn,007\n')).toMatchObject(refusal(/leading zero.* --column-type/));
});

it.each([false, true])('advises no --skip-bad for a wrong charset or literal quotes, piped: %s', async (isPipe) => {
  const { run } = await shop();
  const quoted = await run('id\tage\temail\nn\t1\t"a" b\n', '', isPipe);
  const latin = await run('id,age,email\nn,1,caf\xe9\n', '', isPipe);
  expect([quoted, latin]).toMatchObject([refusal(/--no-quotes/), refusal(/--charset/)]);
  expect(quoted.stderr + latin.stderr).not.toMatch(/--skip-bad|--column-type/);
});

it('lets the later line of a key win, also if the earlier one has been written by then', async () => {
  const { run, rows } = await shop();
  const between = Array.from({ length: 40 }, (_, i) => ({ id: `o${i}`, text: 'x'.repeat(60_000) }));
  const lines = [{ id: 'n', age: 1, note: 'first' }, ...between, { id: 'n', age: 2 }].map((row) => JSON.stringify(row));
  expect(await run(lines.join('\n'), '--allow repeated-keys')).toMatchObject({ status: 0 });
  expect((await rows())[1]).toEqual({ id: 'n', age: 2 });
});

it('merges deeply, and reads a position as an element where the stored rows have a list', async () => {
  const { run, rows } = await shop();
  const text = 'id,tags.1,tags.0,tags.2,to.zip\na,q,p,r,2\nn,,s,,3\n';
  expect(await run(text, '--merge --allow new-rows')).toMatchObject({ status: 0 });
  expect(await rows()).toEqual([
    { ...ADA, tags: ['p', 'q', 'r'], to: { city: 'Rome', zip: 2 } },
    { id: 'n', tags: ['s'], to: { zip: 3 } },
  ]);
  expect(await run('id,tags.2\nn,t\n', '--merge')).toMatchObject(refusal(/gap at position 1/));
  expect(await run('{"id":"a","to":{"zip":4}}', '--merge --no-deep')).toMatchObject({ status: 0 });
  expect((await rows())[0]?.['to']).toEqual({ zip: 4 });
});

it('compares the lists of a merge, and their elements, with the stored ones', async () => {
  const { run } = await shop([{ id: 'a', items: [{ sku: 'x' }] }]);
  const merge = (items: string) => run(`{"id":"a","items":${items}}`, '--merge');
  expect(await merge('"x"')).toMatchObject(refusal(/"items", the file has text, but the stored rows have arrays/));
  expect(await merge('[{"sku":"y"},{"sku":1}]')).toMatchObject(refusal(/"items.1.sku", the file has numbers/));
  expect(await merge('[{"suk":"y"}]')).toMatchObject(refusal(/no stored row has the field "items.0.suk"/));
  expect(await merge('[{"sku":"y"},null]')).toMatchObject({ status: 0 });
});

it('merges new names into objects that are used as maps, and a type that another row has', async () => {
  const { run, rows } = await shop([
    { id: 'a', votes: { ada: 1 }, days: { '2026-01-01': 1 }, notes: {}, code: 1 },
    { id: 'b', votes: { bob: 1 }, days: { '2026-01-01': 2 }, code: 'x' },
  ]);
  const line = '{"id":"a","votes":{"cy":2},"days":{"2026-01-02":3},"notes":{"x":"y"},"code":"y"}';
  expect(await run(line, '--merge')).toMatchObject({ status: 0 });
  expect((await rows())[0]).toMatchObject({ votes: { ada: 1, cy: 2 }, notes: { x: 'y' }, code: 'y' });
  expect(await run('{"id":"a","votes":{"ada":"1"}}', '--merge')).toMatchObject(refusal(/"votes.ada", the file has/));
});

it('stops a pipe before the refused line, and resumes there with the earlier keys in mind', async () => {
  const { run, rows } = await shop();
  const text = '{"id":"m","age":1}\n{"id":"a","age":2}\n{"id":"m","age":3}\n{"id":"n","age":4}';
  const ages = async (): Promise<unknown[]> => (await rows()).map(({ age }) => age);
  expect(await run(text, '', true)).toMatchObject(refusal(/line 2 .* would erase .* resumes there/));
  expect(await ages()).toEqual([40, 1]);
  expect(await run(text, '--replace', true)).toMatchObject(refusal(/resuming after line 1, .* line 3 .* earlier line/));
  expect(await ages()).toEqual([2, 1]);
  expect(await run(text, '--replace --allow repeated-keys,blanks', true)).toMatchObject({ status: 0 });
  expect(await ages()).toEqual([2, 3, 4]);
});

it('replaces whole rows from an export without encodings, but takes no key twice', async () => {
  const { plain, program } = await shop();
  await program((db) => db.put('k', '{"a":1,"b":2}'));
  const line = '{"key":"k","value":"{\\"a\\":3}"}\n';
  expect(await plain('key,a\nk,3\n', '--format csv')).toMatchObject(refusal(/erase the stored field "b"/));
  expect(await plain(line + line, '')).toMatchObject(refusal(/line 2 .* earlier line has the key k/));
  expect(await plain(line, '')).toMatchObject({ status: 0 });
  expect(await program(async (db) => String(await db.get('k', { valueEncoding: 'utf8' })))).toBe('{"a":3}');
});

it.each(['a workdir', 'a cluster'] as const)('removes an expiry time in %s only on request', async (shape) => {
  const { home, target, program } = await commandTarget(shape);
  const [file, expiresAt] = [join(home, 'rows'), 9e12];
  const options = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
  const line = (more: string): string => `{"key":"a","value":{"id":"a"}${more}}\n`;
  for (const [text, flags, status, expected] of [
    ['id\nn\na\n', '--key-column id', 2, expiresAt],
    [line(''), '', 2, expiresAt],
    [line(''), '--merge', 0, expiresAt],
    [line(''), '--replace', 0, 0],
    [line(',"expires_at":0'), '', 0, 0],
    [line(',"expires_at":8000000000000'), '', 0, 8e12],
  ] as const) {
    await program((db) => db.collection('s', options).put('a', { id: 'a' }, { expiresAt }));
    writeFileSync(file, text);
    const words = `--collection s ${flags}`.split(' ').filter(Boolean);
    const answer = await runInProcess(Import, [file, ...words, ...target]);
    expect(answer).toMatchObject(status === 0 ? { status } : refusal(/expiry time[^]*--merge[^]*--replace/));
    expect(await program(async (db) => db.collection('s', options).getEntry('a'))).toMatchObject({
      expiresAt: expected,
    });
  }
});
