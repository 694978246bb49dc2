/**
 * Adds a PD member with an empty workdir to a running PD, to replace a lost disk or to grow from one member to three. PD's state is a
 * region, so this is an ordinary configuration change.
 */
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { type AdminOptions, ClusterAdmin } from '../../client/admin/cluster-admin.js';
import { PD_REGION, pdStoreId } from '../../rpc/pd-region.js';
import type { PdMember } from './member.js';

const CHANGE_TIMEOUT_MS = 30_000;
const ELECTION_TIMEOUT_MS = 10_000;
/** The leader gets this long to replace a lost member by itself. A leader of protocol version 3 never does. */
const REPLACEMENT_MS = 10_000;
const POLL_MS = 100;

/**
 * Does nothing if the member has joined before. `addresses` maps the id of every member to its address.
 * @throws NokvError NOKV_NOT_LEADER if the other members have no leader; as `ClusterAdmin.addPeer`
 */
export async function joinPd(
  { store }: PdMember,
  member: number,
  addresses: ReadonlyMap<number, string>,
  options: AdminOptions & { readonly env: Env },
): Promise<void> {
  if ([...store.peers].some(({ region }) => region.state === 'live')) return;
  const others = [...addresses].filter(([id]) => id !== member).map(([, address]) => address);
  const admin = new ClusterAdmin(others, options);
  const leader = await admin.leader(PD_REGION, { waitMs: ELECTION_TIMEOUT_MS });
  if (leader === undefined) {
    throw new NokvError('NOKV_NOT_LEADER', 'Cannot join: no member of the control plane leads', {
      hint: 'Start the others first, or use --init for a new control plane',
      retryable: true,
    });
  }
  const change = { region: PD_REGION, store: pdStoreId(member), wait: CHANGE_TIMEOUT_MS };
  // After a lost disk, the configuration still lists the member's former peer.
  if (leader.members.some(({ storeId }) => storeId === change.store)) {
    if (await becomesVoter(options.env, store)) return;
    await admin.removePeer(change);
  }
  await admin.addPeer({ ...change, addr: addresses.get(member) });
}

/** Waits while the leader replaces the former peer (raftstore/repair/lost-replicas.ts). Returns false if it does not. */
async function becomesVoter({ clock }: Env, store: PdMember['store']): Promise<boolean> {
  const beganMs = clock.monotonicMs();
  for (;;) {
    const [peer] = store.peers;
    if (peer?.region.members.voters.includes(peer.region.peerId) === true) return true;
    const limitMs = peer === undefined ? REPLACEMENT_MS : CHANGE_TIMEOUT_MS;
    if (clock.monotonicMs() - beganMs > limitMs) return false;
    await clock.sleep(POLL_MS);
  }
}
