/** Ingest of a symlink, on the real disk: the simulated one has none. */

import { lstatSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { realDisk } from '../../env/real-disk.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasPosix } from '../../support/requires.js';
import { rowsOf } from '../db-fixture.js';

describe.runIf(hasPosix('symbolic links'))('an ingest of a symlink', () => {
  it.each([true, false])('ingests the file that it points to, with move %s', async (move) => {
    const env = realDisk();
    const base = temporaryDirectory();
    const workdir = join(base, 'db');
    const links = join(base, 'links');
    mkdirSync(links);
    const writer = new TableWriter(env, join(base, 'store'));
    writer.put('a', '1');
    const file = (await writer.finish())[0]?.file ?? '';
    symlinkSync(join('..', 'store', 'table-000001.sst'), join(links, 'one'));
    // This symlink points to the first one.
    symlinkSync('one', join(links, 'two'));

    const db = await openDb(env, workdir);
    const { leftBehind } = await db.ingest([join(links, 'two')], { move });
    expect(leftBehind).toEqual([]);
    const isLink = (name: string): boolean => lstatSync(join(workdir, name)).isSymbolicLink();
    expect(readdirSync(workdir).filter(isLink)).toEqual([]);
    // A move removes the given name. The target file is neither removed nor hard-linked into the database.
    expect(readdirSync(links)).toEqual(move ? ['one'] : ['one', 'two']);
    expect(lstatSync(file).nlink).toBe(1);
    await db.close();

    rmSync(join(base, 'store'), { recursive: true });
    await using again = await openDb(realDisk(), workdir);
    expect(rowsOf(again.scan())).toEqual(['a=1']);
  });
});
