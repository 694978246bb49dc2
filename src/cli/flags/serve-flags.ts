/** Flags shared by `serve` and `pd`: the topology file, access control, logging, the Raft tick, and the peers. */

import { integer, option, string } from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import { NokvError } from '../../base/errors.js';
import { LOG_LEVELS } from '../../base/text/log-line.js';
import { inGroup, toggle } from './flag-builders.js';
import { outputFileFlag } from './output-file-flag.js';

const LOGGING = 'LOGGING';
export const TOPOLOGY_FILE = 'TOPOLOGY FILE';

export const topologyFileFlag = string({
  description: 'topology file (default none)',
  env: 'NOKV_CONFIG',
  helpValue: 'FILE',
  helpGroup: TOPOLOGY_FILE,
});

export const accessFlags = inGroup('ACCESS CONTROL', {
  secret: string({
    description:
      'shared secret that clients and nodes must know (default none); other users can see arguments, so prefer --secret-file',
    env: 'NOKV_SECRET',
    helpValue: 'TEXT',
    noCacheDefault: true,
  }),
  'secret-file': string({
    description: 'file that holds the shared secret, instead of --secret; SIGHUP reloads it (default none)',
    env: 'NOKV_SECRET_FILE',
    helpValue: 'FILE',
  }),
  'audit-log': outputFileFlag({
    description: 'file for failed logins, denials and administrative actions (default: standard error)',
    env: 'NOKV_AUDIT_LOG',
  }),
  'tls-cert': string({
    description: 'TLS certificate of this node, PEM (default none)',
    env: 'NOKV_TLS_CERT',
    helpValue: 'FILE',
  }),
  'tls-key': string({
    description: 'private key of the certificate, PEM (default none)',
    env: 'NOKV_TLS_KEY',
    helpValue: 'FILE',
  }),
  'tls-ca': string({
    description: 'require clients and nodes to present a certificate signed by this CA, PEM (default none)',
    env: 'NOKV_TLS_CA',
    helpValue: 'FILE',
  }),
  'let-everybody-in': toggle({
    description:
      'listen on a non-loopback address without a secret or TLS; anyone who reaches the port can read and delete all data',
    env: 'NOKV_LET_EVERYBODY_IN',
  }),
  'own-user-only': toggle({
    description: 'on Linux, serve only the processes of this user and of root, as the nodes of `nokv cluster up` do',
    env: 'NOKV_OWN_USER_ONLY',
    exclusive: ['let-everybody-in'],
  }),
});

/** The flag has no default of its own, because a store and its Redis gateway have different ones. */
export const logLevelFlag = (usual: 'info' | 'warn') =>
  option({
    description: `lowest level of the log lines on standard error (default ${usual})`,
    env: 'NOKV_LOG_LEVEL',
    options: LOG_LEVELS,
    helpGroup: LOGGING,
  })();

export const logFlags = {
  'log-level': logLevelFlag('info'),
  'raft-debug-log': toggle({
    description: 'log every election, vote and log conflict of Raft, whatever --log-level is',
    env: 'NOKV_RAFT_DEBUG_LOG',
    helpGroup: LOGGING,
  }),
};

export const tickFlag = integer({
  description:
    'Raft tick in milliseconds, the same on all nodes; a leader sends heartbeats every 2 ticks, and elections start after 6 to ' +
    '12',
  env: 'NOKV_TICK_MS',
  default: 100,
  min: 5,
  max: 10_000,
});

type NodeFlags = InferredFlags<typeof accessFlags & typeof logFlags & { 'tick-ms': typeof tickFlag }>;

/** Returns the options that a store and a PD member take from these flags, except for the secret. */
export const nodeOptionsOf = (flags: Omit<NodeFlags, 'json'>) => ({
  certFile: flags['tls-cert'],
  keyFile: flags['tls-key'],
  caFile: flags['tls-ca'],
  secretFile: flags['secret-file'],
  auditFile: flags['audit-log'],
  allowEverybody: flags['let-everybody-in'],
  isOwnUserOnly: flags['own-user-only'],
  tickMs: flags['tick-ms'],
  logLevel: flags['log-level'],
  raftDebugLog: flags['raft-debug-log'],
});

/**
 * Returns the addresses by id: this node's first, then those of `--peer ID=HOST:PORT`. `noun` names the nodes in error
 * messages.
 * @throws NokvError NOKV_INVALID for a malformed peer, or a duplicate id or address
 */
export function withPeers(
  own: { readonly id: number; readonly address: string },
  peers: readonly string[] = [],
  noun: string,
): ReadonlyMap<number, string> {
  const all = [[own.id, own.address] as const, ...peers.map(peerOf)];
  const addresses = new Map(all);
  if (addresses.size < all.length) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: two ${noun} have the same id`);
  }
  if (new Set(addresses.values()).size < all.length) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: two ${noun} have the same address`);
  }
  return addresses;
}

function peerOf(text: string): readonly [id: number, address: string] {
  const match = /^(\d{1,15})=(\S+)$/.exec(text);
  const id = Number(match?.[1]);
  if (match?.[2] !== undefined && id > 0) return [id, match[2]];
  throw new NokvError('NOKV_INVALID', `Cannot read --peer "${text}": write it like 2=127.0.0.1:20171`);
}
