/** A connection to one node of a cluster, for commands that ask it something; made when it is needed, and again when it was lost. */
import type { Env, SharedSecret } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { sharedSecretOf } from '../../env/shared-secret.js';
import { addressOf } from '../../rpc/address.js';
import type { Answer, Call } from '../../rpc/messages/calls.js';
import { ClientConnection } from '../../rpc/net/client-connection.js';
import type { RecordHolder } from '../../rpc/messages/cluster-record.js';
import {
  VERSION_OF_CLOCKS,
  VERSION_OF_CLUSTER_RECORD,
  VERSION_OF_RELAYED_VIEWS,
} from '../../rpc/format.js';
import { TurnOutbox } from '../../rpc/net/turn-outbox.js';
import type { Credentials } from '../connect-to.js';

/** For an answer. */
export const TIMEOUT_MS = 3000;

/** Who has to answer. */
export interface WantedNode {
  readonly clusterId: string;
  readonly storeId: number;
  /** It leads in this term, as a majority confirms; absent: whatever it does. */
  readonly term?: number;
}

export const ANYBODY: WantedNode = { clusterId: '', storeId: 0 };

/** A node that asks others has its secret as a proof. */
export type LinkCredentials = Credentials & {
  readonly sharedSecret?: SharedSecret | undefined;
  readonly records?: RecordHolder | undefined;
};

/** The first protocol version in which a store answers these calls. */
const FIRST_VERSIONS: Partial<Record<Call['kind'], number>> = {
  view: VERSION_OF_RELAYED_VIEWS,
  record: VERSION_OF_CLUSTER_RECORD,
  'realign-time': VERSION_OF_CLOCKS,
};

export class NodeLink {
  readonly address: string;
  readonly #env: Env;
  readonly #credentials: LinkCredentials;
  readonly #wanted: WantedNode;
  #connection: ClientConnection | undefined;

  constructor(env: Env, address: string, credentials: LinkCredentials, wanted = ANYBODY) {
    this.address = address;
    this.#env = env;
    this.#credentials = credentials;
    this.#wanted = wanted;
    this.#connection = undefined;
  }

  /**
   * `regionId` 0: of no region. `rangeVersion` 0: whichever it has.
   * @throws IoError when nobody answers there, NokvError NOKV_TIMEOUT, NOKV_REFUSED, also when it is another node
   */
  async ask(call: Call, regionId = 0, timeoutMs = TIMEOUT_MS, rangeVersion = 0): Promise<Answer> {
    const connection = this.#connection?.isOpen === true ? this.#connection : await this.#open();
    if (connection.caller.node.version < (FIRST_VERSIONS[call.kind] ?? 0)) {
      throw new NokvError('NOKV_REFUSED', `Cannot ask ${this.address}: its version is too old`, {
        hint: 'Upgrade that node to this release first; see docs/operations/upgrading.md',
        details: { protocol: connection.caller.node.version },
      });
    }
    const request = {
      regionId,
      rangeVersion,
      term: this.#wanted.term ?? 0,
      command: undefined,
      call,
    };
    return new Promise<Answer>((resolve, reject) => {
      const timer = this.#env.clock.setTimer(timeoutMs, () => {
        reject(new NokvError('NOKV_TIMEOUT', `Cannot ask ${this.address}: it does not answer`));
      });
      connection.ask({
        request: () => ({ leftMs: timeoutMs, ...request }),
        answered: (given) => {
          timer.cancel();
          resolve(given);
        },
        unanswered: (reason) => {
          timer.cancel();
          reject(reason);
        },
      });
    });
  }

  async #open(): Promise<ClientConnection> {
    const { secret, tls, sharedSecret, records } = this.#credentials;
    const { clusterId, storeId: wantedStoreId } = this.#wanted;
    const shared = secret === undefined ? sharedSecret : sharedSecretOf(secret);
    const identity = { clusterId, storeId: 0, wantedStoreId, tls, secret: shared, records };
    const outbox = new TurnOutbox(this.#env.clock);
    const address = addressOf(this.address);
    this.#connection = await ClientConnection.open(this.#env, outbox, address, identity, ignore);
    return this.#connection;
  }

  close(): void {
    this.#connection?.caller.channel.close(undefined);
  }
}

const ignore = (): undefined => undefined;
