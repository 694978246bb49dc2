/**
 * A project outside the checkout that has nokv installed: the files that npm would pack, and no other package. Node's
 * NODE_PATH and the folders above lead to none, either.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cleanEnv, ROOT, type Run, runNode } from '../cli/spawn.js';
import { suiteDirectory } from '../env/temp-directory.js';

interface Packed {
  readonly files: readonly { readonly path: string }[];
}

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

/** Returns the files that `npm pack` would include. The build must already exist. */
function packedFiles(): string[] {
  const args = ['pack', '--dry-run', '--json', '--ignore-scripts'];
  const { stdout } = spawnSync('npm', args, { cwd: ROOT, encoding: 'utf8', env: cleanEnv() });
  const [packed] = Object.values(JSON.parse(stdout) as Record<string, Packed>);
  if (packed === undefined) throw new Error('npm pack lists no package');
  return packed.files.map((file) => file.path);
}
