/**
 * Digests of all replicas of a cluster, as of one moment that lies behind everything that was acknowledged. Rows stay where they are.
 *
 * Old versions are kept for ten minutes. What takes longer goes on at a later moment: replicas are still compared, since each page is of
 * one moment, but their digests are no longer those of one state.
 */
import type { Clock } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { timestampOf } from '../../raftstore/region/timestamp.js';
import type {
  Answer,
  Call,
  NodeStatus,
  ReadMoment,
  RegionStatus,
} from '../../rpc/messages/calls.js';
import { type AskPage, compareReplicas, type ReplicaDigest } from './compare-replicas.js';
import { addFamilies, type FamilyTotals, NOTHING } from '../../api/digest-database.js';

/** The nodes of a cluster, by address. */
export interface ClusterNodes {
  readonly reachable: Iterable<string>;
  /** undefined: it does not answer. `regionId` 0: of no region. */
  ask(node: string, call: Call, regionId?: number): Promise<Answer | undefined>;
  /** As `ask`; again while the node is away, or refuses for now. With another range version the region refuses it: NOKV_EPOCH. */
  askPatiently(
    node: string,
    call: Call,
    regionId: number,
    rangeVersion: number,
  ): Promise<Answer | undefined>;
}

export interface NodeDigest extends ReplicaDigest {
  readonly region: number;
  readonly storeId: number;
  /** Its address. */
  readonly node: string;
}

export interface ClusterDigest {
  /** Rows count that live at this time, wall milliseconds. */
  readonly asOf: number;
  /** Else there was no time for that. */
  readonly isOneMoment: boolean;
  /** Of a sound replica of each region, all together; undefined when one has none. */
  readonly families: FamilyTotals | undefined;
  /** Of each region the leader first. */
  readonly replicas: readonly NodeDigest[];
}

/** A moment, and who has to know it. */
interface RegionMoment {
  readonly at: ReadMoment;
  /** Monotonic milliseconds. */
  readonly takenMs: number;
  readonly region: RegionStatus;
  readonly leader: NodeStatus;
}

/** A leader is waited for so long. */
const WAIT_MS = 30_000;
const PAUSE_MS = 100;
/** A moment serves for so long: less than old versions are kept, by the time that a page may take. */
const MOMENT_MS = 420_000;
/** Answered with the present moment. */
const NO_KEYS: Call = {
  kind: 'get',
  family: FAMILY_DEFAULT,
  keys: [],
  bytesMax: 0,
  at: undefined,
};
const SILENT = { code: 'NOKV_UNHEALTHY', message: 'does not answer', hint: '' } as const;

/**
 * `given`: the time of ClusterDigest.asOf; undefined: now. `onProgress`: bytes so far, of one replica of each region.
 * @throws NokvError NOKV_TIMEOUT when a region has no leader, NOKV_CHANGED for a time that is too long ago, NOKV_EPOCH when a region was
 * split or merged meanwhile
 */
export async function digestRegions(
  clock: Clock,
  nodes: ClusterNodes,
  regionIds: readonly number[],
  given: number | undefined,
  onProgress: (bytes: number) => void,
): Promise<ClusterDigest> {
  const moments: RegionMoment[] = [];
  for (const id of regionIds) moments.push(await momentOf(clock, nodes, id));
  // Digest calls take cluster time. Converting it here gives every replica the same time, even one that has not received the offset yet.
  const offsetMs = Math.max(0, ...moments.map(({ leader }) => leader.clock?.offsetMs ?? 0));
  const asOf = given ?? Math.max(clock.nowMs(), ...moments.map(({ at }) => at.timeMs - offsetMs));
  const clusterMs = Math.min(asOf + offsetMs, Number.MAX_SAFE_INTEGER);
  const replicas: NodeDigest[] = [];
  let isOneMoment = true;
  let before = 0;
  for (const first of moments) {
    const members = membersOf(first);
    let [moment, timeMs, bytes] = [first, clusterMs, 0];
    const pages = members.map(({ node }) => pagesOf(nodes, node, () => callAt(moment, timeMs)));
    const digests = await compareReplicas(pages, async (count) => {
      bytes = count;
      onProgress(before + bytes);
      if (clock.monotonicMs() - moment.takenMs < MOMENT_MS) return;
      moment = await momentOf(clock, nodes, first.region.regionId);
      timeMs = Math.max(clusterMs, moment.at.timeMs);
      isOneMoment = false;
    });
    before += bytes;
    for (const [i, member] of members.entries()) {
      replicas.push({ ...(digests[i] as ReplicaDigest), ...member });
    }
  }
  return { asOf, isOneMoment, families: totalsOf(replicas), replicas };
}

function totalsOf(replicas: readonly NodeDigest[]): FamilyTotals | undefined {
  let sum: FamilyTotals = NOTHING;
  for (const region of new Set(replicas.map((one) => one.region))) {
    const sound = replicas.find(
      (one) => one.region === region && one.difference === undefined && one.problem === '',
    );
    if (sound === undefined) return undefined;
    sum = addFamilies(sum, sound.families);
  }
  return sum;
}

async function momentOf(
  clock: Clock,
  nodes: ClusterNodes,
  regionId: number,
): Promise<RegionMoment> {
  for (const endMs = clock.monotonicMs() + WAIT_MS; clock.monotonicMs() < endMs;) {
    for (const node of nodes.reachable) {
      const takenMs = clock.monotonicMs();
      const answer = await nodes.ask(node, NO_KEYS, regionId);
      if (answer?.result?.kind !== 'get') continue;
      // What it has applied by now has all that the moment has.
      const asked = await nodes.ask(node, { kind: 'status' });
      const leader = asked?.result?.kind === 'status' ? asked.result.status : undefined;
      const region = leader?.regions.find((one) => one.regionId === regionId);
      if (leader !== undefined && region?.role === 'leader' && region.term === answer.term) {
        return { at: answer.result.at, takenMs, region, leader };
      }
    }
    await clock.sleep(PAUSE_MS);
  }
  throw new NokvError('NOKV_TIMEOUT', `Cannot compare: no store leads region ${regionId}`, {
    hint: 'Look with nokv regions',
  });
}

/** The leader first. */
function membersOf({ region, leader }: RegionMoment) {
  const addresses = new Map(leader.stores.map((store) => [store.storeId, store.address]));
  const ids = region.members.map(({ storeId }) => storeId).sort((a, b) => a - b);
  return [leader.storeId, ...ids.filter((id) => id !== leader.storeId)].map((storeId) => {
    const node = addresses.get(storeId) ?? `store ${storeId}`;
    return { region: region.regionId, storeId, node };
  });
}

/** What the calls of one page have in common. */
function callAt({ region, at }: RegionMoment, timeMs: number) {
  // Rows of a former database are numbered, some behind its last version; what the cluster writes from now on is above all of them.
  const version = Math.max(at.version, timestampOf(at.timeMs) - 1);
  const { regionId, rangeVersion, applied } = region;
  return { regionId, rangeVersion, applied, at: { version, timeMs, regionId: 0 } };
}

function pagesOf(
  nodes: ClusterNodes,
  node: string,
  common: () => ReturnType<typeof callAt>,
): AskPage {
  return async (family, { start, end }, rowsMax) => {
    const { regionId, rangeVersion, applied, at } = common();
    const call = { kind: 'digest', family, start, end, rowsMax, applied, at } as const;
    const answer = await nodes.askPatiently(node, call, regionId, rangeVersion);
    if (answer?.result?.kind === 'digest') return answer.result;
    const { code, message, hint } = answer?.failure ?? SILENT;
    throw new NokvError(code, message, { hint });
  };
}
