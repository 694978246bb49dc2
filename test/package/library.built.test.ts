/**
 * What the library for bundlers contains, and what it loads when. start-up.long.built.test.ts covers the build for
 * Node.
 */

import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../commands/support/spawn.js';

/**
 * Every module that importing `file` loads, by path or by package name; with `onDemand` also what is loaded later,
 * by calls of import().
 */
function modulesFrom(file: string, onDemand: boolean): string[] {
  const modules = new Set<string>();
  const pending = [file];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    if (modules.has(next)) continue;
    modules.add(next);
    if (!next.endsWith('.js')) continue;
    const path = join(ROOT, next);
    const source = readFileSync(path, 'utf8');
    const text = onDemand ? source : source.replaceAll(/\bimport\(/g, 'later(');
    for (const { fileName } of ts.preProcessFile(text).importedFiles) {
      const isOurs = fileName.startsWith('.');
      pending.push(isOurs ? posix.join(posix.dirname(next), fileName) : fileName);
    }
  }
  return [...modules];
}

const contains = (files: readonly string[], pattern: RegExp): boolean =>
  files.filter((name) => name.endsWith('.js')).some((name) => pattern.test(readFileSync(join(ROOT, name), 'utf8')));

const hasToml = (files: readonly string[]): boolean => contains(files, /Invalid TOML document/);

/** Returns the source files that were bundled into these files. The bundler names each one in a comment. */
const sourcesOf = (files: readonly string[]): string[] =>
  files
    .filter((name) => name.endsWith('.js'))
    .flatMap((name) => readFileSync(join(ROOT, name), 'utf8').match(/(?<=^\/\/ src\/)\S+$/gm) ?? []);

/** The folders below `src` that the embedded database consists of. */
const EMBEDDED =
  /^(index\.ts$|base\/(?!auth\/)|env\/(?!metrics\/)|(backup|engine|library\/(encoding|locks|queries|indexes|handles|types|embedded))\/)/;
/** The files in those folders that concern a cluster or the Redis gateway. */
const OF_CLUSTER = /^(engine\/(region|store-rows)|env\/(net|x509))\/|cluster|raft|redis|lua|script-tools/;
/** Those of them that an embedded database needs too. */
const SHARED_WITH_CLUSTER = [
  // `listBackups` and `restoreBackup` read the backups of a cluster.
  'backup/cluster-backup.ts',
  // A read-only `open` of a store's workdir, and its synchronous `refresh`, decide the stored locks and refuse lost
  // ranges.
  'engine/store-rows/lock-overlay.ts',
  'engine/store-rows/lost-ranges-row.ts',
  'engine/store-rows/stored-locks.ts',
  'engine/store-rows/transaction-rows.ts',
  // `Env.net` reports a shortage of descriptors synchronously, and loads the rest of the network code on first use.
  'env/net/descriptor-budget.ts',
  'env/net/lazy-net.ts',
  // The engine recognizes the Raft log in a workdir.
  'base/record-log/raft-log-files.ts',
  // Defined collections are one class for both shapes.
  'library/indexes/cluster/batch-group.ts',
  'library/indexes/cluster/claim-order.ts',
  'library/indexes/cluster/deferred-scan.ts',
  'library/indexes/cluster/index-scan.ts',
  'library/indexes/cluster/collection-write-queue.ts',
];

describe('the library', () => {
  it('loads the AWS SDK only on demand, and without any code for instance metadata', () => {
    const file = 'dist/index.js';
    const [atOnce, ever] = [modulesFrom(file, false), modulesFrom(file, true)];
    expect([atOnce, ever].map((files) => contains(files, /AWS4-HMAC-SHA256/))).toEqual([false, true]);
    expect(contains(ever, /169\.254\.|fd00:ec2|AWS_CONTAINER_CREDENTIALS/)).toBe(false);
  });

  it('loads nothing but itself and Node: no package, no terminal', () => {
    const foreign = modulesFrom('dist/index.js', true).filter((name) => !/^(dist\/|node:)/.test(name));
    expect(foreign).toEqual([]);
  });

  it('loads no code that only a cluster or the Redis gateway needs', () => {
    const sources = new Set(sourcesOf(modulesFrom('dist/index.js', false)));
    const found = [...sources].filter((name) => !EMBEDDED.test(name) || OF_CLUSTER.test(name));
    expect(found.sort()).toEqual(SHARED_WITH_CLUSTER.toSorted());
  });

  it('loads servers and TOML only on demand', () => {
    const [atOnce, ever] = [modulesFrom('dist/index.js', false), modulesFrom('dist/index.js', true)];
    expect([atOnce, ever].map((files) => files.includes('node:http'))).toEqual([false, true]);
    expect([atOnce, ever].map(hasToml)).toEqual([false, true]);
  });
});
