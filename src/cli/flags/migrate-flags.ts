/**
 * Flags shared by the `migrate` commands. Their `--cluster` goes together with `--workdir`, and has its own variable,
 * so that an exported NOKV_CLUSTER does not change what they do. The aliases and the ignored flags are those of
 * the Go system's commands.
 */

import { integer, string } from '@oclif/core/flags';
import { clusterFlags, durationFlag } from './common-flags.js';
import { inGroup, toggle } from './flag-builders.js';

/** The credentials that a node may require. */
export const credentialFlags = inGroup('CREDENTIAL', {
  secret: clusterFlags.secret,
  'secret-file': clusterFlags['secret-file'],
  'tls-ca': clusterFlags['tls-ca'],
  'tls-cert': clusterFlags['tls-cert'],
  'tls-key': clusterFlags['tls-key'],
});

/** The flags of `migrate status` and `migrate report`. */
export const statusFlags = {
  cluster: string({
    aliases: ['addr'],
    description: 'also query the running node at this address (default none)',
    env: 'NOKV_NODE_ADDR',
    helpValue: 'HOST:PORT',
  }),
  region: integer({
    description: 'id of the region to query; 0 means the region of the workdir',
    env: 'NOKV_REGION',
    default: 0,
    min: 0,
  }),
  wait: durationFlag({
    aliases: ['timeout'],
    description: 'how long to wait for the node to answer',
    env: 'NOKV_TIMEOUT',
    default: 3000,
  }),
  ...credentialFlags,
};

/** The flags of the commands that add or remove a replica, or transfer leadership. */
export const replicaChangeFlags = {
  cluster: string({
    aliases: ['addr'],
    description: 'address of a node of the cluster',
    env: 'NOKV_NODE_ADDR',
    helpValue: 'HOST:PORT',
    required: true,
  }),
  region: integer({ description: 'id of the region', env: 'NOKV_REGION', default: 1, min: 1 }),
  workdir: string({
    char: 'w',
    description: 'migrated workdir in which to record the progress (default none)',
    env: 'NOKV_WORKDIR',
    helpValue: 'DIR',
  }),
  wait: durationFlag({
    description: 'how long to wait for the change to complete; 0 returns at once',
    env: 'NOKV_WAIT',
    default: 30_000,
  }),
  'poll-interval': durationFlag({
    description: 'ignored, and accepted for scripts of the Go system; the command polls every half second',
    env: 'NOKV_POLL_INTERVAL',
    default: 200,
  }),
  ...credentialFlags,
};

/** The flags that select a replica, either by store id or by peer id. */
export const replicaFlags = {
  store: integer({
    description: 'id of the store that holds the replica',
    env: 'NOKV_STORE',
    min: 1,
    exactlyOne: ['store', 'peer'],
  }),
  peer: integer({
    description: 'peer id of the replica, instead of --store',
    env: 'NOKV_PEER_ID',
    min: 1,
  }),
  'target-addr': string({
    description: "ignored, and accepted for scripts of the Go system; the nodes know each other's addresses",
    env: 'NOKV_TARGET_ADDR',
    helpValue: 'HOST:PORT',
  }),
};

/** `--recover` of the commands that begin a migration. */
export const recoverFlag = toggle({
  description: 'accept a log with a torn tail, as a crash leaves it, and truncate the tail as a normal open does',
  env: 'NOKV_RECOVER',
});
