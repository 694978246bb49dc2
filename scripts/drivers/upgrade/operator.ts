/** The commands with which an operator completes an upgrade, run through the command line of this build. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { check, checkEqual } from '../chaos/run.js';
import type { Testbed } from '../chaos/testbed.js';
import { type Node, THIS_BUILD } from '../../lib/cluster-plan.js';

interface Output {
  readonly data?: {
    readonly version?: number;
    readonly identity?: string | null;
    readonly isolation?: string;
  };
  readonly error?: { readonly code: string; readonly message: string };
}

function clusterCommand({ cluster }: Testbed, ...words: string[]): Promise<Output> {
  const args = [
    join(THIS_BUILD, 'bin/run.js'),
    'cluster',
    ...words,
    '--cluster',
    cluster.addresses.join(','),
    '--json',
  ];
  return new Promise<string>((resolve) => {
    execFile(process.execPath, args, (_error, stdout) => resolve(stdout));
  }).then((stdout) => JSON.parse(stdout) as Output);
}

/** Repeats a command until it succeeds. On a busy machine a node may answer too late, and the command then refuses to continue. */
export async function operate(
  bed: Testbed,
  ...words: string[]
): Promise<NonNullable<Output['data']>> {
  let output: Output = {};
  await bed.run.until(
    () => `"nokv cluster ${words.join(' ')}" succeeds: ${output.error?.message}`,
    async () => (output = await clusterCommand(bed, ...words)).error === undefined,
  );
  return output.data!;
}

/** `nokv cluster upgrade` must name the old node and leave the cluster version alone. */
export async function checkRaisingIsRefused(bed: Testbed, old: Node): Promise<void> {
  const name = old.name.replace('node-', 'store ').replace('pd-', 'pd ');
  const { version } = await operate(bed, 'info');
  let output: Output = {};
  await bed.run.until(
    () => `"nokv cluster upgrade" names ${name}: ${JSON.stringify(output)}`,
    async () => {
      output = await clusterCommand(bed, 'upgrade');
      check(
        output.error !== undefined,
        () => `the cluster version was raised while ${name} ran the old release`,
      );
      return output.error.code === 'NOKV_REFUSED' && output.error.message.includes(name);
    },
  );
  checkEqual(
    (await operate(bed, 'info')).version,
    version,
    'the cluster version after a refused upgrade',
  );
}
