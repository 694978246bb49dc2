/**
 * The commands that lead from the present state of a workdir to a replicated cluster. The operator fills in the words
 * in capitals.
 */

import { shellWord } from '../../base/text/shell-word.js';
import { REPLICAS } from '../../cluster/config/topology-file.js';
import { hasKeyFile } from '../../engine/files/key-file-names.js';
import { CLUSTER, type Mode, PREPARING, SEEDED, STANDALONE } from '../../engine/files/mode-file.js';
import { hasAccessVariable } from '../../env/access-variables.js';
import { createNodeEnv } from '../../env/node-env.js';

/** What is known about the store of a workdir. */
export interface StoreState {
  /** True if a node has the workdir open. */
  readonly isServed: boolean;
  /** The address of that node, if the operator gave it. */
  readonly address: string | undefined;
  readonly regions: number;
  /** The number of replicas of the first region. */
  readonly replicas: number;
}

const UNSERVED: StoreState = { isServed: false, address: undefined, regions: 1, replicas: 1 };

/** This command runs on another machine, so nothing in the workdir shows whether it has been run. */
const JOIN = 'nokv serve --workdir NEW_DIR --store STORE --addr STORE_HOST:PORT --join';

/** Returns all remaining `steps` in order, and the `next` one for this workdir. Both are empty for an unknown mode. */
export function nextSteps(
  workdir: string,
  { mode, storeId = 1 }: Pick<Mode, 'mode' | 'storeId'>,
  { isServed, address = 'HOST:PORT', regions, replicas }: StoreState = UNSERVED,
): { steps: readonly string[]; next: string } {
  const key = hasKeyFile(createNodeEnv().fs, workdir) ? ' --encryption-key-file KEY_FILE' : '';
  const place = `--workdir ${shellWord(workdir)}${key}`;
  // A node with a secret or TLS may have peers on other machines, which --own-user-only would refuse.
  const access = hasAccessVariable() ? '' : ' --own-user-only';
  const join = JOIN + key + access;
  // A store with several regions cannot work without PD, which also adds the missing replicas.
  const hasPd = regions > 1;
  const serve = `nokv serve ${place} --store ${storeId} --addr HOST:PORT${hasPd ? ' --pd PD_HOST:PORT' : ''}${access}`;
  const expand = `nokv migrate expand --cluster ${address} --store STORE@HOST:PORT --workdir ${shellWord(workdir)}`;
  const replicate = hasPd || replicas >= REPLICAS ? [`nokv regions --cluster ${address}`] : [join, expand];
  const fromSeed = isServed ? replicate : [serve, ...replicate];
  const fromInit = [`nokv migrate init ${place}`, serve, join, expand];
  const byMode = new Map([
    [STANDALONE, [`nokv migrate plan ${place}`, ...fromInit]],
    [PREPARING, fromInit],
    [SEEDED, [serve, join, expand]],
    [CLUSTER, fromSeed],
  ]);
  const steps = byMode.get(mode) ?? [];
  return { steps, next: steps.find((step) => step !== join) ?? '' };
}
