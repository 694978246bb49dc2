/**
 * Installs the package in a third-party project, loads it in every way, compiles against it, and runs it without its
 * build.
 */

import { existsSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { outputOf, ROOT, runAsync, runNode } from '../commands/support/spawn.js';
import { USER_PAGES } from '../docs/markdown.js';
import { V8_FLAGS } from '../support/v8-flags.js';
import { packedFiles, Project } from './project.js';
import { TYPED_PROGRAM } from './typed-program.js';

interface Manifest {
  readonly dependencies?: Record<string, string>;
  readonly optionalDependencies: Record<string, string>;
  readonly exports: Targets;
}
/** The export targets by entry point, and then by condition. */
interface Targets {
  readonly [name: string]: string | Targets;
}

interface Packed {
  readonly files: readonly { readonly path: string }[];
}

const pathsOf = (target: string | Targets): string[] =>
  typeof target === 'string' ? [target] : Object.values(target).flatMap(pathsOf);

const project = new Project();
const manifest = JSON.parse(readFileSync(join(project.installed, 'package.json'), 'utf8')) as Manifest;
/** The names that programs import: 'nokv' and its subpaths. */
const entries = Object.entries(manifest.exports)
  .filter(([name, target]) => typeof target === 'object' && !name.endsWith('*'))
  .map(([name]) => `nokv${name.slice(1)}`);

describe('package.json', () => {
  it('has no dependency except an optional one', () => {
    expect(manifest.dependencies ?? {}).toEqual({});
    expect(Object.keys(manifest.optionalDependencies)).toEqual(['fs-native-extensions']);
  });

  it('brings no rocksdb into an install from Git, which installs the devDependencies', () => {
    expect(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')).not.toContain('rocksdb');
  });

  it('exports only files that exist', () => {
    const paths = pathsOf(manifest.exports).map((path) => path.replace('*', 'index'));
    expect(paths.length).toBeGreaterThan(2);
    expect(paths.filter((path) => !existsSync(join(project.installed, path)))).toEqual([]);
  });
});

describe('the package', () => {
  it('has the same files in these tests as npm packs', async () => {
    const run = await runAsync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], {}, ROOT);
    const [packed] = Object.values(JSON.parse(outputOf(run)) as Record<string, Packed>);
    expect(packedFiles().sort()).toEqual(packed?.files.map(({ path }) => path).sort());
  });

  it('has exactly the source maps that its code names, and each contains its sources', () => {
    const files = readdirSync(project.installed, { recursive: true, encoding: 'utf8' });
    const textOf = (name: string): string => readFileSync(join(project.installed, name), 'utf8');
    const named = files
      .filter((name) => name.endsWith('.js'))
      .flatMap((name) => {
        const map = /^\/\/# sourceMappingURL=(.+)$/m.exec(textOf(name))?.[1];
        return map === undefined ? [] : [join(dirname(name), map)];
      });
    expect(named).toContain(join('dist/env/owner-entry.js.map'));
    expect(files.filter((name) => name.endsWith('.map')).sort()).toEqual(named.sort());
    for (const name of named) {
      const map = JSON.parse(textOf(name)) as { sources: string[]; sourcesContent: unknown[] };
      expect(
        map.sourcesContent.map((text) => typeof text),
        name,
      ).toEqual(map.sources.map(() => 'string'));
    }
  });

  it("has the users' pages, and no design page", () => {
    const pages = readdirSync(project.installed, { recursive: true, encoding: 'utf8' })
      .map((name) => name.replaceAll('\\', '/'))
      .filter((name) => /^(docs\/.*|[^/]*)\.md$/.test(name));
    expect(pages.sort()).toEqual([...USER_PAGES].sort());
  });

  it('has every page that a link leads to', () => {
    const files = readdirSync(project.installed, { recursive: true, encoding: 'utf8' });
    const broken = files
      .filter((name) => name.endsWith('.md'))
      .flatMap((page) => {
        const text = readFileSync(join(project.installed, page), 'utf8');
        const links = [...text.matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)].map(([, target = '']) => target);
        const isBroken = (target: string): boolean => !existsSync(join(project.installed, dirname(page), target));
        return links.filter(isBroken).map((target) => `${page} -> ${target}`);
      });
    expect(broken).toEqual([]);
  });

  it('includes the bill of materials', () => {
    expect(existsSync(join(project.installed, 'dist/nokv.cdx.json'))).toBe(true);
  });

  it('includes the licences of bundled third-party code', () => {
    const text = readFileSync(join(project.installed, 'dist/THIRD-PARTY-NOTICES.txt'), 'utf8');
    expect(text).toContain('Copyright 2015 The etcd Authors');
    for (const name of [
      '@aws-sdk/client-s3',
      '@oclif/core',
      'abstract-level',
      'cli-table3',
      'csv-parse',
      'jsonc-parser',
      'ora',
      'smol-toml',
      'valibot',
    ]) {
      expect(text).toMatch(new RegExp(`^${name} \\d.*\\nLicence: \\S+`, 'm'));
    }
    expect(text).toContain('Permission is hereby granted, free of charge');
  });
});

describe.each(entries)("'%s'", (name) => {
  it('is the same for import and require: one copy, with all its names', () => {
    const script = `
      import { createRequire } from 'node:module';
      const required = createRequire(import.meta.url)('${name}');
      const imported = await import('${name}');
      const names = Object.keys(required);
      console.log(names.length > 0, names.filter((name) => imported[name] !== required[name]));
    `;
    const run = project.node('--input-type=module', '-e', script);
    expect(run).toEqual({ status: 0, stdout: 'true []\n', stderr: '' });
  });
});

describe('types', () => {
  const program = (load: string): string => `${load}
    const lines: (LogFields | undefined)[] = [];
    const log = { write: (level: LogLevel, event: string, fields?: LogFields) => void lines.push(fields) };
    export async function main(): Promise<void> {
      const db: Db = await openWithEnv(createNodeEnv({ log }), 'data', { cacheBytes: 1e6 });
      await db.put('key', new Uint8Array(3));
      const value: Uint8Array | undefined = db.get('key');
      for (const row of db.scan({ prefix: 'k' })) void [row.key, value];
      for await (const row of db.scan()) void row.value;
      await db.close().catch((error: unknown) => error instanceof NokvError && error.code);
    }
  `;
  const names = 'createNodeEnv, NokvError, openWithEnv';
  const types = 'import type { Db, LogFields, LogLevel } from "nokv";';
  project.write('module.mts', program(`import { ${names} } from 'nokv'; ${types}`));
  project.write('common.cts', program(`import { ${names} } from 'nokv'; ${types}`));
  project.write('required.cts', program(`import nokv = require('nokv'); const { ${names} } = nokv; ${types}`));

  const imports = entries.map((name, i) => `import type * as entry${i} from '${name}';`);
  const uses = entries.map((_name, i) => `export type Entry${i} = typeof entry${i};`);
  project.write('entries.mts', [...imports, ...uses].join('\n'));

  project.write('typed.mts', TYPED_PROGRAM);

  // Declare the globals that both @types/node and the DOM library have, because loading either takes seconds.
  project.write('globals.d.ts', 'interface AbortSignal {} interface URL {}');

  it.each([
    ['typescript54', 'node16', 'node16'],
    ['typescript54', 'esnext', 'bundler'],
    ['typescript7', 'node16', 'node16'],
    ['typescript7', 'nodenext', 'nodenext'],
    ['typescript7', 'esnext', 'bundler'],
  ])('compile with %s, %s and %s, checked in full', (compiler, module, moduleResolution) => {
    const compilerOptions = {
      ...{ module, moduleResolution, target: 'es2022', lib: ['es2022'], types: [] },
      ...{
        strict: true,
        exactOptionalPropertyTypes: module === 'nodenext',
        skipLibCheck: false,
        noEmit: true,
      },
    };
    // `import x = require()` is refused where the output is to be ES modules.
    const required = module === 'esnext' ? [] : ['required.cts'];
    const modules = ['module.mts', 'common.cts', 'entries.mts', 'typed.mts'];
    const files = ['globals.d.ts', ...modules, ...required];
    const config = project.write('tsconfig.json', JSON.stringify({ compilerOptions, files }));
    const run = runNode([...V8_FLAGS, join(ROOT, 'node_modules', compiler, 'bin/tsc'), '-p', config]);
    expect(run).toEqual({ status: 0, stdout: '', stderr: '' });
  });
});

describe('without the build', () => {
  const withoutBuild = (...args: readonly string[]): string => {
    const dist = join(project.installed, 'dist');
    renameSync(dist, `${dist}-away`);
    const { status, stderr } = project.node(...args);
    renameSync(`${dist}-away`, dist);
    expect(status).toBe(1);
    return stderr;
  };

  it.each([
    ['import', ['--input-type=module', '-e', "import { open } from 'nokv'; open('data')"]],
    ['require', ['-e', "require('nokv')"]],
    ['the command', ['node_modules/nokv/bin/run.js', 'stats']],
  ])('%s says what to do', (_name, args) => {
    expect(withoutBuild(...args)).toMatch(/Error: Cannot load nokv: .*--ignore-scripts=false/);
  });
});
