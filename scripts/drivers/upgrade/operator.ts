/** The commands with which an operator completes an upgrade, run through the command line of this build. */

import type { Node } from '../../lib/cluster.js';
import { nokv, type Output } from '../chaos/commands.js';
import { check, checkEqual } from '../chaos/run.js';
import type { Testbed } from '../chaos/testbed.js';

interface Info {
  readonly version?: number;
  readonly rule?: string;
}

const clusterCommand = ({ cluster }: Testbed, ...words: string[]): Promise<Output<Info>> =>
  nokv('cluster', ...words, '--cluster', cluster.addresses.join(','));

/**
 * Repeats a command until it succeeds. On a busy machine a node may answer too late, and the command then refuses to
 * continue.
 */
export function operate(bed: Testbed, ...words: string[]): Promise<Info> {
  let output: Output<Info> | undefined;
  return bed.run.until(
    () => `this succeeds: ${output?.transcript}`,
    async () => {
      output = await clusterCommand(bed, ...words);
      return output.error === undefined && output.data;
    },
  );
}

/** `nokv cluster upgrade` must name the old node and leave the cluster version alone. */
export async function checkRaisingIsRefused(bed: Testbed, old: Node): Promise<void> {
  const name = old.name.replace('node-', 'store ').replace('pd-', 'pd ');
  const { version } = await operate(bed, 'info');
  let output: Output<Info> | undefined;
  await bed.run.until(
    () => `"nokv cluster upgrade" names ${name}: ${output?.transcript}`,
    async () => {
      output = await clusterCommand(bed, 'upgrade');
      check(output.error !== undefined, () => `the cluster version was raised while ${name} ran the old release`);
      return output.error.code === 'NOKV_REFUSED' && output.error.message.includes(name);
    },
  );
  checkEqual((await operate(bed, 'info')).version, version, 'the cluster version after a refused upgrade');
}
