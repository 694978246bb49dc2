/**
 * Runs NoKV with the Windows build of Node under Wine, and in an imitation of macOS. docs/reference/platforms.md says
 * what that proves.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { outputOf, ROOT, runAsync } from '../commands/support/spawn.js';
import { IS_FULL } from '../support/depth.js';
import { freePorts } from '../support/ports.js';
import { has, hasLinux, hasProgram } from '../support/requires.js';
import { DRIVER_TIMEOUT, POSITIVE, reportOf, runDriver } from './run-driver.js';

const TOUR = 'scripts/drivers/tour.mjs';
const WINDOWS_NODE = process.env['WINDOWS_NODE'] ?? '';

const hasWine = (): boolean => hasProgram('wine') && has('node.exe in WINDOWS_NODE', existsSync(WINDOWS_NODE));

const wholeTourFlags = async (): Promise<string[]> => ['--ports', (await freePorts(7)).join()];

/** Returns the texts of the type declarations, and of the tracked files that a build writes. */
function generatedIn(root: string): Record<string, string> {
  const types = readdirSync(join(root, 'dist/types'), { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.d\.m?ts$/.test(name))
    .map((name) => `dist/types/${name}`);
  const files = [...types, 'oclif.manifest.json', 'docs/reference/commands.md'];
  return Object.fromEntries(files.map((file) => [file, readFileSync(join(root, file), 'utf8')]));
}

describe.runIf(hasLinux('Wine') && hasWine())('under Wine', DRIVER_TIMEOUT, () => {
  it('the tour passes', async () => {
    const flags = IS_FULL ? await wholeTourFlags() : ['--short'];
    expect(await runDriver('wine', TOUR, ...flags)).toMatch(/on win32\n.* passed, 0 failed/s);
  });

  // These tests install packages from the npm registry. The later ones use the build of the first.
  describe.runIf(IS_FULL)('in a checkout with the packages of Windows', () => {
    it('npm run build writes the same types and tracked files as on Linux', async () => {
      const npm = join(dirname(WINDOWS_NODE), 'node_modules/npm/bin/npm-cli.js');
      await runDriver('wine --copy', npm, '--no-update-notifier', 'run', 'build');
      expect(generatedIn(join(ROOT, '.cache/windows checkout'))).toEqual(generatedIn(ROOT));
    });

    it('50 kills of a writer lose no acknowledged write', async () => {
      const report = await reportOf('wine --copy scripts/drivers/crash.mjs --cycles 55');
      expect(report).toMatchObject({ ok: true, acknowledged: POSITIVE });
      // In a few cycles, the writer may close before its kill.
      expect(report['kills']).toBeGreaterThanOrEqual(50);
    });

    it('four members keep exact totals through 20 takeovers', async () => {
      const report = await reportOf('wine --copy scripts/drivers/members.mjs --kills 20 --every 1 --rate 20');
      expect(report).toMatchObject({ problem: '', pauses: { 'kill owner': { count: 20 } } });
    });

    it('the tests of the guarantees pass', async () => {
      // The full depth only adds simulated cases, which are the same on every platform.
      vi.stubEnv('TEST_DEPTH', 'short');
      const vitest = 'node_modules/vitest/vitest.mjs run --maxWorkers=1';
      const output = await runDriver(`wine --copy ${vitest} test/conformance/guarantees`);
      expect(output).toMatch(/Tests +\d+ passed/);
    });
  });
});

describe.runIf(hasLinux('the imitation'))('in an imitation of macOS', DRIVER_TIMEOUT, () => {
  it.runIf(IS_FULL)('the tour passes', async () => {
    const preload = JSON.stringify(join(ROOT, 'scripts/drivers/platforms/as-macos.cjs'));
    const args = [TOUR, ...(await wholeTourFlags())];
    const run = await runAsync(process.execPath, args, { NODE_OPTIONS: `--require ${preload}` }, ROOT);
    expect(outputOf(run)).toMatch(/on darwin\n.* passed, 0 failed/s);
  });
});
