/** Connections to the nodes of a cluster, by address, for a command that asks them many things. */
import { unlessAborted } from '../../base/aborted.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { ClusterNodes } from './digest-regions.js';
import type { Answer, Call } from '../../rpc/messages/calls.js';
import type { Credentials } from '../connect-to.js';
import { NodeLink, TIMEOUT_MS } from './node-link.js';

/** A replica that is behind, or starts again, is waited for so long. */
const WAIT_MS = 30_000;
const PAUSE_MS = 100;

export class NodeLinks implements ClusterNodes {
  readonly #env: Env;
  readonly #signal: AbortSignal;
  readonly #links: ReadonlyMap<string, NodeLink>;

  constructor(env: Env, nodes: readonly string[], credentials: Credentials, signal: AbortSignal) {
    this.#env = env;
    this.#signal = signal;
    this.#links = new Map(nodes.map((node) => [node, new NodeLink(env, node, credentials)]));
  }

  get reachable(): Iterable<string> {
    return this.#links.keys();
  }

  /**
   * undefined: it does not answer. `regionId` 0: of no region; `rangeVersion` 0: whichever it has. @throws (rejects) the reason of the
   * signal
   */
  async ask(node: string, call: Call, regionId = 0, rangeVersion = 0): Promise<Answer | undefined> {
    const link = this.#links.get(node);
    if (link === undefined) return undefined;
    try {
      return await unlessAborted(link.ask(call, regionId, TIMEOUT_MS, rangeVersion), this.#signal);
    } catch (error) {
      if (error instanceof NokvError) return undefined;
      throw error;
    }
  }

  /** As `ask`; again while the node is away, or refuses for now. */
  async askPatiently(
    node: string,
    call: Call,
    regionId: number,
    rangeVersion: number,
  ): Promise<Answer | undefined> {
    const { clock } = this.#env;
    const endMs = clock.monotonicMs() + WAIT_MS;
    for (;;) {
      const answer = await this.ask(node, call, regionId, rangeVersion);
      const isDone = answer?.outcome === 'done' || answer?.failure?.isRetryable === false;
      if (isDone || !this.#links.has(node) || clock.monotonicMs() > endMs) return answer;
      await clock.sleep(PAUSE_MS);
    }
  }

  close(): void {
    for (const link of this.#links.values()) link.close();
  }
}
