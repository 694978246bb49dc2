/** Collects the ids of the encryption keys of all stores and PD members, for `nokv key show --cluster`. */

import { type FolderKeys, NODE_KEYS_VIEW } from '../../../cluster/rpc/node-views.js';
import type { AdminSession } from './admin-session.js';
import { askNodes } from './ask-nodes.js';

export interface NodeFolder extends FolderKeys {
  /** Such as "store 3" or "pd 1". */
  readonly node: string;
}

export interface ClusterKeys {
  readonly folders: readonly NodeFolder[];
  /** See `NodeAnswers`. */
  readonly gaps: readonly string[];
}

export async function readClusterKeys(session: AdminSession): Promise<ClusterKeys> {
  const call = { kind: 'view', name: NODE_KEYS_VIEW } as const;
  const { answers, gaps } = await askNodes(session, { kind: 'view', call, feature: 'keysView' });
  const folders = answers.flatMap(({ node, result }) =>
    (JSON.parse(result.json) as FolderKeys[]).map((folder) => ({ ...folder, node: node.name })),
  );
  return { folders, gaps };
}
