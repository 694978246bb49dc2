/** Flags that the commands of a migration share. */
import { integer, string } from '@oclif/core/flags';
import { clusterFlags, durationFlag } from './common-flags.js';

const {
  secret,
  'secret-file': secretFile,
  'tls-ca': ca,
  'tls-cert': cert,
  'tls-key': key,
} = clusterFlags;

/** What a node may ask for. */
export const credentialFlags = {
  secret,
  'secret-file': secretFile,
  'tls-ca': ca,
  'tls-cert': cert,
  'tls-key': key,
};

/** Of the commands that look at a workdir and at a node of it. */
export const statusFlags = {
  cluster: string({
    aliases: ['addr'],
    description: 'also ask the node at this address (default none)',
    env: 'NOKV_NODE_ADDR',
    helpValue: 'HOST:PORT',
  }),
  region: integer({
    description: 'which region to ask for; 0: the one of the workdir',
    env: 'NOKV_REGION',
    default: 0,
    min: 0,
  }),
  wait: durationFlag({
    aliases: ['timeout'],
    description: 'how long to wait for the node',
    env: 'NOKV_TIMEOUT',
    default: 3000,
  }),
  ...credentialFlags,
};

/** Of the commands that change who has a replica. */
export const membersFlags = {
  cluster: string({
    aliases: ['addr'],
    description: 'address of a node of the cluster',
    env: 'NOKV_NODE_ADDR',
    helpValue: 'HOST:PORT',
    required: true,
  }),
  region: integer({ description: 'which region', env: 'NOKV_REGION', default: 1, min: 1 }),
  workdir: string({
    char: 'w',
    description: 'the migrated directory, to note there how far it came (default none)',
    env: 'NOKV_WORKDIR',
    helpValue: 'DIR',
  }),
  wait: durationFlag({
    description: 'how long to wait until it is so; 0: not at all',
    env: 'NOKV_WAIT',
    default: 30_000,
  }),
  'poll-interval': durationFlag({
    description: 'accepted for scripts; it is looked at every half second',
    env: 'NOKV_POLL_INTERVAL',
    default: 200,
  }),
  ...credentialFlags,
};

/** Which replica: by store, or by its own id. */
export const memberFlags = {
  store: integer({
    description: 'store of the replica',
    env: 'NOKV_STORE',
    min: 1,
    exactlyOne: ['store', 'peer'],
  }),
  peer: integer({ description: 'id of the replica', env: 'NOKV_PEER_ID', min: 1 }),
  'target-addr': string({
    description: 'accepted for scripts; nodes know where the others are',
    env: 'NOKV_TARGET_ADDR',
    helpValue: 'HOST:PORT',
  }),
};
