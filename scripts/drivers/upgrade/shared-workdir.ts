/** A workdir that members of the previous release and of this build share. */

import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { checkEqual } from '../chaos/run.js';
import { DefinedWriter } from './defined-writer.js';
import { IndexedRows } from './indexed-rows.js';
import { embeddedOf, TEXT } from './old-backups.js';

/**
 * Each release in turn owns the workdir while members of both write. The member of the other release then takes over in
 * the middle of its writes to a defined collection, and its watch continues.
 */
export async function checkMixedMembers(parent: string, oldBuild: string): Promise<void> {
  const workdir = mkdtempSync(join(parent, 'mixed-'));
  const options = { ...TEXT, multiProcess: true };
  const indexed = new IndexedRows('shared');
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
