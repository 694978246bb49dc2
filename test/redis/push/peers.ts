/** A gateway with all commands on any backend, and clients in memory that show each reply as one line of text. */

import { onTestFinished } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { SCRIPT_TOOLS } from '../../../src/env/script-tools.js';
import type { UserOptions } from '../../../src/redis/acl/user-store.js';
import type { Backend } from '../../../src/redis/backend.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { GatewayConfig, type GatewayConfigInput } from '../../../src/redis/config/config.js';
import { Gateway } from '../../../src/redis/gateway.js';
import { serve, type Served } from '../backend/embedded/backend-fixture.js';
import { FACTS, request } from '../gateway-fixture.js';
import { MemClient } from '../mem-net.js';

/** The reply at `at`, and its end; undefined: it is not complete. */
function parse(text: string, at: number): [shown: string, end: number] | undefined {
  let end = text.indexOf('\r\n', at) + 2;
  if (end < 2) return undefined;
  const [type, rest] = [text[at]!, text.slice(at + 1, end - 2)];
  const count = Number(rest);
  if ('+-:,'.includes(type)) return [rest, end];
  if (type === '_' || count < 0) return ['nil', end];
  if ('$='.includes(type)) {
    return text.length < end + count + 2 ? undefined : [text.slice(end, end + count), end + count + 2];
  }
  const members: string[] = [];
  while (members.length < (type === '%' ? 2 * count : count)) {
    const member = parse(text, end);
    if (member === undefined) return undefined;
    members.push(member[0]);
    end = member[1];
  }
  return [`${type === '>' ? '>' : ''}[${members.join(' ')}]`, end];
}

export class Peer {
  #text = '';

  constructor(
    readonly socket: MemClient,
    readonly step: () => Promise<void>,
  ) {}

  /** Sends the commands in one chunk. Their arguments are separated by spaces. */
  send(...commands: string[]): void {
    this.socket.send(Buffer.concat(commands.map((command) => request(...command.split(' ')))));
  }

  /** Returns the next reply, if it has arrived. */
  take(): string | undefined {
    this.#text += this.socket.takeReceived().toString('latin1');
    const [shown, end = 0] = parse(this.#text, 0) ?? [];
    this.#text = this.#text.slice(end);
    return shown;
  }

  /** The next replies, with a comma between them. */
  async read(count = 1): Promise<string> {
    const replies: string[] = [];
    while (replies.length < count) {
      const reply = this.take() ?? (this.socket.isClosed ? 'closed' : undefined);
      if (reply === undefined) await this.step();
      else replies.push(reply);
    }
    return replies.join(', ');
  }

  ask(...commands: string[]): Promise<string> {
    this.send(...commands);
    return this.read(commands.length);
  }
}

export class Peers {
  readonly gateway: Gateway;

  /** `step` lets the server work. It is closed with the test. */
  constructor(
    { clock, random, log }: Env,
    backend: Backend,
    readonly step: () => Promise<void>,
    config: GatewayConfigInput = {},
    users?: UserOptions,
  ) {
    const parts = { backend, clock, random, log, commands: DATA_COMMANDS, facts: FACTS };
    this.gateway = new Gateway({
      ...parts,
      users,
      scriptTools: SCRIPT_TOOLS,
      config: new GatewayConfig(config),
      onShutdown: () => undefined,
    });
    this.gateway.start();
    onTestFinished(async () => {
      for (const session of this.gateway.clients.values()) session.destroy();
      await this.gateway.close(0);
      await backend.close();
    });
  }

  connect(address = '127.0.0.1:1'): Peer {
    const socket = new MemClient(address, 'server', (one) => this.gateway.accept(one));
    return new Peer(socket, this.step);
  }

  /** A new client that has the replies to these commands. */
  async after(...commands: string[]): Promise<Peer> {
    const peer = this.connect();
    await peer.ask(...commands);
    return peer;
  }

  /** A new client that is blocked by one of these commands. */
  async blocked(...commands: string[]): Promise<Peer> {
    const peer = this.connect();
    const session = this.gateway.clients.get(Number(await peer.ask('CLIENT ID')))!;
    peer.send(...commands);
    while (!session.isBlocked) await this.step();
    return peer;
  }
}

/** On a simulated machine. */
export async function embedded(config?: GatewayConfigInput): Promise<Served & { peers: Peers; client: Peer }> {
  const served = await serve();
  const peers = new Peers(served.env, served.backend, () => served.env.clock.nextTurn(), config);
  return { ...served, peers, client: peers.connect() };
}
