/**
 * A project outside the checkout that has nokv installed: the files that npm would pack, and no other package. Node's
 * NODE_PATH and the folders above lead to none, either.
 */

import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT, type Run, runNode } from '../commands/support/spawn.js';
import { suiteDirectory } from '../env/temp-directory.js';

export class Project {
  readonly path: string;
  /** Where nokv is installed. */
  readonly installed: string;

  constructor() {
    this.path = suiteDirectory();
    this.installed = join(this.path, 'node_modules', 'nokv');
    for (const file of packedFiles()) {
      cpSync(join(ROOT, file), join(this.installed, file), { recursive: true });
    }
  }

  /** Writes a file of the project and returns its path. */
  write(name: string, text: string): string {
    const path = join(this.path, name);
    writeFileSync(path, text);
    return path;
  }

  /** Runs Node in the project. */
  node(...args: readonly string[]): Run {
    return runNode(args, {}, { cwd: this.path, timeout: 60_000 });
  }
}

/** npm packs these files although `files` of package.json does not list them. */
const ALWAYS_PACKED = ['LICENSE', 'README.md', 'package.json'];

/**
 * Returns the files that `npm pack` would include. The build must already exist. Even a dry run of npm compresses the
 * package, which takes seconds, so only installed.long.built.test.ts runs npm, and compares the two lists.
 */
export function packedFiles(): string[] {
  const { files } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    files: string[];
  };
  return [...new Set([...ALWAYS_PACKED, ...files.flatMap(filesMatching)])];
}

/** Expands the path of a file or a directory, or a pattern that selects the files of a directory by their ending. */
function filesMatching(pattern: string): string[] {
  const [path = '', ending = ''] = pattern.slice(1).split(/(?:\/\*+)+/);
  if (statSync(join(ROOT, path)).isFile()) return [path];
  const recursive = ending === '' || pattern.includes('**');
  return readdirSync(join(ROOT, path), { recursive, encoding: 'utf8' })
    .map((name) => join(path, name))
    .filter((file) => file.endsWith(ending) && statSync(join(ROOT, file)).isFile());
}
