/** The commands use the recorded encodings of plain rows, and need the flags where there is no record. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import Collections from '../../../src/commands/collections.js';
import Count from '../../../src/commands/count.js';
import Del from '../../../src/commands/del.js';
import Export from '../../../src/commands/export.js';
import Get from '../../../src/commands/get.js';
import Import from '../../../src/commands/import.js';
import Put from '../../../src/commands/put.js';
import Scan from '../../../src/commands/scan.js';
import Shell from '../../../src/commands/shell.js';
import { recordKeyOf } from '../../../src/library/encoding/encoding-record.js';
import { commandTarget, type Shape } from '../support/command-target.js';
import { type Answer, runInProcess, type Runnable } from '../support/in-process.js';

const TYPED = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;
const FLAGS = '--key-encoding ordered --value-encoding msgpack';
const BYTES = '--key-encoding bytes --value-encoding bytes';

const refusal = (text: string): object => ({ status: 2, stderr: expect.stringContaining(text) as string });

async function shop(shape: Shape) {
  const { home, target, program } = await commandTarget(shape);
  await program(async (db) => {
    await db.collection('stock', TYPED).put('tea', 3);
    // The encodings of a single call record nothing, so this row is like one of an earlier release.
    await db.collection('old').put('tea', 3, TYPED);
  });
  const run = (command: Runnable, line: string, ...more: string[]): Promise<Answer> =>
    runInProcess(command, [...line.split(' ').filter(Boolean), ...more, ...target], false);
  const out = async (command: Runnable, line: string, ...more: string[]): Promise<string> => {
    const { status, stdout, stderr } = await run(command, line, ...more);
    expect(status, stderr).toBe(0);
    return stdout;
  };
  const fileOf = (content: string): string => {
    writeFileSync(join(home, 'rows.jsonl'), content);
    return join(home, 'rows.jsonl');
  };
  return { program, run, out, fileOf };
}

describe.each<Shape>(['a workdir', 'a cluster'])('on %s', (shape) => {
  it('the commands read and write a collection with its recorded encodings', async () => {
    const { program, run, out } = await shop(shape);
    await out(Put, 'tea 7 --collection stock');
    await out(Shell, '--collection stock', '-e', 'put milk 8', '-e', 'put rice 9');
    await out(Del, 'rice --collection stock');
    expect(await out(Scan, '--collection stock')).toBe('"milk"\t8\n"tea"\t7\n');
    expect(await out(Count, '--collection stock')).toBe('2\n');
    expect(await out(Get, 'tea --collection stock --value-encoding bytes --value-format hex')).toBe('07\n');
    expect(await run(Put, 'tea 1 --collection stock --value-encoding json')).toMatchObject(
      refusal('has msgpack values'),
    );
    expect(await out(Collections, '--column-family lock')).toBe('');
    await program(async (db) => expect(await db.collection('stock', TYPED).get('tea')).toBe(7));
  });

  it('a write to older rows needs the flags, until a program has written', async () => {
    const { program, run, out, fileOf } = await shop(shape);
    const file = fileOf('{"key":"tea","value":"7"}\n');
    const needsFlags = refusal('no encodings are recorded for the collection old');
    expect(await run(Put, 'tea 7 --collection old')).toMatchObject(needsFlags);
    expect(await run(Put, 'tea 7 --collection old --value-encoding msgpack')).toMatchObject(needsFlags);
    expect(await run(Del, 'tea --collection old')).toMatchObject(needsFlags);
    expect(await run(Import, '--collection old', file)).toMatchObject(needsFlags);
    expect(await run(Shell, '--collection old', '-e', 'put tea 7')).toMatchObject(needsFlags);
    await out(Put, `tea 7 --collection old ${FLAGS}`);
    expect(await run(Put, 'tea 7 --collection old')).toMatchObject(needsFlags);
    await program((db) => db.collection('old', TYPED).put('milk', 1));
    expect(await out(Get, 'tea --collection old')).toBe('7\n');
  });

  it('an import into a new collection records its flags', async () => {
    const { run, out, fileOf } = await shop(shape);
    const file = fileOf(await out(Export, '--collection stock'));
    expect(await run(Import, '--collection copy', file)).toMatchObject(refusal('Give --value-encoding'));
    await out(Import, `--collection copy ${FLAGS}`, file);
    expect(await out(Scan, '--collection copy')).toBe('"tea"\t3\n');
  });

  it('the record of the root applies to its rows, but not to a copy of all stored keys', async () => {
    const { run, out, fileOf } = await shop(shape);
    const recordKey = Buffer.from(recordKeyOf(new Uint8Array(0))).toString('hex');
    await out(Put, `${recordKey} ${JSON.stringify(TYPED)} --key-format hex --column-family lock`);
    await out(Put, 'top 7');
    expect(await out(Scan, '')).toBe('"top"\t7\n');
    const all = await out(Export, '');
    expect(all.trimEnd().split('\n')).toHaveLength(3);
    await out(Import, '', fileOf(all));
    const text = fileOf('{"key":"top","value":"text"}\n');
    expect(await run(Import, '', text)).toMatchObject(refusal(`Give ${FLAGS}`));
    await out(Import, BYTES, text);
  });
});
