/**
 * A member with an empty workdir takes part in a control plane that is there: its disk was lost, or one member becomes three. The others
 * take it in as they do with the replicas of any region.
 */
import { NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import { PD_REGION, pdStoreId } from '../../rpc/pd-region.js';
import type { RegionStatus } from '../../rpc/messages/calls.js';
import { askCluster, type Asking } from '../../client/admin/ask-node.js';
import { changeMembersOf, findLeader } from '../../client/admin/conf-change.js';
import type { PdMember } from './member.js';

const WAIT_MS = 30_000;
const ELECTION_MS = 10_000;
const PAUSE_MS = 200;

/** `addresses`: of all members, by their numbers. @throws as changeMembersOf; NokvError NOKV_NOT_LEADER when none of the others leads */
export async function joinPd(
  { store }: PdMember,
  member: number,
  addresses: ReadonlyMap<number, string>,
  asking: Asking,
): Promise<void> {
  // It has joined before.
  if ([...store.peers].some(({ row }) => row.state === 'live')) return;
  const others = [...addresses].filter(([id]) => id !== member).map(([, address]) => address);
  const leader = await leaderOf(others, asking);
  const own = { region: PD_REGION, store: pdStoreId(member), wait: WAIT_MS };
  const isKnown = leader.members.some(({ storeId }) => storeId === own.store);
  if (isKnown) await changeMembersOf(others, asking, own, false);
  await changeMembersOf(others, asking, { ...own, addr: addresses.get(member) }, true);
}

/** An election may be under way. */
async function leaderOf(others: readonly string[], asking: Asking): Promise<RegionStatus> {
  const { clock } = asking.env ?? createNodeEnv();
  const endMs = clock.monotonicMs() + ELECTION_MS;
  for (;;) {
    const statuses = await askCluster(others, asking, PD_REGION);
    const [, leader] = (await findLeader(statuses, PD_REGION, asking)) ?? [];
    if (leader !== undefined) return leader;
    if (clock.monotonicMs() > endMs) break;
    await clock.sleep(PAUSE_MS);
  }
  throw new NokvError('NOKV_NOT_LEADER', 'Cannot join: no member of the control plane leads', {
    hint: 'Start the others first, or use --init for a new control plane',
    retryable: true,
  });
}
