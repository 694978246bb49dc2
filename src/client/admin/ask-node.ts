/** One question to one node, or the same to all nodes of a cluster: for commands, and for nodes that look after regions. */
import type { Env, SharedSecret } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import { isPdStore } from '../../rpc/pd-region.js';
import { addressOf } from '../../rpc/address.js';
import type { Call, Failure, NodeStatus, Result, StoreAddress } from '../../rpc/messages/calls.js';
import { ClientRecord, type RecordHolder } from '../../rpc/messages/cluster-record.js';
import type { Credentials } from '../connect-to.js';
import { ANYBODY, NodeLink, TIMEOUT_MS, type WantedNode } from './node-link.js';

/** How they are asked. */
export interface Asking extends Credentials {
  /** Default: that of this process. */
  readonly env?: Env;
  /** Of a node that asks others, in the place of `secret`. */
  readonly sharedSecret?: SharedSecret | undefined;
  /** Refuses the nodes of other clusters. Default: every cluster is accepted. */
  readonly records?: RecordHolder | undefined;
}

/** Binds all requests that use the result to the first cluster that answers one of them. */
export function withinOneCluster(asking: Asking): Asking {
  return { ...asking, records: asking.records ?? new ClientRecord() };
}

const NO_ANSWER = {
  code: 'NOKV_REFUSED',
  message: 'The node has answered something else',
  hint: '',
  isRetryable: false,
} as const;

/** With the usual hint of its code, if the node gives none. */
function errorOf(failure: Failure | undefined): NokvError {
  const { code, message, hint, isRetryable } = failure ?? NO_ANSWER;
  return new NokvError(code, message, {
    retryable: isRetryable,
    ...(hint === '' ? {} : { hint }),
  });
}

/** What a node is asked, or told to do. */
export interface Question {
  /** Default: how it is doing. */
  readonly call?: Call;
  /** Which region the call means, or the term of `wanted`. */
  readonly regionId?: number;
  /** Of an order: with another range the region refuses it. Default: whichever it has. */
  readonly rangeVersion?: number;
  /** Who has to answer; default: anybody. */
  readonly wanted?: WantedNode;
  readonly timeoutMs?: number | undefined;
}

const STATUS = { kind: 'status' } as const;

/** How the node is doing, or what became of an order. @throws as askFor */
export async function askNode(
  address: string,
  asking: Asking = {},
  question: Question = {},
): Promise<NodeStatus> {
  return (await askFor('status', address, asking, question)).status;
}

/** `kind`: that of the result for which the call asks. @throws as NodeLink.ask; what the node says, or whom it has asked */
export async function askFor<K extends Result['kind']>(
  kind: K,
  address: string,
  { env = createNodeEnv(), ...credentials }: Asking,
  question: Question,
): Promise<Extract<Result, { readonly kind: K }>> {
  const { call = STATUS, regionId = 0, rangeVersion = 0 } = question;
  const { wanted = ANYBODY, timeoutMs = TIMEOUT_MS } = question;
  const link = new NodeLink(env, address, credentials, wanted);
  try {
    const { result, failure } = await link.ask(call, regionId, timeoutMs, rangeVersion);
    if (result?.kind === kind) return result as Extract<Result, { readonly kind: K }>;
    throw errorOf(failure);
  } finally {
    link.close();
  }
}

/**
 * The status of every node that the first member which answers knows, and of those that these know; undefined for those that do not
 * answer. `regionId`: who is asked for that of the control plane tells of its members, and not of the stores.
 *
 * @throws NokvError NOKV_INVALID for what is no address; what the last one failed with, when none answers
 */
export async function askCluster(
  addresses: readonly string[],
  given: Asking = {},
  regionId = 0,
): Promise<ReadonlyMap<string, NodeStatus | undefined>> {
  const credentials = withinOneCluster(given);
  addresses.forEach(addressOf);
  let first: NodeStatus | undefined;
  let reason: unknown;
  for (const address of addresses) {
    try {
      const status = await askNode(address, credentials, { regionId });
      first ??= status;
      if (!isOutside(status)) {
        first = status;
        break;
      }
    } catch (error) {
      reason = error;
    }
  }
  if (first === undefined) throw reason;
  const asked: Asked[] = [];
  const isNew = ({ storeId }: StoreAddress): boolean =>
    asked.every(({ store }) => store.storeId !== storeId);
  // With several regions no store need know all others.
  for (let next = first.stores.filter(isNew); next.length > 0;) {
    const asking = next.map(async (store) => {
      const asked = askNode(store.address, credentials, { regionId });
      return { store, status: await asked.catch(() => undefined) };
    });
    asked.push(...(await Promise.all(asking)));
    const told = asked.flatMap(({ status }) => status?.stores ?? []).filter(isNew);
    next = [...new Map(told.map((store) => [store.storeId, store])).values()];
  }
  asked.sort((a, b) => a.store.storeId - b.store.storeId);
  return new Map(asked.map(({ store, status }) => [store.address, status]));
}

const PAUSE_MS = 50;

/** Begins again, until `endMs`, when a region has got another leader or range since `work` looked at it. @throws what `work` throws */
export async function whileRegionsChange<T>(
  clock: Env['clock'],
  endMs: number,
  work: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      const isOld = hasCode(error, 'NOKV_EPOCH') || hasCode(error, 'NOKV_NOT_LEADER');
      if (!isOld || clock.monotonicMs() > endMs) throw error;
      await clock.sleep(PAUSE_MS);
    }
  }
}

interface Asked {
  readonly store: StoreAddress;
  readonly status: NodeStatus | undefined;
}

/** One that waits to be added may know nobody, and the control plane knows itself. */
const isOutside = ({ storeId, regions }: NodeStatus): boolean =>
  isPdStore(storeId) || regions.every(({ role }) => role === 'waiting' || role === 'removed');
