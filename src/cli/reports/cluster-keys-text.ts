/**
 * The text and the JSON of `nokv key show --cluster`. A key counts as locked out only on proof: every node has
 * answered, and the complete history of each data key lacks that key.
 */

import { basename } from 'node:path';
import { harmlessCell } from '../../base/text/harmless-text.js';
import type { ClusterKeys, NodeFolder } from '../../library/client/admin/cluster-keys.js';
import type { Table } from '../format/table.js';

/**
 *   written   only the present key has ever sealed the data key, as after a first start or a rejoin
 *   resealed  another key has sealed the same data key
 *   unknown   the key files do not prove either
 */
type Origin = 'written' | 'resealed' | 'unknown' | 'plain';

/** What one key still opens. */
interface Reach {
  readonly opens: readonly NodeFolder[];
  /** The folders that the key opens together with an old copy of a key file. */
  readonly opensWithCopy: readonly NodeFolder[];
  readonly unknown: readonly NodeFolder[];
  /** The folders that need no key. */
  readonly plain: readonly NodeFolder[];
  readonly isLockedOut: boolean;
}

function originOf({ state, history }: NodeFolder): Origin {
  if (state === 'plain') return 'plain';
  if (history.keyIds.length > 1) return 'resealed';
  return history.isComplete ? 'written' : 'unknown';
}

const earlierKeysOf = ({ history, keyIds }: NodeFolder): string[] =>
  history.keyIds.filter((id) => !keyIds.includes(id));

const nameOf = ({ node, isSetAside, path }: NodeFolder): string =>
  isSetAside ? `${node} ${harmlessCell(basename(path))}` : node;

export function reachOf({ folders, gaps }: ClusterKeys, keyId: string): Reach {
  // A copy of a workdir has the same data key, so the history of one folder also speaks for the others.
  const exposed = new Set(folders.filter((one) => one.history.keyIds.includes(keyId)).map((one) => one.dataKeyId));
  const verdictOf = (folder: NodeFolder): Exclude<keyof Reach, 'isLockedOut'> | 'closed' => {
    if (folder.state === 'plain') return 'plain';
    if (folder.keyIds.includes(keyId)) return 'opens';
    if (exposed.has(folder.dataKeyId)) return 'opensWithCopy';
    return folder.history.isComplete ? 'closed' : 'unknown';
  };
  const { opens = [], opensWithCopy = [], unknown = [], plain = [], closed = [] } = Object.groupBy(folders, verdictOf);
  const isLockedOut = gaps.length === 0 && closed.length > 0 && closed.length === folders.length;
  return { opens, opensWithCopy, unknown, plain, isLockedOut };
}

export function keyTable({ folders }: ClusterKeys): Table {
  const rows = folders.map((one) => [nameOf(one), one.keyIds.join(' or ') || '-', one.dataKeyId || '-', stateOf(one)]);
  return { columns: ['Node', 'Key', 'Data key', 'Files'], rows };
}

function stateOf(folder: NodeFolder): string {
  const earlier = earlierKeysOf(folder).join(', ');
  switch (originOf(folder)) {
    case 'plain':
      return 'not encrypted';
    case 'written':
      return 'written under this key';
    case 'resealed':
      return earlier === '' ? 'half resealed; repeat "nokv key change"' : `only resealed; was ${earlier}`;
    case 'unknown':
      return folder.state === 'unreadable' ? 'unknown: no key file' : 'unknown: no record';
  }
}

/** Returns the remarks below the table. `fileKeyIds` are the keys of --file. */
export function keyRemarks(keys: ClusterKeys, fileKeyIds: readonly string[]): string[] {
  if (fileKeyIds.length > 0) return fileKeyIds.map((id) => reachText(id, reachOf(keys, id), keys.gaps.length > 0));
  if (!keys.folders.some((one) => originOf(one) === 'resealed')) return [];
  return [
    'A resealed node has kept its data key, so an earlier key and an old copy of a key file still open it. ' +
      'See "After a leak" in docs/operations/encryption.md.',
  ];
}

function reachText(keyId: string, reach: Reach, hasGaps: boolean): string {
  if (reach.isLockedOut) {
    return `Key ${keyId} opens no workdir of this cluster. That does not cover backup targets, copies and removed nodes.`;
  }
  const sentence = (folders: readonly NodeFolder[], textOf: (names: string) => string): string[] =>
    folders.length === 0 ? [] : [textOf([...new Set(folders.map(nameOf))].join(', '))];
  return [
    ...sentence(reach.opens, (names) => `Key ${keyId} opens ${names}.`),
    ...sentence(reach.opensWithCopy, (names) => `With an old copy of a key file, key ${keyId} opens ${names}.`),
    ...sentence(reach.unknown, (names) => `Key ${keyId} may open ${names}, whose earlier keys are not known.`),
    ...sentence(reach.plain, (names) => `No key is needed to read ${names}.`),
    ...(hasGaps ? [`Key ${keyId} may open the nodes that are missing from this list.`] : []),
  ].join(' ');
}

export function keysJson(keys: ClusterKeys, fileKeyIds: readonly string[]): object {
  const placesOf = (folders: readonly NodeFolder[]): object[] => folders.map(({ node, path }) => ({ node, path }));
  return {
    folders: keys.folders.map((one) => ({
      node: one.node,
      path: one.path,
      is_set_aside: one.isSetAside,
      key_ids: one.keyIds,
      data_key_id: one.dataKeyId || null,
      state: originOf(one),
      earlier_key_ids: earlierKeysOf(one),
      is_history_complete: one.history.isComplete,
    })),
    missing: keys.gaps,
    file_keys: fileKeyIds.map((id) => {
      const { opens, opensWithCopy, unknown, plain, isLockedOut } = reachOf(keys, id);
      return {
        id,
        is_locked_out: isLockedOut,
        opens: placesOf([...opens, ...opensWithCopy]),
        may_open: placesOf(unknown),
        plain: placesOf(plain),
      };
    }),
  };
}
