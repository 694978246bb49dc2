/**
 * The errors for a caller and a node that have no protocol version in common. The node sends a refusal whose message
 * gives its range of versions. Every release begins that message with the same words, so a caller can tell that the
 * node is the older side, and can name the upgrade step although the node does not know it.
 */

import { NokvError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';

/** The first release that speaks the oldest supported protocol version. */
const OLDEST_RELEASE = '0.10.0';
const UPGRADE_STEP =
  `Upgrade all nodes, gateways, backup followers, clients and command lines to ${OLDEST_RELEASE} before any of them ` +
  'runs a later release; see docs/operations/upgrading.md';

/**
 * Returns the node's refusal for a caller with this range of versions, or undefined if the ranges overlap. The log of
 * a node has no hints, so the message has the release too.
 */
export function versionRefusal(versionMin: number, versionMax: number): NokvError | undefined {
  const { oldest, newest } = VERSIONS.wire;
  if (versionMin <= newest && versionMax >= oldest) return undefined;
  const message = `Cannot connect: protocol versions ${oldest} to ${newest} only`;
  return versionMax < oldest
    ? new NokvError('NOKV_REFUSED', `${message}, so the caller needs nokv ${OLDEST_RELEASE}`, { hint: UPGRADE_STEP })
    : new NokvError('NOKV_REFUSED', message, { hint: 'Use the nokv of the nodes' });
}

/** Returns the caller's error for a refusal. It is the refusal itself, unless the node is too old for this build. */
export function explainRefusal(refusal: NokvError): NokvError {
  const nodeProtocol = Number(/^Cannot connect: protocol versions \d+ to (\d+) only/.exec(refusal.message)?.[1]);
  if (!(nodeProtocol < VERSIONS.wire.oldest)) return refusal;
  const message = `Cannot connect: the node speaks protocol version ${nodeProtocol}, so it needs nokv ${OLDEST_RELEASE}`;
  return new NokvError('NOKV_REFUSED', message, { hint: UPGRADE_STEP, details: { nodeProtocol } });
}

/** True if the error proves that a node runs at the address, but its protocol or its cluster version is too old. */
export const isOutdatedNode = ({ details }: NokvError): boolean =>
  details['nodeProtocol'] !== undefined || details['nodeClusterVersion'] !== undefined;
