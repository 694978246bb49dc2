/** Asks single stores about their workdirs. rpc/messages/inspect.ts describes the protocol. */

import { NokvError } from '../../../base/errors.js';
import { hasFeature } from '../../../base/features.js';
import type { InspectResult, Question } from '../../../cluster/rpc/messages/inspect.js';
import type { StoreAddress } from '../../../cluster/rpc/messages/status.js';
import type { AdminSession } from './admin-session.js';

/** A store holds a request only for a moment, but a busy one may take longer to send a large report. */
const RESPONSE_MS = 15_000;

export interface InspectOptions {
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((progress: InspectResult) => void) | undefined;
}

/**
 * Resolves with the store's report as tagged JSON. It waits while the store works for another caller.
 * @throws NokvError NOKV_REFUSED if the store is too old; as `AdminSession.call`; the reason of the signal
 */
export async function inspectStore(
  session: AdminSession,
  { storeId, address }: StoreAddress,
  question: Question,
  { signal, onProgress }: InspectOptions = {},
): Promise<string> {
  const expected = { clusterId: '', storeId };
  // A node closes the connection at a call that it does not know.
  const node = await session.call('record', address, { kind: 'record', merge: undefined }, { expected });
  if (!hasFeature('cluster', node.versionMax, 'inspections')) {
    throw new NokvError(
      'NOKV_REFUSED',
      `Cannot inspect the store: it runs nokv ${node.nokvVersion}, which is too old`,
      {
        hint: 'Upgrade the store, or run the command with --workdir on its machine',
      },
    );
  }
  const call = { kind: 'inspect', runId: session.env.random.u32(), question } as const;
  for (;;) {
    signal?.throwIfAborted();
    const result = await session.call('inspect', address, call, { expected, timeoutMs: RESPONSE_MS });
    if (result.state === 'done') return result.json;
    onProgress?.(result);
  }
}
