/**
 * Pushes or pops one short element by an edit of the head, without decoding the list. This is the usual case of a
 * queue. Each function returns undefined, and changes nothing, when the work needs a List. The result is the same as
 * with a List.
 */

import { putVarint, varintLength } from '../../../base/bytes/codec.js';
import { pooledCopy, pooledShifted } from '../../../base/bytes/pooled-bytes.js';
import type { Collection } from '../../keyspace/collection.js';
import { bodyStart } from '../../rows/head.js';
import { requireIntact } from '../../rows/intact.js';
import { varintAt, varintEnd } from '../table/varint-at.js';
import { SHORT_BYTES_MAX } from './element-rows.js';
import { END_BYTES_MAX, PACKED_BYTES_MAX, type Side } from './list.js';
import { isReferenceAt, itemBytes, itemEnd, payloadStart, putItem } from './pack.js';

/** The fields of a head (list.ts), and their offsets in it. */
interface Ends {
  readonly middleCount: number;
  readonly leftCount: number;
  readonly rightCount: number;
  readonly leftCountAt: number;
  readonly leftAt: number;
  readonly rightAt: number;
}

/** Returns the new length. */
export function quickPush(collection: Collection, side: Side, element: Uint8Array): number | undefined {
  const { head } = collection;
  if (head === undefined || element.length > SHORT_BYTES_MAX) return undefined;
  const ends = endsOf(head);
  const size = itemBytes(element.length);
  const bothSize = head.length - ends.leftAt;
  const endSize = side === 'left' ? ends.rightAt - ends.leftAt : head.length - ends.rightAt;
  const room = ends.middleCount === 0 ? PACKED_BYTES_MAX - bothSize : END_BYTES_MAX - endSize;
  if (size > room) return undefined;
  const changed = resized(head, ends, side, size);
  putItem(changed, changed.length - size - (side === 'left' ? bothSize : 0), element, false);
  collection.saveHead(changed);
  return lengthOf(ends) + 1;
}

/** Never pops the last element. */
export function quickPop(collection: Collection, side: Side): Uint8Array | undefined {
  const { head } = collection;
  if (head === undefined) return undefined;
  const ends = endsOf(head);
  const count = side === 'left' ? ends.leftCount : ends.rightCount;
  if (count === 0 || lengthOf(ends) === 1) return undefined;
  requireIntact(count <= head.length);
  let at = ends.leftAt;
  if (side === 'right') {
    at = ends.rightAt;
    for (let i = 1; i < count; i++) at = itemEnd(head, at);
  }
  if (isReferenceAt(head, at)) return undefined;
  const start = payloadStart(head, at);
  const end = itemEnd(head, at);
  requireIntact(side === 'left' ? end <= ends.rightAt : end === head.length);
  collection.saveHead(resized(head, ends, side, at - end));
  return pooledCopy(head, start, end - start);
}

function endsOf(head: Uint8Array): Ends {
  const middleCountAt = varintEnd(head, bodyStart(head));
  const leftCountAt = varintEnd(head, varintEnd(head, varintEnd(head, middleCountAt)));
  const rightCountAt = varintEnd(head, leftCountAt);
  const leftSizeAt = varintEnd(head, rightCountAt);
  const leftAt = varintEnd(head, leftSizeAt);
  const rightAt = leftAt + varintAt(head, leftSizeAt);
  requireIntact(rightAt <= head.length);
  return {
    middleCount: varintAt(head, middleCountAt),
    leftCount: varintAt(head, leftCountAt),
    rightCount: varintAt(head, rightCountAt),
    leftCountAt,
    leftAt,
    rightAt,
  };
}

function lengthOf({ leftCount, middleCount, rightCount }: Ends): number {
  return leftCount + middleCount + rightCount;
}

/** A head with room for an outermost item of `added` bytes. If that is negative, the head lacks its outermost item. */
function resized(head: Uint8Array, ends: Ends, side: Side, added: number): Uint8Array {
  const addedLeft = side === 'left' ? added : 0;
  const leftCount = ends.leftCount + Math.sign(addedLeft);
  const rightCount = ends.rightCount + Math.sign(added - addedLeft);
  const leftSize = ends.rightAt - ends.leftAt + addedLeft;
  const leftAt = ends.leftCountAt + varintLength(leftCount) + varintLength(rightCount) + varintLength(leftSize);
  const changed = pooledShifted(
    head,
    ends.leftAt - Math.min(addedLeft, 0),
    leftAt + Math.max(addedLeft, 0),
    head.length + leftAt - ends.leftAt + added,
  );
  const rightCountAt = putVarint(changed, ends.leftCountAt, leftCount);
  putVarint(changed, putVarint(changed, rightCountAt, rightCount), leftSize);
  return changed;
}
