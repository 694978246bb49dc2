import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '..', '..');
const scriptsIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder))
    .filter((name) => name.endsWith('.mjs'))
    .map((name) => `${folder}/${name}`);
const scripts = ['scripts', 'scripts/bench', 'scripts/drivers'].flatMap(scriptsIn);

function run(name: string, flag: string): ReturnType<typeof spawnSync> {
  return spawnSync(process.execPath, [name, flag], { cwd: ROOT, encoding: 'utf8' });
}

describe('scripts', () => {
  it.each(scripts)('%s --help says what it does, and does nothing', (name) => {
    const { status, stdout, stderr } = run(name, '--help');
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    expect(stdout).toMatch(/^[A-Z]/);
    expect(stdout).not.toMatch(/^ \*|\*\//m);
  });

  it.each(['crash.mjs', 'meta.mjs', 'raft-sim.mjs', 'redis-suite.mjs', 'soak.mjs'])(
    '%s refuses a flag that it does not know, without a trace',
    (name) => {
      const { status, stderr } = run(`scripts/drivers/${name}`, '--progams');
      expect(status).toBe(2);
      expect(stderr).toContain("Cannot run: Unknown option '--progams'");
      expect(stderr).toContain(`node scripts/drivers/${name} --help`);
      expect(stderr).not.toContain('    at ');
    },
  );
});
