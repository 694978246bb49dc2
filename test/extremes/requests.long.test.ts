/**
 * No request stops a store or PD, or moves the cluster time: every field of every RPC gets extreme values, over the
 * real codec.
 */

import { describe, expect, it } from 'vitest';
import { KEY_BYTES_MAX } from '../../src/base/limits.js';
import { timestampOf } from '../../src/base/time/timestamp.js';
import { addressOf } from '../../src/cluster/rpc/address.js';
import type { Call, Request, RpcResponse } from '../../src/cluster/rpc/messages/calls.js';
import { INSPECTED_ITEMS_MAX } from '../../src/cluster/rpc/messages/inspect.js';
import type { PrewriteCall, ResolveCall } from '../../src/cluster/rpc/messages/txn.js';
import { ClientConnection } from '../../src/cluster/rpc/net/client-connection.js';
import { TurnOutbox } from '../../src/cluster/rpc/net/turn-outbox.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM, locksOf } from '../../src/engine/key.js';
import { requestFor } from '../cluster/rpc/request-for.js';
import { samplesAt } from '../cluster/rpc/sample-calls.js';
import { IS_FULL } from '../support/depth.js';
import { ExtremeWorld, LAYOUTS } from './extreme-world.js';
import { MANY, variantsOf } from './variants.js';

const PD_ADDRESS = '10.0.1.1:20170';
const NUMBERS = [0, 1, 2 ** 31, 2 ** 32, 2 ** 52, 2 ** 53 - 2, 2 ** 53 - 1];
/** The commit record of a primary key lies in the family two above its own. */
const FAMILIES = [0, locksOf(FAMILY_DEFAULT), FAMILY_DEFAULT - 1, FAMILY_SYSTEM - 2, FAMILY_SYSTEM, 255];
/**
 * The empty key and the high key invert a range when they are its bounds. Zero bytes take twice their size in the
 * engine.
 */
const KEYS = [Buffer.of(), Buffer.of(255), Buffer.alloc(KEY_BYTES_MAX), Buffer.alloc(KEY_BYTES_MAX + 1)];
/** Strings that the wire encodes as a number. */
const ENUMS = new Set(['kind', 'type', 'step', 'role', 'isolation', 'format', 'update', 'subject']);

/** True if the codec must refuse an inspection for its size, which closes the connection. */
function isOversized({ call }: Request): boolean {
  if (call.kind !== 'inspect' || call.question.subject === 'space') return false;
  const { question } = call;
  const items = question.subject === 'find' ? question.versionsMax : question.count;
  return items < 1 || items > INSPECTED_ITEMS_MAX || (question.subject === 'find' && question.families.length > 3);
}

function extremesOf(value: unknown, name: string): readonly unknown[] {
  if (typeof value === 'number') return name === 'family' ? FAMILIES : NUMBERS;
  if (typeof value === 'boolean') return [!value];
  if (typeof value === 'string') return ENUMS.has(name) ? [] : ['', '__proto__', 'x'.repeat(70_000)];
  if (value instanceof Uint8Array) return name === 'start' || name === 'end' ? [...KEYS, undefined] : KEYS;
  if (!Array.isArray(value) || value.length === 0) return [];
  return [[], Array<unknown>(MANY).fill(value[0])];
}

class RequestWorld extends ExtremeWorld {
  readonly #connections = new Map<string, ClientConnection>();
  #commands = 0;

  /** A valid request. Each one has a new request id and a new startTs. */
  requestOf(kind: Call['kind'], index: number): Request {
    const nowMs = Math.floor(this.env.clock.nowMs());
    const call = samplesAt(timestampOf(nowMs), nowMs)[kind][index] as Call;
    const command = { client: 7, number: ++this.#commands, sentMs: 2 ** 40, isRepeated: false };
    const named = kind === 'write' || kind === 'execute' ? command : undefined;
    const rangeVersion = kind === 'execute' ? 1 : 0;
    return requestFor(call, { leftMs: 200, rangeVersion, requestId: named });
  }

  get leaderAddress(): string {
    const leaders = [...this.nodes].filter(([, { store }]) =>
      [...store.peers].some(({ regionId, isLeader }) => regionId === 1 && isLeader),
    );
    return this.addresses[(leaders[0]?.[0] ?? 1) - 1] as string;
  }

  /**
   * Sends a request to the leader. A step of two-phase commit gets the other steps around it, so that it has an effect
   * and leaves no lock.
   */
  async sendInPlace(request: Request, sample: Request): Promise<RpcResponse> {
    const send = (call: Call): Promise<RpcResponse> => this.send(this.leaderAddress, { ...sample, call });
    const step = ({ transaction }: PrewriteCall | ResolveCall, version: number): Call => {
      const key = Buffer.from('d');
      return {
        kind: 'resolve',
        transaction,
        key,
        step: version > 0 ? 'commit' : 'roll-back',
        commitTs: version,
        isExpired: false,
      };
    };
    const { call } = request;
    if (sample.call.kind === 'resolve') {
      const { transaction } = sample.call;
      await send({
        kind: 'prewrite',
        transaction,
        conditions: [],
        operations: [{ type: 'del', ...transaction.primary }],
      });
    }
    const answer = await this.send(this.leaderAddress, request);
    if (call.kind === 'prewrite' && answer.outcome === 'done') {
      await send(step(call, timestampOf(this.env.clock.nowMs())));
    }
    if (sample.call.kind === 'resolve') await send(step(sample.call, 0));
    return answer;
  }

  async send(address: string, request: Request): Promise<RpcResponse> {
    let connection = this.#connections.get(address);
    if (connection?.isOpen !== true) {
      const identity = {
        clusterId: '',
        storeId: 0,
        wantedStoreId: 0,
        tls: undefined,
        secret: undefined,
      };
      const outbox = new TurnOutbox(this.env.clock);
      connection = await this.settled(
        ClientConnection.open(this.env, outbox, addressOf(address), identity, () => undefined),
      );
      this.#connections.set(address, connection);
    }
    const open = connection;
    return this.settled(
      new Promise<RpcResponse>((resolve, reject) =>
        open.send({ request: () => request, onResponse: resolve, onConnectionLost: reject }),
      ),
    );
  }
}

const KINDS = Object.keys(samplesAt(0, 0)) as Call['kind'][];
/** The calls that PD answers itself, or passes on to its own Raft group. */
const PD_KINDS: readonly Call['kind'][] = [
  'timestamp',
  'term',
  'ids',
  'report',
  'stores',
  'view',
  'record',
  'status',
  'lead',
  'members',
  'join',
  'forget',
  'digest',
  'drop-history',
];

/** The wire counts these in microseconds, so the largest numbers cannot be sent. */
const UNSENDABLE = /\.(sentMs|sinceMs) = \d{16}/;

/**
 * Sends every variant of the samples of a kind. A timestamp must be current, so each variant is cut from a new sample.
 */
async function sendVariants(
  world: RequestWorld,
  kind: Call['kind'],
  isForPd: boolean,
  sendsLongLists = true,
): Promise<void> {
  for (const index of samplesAt(0, 0)[kind].keys()) {
    for (const { name, apply } of variantsOf(world.requestOf(kind, index), extremesOf)) {
      // The fields around the call are the same for all samples of a kind.
      if ((index > 0 && !name.startsWith('.call')) || UNSENDABLE.test(name)) continue;
      if (!sendsLongLists && name.endsWith(`${MANY} items`)) continue;
      const sample = world.requestOf(kind, index);
      const request = apply(isForPd ? { ...sample, regionId: 0 } : sample);
      const sending = isForPd ? world.send(PD_ADDRESS, request) : world.sendInPlace(request, sample);
      const where = `${kind}[${index}]${name}`;
      if (isOversized(request)) {
        await expect(sending, where).rejects.toMatchObject({ errno: 'ECONNRESET' });
        world.expectRunning(where);
        continue;
      }
      // The codec refuses a cluster record that is out of range, which closes the connection.
      const answer = await (name.startsWith('.call.merge.') ? sending.catch(() => undefined) : sending);
      // A handler that throws is answered with NOKV_IO.
      expect(answer?.failure?.code, where).not.toBe('NOKV_IO');
      world.expectRunning(where);
    }
  }
  // The stores report to PD, and PD schedules, on what the requests have left behind.
  await world.pass(2000);
  await world.expectServing();
}

describe.each(LAYOUTS)('a store of $name', ({ cuts }) => {
  it.each(KINDS.filter((kind) => kind !== 'report'))('survives extreme values in every field of %s', async (kind) => {
    const world = await new RequestWorld({ cuts }).start();
    await world.expectServing();
    // Long lists cost the most time, so the short depth sends them in one layout only.
    await sendVariants(world, kind, false, IS_FULL || cuts.length > 0);
  });
});

it('a leader refuses locks that would not fit a frame to its followers', async () => {
  const world = await new RequestWorld({ cuts: ['n'] }).start();
  await world.expectServing();
  const primary = { family: FAMILY_DEFAULT, key: Buffer.alloc(KEY_BYTES_MAX, 'd') };
  const operations = Array.from({ length: 1000 }, (_, i) => {
    return { type: 'del', family: FAMILY_DEFAULT, key: Buffer.from(`d${i}`) } as const;
  });
  const transaction = { startTs: timestampOf(world.env.clock.nowMs()), primary };
  const call = { kind: 'prewrite', transaction, conditions: [], operations } as const;
  const answer = await world.send(world.leaderAddress, { ...world.requestOf('prewrite', 0), call });
  expect(answer).toMatchObject({ outcome: 'none', failure: { code: 'NOKV_INVALID' } });
  await world.expectServing();
});

describe('PD', () => {
  it.each(PD_KINDS)('survives extreme values in every field of %s', async (kind) => {
    const world = await new RequestWorld({ cuts: ['n'] }).start();
    await world.expectServing();
    await sendVariants(world, kind, true);
  });
});
