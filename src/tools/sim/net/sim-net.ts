/**
 * The network between simulated machines. Each direction of a link can delay packets, lose them or be cut. Connections
 * can break, but a live connection delivers its bytes intact and in order.
 */

import type {
  DialTls,
  Connection,
  ConnectionHandler,
  ListenAddress,
  Listener,
  Net,
  TlsMaterial,
} from '../../../base/env.js';
import { IoError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import type { SimProcess } from '../world/process.js';
import type { World } from '../world/world.js';
import { Link, type LinkOptions } from './link.js';
import { Pipe } from './pipe.js';
import { SimSocket } from './socket.js';

/** A machine as the network sees it. */
export interface NetHost {
  /** Its address, as programs write it. */
  readonly address: string;
  readonly isUp: boolean;
}

interface Listening {
  readonly process: SimProcess;
  readonly host: NetHost;
  readonly isTls: boolean;
  /** Reached from the same machine only. */
  readonly isLoopback: boolean;
  readonly accept: (connection: Connection) => ConnectionHandler;
}

interface Pair {
  readonly sockets: readonly [SimSocket, SimSocket];
  readonly pipes: readonly [Pipe, Pipe];
  readonly hosts: readonly [NetHost, NetHost];
}

const LOOPBACK = new Set(['127.0.0.1', 'localhost', '::1']);
const ANY = new Set(['', '0.0.0.0', '::']);
/** The first retransmission timeout of a connection attempt. It doubles with each retry. */
const CALL_AGAIN_US = 1_000_000;
const FIRST_FREE_PORT = 32_768;
/** The sizes of the kernel's socket buffers. Each connection draws one. */
const WINDOW_BYTES = [4096, 65_536, 262_144, 1_048_576];

export class SimNet {
  readonly #world: World;
  readonly #random: Prng;
  readonly #linkOptions: LinkOptions;
  readonly #hosts = new Map<string, NetHost>();
  /** The links, keyed by "from>to". */
  readonly #links = new Map<string, Link>();
  /** The listeners, keyed by "address:port" or "address path". */
  readonly #listening = new Map<string, Listening>();
  /** Maps both sockets of each connection to their pair. */
  readonly #pairs = new Map<SimSocket, Pair>();
  #portCount = 0;
  /** Connections made so far. */
  connections = 0;

  constructor(world: World, linkOptions: LinkOptions) {
    this.#world = world;
    this.#random = world.random('net');
    this.#linkOptions = linkOptions;
  }

  addHost(host: NetHost): void {
    this.#hosts.set(host.address, host);
  }

  /** Returns the Net for a process on `host`. */
  netOf(process: SimProcess, host: NetHost): Net {
    return {
      listen: (address, tls, accept) => this.#listen(process, host, address, tls, accept),
      dial: (address, tls, timeoutMs, open) => this.#dial(process, host, address, tls, timeoutMs, open),
    };
  }

  link(from: string, to: string): Link {
    const name = `${from}>${to}`;
    return this.#links.getOrInsertComputed(name, () => new Link(this.#linkOptions, this.#world.random(`link ${name}`)));
  }

  /** Heals all links and restores their original settings. */
  healAll(): void {
    for (const link of this.#links.values()) {
      link.options = this.#linkOptions;
      if (link.isCut) link.heal();
    }
  }

  /** Breaks the connections that `choose` picks and returns their number. Each end notices independently. */
  breakConnections(choose: (from: string, to: string) => boolean): number {
    let count = 0;
    const seen = new Set<Pair>();
    for (const pair of [...this.#pairs.values()]) {
      if (seen.has(pair)) continue;
      seen.add(pair);
      if (!choose(pair.hosts[0].address, pair.hosts[1].address)) continue;
      count++;
      for (const pipe of pair.pipes) pipe.break();
      for (const socket of pair.sockets) {
        const atUs = this.#world.nowUs + this.link(pair.hosts[0].address, pair.hosts[1].address).travelUs(0);
        this.#world.at(atUs, undefined, EVENT_KINDS.network, () => socket.reset());
      }
    }
    return count;
  }

  /** Closes the connections and listeners of a process that has ended. */
  forget(process: SimProcess): void {
    for (const [name, listening] of this.#listening) {
      if (listening.process === process) this.#listening.delete(name);
    }
    for (const socket of [...this.#pairs.keys()]) if (socket.process === process) socket.die();
  }

  #listen(
    process: SimProcess,
    host: NetHost,
    address: ListenAddress,
    tls: TlsMaterial | undefined,
    accept: (connection: Connection) => ConnectionHandler,
  ): Promise<Listener> {
    const isOurs =
      'path' in address || address.host === host.address || LOOPBACK.has(address.host) || ANY.has(address.host);
    const port = 'path' in address ? 0 : address.port === 0 ? this.#freePort() : address.port;
    const shown = 'path' in address ? address.path : `${address.host}:${port}`;
    const name = 'path' in address ? `${host.address} ${address.path}` : `${host.address}:${port}`;
    const errno = !isOurs ? 'EADDRNOTAVAIL' : this.#listening.has(name) ? 'EADDRINUSE' : undefined;
    if (errno !== undefined) {
      return Promise.reject(new IoError({ op: 'listen', path: shown, errno }));
    }
    const listening = {
      process,
      host,
      accept,
      isTls: tls !== undefined,
      isLoopback: !('path' in address) && LOOPBACK.has(address.host),
    };
    this.#listening.set(name, listening);
    return Promise.resolve({
      address: shown,
      port,
      close: () => {
        if (this.#listening.get(name) === listening) this.#listening.delete(name);
        return Promise.resolve();
      },
    });
  }

  #freePort(): number {
    return FIRST_FREE_PORT + (this.#portCount++ % 28_000);
  }

  #dial(
    process: SimProcess,
    from: NetHost,
    address: ListenAddress,
    tls: DialTls | undefined,
    timeoutMs: number,
    open: (connection: Connection) => ConnectionHandler,
  ): Promise<void> {
    const isNear = 'path' in address || LOOPBACK.has(address.host);
    const to = isNear ? from : this.#hosts.get(address.host);
    const shown = 'path' in address ? address.path : `${address.host}:${address.port}`;
    if (to === undefined) {
      return Promise.reject(new IoError({ op: 'connect', path: shown, errno: 'ENOTFOUND' }));
    }
    const name = 'path' in address ? `${to.address} ${address.path}` : `${to.address}:${address.port}`;
    return new Promise((resolve, reject) => {
      const fail = (errno: string): void => {
        call.isOver = true;
        timeout.cancel();
        reject(new IoError({ op: 'connect', path: shown, errno }));
      };
      const call = { isOver: false };
      const timeout = process.post(timeoutMs * 1000, EVENT_KINDS.dial, () => fail('ETIMEDOUT'));
      const answer = (errno: string | undefined, socket: SimSocket | undefined): void => {
        process.post(0, EVENT_KINDS.dial, () => {
          if (call.isOver) {
            socket?.destroy();
            return;
          }
          // The connection may have broken before the dialer learned that it was established.
          const reason = errno ?? (socket?.isClosed === true ? 'ECONNRESET' : undefined);
          if (reason !== undefined) {
            fail(reason);
            return;
          }
          call.isOver = true;
          timeout.cancel();
          socket?.open(open);
          resolve();
        });
      };
      const isDead = (): boolean => call.isOver || process.isDead;
      this.#call({ process, from, to, name, shown, isTls: tls !== undefined, isDead, answer }, 1);
    });
  }

  /** Attempts to connect, and retries without a response until the dialer gives up. */
  #call(call: Call, attempt: number): void {
    const { from, to } = call;
    const there = this.link(from.address, to.address);
    const back = this.link(to.address, from.address);
    const { nowUs } = this.#world;
    this.#world.at(nowUs + there.travelUs(0), undefined, EVENT_KINDS.network, () => {
      if (call.isDead()) return;
      if (there.isCut || back.isCut || !to.isUp) {
        const againUs = nowUs + CALL_AGAIN_US * 2 ** (attempt - 1);
        this.#world.at(againUs, undefined, EVENT_KINDS.network, () => {
          if (!call.isDead()) this.#call(call, attempt + 1);
        });
        return;
      }
      const found = this.#listening.get(call.name);
      const isThere = found !== undefined && (!found.isLoopback || from === to);
      const errno = !isThere ? 'ECONNREFUSED' : found.isTls === call.isTls ? undefined : 'ECONNRESET';
      const socket = errno === undefined && isThere ? this.#connect(call, found) : undefined;
      const atUs = this.#world.nowUs + back.travelUs(0);
      this.#world.at(atUs, undefined, EVENT_KINDS.network, () => call.answer(errno, socket));
    });
  }

  /** Creates both sockets. As with a kernel's accept queue, this happens before the listening process knows. */
  #connect(call: Call, { process, host, accept }: Listening): SimSocket {
    this.connections++;
    const callerAddress = `${call.from.address}:${this.#freePort()}`;
    const forget = (socket: SimSocket): void => void this.#pairs.delete(socket);
    const caller = new SimSocket(call.process, callerAddress, call.shown, () => call.from.isUp, forget);
    const called = new SimSocket(process, call.shown, callerAddress, () => host.isUp, forget);
    const there = this.link(call.from.address, host.address);
    const back = this.link(host.address, call.from.address);
    const windowBytes = WINDOW_BYTES[this.#random.below(WINDOW_BYTES.length)] as number;
    const pipe = (links: { there: Link; back: Link }, writer: SimSocket, reader: SimSocket): Pipe =>
      new Pipe(this.#world, this.#random, windowBytes, links, { writer, reader });
    const forth = pipe({ there, back }, caller, called);
    const answers = pipe({ there: back, back: there }, called, caller);
    caller.join({ out: forth, in: answers });
    called.join({ out: answers, in: forth });
    const pair: Pair = {
      sockets: [caller, called],
      pipes: [forth, answers],
      hosts: [call.from, host],
    };
    this.#pairs.set(caller, pair).set(called, pair);
    process.post(0, EVENT_KINDS.accept, () => called.open(accept));
    return caller;
  }
}

/** A connection attempt. */
interface Call {
  readonly process: SimProcess;
  readonly from: NetHost;
  readonly to: NetHost;
  readonly name: string;
  readonly shown: string;
  readonly isTls: boolean;
  readonly isDead: () => boolean;
  readonly answer: (errno: string | undefined, socket: SimSocket | undefined) => void;
}
