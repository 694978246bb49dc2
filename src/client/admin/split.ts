/** Makes two of a region: `nokv regions split`, and a store whose region has grown. */
import { compareArrays } from '../../base/bytes.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { JoinCall, NodeStatus, RegionStatus, SplitCall } from '../../rpc/messages/calls.js';
import { askCluster, askFor, askNode, type Asking, whileRegionsChange } from './ask-node.js';
import type { Statuses } from './cluster-status.js';

export interface SplitRegion {
  /** The one that keeps what lies below the key. */
  readonly region: number;
  readonly newRegion: number;
}

const FIRST_KEY = new Uint8Array(0);
const WAIT_MS = 10_000;
const PAUSE_MS = 50;

/** @throws as askCluster; NokvError NOKV_INVALID, NOKV_TIMEOUT when the new region has no leader in time */
export async function splitRegion(
  addresses: readonly string[],
  credentials: Asking,
  key: Uint8Array,
): Promise<SplitRegion> {
  const { clock } = credentials.env ?? createNodeEnv();
  const endMs = clock.monotonicMs() + WAIT_MS;
  const split = await whileRegionsChange(clock, endMs, async () =>
    beginSplit(await askCluster(addresses, credentials), credentials, key),
  );
  for (;;) {
    const statuses = await askCluster(addresses, credentials);
    const isLed = [...statuses.values()].some((status) =>
      status?.regions.some(
        ({ regionId, role }) => regionId === split.newRegion && role === 'leader',
      ),
    );
    if (isLed) return split;
    if (clock.monotonicMs() > endMs) {
      const message = 'Cannot say that the region is split: nobody leads the new one';
      throw new NokvError('NOKV_TIMEOUT', message, { hint: 'Look with nokv regions' });
    }
    await clock.sleep(PAUSE_MS);
  }
}

/** The leader has taken it. */
async function beginSplit(
  statuses: Statuses,
  credentials: Asking,
  key: Uint8Array,
): Promise<SplitRegion> {
  const [address, leader] = leaderAt(statuses, key);
  const { regionId: region, rangeVersion, start } = leader;
  if (compareArrays(start ?? FIRST_KEY, key) === 0) {
    throw new NokvError('NOKV_INVALID', `Cannot split: region ${region} begins with the key`);
  }
  const places = placesOf(statuses, leader);
  const ids = { call: { kind: 'ids', count: 1 } } as const;
  const { first: newRegion } = await askFor('numbers', address, credentials, ids);
  // Behind this version of its range nobody splits the region any more, whatever becomes of us.
  const from = { regionId: region, rangeVersion };
  const drawn = await Promise.allSettled(
    places.map((place) => drawPeer(place, newRegion, from, credentials)),
  );
  const peers = drawn.flatMap((end) => (end.status === 'fulfilled' ? [end.value] : []));
  const failure = drawn.find((end) => end.status === 'rejected');
  try {
    if (failure !== undefined) throw failure.reason;
    const call = { kind: 'split', key, regionId: newRegion, peers } as const;
    await askNode(address, credentials, { call, ...from });
  } catch (error) {
    // Without an answer it may be done.
    if (failure !== undefined || isRefusal(error)) {
      await forgetPeers(places, newRegion, peers, credentials);
    }
    throw error;
  }
  return { region, newRegion };
}

const isRefusal = (error: unknown): boolean => REFUSALS.some((code) => hasCode(error, code));

/** What a leader says of a split that it does not take, and who does not lead. */
const REFUSALS = ['NOKV_EPOCH', 'NOKV_BUSY', 'NOKV_INVALID', 'NOKV_NOT_LEADER'] as const;

function leaderAt(statuses: Statuses, key: Uint8Array): [string, RegionStatus] {
  for (const [address, status] of statuses) {
    const found = status?.regions.find(
      ({ role, start, end }) =>
        role === 'leader' &&
        (start === undefined || compareArrays(start, key) <= 0) &&
        (end === undefined || compareArrays(key, end) < 0),
    );
    if (found !== undefined) return [address, found];
  }
  throw new NokvError('NOKV_NOT_LEADER', 'Cannot split: nobody leads the region of the key', {
    retryable: true,
  });
}

interface Place {
  readonly address: string;
  readonly status: NodeStatus;
}

/** Of the stores of all members. @throws NokvError NOKV_IO when one does not answer */
function placesOf(statuses: Statuses, { members }: RegionStatus): readonly Place[] {
  return members.map(({ storeId }) => {
    const [address, status] = [...statuses].find(([, one]) => one?.storeId === storeId) ?? [];
    if (address !== undefined && status !== undefined) return { address, status };
    throw new NokvError('NOKV_IO', `Cannot split: store ${storeId} does not answer`, {
      hint: 'All nodes that have the region must run: start it, or remove it from the members',
    });
  });
}

/** The store draws the id of its new replica, which waits from then on. */
async function drawPeer(
  { address, status: { clusterId, storeId } }: Place,
  newRegion: number,
  from: JoinCall['from'],
  credentials: Asking,
): Promise<SplitCall['peers'][number]> {
  const call = { kind: 'join', clusterId, from } as const;
  const { regions } = await askNode(address, credentials, { call, regionId: newRegion });
  const peerId = regions.find(({ regionId }) => regionId === newRegion)?.peerId ?? 0;
  return { storeId, peerId };
}

/** The new region is not born. A store that does not hear it finds out a minute later. */
async function forgetPeers(
  places: readonly Place[],
  newRegion: number,
  peers: SplitCall['peers'],
  credentials: Asking,
): Promise<void> {
  const telling = peers.map(async ({ storeId, peerId }) => {
    const place = places.find(({ status }) => status.storeId === storeId) as Place;
    const call = { kind: 'forget', peerId } as const;
    await askNode(place.address, credentials, { call, regionId: newRegion });
  });
  await Promise.allSettled(telling);
}
