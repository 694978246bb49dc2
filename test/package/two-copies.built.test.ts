/**
 * A process with two copies of the library, as a development server has: here the build for bundlers, and the one for
 * Node. The process also lacks the globals that Jest's jsdom environment lacks.
 */

import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';

const PROGRAM = `
import assert from 'node:assert/strict';
const [root, workdir] = process.argv.slice(1);
for (const name of ['TextDecoder', 'TextEncoder', 'setImmediate', 'structuredClone']) delete globalThis[name];
const client = await import(root + 'entry/client.cjs');
const one = await import(root + 'dist/index.js');
const two = await import(root + 'entry/index.cjs');
assert.notEqual(one.open, two.open);

const first = await one.open(workdir, { shared: true });
await first.put('later', 'row');
const second = await two.open(workdir, { shared: true, valueEncoding: 'json' });
await second.transaction((txn) => txn.in(first.collection('locks')).put('key', 'mine'));
const error = await second.collection('locks').put('key', 1, { ifAbsent: true }).catch((thrown) => thrown);

for (const { ConflictError, hasCode, IoError, NokvError } of [one, two]) {
  class Mine extends ConflictError {}
  assert.ok(hasCode(new Error('wrapped', { cause: error }), 'NOKV_CONFLICT'));
  assert.deepEqual(
    [Error, NokvError, ConflictError, IoError, Mine].map((type) => error instanceof type),
    [true, true, true, false, false],
  );
  assert.ok(new Mine(error.details) instanceof Mine && new Mine(error.details) instanceof one.ConflictError);
  assert.ok([null, 'text', new Error(), { ...error }].every((value) => !(value instanceof NokvError)));
}

const named = await first.define('named');
await named.put('a', { n: 1 });
for (const { endOf, isNull, range } of [one, two, client]) {
  assert.equal(await named.count({ where: { n: range({ gt: 0 }), other: isNull } }), 1);
  assert.equal(first.collection('locks').page({ lte: endOf('k') }).rows.length, 1);
  assert.equal(await first.count({ gt: endOf('k') }), 1);
}

const users = await first.define('users', { keyEncoding: 'utf8', valueEncoding: 'json' });
await users.index('email', { fields: ['email'], unique: true });
await users.put('a', { email: 'x' });
const duplicate = await users.put('b', { email: 'x' }).catch((thrown) => thrown);
for (const { DuplicateError, NokvError } of [one, two, client]) {
  assert.ok(duplicate instanceof DuplicateError && duplicate instanceof NokvError && !(error instanceof DuplicateError));
}

await assert.rejects(two.open(workdir), { code: 'NOKV_LOCKED', hint: /^This process/ });
await first.close();
await second.close();
await (await two.open(workdir)).close();
`;

it('shares databases, error classes and bounds between the copies', () => {
  const run = runNode(['--input-type=module', '--eval', PROGRAM, pathToFileURL(ROOT).href, temporaryDirectory()]);
  expect(run).toEqual({ status: 0, stdout: '', stderr: '' });
});
