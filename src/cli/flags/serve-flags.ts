/** Flags of the commands that run a node of a cluster: who may connect, and who the others are. */
import { boolean, integer, string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';

const SAFETY = 'WHO MAY CONNECT';

export const accessFlags = {
  secret: string({
    description:
      'what clients and stores must know (default none); others on the machine see arguments: prefer the variable, or the file',
    env: 'NOKV_SECRET',
    helpValue: 'TEXT',
    helpGroup: SAFETY,
    noCacheDefault: true,
  }),
  'secret-file': string({
    description: 'file with the shared secret, in the place of --secret (default none)',
    env: 'NOKV_SECRET_FILE',
    helpValue: 'FILE',
    helpGroup: SAFETY,
  }),
  'tls-cert': string({
    description: 'certificate of this node, PEM (default none)',
    env: 'NOKV_TLS_CERT',
    helpValue: 'FILE',
    helpGroup: SAFETY,
  }),
  'tls-key': string({
    description: 'its key, PEM (default none)',
    env: 'NOKV_TLS_KEY',
    helpValue: 'FILE',
    helpGroup: SAFETY,
  }),
  'tls-ca': string({
    description: 'clients and stores need a certificate of this one, PEM (default none)',
    env: 'NOKV_TLS_CA',
    helpValue: 'FILE',
    helpGroup: SAFETY,
  }),
  'let-everybody-in': boolean({
    description:
      'listen for other machines without secret and TLS: whoever reaches the port can read and delete everything',
    env: 'NOKV_LET_EVERYBODY_IN',
    helpGroup: SAFETY,
    default: false,
  }),
};

export const tickFlag = integer({
  description:
    'milliseconds of a tick: heartbeats every 2, a new leader after 6 to 12; the same on all nodes',
  env: 'NOKV_TICK_MS',
  default: 100,
  min: 5,
  max: 10_000,
});

/**
 * Addresses by id: the own one first, then those of `--peer ID=HOST:PORT`. `noun`: what they are.
 * @throws NokvError NOKV_INVALID for what is no such text, or is there twice
 */
export function withPeers(
  own: { readonly id: number; readonly address: string },
  peers: readonly string[] = [],
  noun: string,
): ReadonlyMap<number, string> {
  const all = [[own.id, own.address] as const, ...peers.map(peerOf)];
  const addresses = new Map(all);
  if (addresses.size < all.length) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: two ${noun} have one id`);
  }
  if (new Set(addresses.values()).size < all.length) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: two ${noun} have one address`);
  }
  return addresses;
}

function peerOf(text: string): readonly [id: number, address: string] {
  const match = /^(\d{1,15})=(\S+)$/.exec(text);
  const id = Number(match?.[1]);
  if (match?.[2] !== undefined && id > 0) return [id, match[2]];
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot read --peer "${text}": write it like 2=127.0.0.1:20171`,
  );
}
