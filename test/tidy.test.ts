/**
 * Checks the sources as text, for problems that neither the compiler nor the linter finds. Every failure says where the
 * problem is and what to do instead.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import type TypeScript from 'typescript';
import { describe, expect, it } from 'vitest';

// An import would first scan the whole compiler for the names of its exports.
const ts = createRequire(import.meta.url)('typescript') as typeof TypeScript;

const ROOT = fileURLToPath(new URL('..', import.meta.url));

const LINE_LENGTH_MAX = 140;

/** The files that are in use although nothing in src imports them. */
const ROOTS = [
  /^src\/env\/workers\/worker-entry\.ts$/, // the build bundles the worker from it
  /^src\/library\/multi-process\/owner-entry\.ts$/, // and the owner's thread from this one
  /^src\/cli\/(run|help\/(command-not-found|help))\.ts$/, // entries of the bundle
  /^src\/commands\//,
  /^src\/tools\/sim\/env\//, // the simulated machine, which tests use too
  /^src\/(cluster\/pd\/ui\/main\.ts|cli\/data-browser\/page\/main\.tsx)$/, // run in a browser
];

interface Ban {
  readonly pattern: RegExp;
  readonly where: RegExp;
  readonly instead: string;
}

const EVERYWHERE = /^(src|test|scripts|bin|docs)\//;
const BANS: readonly Ban[] = [
  {
    pattern: new RegExp('\\b(TO' + 'DO|FIX' + 'ME|XX' + 'X)\\b'),
    where: EVERYWHERE,
    instead: 'do it now, or leave it out',
  },
  {
    pattern: /\b(describe|it|test)\.(skip|only|todo|fails)\b/,
    where: /^test\/(?!tidy)/,
    instead: 'a test runs, or is not there',
  },
  {
    pattern: /\.skipIf\(|\.runIf\((?!has|IS_FULL\))|\bskip\(/,
    where: /^test\/(?!tidy|support\/requires)/,
    instead:
      'runIf with a condition of test/support/requires.ts, which fails in CI, or with IS_FULL of test/support/depth.ts',
  },
  { pattern: /@ts-(ignore|nocheck)/, where: /^(src|test)\/(?!tidy)/, instead: 'fix the type' },
  { pattern: /\bas any\b|: any\b|<any>/, where: /^src\//, instead: 'name the type, or unknown' },
  {
    pattern: /\b(es|ox)lint-disable(?!-next-line)/,
    where: /^(src|test|scripts|bin)\/(?!tidy)/,
    instead: 'disable one rule on one line, and say why',
  },
  {
    pattern: /\b(read|write)U?Int(8|16|32)(LE|BE)?\(/,
    where: /^src\/(base|engine|raft|cluster\/raftstore)\//,
    instead: 'DataView (8 times faster), or base/bytes/codec.ts',
  },
  {
    pattern: /\bBuffer\.(compare|concat)\b|\.equals\(/,
    where: /^src\/engine\/[\w-]+\//,
    instead: 'compareBytes, equalBytes and copyBytes of base/bytes/bytes.ts',
  },
  {
    // xxh64: the numbers of a WebAssembly module, and the slow way without it.
    pattern: /\bBigInt\b|\bgetBigU?[iI]nt64\b|\b\d+n\b/,
    where: /^src\/(base\/(?!bytes\/xxh64)|engine\/|raft\/|cluster\/raftstore\/)/,
    instead: 'numbers below 2^53 as two u32: base/bytes/codec.ts (BigInt costs 20 times as much)',
  },
  {
    // In src/library/encoding, most such errors only become the cause of one that names the key.
    pattern: /\bnew (Type|Range)Error\(/,
    where: /^src\/(base(?!\/errors)|engine|env|library\/(client|embedded|keyv|level|locks|types))\//,
    instead: 'typeError() or rangeError() of base/errors.ts, which add a code',
  },
  {
    pattern: /\bAtomics\.waitAsync\b/,
    where: /^src\//,
    instead: 'postMessage: waitAsync does not keep the event loop alive',
  },
  {
    pattern: /\bgetReport\b|\blookupService\b/,
    where: /^src\//,
    instead: 'nothing that does reverse DNS; env/platform/descriptor-limit.ts has that limit',
  },
  {
    pattern: /localeCompare|\.sort\(\)/,
    where: /^src\/(base|engine|raft|cluster\/raftstore)\//,
    instead: 'compareArrays or a comparison of numbers: order must not depend on the locale',
  },
];

/** Returns a function that computes its result only once for each path. */
function memoized<T>(compute: (path: string) => T): (path: string) => T {
  const results = new Map<string, T>();
  return (path) => {
    if (!results.has(path)) results.set(path, compute(path));
    return results.get(path)!;
  };
}

const allFilesBelow = memoized((directory): string[] =>
  readdirSync(join(ROOT, directory), { withFileTypes: true }).flatMap((entry) => {
    const path = `${directory}/${entry.name}`;
    if (entry.isDirectory()) return allFilesBelow(path);
    return entry.isFile() ? [path] : [];
  }),
);

function filesBelow(directory: string, endings: RegExp): string[] {
  return allFilesBelow(directory)
    .filter((file) => endings.test(file))
    .sort();
}

const read = memoized((file) => readFileSync(join(ROOT, file), 'utf8'));
const SOURCES = filesBelow('src', /\.tsx?$/);
const TEXTS = new Map(SOURCES.map((file) => [file, read(file)]));

/** What package.json exports: the built module, and the file that Node loads. */
interface PackageEntry {
  readonly module: string;
  readonly default: string;
}
const { imports } = JSON.parse(read('package.json')) as {
  imports: Record<string, PackageEntry>;
};
const PACKAGE_ENTRIES = Object.values(imports);

function sourceOf(entry: PackageEntry): string {
  return SOURCES.find(
    (file) => file.replace(/^src\/(library\/|cluster\/)?/, './dist/') === entry.module.replace(/js$/, 'ts'),
  )!;
}

/** Blanks the comments and the contents of strings, and keeps the line numbers. */
function codeOf(text: string): string {
  const scanner = ts.createSourceFile('x.ts', text, ts.ScriptTarget.Latest, true);
  const blanked = text.split('');
  const blank = (start: number, end: number): void => {
    for (let i = start; i < end; i++) if (blanked[i] !== '\n') blanked[i] = ' ';
  };
  const visit = (node: TypeScript.Node): void => {
    if (ts.isStringLiteral(node) || ts.isNoSubstitutionTemplateLiteral(node)) {
      blank(node.getStart() + 1, node.end - 1);
    }
    for (const comment of ts.getLeadingCommentRanges(text, node.pos) ?? []) {
      blank(comment.pos, comment.end);
    }
    for (const comment of ts.getTrailingCommentRanges(text, node.end) ?? []) {
      blank(comment.pos, comment.end);
    }
    ts.forEachChild(node, visit);
  };
  visit(scanner);
  return blanked.join('');
}

/** Matches a relative import or re-export as oxfmt formats it. Parsing all sources would take several seconds. */
const RELATIVE_IMPORT = /(?:^(?:import|export|\}) (?:.*\bfrom )?|\bimport\(\s*)'(\.[^']*)'/gm;

/** Relative imports of a file, as paths from the root; type imports too. */
const importsOf = memoized((file) =>
  Array.from((TEXTS.get(file) ?? '').matchAll(RELATIVE_IMPORT), ([, name = '']) => {
    const path = posix.join(dirname(file), name).replace(/\.js$/, '.ts');
    return TEXTS.has(`${path}x`) ? `${path}x` : path;
  }),
);

describe('every source file', () => {
  it('begins with a comment that says what it is', () => {
    const bare = SOURCES.filter((file) => !/^\/\*\*\n? \*? ?\S/.test(TEXTS.get(file) ?? ''));
    // The class of a command says it in its summary.
    expect(bare.filter((file) => !file.startsWith('src/commands/'))).toEqual([]);
  });

  it(`has lines of at most ${LINE_LENGTH_MAX} characters`, () => {
    const tooLong: string[] = [];
    for (const [file, text] of TEXTS) {
      const lines = text.split('\n');
      lines.forEach((line, i) => {
        if (line.length > LINE_LENGTH_MAX) tooLong.push(`${file}:${i + 1}: ${line.length} wide`);
      });
    }
    expect(tooLong).toEqual([]);
  });

  it('is reachable from the library, a command, the worker or the bundle', () => {
    const alive = new Set<string>();
    const roots = SOURCES.filter((file) => ROOTS.some((root) => root.test(file)));
    const pending = [...roots, ...PACKAGE_ENTRIES.map(sourceOf)];
    for (let file = pending.pop(); file !== undefined; file = pending.pop()) {
      if (alive.has(file)) continue;
      alive.add(file);
      pending.push(...importsOf(file));
    }
    expect(SOURCES.filter((file) => !alive.has(file))).toEqual([]);
  });
});

describe('the folders of test', () => {
  it('mirror those of src, or the testing page explains them', () => {
    const foldersOf = (parent: string) =>
      readdirSync(join(ROOT, parent), { withFileTypes: true })
        .filter((entry) => entry.isDirectory())
        .map((entry) => entry.name);
    const section = /^## Where a test lives$([^]*?)^## /m.exec(read('docs/internals/testing.md'))![1]!;
    const unexplained = (parent: string, other: string) =>
      foldersOf(parent).filter(
        (name) => !foldersOf(other).includes(name) && !section.includes(`\`${parent}/${name}\``),
      );
    for (const below of ['', '/cluster', '/library', '/tools']) {
      const [test, src] = [`test${below}`, `src${below}`];
      expect([unexplained(test, src), unexplained(src, test)]).toEqual([[], []]);
    }
  });
});

describe('banned names', () => {
  const files = [
    ...SOURCES,
    ...filesBelow('test', /\.ts$/),
    ...filesBelow('scripts', /\.m?js$/),
    ...filesBelow('bin', /\.js$/),
    ...filesBelow('docs', /\.md$/),
  ];

  it.each(BANS.map((ban) => [ban.pattern.source, ban] as const))('%s', (_name, ban) => {
    const found: string[] = [];
    for (const file of files) {
      if (!ban.where.test(file) || !ban.pattern.test(read(file))) continue;
      // Most bans ignore comments, except those on promises of later work and on tool directives.
      const isProse = ban.where === EVERYWHERE || /ts-|lint-/.test(ban.pattern.source);
      const text = isProse || !file.endsWith('.ts') ? read(file) : codeOf(read(file));
      text.split('\n').forEach((line, i) => {
        if (ban.pattern.test(line)) found.push(`${file}:${i + 1}: ${line.trim()}`);
      });
    }
    expect(found, `instead: ${ban.instead}`).toEqual([]);
  });
});

describe('docs', () => {
  it('errors.md has a heading for every error code, and no other', () => {
    const codes = (file: string): Set<string> => new Set(Array.from(codeLiterals(read(file)), ([code]) => code));
    const known = new Set([...codes('src/base/errors.ts'), ...codes('src/cli/command/failure.ts')]);
    const headings = [...read('docs/reference/errors.md').matchAll(/^## (NOKV_[A-Z_]+)$/gm)];
    expect(headings.map((match) => match[1]).sort()).toEqual([...known].sort());
  });

  it('every page that a comment or a page names exists', () => {
    const missing: string[] = [];
    const pages = ['README.md', ...filesBelow('docs', /\.md$/)].map((page) => [page, read(page)] as const);
    for (const [file, text] of [...TEXTS, ...pages]) {
      for (const [page] of text.matchAll(/\bdocs\/[\w/-]+\.md\b/g)) {
        if (!existsSync(join(ROOT, page))) missing.push(`${file} names ${page}`);
      }
    }
    expect(missing).toEqual([]);
  });

  it('every source file that a comment or a page names exists', () => {
    const pages = ['CONTRIBUTING.md', ...filesBelow('docs/internals', /\.md$/)];
    const files = ['src', 'test', 'scripts'].flatMap((folder) => filesBelow(folder, /\.ts$/));
    // A name may leave out the first folders of its path.
    const known = new Set(files.flatMap((file) => file.split('/').map((_, i, parts) => parts.slice(i).join('/'))));
    const missing: string[] = [];
    for (const [file, text] of [...TEXTS, ...pages.map((page) => [page, read(page)] as const)]) {
      for (const [name] of text.matchAll(/(?<![\w/.*-])\w[\w/-]*\.ts\b/g)) {
        if (!known.has(name)) missing.push(`${file} names ${name}`);
      }
    }
    expect(missing).toEqual([]);
  });

  it('every link between pages leads somewhere', () => {
    const broken: string[] = [];
    const rootPages = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md'];
    for (const page of [...rootPages, ...filesBelow('docs', /\.md$/)]) {
      for (const match of read(page).matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)) {
        const target = match[1] ?? '';
        if (!existsSync(join(ROOT, dirname(page), target))) broken.push(`${page} -> ${target}`);
      }
    }
    expect(broken).toEqual([]);
  });
});

function codeLiterals(text: string): Iterable<readonly [string]> {
  return Array.from(text.matchAll(/'(NOKV_[A-Z_]+)'/g), (match) => [match[1] ?? ''] as const);
}

describe('package.json', () => {
  it.each(PACKAGE_ENTRIES)('exports by $default what the source exports', (entry) => {
    const listed = /module\.exports = \{([^}]*)\}/.exec(read(entry.default))?.[1] ?? '';
    const names = listed.split(',').map((name) => name.trim());
    expect(names.filter(Boolean), 'instead: list every value there').toEqual(valuesOf(sourceOf(entry)));
  });
});

/** Names of the values, not the types, that a module exports. */
function valuesOf(file: string): string[] {
  const names: string[] = [];
  for (const statement of ts.createSourceFile(file, read(file), ts.ScriptTarget.Latest).statements) {
    if (ts.isExportDeclaration(statement) && !statement.isTypeOnly) {
      if (statement.exportClause === undefined) {
        const { text } = statement.moduleSpecifier as TypeScript.StringLiteral;
        names.push(...valuesOf(posix.join(posix.dirname(file), text.replace(/\.js$/, '.ts'))));
      }
      if (statement.exportClause === undefined || !ts.isNamedExports(statement.exportClause)) continue;
      const values = statement.exportClause.elements.filter((element) => !element.isTypeOnly);
      names.push(...values.map((element) => element.name.text));
    }
    const isExported =
      ts.canHaveModifiers(statement) &&
      ts.getModifiers(statement)?.some((word) => word.kind === ts.SyntaxKind.ExportKeyword);
    if (!isExported) continue;
    if (ts.isVariableStatement(statement)) {
      const { declarations } = statement.declarationList;
      names.push(...declarations.map((one) => (one.name as TypeScript.Identifier).text));
    }
    const isNamed = ts.isFunctionDeclaration(statement) || ts.isClassDeclaration(statement);
    if (isNamed && statement.name !== undefined) names.push(statement.name.text);
  }
  // A function with several signatures is declared several times.
  return [...new Set(names)].sort();
}

describe('limits.ts', () => {
  it('documents what every limit applies to', () => {
    const lines = read('src/base/limits.ts').split('\n');
    const bare = lines.filter((line, i) => {
      const isBound = /^export const [A-Z_]+_(MAX|MIN|LIMIT|COUNT)\b/.test(line);
      const above = lines[i - 1] ?? '';
      return isBound && !above.endsWith('*/') && !above.startsWith('export const');
    });
    expect(bare).toEqual([]);
  });
});
