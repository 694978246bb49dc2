/** Which replica of a store a request is for: the region that it names, or the one that holds its first row. */
import { compareArrays } from '../base/bytes.js';
import type { Call, Request } from '../rpc/messages/calls.js';
import { WHOLE_REGION } from './region/first-region.js';
import type { Peer } from './peer.js';

export function findPeer(
  peers: ReadonlyMap<number, Peer>,
  { regionId, call }: Request,
): Peer | undefined {
  if (regionId !== 0) return peers.get(regionId);
  const whole = peers.get(WHOLE_REGION);
  if (whole !== undefined && whole.row.start === undefined && whole.row.end === undefined) {
    return whole;
  }
  const key = firstKeyOf(call);
  if (key === undefined) return whole;
  return [...peers.values()].find(({ row: { start, end, rangeVersion } }) => {
    const isBehind = start === undefined || compareArrays(key, start) >= 0;
    return rangeVersion > 0 && isBehind && (end === undefined || compareArrays(key, end) < 0);
  });
}

function firstKeyOf(call: Call): Uint8Array | undefined {
  if (call.kind === 'get') return call.keys[0];
  if (call.kind === 'scan' || call.kind === 'changes' || call.kind === 'estimate')
    return call.start ?? new Uint8Array(0);
  if (call.kind === 'settle') return call.key;
  if (call.kind !== 'write' && call.kind !== 'lock') return undefined;
  return call.operations[0]?.key ?? call.conditions[0]?.key;
}
