/** Follows examples/tracker/README.md. The package driver runs the same script with a tarball, at full depth only. */

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { Project } from '../package/project.js';
import { reserveClusterPorts } from '../support/ports.js';

const project = new Project();
reserveClusterPorts();

it('compiles, and prints what its page says before and after a migration', () => {
  const script = join(ROOT, 'scripts/drivers/package/tracker.mjs');
  const { status, stderr } = runNode([script, ROOT], {}, { cwd: project.path, timeout: 180_000 });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
});
