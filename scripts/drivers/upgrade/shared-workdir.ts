/** A workdir that members of this build share, as a release without the option `multiProcess` meets it. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { checkEqual } from '../chaos/run.js';
import { embeddedOf, TEXT } from './old-backups.js';

const EXIT_LOCKED = 5;

/** The release cannot write beside a member. Afterwards it can check the workdir and write to it, and members see that write. */
export async function checkSharedWorkdir(parent: string, oldBuild: string): Promise<void> {
  const workdir = mkdtempSync(join(parent, 'shared-'));
  const statusOf = (...args: string[]): Promise<unknown> =>
    promisify(execFile)(process.execPath, [
      join(oldBuild, 'bin/run.js'),
      ...args,
      '--workdir',
      workdir,
    ]).then(
      () => 0,
      (error: unknown) => (error as { code: unknown }).code,
    );
  const options = { ...TEXT, multiProcess: true };
  const first = await embeddedOf(THIS_BUILD).open(workdir, options);
  await first.put('new', '1');
  const beside = await statusOf('put', 'refused', '2');
  await first.close();
  checkEqual(beside, EXIT_LOCKED, 'the status of an old put beside a member');
  checkEqual(await statusOf('check'), 0, 'the status of an old check');
  checkEqual(await statusOf('put', 'old', '3'), 0, 'the status of an old put');
  const second = await embeddedOf(THIS_BUILD).open(workdir, options);
  const keys = Array.from(second.scan(), ({ key }) => key);
  await second.close();
  checkEqual(keys, ['new', 'old'], 'the keys of the shared workdir');
  rmSync(workdir, { recursive: true });
}
