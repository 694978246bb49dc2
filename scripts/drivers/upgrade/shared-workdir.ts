/** A workdir that members of this build share, as an earlier release meets it. */

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import type { Release } from '../../lib/releases.mjs';
import { checkEqual } from '../chaos/run.js';
import { DefinedWriter } from './defined-writer.js';
import { IndexedRows } from './indexed-rows.js';
import { embeddedOf, TEXT } from './old-backups.js';

const EXIT_LOCKED = 5;

/**
 * Each release in turn owns the workdir while members of both write. The member of the other release then takes over in
 * the middle of its writes to a defined collection, and its watch continues.
 */
export async function checkMixedMembers(parent: string, oldBuild: string, release: Release): Promise<void> {
  const workdir = mkdtempSync(join(parent, 'mixed-'));
  const options = { ...TEXT, multiProcess: true };
  const indexed = IndexedRows.of(release, 'shared')!;
  let owner = await embeddedOf(oldBuild).open(workdir, options);
  const writers = [await DefinedWriter.of(owner, 0)];
  for (const [stage, build] of [THIS_BUILD, oldBuild].entries()) {
    const member = await embeddedOf(build).open(workdir, options);
    const watch = member.watch({ prefix: 'watched/' });
    await indexed.write(member, stage);
    await indexed.verify(owner);
    await owner.put('watched/before', '');
    const [leaving, staying] = [writers[stage]!, await DefinedWriter.of(member, stage + 1)];
    writers.push(staying);
    await staying.writeDuring(leaving.writeAndClose());
    await staying.verify(writers);
    await member.put('watched/after', '');
    for (const key of ['watched/before', 'watched/after']) {
      const { value: change } = await watch.next();
      checkEqual(change?.type === 'put' && change.key, key, 'a change around a takeover');
    }
    await watch.return();
    await indexed.verify(member);
    owner = member;
  }
  await owner.close();
  rmSync(workdir, { recursive: true });
}

/**
 * A release without the option `multiProcess` cannot write beside a member. Afterwards it can check the workdir and
 * write to it, and members see that write.
 */
export async function checkSharedWorkdir(parent: string, oldBuild: string): Promise<void> {
  const workdir = mkdtempSync(join(parent, 'shared-'));
  const statusOf = (...args: string[]): Promise<unknown> =>
    promisify(execFile)(process.execPath, [join(oldBuild, 'bin/run.js'), ...args, '--workdir', workdir]).then(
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
