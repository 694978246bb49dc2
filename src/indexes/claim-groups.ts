/**
 * Orders the writes of rows that wait for each other's unique values. The result is only a plan: the transaction of each group still
 * checks the claims.
 */
import { type CollectionKeys, idOf } from './collection-keys.js';
import { type Entry, entryOf, indexedValue } from './entries.js';

const READ_CLAIMS = 1000;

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
 * Returns groups of rows, each of which must be written atomically. Rows that wait for each other, as in a swap, share a group. A group
 * comes after the groups whose claims it needs. So a true duplicate fails only its own group, and the groups that depend on it.
 */
export async function groupsOf<R extends Row>(
  keys: CollectionKeys,
  rows: readonly R[],
): Promise<R[][]> {
  const { store } = keys.host;
  const indexes = keys.maintainedOf(await store.get(keys.definitionKey));
  const nodes = new Map<string, Node<R>>();
  const needs: { readonly node: Node<R>; readonly claim: Entry }[] = [];
  for (const row of rows) {
    const node: Node<R> = { row, waiters: [], holders: [] };
    const own = row.key.subarray(keys.format.prefix.length);
    nodes.set(idOf(own), node);
    const value = row.value && indexedValue(keys, row.value);
    for (const index of indexes) {
      const entry = entryOf(index, row.key, value);
      if (entry?.claim !== undefined) needs.push({ node, claim: entry });
    }
  }
  for (let at = 0; at < needs.length; at += READ_CLAIMS) {
    const some = needs.slice(at, at + READ_CLAIMS);
    const owners = await store.getMany(some.map(({ claim }) => claim.key));
    some.forEach(({ node }, i) => {
      const holder = owners[i] && nodes.get(idOf(owners[i]));
      if (holder === undefined) return;
      holder.waiters.push(node);
      node.holders.push(holder);
    });
  }
  // Kosaraju's algorithm yields the strongly connected components, with each holder before its waiters.
  const [ordered, grouped] = [new Set<Node<R>>(), new Set<Node<R>>()];
  return [...nodes.values()]
    .reverse()
    .flatMap((node) => postOrder(node, 'waiters', ordered))
    .reverse()
    .map((node) => postOrder(node, 'holders', grouped).map(({ row }) => row))
    .filter((group) => group.length > 0);
}

/** Walks depth first over the nodes that are not in `seen`. It does not recurse, because a chain may have any length. */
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
