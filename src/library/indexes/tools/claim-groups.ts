/**
 * Orders the writes of rows that wait for each other's unique values. The result is only a plan: the transaction of
 * each group still checks the claims.
 */

import type { CollectionKeys } from '../collection-keys.js';
import { entriesOf } from '../format/entries.js';
import { STEP_ROWS } from '../maintenance/steps.js';

interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

interface Node<R> {
  readonly row: R;
  /** The rows that need a claim which this row holds now. */
  readonly waiters: Node<R>[];
  /** The rows that hold a claim which this row needs. */
  readonly holders: Node<R>[];
}

/**
 * Returns groups of rows, each of which must be written atomically. Rows that wait for each other, as in a swap, share
 * a group. A group comes after the groups whose claims it needs. So a true duplicate fails only its own group, and the
 * groups that depend on it.
 */
export async function groupsOf<R extends Row>(keys: CollectionKeys, rows: readonly R[]): Promise<R[][]> {
  const { store } = keys.host;
  const indexes = keys.maintainedOf(await store.get(keys.definitionKey)).filter(({ unique }) => unique);
  const claimsOf = (key: Uint8Array, bytes: Uint8Array | undefined): string[] =>
    bytes === undefined ? [] : entriesOf(keys, indexes, key, bytes).flatMap(({ claim }) => claim ?? []);
  const nodes = rows.map((row): Node<R> => ({ row, waiters: [], holders: [] }));
  // The holders come from the stored rows, because a stale index may lack their entries.
  const holders = new Map<string, Node<R>>();
  for (let at = 0; at < nodes.length; at += STEP_ROWS) {
    const some = nodes.slice(at, at + STEP_ROWS);
    const stored = await store.getMany(some.map(({ row }) => row.key));
    for (const [i, node] of some.entries()) {
      for (const claim of claimsOf(node.row.key, stored[i])) holders.set(claim, node);
    }
  }
  for (const node of nodes) {
    for (const claim of claimsOf(node.row.key, node.row.value)) {
      const holder = holders.get(claim);
      if (holder === undefined) continue;
      holder.waiters.push(node);
      node.holders.push(holder);
    }
  }
  // Kosaraju's algorithm yields the strongly connected components, with each holder before its waiters.
  const [ordered, grouped] = [new Set<Node<R>>(), new Set<Node<R>>()];
  return nodes
    .reverse()
    .flatMap((node) => postOrder(node, 'waiters', ordered))
    .reverse()
    .map((node) => postOrder(node, 'holders', grouped).map(({ row }) => row))
    .filter((group) => group.length > 0);
}

/**
 * Walks depth first over the nodes that are not in `seen`. It does not recurse, because a chain may have any length.
 */
function postOrder<R>(root: Node<R>, edges: 'waiters' | 'holders', seen: Set<Node<R>>): Node<R>[] {
  if (seen.has(root)) return [];
  seen.add(root);
  const done: Node<R>[] = [];
  const stack = [{ node: root, at: 0 }];
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    const next = top.node[edges][top.at++];
    if (next === undefined) {
      done.push(top.node);
      stack.pop();
    } else if (!seen.has(next)) {
      seen.add(next);
      stack.push({ node: next, at: 0 });
    }
  }
  return done;
}
