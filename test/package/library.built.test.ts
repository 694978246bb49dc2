/** What the built files contain, and what they load when. */
import { readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../cli/spawn.js';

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
      pending.push(isOurs ? relative(ROOT, join(dirname(path), fileName)) : fileName);
    }
  }
  return [...modules];
}

const contains = (files: readonly string[], pattern: RegExp): boolean =>
  files
    .filter((name) => name.endsWith('.js'))
    .some((name) => pattern.test(readFileSync(join(ROOT, name), 'utf8')));

const hasToml = (files: readonly string[]): boolean => contains(files, /Invalid TOML document/);

describe.each(['dist/index.js', 'dist/bundle/commands/backup/list.js'])('%s', (file) => {
  it('loads the AWS SDK only on demand, and without any code for instance metadata', () => {
    const [atOnce, ever] = [modulesFrom(file, false), modulesFrom(file, true)];
    expect([atOnce, ever].map((files) => contains(files, /AWS4-HMAC-SHA256/))).toEqual([
      false,
      true,
    ]);
    expect(contains(ever, /169\.254\.|fd00:ec2|AWS_CONTAINER_CREDENTIALS/)).toBe(false);
  });
});

describe('the library', () => {
  it('loads nothing but itself and Node: no package, no terminal', () => {
    const foreign = modulesFrom('dist/index.js', true).filter(
      (name) => !/^(dist\/|node:)/.test(name),
    );
    expect(foreign).toEqual([]);
  });

  it('loads servers and TOML only on demand', () => {
    const [atOnce, ever] = [
      modulesFrom('dist/index.js', false),
      modulesFrom('dist/index.js', true),
    ];
    expect([atOnce, ever].map((files) => files.includes('node:http'))).toEqual([false, true]);
    expect([atOnce, ever].map(hasToml)).toEqual([false, true]);
  });
});

describe('the command line', () => {
  it('loads no TOML with a command, only with --options', () => {
    for (const command of ['put', 'compact', 'bench/ycsb']) {
      const file = `dist/bundle/commands/${command}.js`;
      const found = [false, true].map((onDemand) => hasToml(modulesFrom(file, onDemand)));
      expect([command, ...found]).toEqual([command, false, true]);
    }
  });
});
