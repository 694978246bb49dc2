/** `nokv stores realign-time`: the cluster accepts the lead that its time has over the clocks. docs/operations/time.md */
import { NokvError } from '../../base/errors.js';
import type { NodeStatus } from '../../rpc/messages/calls.js';
import { askCluster, type Asking, askNode } from './ask-node.js';

export interface Realignment {
  /** Cluster time minus wall time, from now on. */
  readonly offsetMs: number;
  /** How much this call added to it. */
  readonly addedMs: number;
}

/** Asks every store that answers. The others get the offset from these. @throws as askCluster; what a store refuses with */
export async function realignTime(
  addresses: readonly string[],
  asking: Asking,
): Promise<Realignment> {
  const stores = [...(await askCluster(addresses, asking))].flatMap(([address, status]) =>
    status === undefined ? [] : [{ address, status }],
  );
  // A store without replicas does not take part in keeping the time.
  const keepers = stores.filter(({ status }) => status.regions.some(({ term }) => term > 0));
  if (keepers.length === 0) {
    throw new NokvError('NOKV_REFUSED', 'Cannot realign the time: no store with replicas answers', {
      hint: 'Start the stores',
    });
  }
  const beforeMs = Math.max(...stores.map(({ status }) => offsetOf(status)));
  let offsetMs = beforeMs;
  for (const { address } of keepers) {
    const status = await askNode(address, asking, { call: { kind: 'realign-time' } });
    offsetMs = Math.max(offsetMs, offsetOf(status));
  }
  return { offsetMs, addedMs: offsetMs - beforeMs };
}

const offsetOf = ({ clock }: NodeStatus): number => clock?.offsetMs ?? 0;
