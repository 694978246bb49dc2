/**
 * A project outside the checkout that has nokv installed: the files that npm would pack, and no other package. Node's
 * NODE_PATH and the folders above lead to none, either.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { cleanEnv, ROOT, type Run } from '../cli/spawn.js';

interface Packed {
  readonly files: readonly { readonly path: string }[];
}

export class Project {
  readonly path: string;
  /** Where nokv is installed. */
  readonly installed: string;

  constructor() {
    this.path = mkdtempSync(join(tmpdir(), 'nokv-project-'));
    afterAll(() => rmSync(this.path, { recursive: true, force: true }));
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
    const { status, stdout, stderr } = spawnSync(process.execPath, args, {
      cwd: this.path,
      encoding: 'utf8',
      env: cleanEnv(),
      timeout: 60_000,
    });
    return { status, stdout, stderr };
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
