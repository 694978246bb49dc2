/** Checks the size of the published declarations, the members that they offer, and the compiler's messages. */

import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it, onTestFinished } from 'vitest';
import type * as nokv from '../../src/index.js';
import { ROOT } from '../commands/support/spawn.js';
import { Project } from './project.js';
import { MISTAKES, PRELUDE } from './typical-mistakes.js';

/** A third of the lines that 0.10.0 has published. */
const LINES_MAX = 8699;

const project = new Project();
const TYPES = join(project.installed, 'dist/types');

it('publishes one file of declarations for each entry point, within the budget of lines', () => {
  const files = readdirSync(TYPES).filter((name) => name.endsWith('.d.ts'));
  expect(files.sort()).toEqual(['client.d.ts', 'config.d.ts', 'index.d.ts', 'keyv.d.ts', 'level.d.ts']);
  const lines = files.flatMap((name) => readFileSync(join(TYPES, name), 'utf8').split('\n'));
  expect(lines.length).toBeLessThanOrEqual(LINES_MAX);
});

it('declares only members that the API reference describes and that the embedded handles have', async () => {
  const file = join(TYPES, 'index.d.ts');
  const program = ts.createProgram([file], { lib: ['lib.es2022.d.ts'], types: [] });
  const checker = program.getTypeChecker();
  const module = checker.getSymbolAtLocation(program.getSourceFile(file) as ts.SourceFile) as ts.Symbol;
  const reference = readFileSync(join(ROOT, 'docs/reference/api/nokv.md'), 'utf8');
  const { open } = createRequire(join(ROOT, 'package.json'))('nokv') as typeof nokv;
  const db = await open(':memory:', { keyEncoding: 'utf8', valueEncoding: 'json' });
  onTestFinished(() => db.close());
  const handles = {
    Db: db,
    Transaction: db.begin(),
    Scan: db.scan(),
    Snapshot: db.snapshot(),
    DbIterator: db.iterator(),
  };
  for (const [type, handle] of Object.entries(handles)) {
    const symbol = checker.tryGetMemberInModuleExports(type, module) as ts.Symbol;
    const members = checker.getDeclaredTypeOfSymbol(symbol).getProperties();
    // The names of symbols begin with underscores, and `rowTypes` exists only for type inference.
    const names = members.map(({ name }) => name).filter((name) => !/^__|^rowTypes$/.test(name));
    const section = reference.split(/^(?=## )/m).find((text) => new RegExp(`^## ${type}\\b`).test(text)) ?? '';
    expect(names).toContain(type === 'Transaction' ? 'commit' : 'close');
    expect(names.filter((name) => !section.includes(`\`${name}\``) && !section.includes(`${type}.${name}\n`))).toEqual(
      [],
    );
    expect(names.filter((name) => !(name in handle))).toEqual([]);
  }
});

it.each([
  ['typescript54', 1],
  ['typescript7', 2],
] as const)('%s explains each typical mistake at no greater length than with 0.10.0', (compiler, column) => {
  const files = [
    project.write('globals.d.ts', 'interface AbortSignal {} interface URL {}'),
    project.write('mistakes.mts', [PRELUDE, ...MISTAKES.map(([code]) => `${code};`)].join('\n')),
  ];
  const compilerOptions = {
    strict: true,
    module: 'nodenext',
    lib: ['es2022'],
    types: [],
    skipLibCheck: true,
    noEmit: true,
  };
  project.write('tsconfig.json', JSON.stringify({ compilerOptions, files }));
  const { stdout } = project.node(join(ROOT, 'node_modules', compiler, 'bin/tsc'), '--pretty', 'false');
  const messages = stdout.trim().split(/\r?\n(?=\S)/);
  expect(messages).toHaveLength(MISTAKES.length);
  for (const [i, mistake] of MISTAKES.entries()) {
    const [, line, text = ''] = /^mistakes\.mts\((\d+),\d+\): (.*)/s.exec(messages[i] ?? '') ?? [];
    expect(Number(line), text).toBe(PRELUDE.split('\n').length + 1 + i);
    expect(text.length, `${mistake[0]}\n${text}`).toBeLessThanOrEqual(mistake[column]);
  }
});
