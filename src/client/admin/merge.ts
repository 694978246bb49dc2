/** Makes one of two neighbouring regions: `nokv regions merge`, and whoever finds that they have become small. */
import { compareArrays } from '../../base/bytes.js';
import { NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { RegionStatus } from '../../rpc/messages/calls.js';
import { askCluster, askNode, type Asking, whileRegionsChange } from './ask-node.js';
import { type SeenRegion, seenRegions, type Statuses } from './cluster-status.js';

export interface MergeRegions {
  /** It is no more. */
  readonly region: number;
  /** The one that has its keys now. */
  readonly into: number;
}

const WAIT_MS = 15_000;
const PAUSE_MS = 50;

/** Of one region, from what its leader says. */
type Led = RegionStatus & { readonly node: string };

/**
 * `into` 0: a neighbour on the same stores. Once ordered the stores bring it to an end by themselves, whatever becomes of the caller.
 * @throws as askCluster; NokvError NOKV_NOT_FOUND, NOKV_REFUSED for regions that cannot be one, NOKV_IO when a member does not answer,
 * NOKV_BUSY when the stores have given it up, NOKV_TIMEOUT when nobody can say how it ended
 */
export async function mergeRegions(
  addresses: readonly string[],
  credentials: Asking,
  region: number,
  into = 0,
): Promise<MergeRegions> {
  const { clock } = credentials.env ?? createNodeEnv();
  const endMs = clock.monotonicMs() + WAIT_MS;
  const [source, target] = await whileRegionsChange(clock, endMs, async () => {
    const pair = pairOf(await askCluster(addresses, credentials), region, into);
    await order(pair, credentials);
    return pair;
  });
  for (;;) {
    const statuses = await askCluster(addresses, credentials);
    const end = endOf(seenRegions(statuses), source, target);
    if (end === 'one') return { region, into: target.regionId };
    if (end === 'two') {
      throw new NokvError('NOKV_BUSY', `Cannot merge region ${region} now: the stores gave it up`, {
        retryable: true,
        hint: 'Each node that has the regions must answer within seconds: look with nokv regions',
      });
    }
    if (clock.monotonicMs() > endMs) {
      const message = `Cannot say yet whether region ${region} is part of region ${target.regionId}`;
      throw new NokvError('NOKV_TIMEOUT', message, { hint: 'Look with nokv regions' });
    }
    await clock.sleep(PAUSE_MS);
  }
}

/** The tie gives the source another version; the next one sets it free. */
function endOf(
  regions: readonly SeenRegion[],
  source: Led,
  { regionId }: Led,
): 'one' | 'two' | undefined {
  const into = regions.find((one) => one.regionId === regionId)?.best.status;
  if (into?.role === 'leader' && hasAll(into, source)) return 'one';
  const from = regions.find((one) => one.regionId === source.regionId)?.best.status;
  const isFree = from?.role === 'leader' && from.rangeVersion > source.rangeVersion + 1;
  return isFree ? 'two' : undefined;
}

function hasAll(one: RegionStatus, { start, end }: RegionStatus): boolean {
  const isBefore =
    one.start === undefined || (start !== undefined && compareArrays(one.start, start) <= 0);
  const isBehind = one.end === undefined || (end !== undefined && compareArrays(end, one.end) <= 0);
  return isBefore && isBehind;
}

/** The region, and the one that is to take it in. */
function pairOf(statuses: Statuses, region: number, into: number): readonly [Led, Led] {
  const regions = seenRegions(statuses).filter(({ best }) => best.status.rangeVersion > 0);
  const at = regions.findIndex(({ regionId }) => regionId === region);
  if (at < 0) throw new NokvError('NOKV_NOT_FOUND', `Cannot merge: there is no region ${region}`);
  const source = ledOf(regions[at] as SeenRegion);
  const neighbours = [regions[at - 1], regions[at + 1]].filter((one) => one !== undefined);
  if (into === 0) {
    const found = neighbours.find(({ best }) => storesOf(best.status) === storesOf(source));
    if (found !== undefined) return [source, ledOf(found)];
  }
  const wanted = neighbours.filter(({ regionId }) => into === 0 || regionId === into);
  const [other] = wanted;
  if (other === undefined) {
    const what = into === 0 ? 'a neighbour' : `region ${into} beside it`;
    throw new NokvError('NOKV_REFUSED', `Cannot merge region ${region}: it does not have ${what}`, {
      hint: `Its neighbours are ${neighbours.map(({ regionId }) => regionId).join(', ') || 'none'}`,
    });
  }
  const target = ledOf(other);
  if (storesOf(source) === storesOf(target)) return [source, target];
  const [ours, theirs] = [storesOf(source), storesOf(target)];
  const message = `Cannot merge: region ${region} is on stores ${ours}, region ${target.regionId} on ${theirs}`;
  throw new NokvError('NOKV_REFUSED', message, {
    hint: `First bring them together: nokv regions replace-peer --region ${region}`,
  });
}

/** @throws NokvError NOKV_NOT_LEADER */
function ledOf({ regionId, best }: SeenRegion): Led {
  if (best.status.role === 'leader') return { ...best.status, node: best.node };
  throw new NokvError('NOKV_NOT_LEADER', `Cannot merge: nobody leads region ${regionId}`, {
    retryable: true,
  });
}

const storesOf = ({ members }: RegionStatus): string =>
  members
    .map(({ storeId }) => storeId)
    .sort((a, b) => a - b)
    .join(', ');

/** Its stores must all know what comes into their logs: one of an older version would stop there. */
async function order([source, target]: readonly [Led, Led], credentials: Asking): Promise<void> {
  const { regionId, rangeVersion, node } = source;
  const statuses = await askCluster([node], credentials);
  const asking = source.members.map(async ({ storeId }) => {
    const [address] = [...statuses].find(([, status]) => status?.storeId === storeId) ?? [];
    try {
      if (address === undefined) throw new Error('it is silent');
      const call = { kind: 'merge', into: 0 } as const;
      await askNode(address, credentials, { call, regionId });
    } catch (cause) {
      throw new NokvError('NOKV_IO', `Cannot merge: store ${storeId} does not take part`, {
        cause,
        hint: 'Each node that has the regions must run, in a version that knows merges',
      });
    }
  });
  await Promise.all(asking);
  const call = { kind: 'merge', into: target.regionId } as const;
  await askNode(node, credentials, { call, regionId, rangeVersion });
}
