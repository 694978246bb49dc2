/**
 * The real network: TCP, TLS and Unix sockets. Sockets use TCP_NODELAY, so callers must batch small writes themselves,
 * as the outbox does. Node's network modules are loaded on first use, to keep the start of other commands fast.
 */

import type { X509Certificate } from 'node:crypto';
import type { BoundSocket, LookupFunction, OnReadOpts, Server, Socket } from 'node:net';
import { basename, dirname, join } from 'node:path';
import type {
  DialTls,
  Connection,
  ConnectionHandler,
  ListenAddress,
  Listener,
  Log,
  Net,
  TlsMaterial,
} from '../../base/env.js';
import { SILENT_LOG } from '../../base/env.js';
import { IoError, NokvError } from '../../base/errors.js';
import { ThrottledLog } from '../../base/throttled-log.js';
import { NodeClock } from '../node-clock.js';
import { HAS_NAMED_PIPES, HAS_SOCKET_DESCRIPTORS, SOCKET_PATH_BYTES_MAX } from '../platform/sockets.js';
import { realPathOf } from '../real-path.js';
import { setImmediate } from '../real-timers.js';
import { clientContextOf } from './client-context.js';
import { clientNameOf } from './client-name.js';
import { brokenConnection, logHandshakeFailures, validityProblem } from './connection-failures.js';
import { admitSocket, budgetConnections, isShortOfDescriptors } from './descriptor-budget.js';
import { addressText, Dial } from './dial.js';
import { limitHandshakes } from './handshake-queue.js';
import { NameResolver } from './name-resolver.js';
import { NetInput } from './net-input.js';
import { NetOutbox, NO_DESCRIPTOR } from './net-outbox.js';
import { contextOptionsOf, followReplacements } from './server-context.js';

/** A client that does not finish its TLS handshake is cut off after this. */
const HANDSHAKE_MS_MAX = 10_000;
/** The idle time before TCP keepalive probes start. Redis uses keepalive too. */
const KEEP_ALIVE_MS = 60_000;
/**
 * The connections that the system queues until they are accepted. Linux caps this at net.core.somaxconn, by
 * default 4096.
 */
const BACKLOG = 8192;
/** The limit on log lines about failed TLS handshakes per minute and listener. */
const FAILURES_LOGGED_MAX = 100;

const SOCKET_OPTIONS = {
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: KEEP_ALIVE_MS,
  allowHalfOpen: true,
};

export class NodeNet implements Net {
  /** The buffers that all outgoing connections share. */
  #dialed: { readonly input: NetInput; readonly outbox: NetOutbox } | undefined = undefined;
  readonly #names: NameResolver;
  readonly #log: Log;

  constructor(log: Log = SILENT_LOG, names = new NameResolver()) {
    this.#names = names;
    this.#log = log;
  }

  get isShortOfDescriptors(): boolean {
    return isShortOfDescriptors();
  }

  async listen(
    asked: ListenAddress,
    tls: TlsMaterial | undefined,
    accept: (connection: Connection) => ConnectionHandler,
  ): Promise<Listener> {
    const address = settledAddress(asked);
    // Immediates come when all sockets that had input in this turn have been read.
    const outbox = new NetOutbox((callback) => void setImmediate(callback));
    const server =
      tls === undefined
        ? await plainServer(outbox, accept)
        : await tlsServer(tls, this.#log, (socket) =>
            attachStream(socket, outbox, (connection) =>
              accept(Object.assign(connection, { clientName: clientNameOf(socket) })),
            ),
          );
    if ('path' in address) await preparePath(address.path);
    await listen(server, address);
    // A failure to accept (no descriptor left) concerns one client; the server goes on.
    server.on('error', () => undefined);
    return new NodeListener(server, asked);
  }

  async dial(
    address: ListenAddress,
    tls: DialTls | undefined,
    timeoutMs: number,
    open: (connection: Connection) => ConnectionHandler,
  ): Promise<void> {
    this.#dialed ??= {
      input: new NetInput(),
      outbox: new NetOutbox((callback) => void setImmediate(callback)),
    };
    const { input, outbox } = this.#dialed;
    const dial = new Dial(address, this.#names);
    if (tls !== undefined) {
      const { socket, own } = await tlsSocket(address, tls, dial.lookup);
      return dial.connected(socket, 'secureConnect', timeoutMs, () => {
        const certificateProblem = own && validityProblem(own);
        attachStream(socket, outbox, (connection) => open(Object.assign(connection, { certificateProblem })));
      });
    }
    const { connect } = await import('node:net');
    let handler: ConnectionHandler | undefined;
    const onread = readInto(input, outbox, () => handler);
    const socket = connect({ ...address, ...DIAL_OPTIONS, lookup: dial.lookup, onread });
    return dial.connected(socket, 'connect', timeoutMs, () => {
      handler = attach(socket, outbox, open, descriptorOf(handleOf(socket)));
    });
  }
}

const DIAL_OPTIONS = { noDelay: true, keepAlive: true, allowHalfOpen: true };

/** Starts a TLS connection. `own` is the client's certificate, if it has one. */
async function tlsSocket(
  address: ListenAddress,
  tls: DialTls,
  lookup: LookupFunction,
): Promise<{ readonly socket: Socket; readonly own: X509Certificate | undefined }> {
  const { connect } = await import('node:tls');
  if (tls.key !== undefined) (await import('../shared-secret.js')).noteClientKey();
  const { isIP } = await import('node:net');
  // Send the host name by SNI, which selects the server behind a shared address.
  const name = 'host' in address && isIP(address.host) === 0 ? { servername: address.host } : {};
  const options = { ...address, ...DIAL_OPTIONS, ...name, lookup };
  try {
    const { secureContext, own } = await clientContextOf(tls);
    return { socket: connect({ ...options, secureContext }), own };
  } catch (cause) {
    throw badCertificate('connect', cause);
  }
}

/**
 * Makes a socket path absolute if the result fits the length limit, because the server removes the file by its path
 * when it closes. A name in Linux's abstract namespace begins with NUL and is left alone.
 */
function settledAddress(address: ListenAddress): ListenAddress {
  if (!('path' in address) || HAS_NAMED_PIPES || /^(?:\0|$)/.test(address.path)) return address;
  const path = join(realPathOf(dirname(address.path)), basename(address.path));
  return Buffer.byteLength(path) > SOCKET_PATH_BYTES_MAX ? address : { path };
}

type Accept = (connection: Connection) => ConnectionHandler;

async function plainServer(outbox: NetOutbox, accept: Accept): Promise<Server> {
  const net = await import('node:net');
  const input = new NetInput();
  const options = { ...SOCKET_OPTIONS, pauseOnConnect: true };
  return net.createServer(options, (socket) => {
    const handle = takeHandle(socket);
    if (handle !== undefined) attachReader(net.Socket, handle, input, outbox, accept);
    else if (admitSocket(socket)) attachStream(socket, outbox, accept);
  });
}

async function tlsServer(tls: TlsMaterial, log: Log, open: (socket: Socket) => void): Promise<Server> {
  const { createServer } = await import('node:tls');
  const { X509Certificate } = await import('node:crypto');
  const { ca } = tls;
  const options = {
    ...contextOptionsOf(tls),
    ...(ca === undefined ? {} : { requestCert: true, rejectUnauthorized: true }),
    ...SOCKET_OPTIONS,
    // A client that leaves during the handshake would otherwise hold its descriptor until the timeout.
    allowHalfOpen: false,
    handshakeTimeout: HANDSHAKE_MS_MAX,
  };
  try {
    // Reject a CA file without a certificate now. Node would accept it and then refuse every client.
    if (ca !== undefined) new X509Certificate(Buffer.from(ca));
    const server = createServer(options, (socket) => {
      socket.allowHalfOpen = true;
      open(socket);
    });
    const failures = new ThrottledLog(log, new NodeClock(), FAILURES_LOGGED_MAX);
    const own = followReplacements(server, tls, log);
    logHandshakeFailures(server, own, failures);
    limitHandshakes(server);
    budgetConnections(server);
    return server;
  } catch (cause) {
    throw badCertificate('listen', cause);
  }
}

function badCertificate(call: 'listen' | 'connect', cause: unknown): NokvError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  const short = reason.split('::').at(-1) ?? '';
  const message = `Cannot ${call} with TLS: key or certificate is bad (${short})`;
  return new NokvError('NOKV_INVALID', message, {
    hint: 'Give PEM files of a key and of its certificate, and of the certificate of an authority',
    details: { reason },
    cause,
  });
}

/**
 * Removes the stale socket file of a killed process, which would prevent listening. @throws NokvError NOKV_INVALID for
 * a path that the system would misinterpret or reject with a misleading error
 */
async function preparePath(path: string): Promise<void> {
  if (HAS_NAMED_PIPES) return;
  const bytes = Buffer.byteLength(path);
  // The path must fit in sockaddr_un, or libuv would truncate it.
  if (bytes > SOCKET_PATH_BYTES_MAX) {
    throw new NokvError('NOKV_INVALID', `Cannot listen at ${path}: the path is too long`, {
      hint: `The path of a socket has up to ${SOCKET_PATH_BYTES_MAX} bytes: choose a shorter one, or a relative one`,
      details: { path, bytes },
    });
  }
  const { lstatSync, statSync, unlinkSync } = await import('node:fs');
  if (statSync(dirname(path), { throwIfNoEntry: false })?.isDirectory() !== true) {
    throw new NokvError('NOKV_NOT_FOUND', `Cannot listen at ${path}: there is no such directory`, {
      hint: 'Make the directory, or choose another path',
      details: { path },
    });
  }
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (stat === undefined) return;
  if (!stat.isSocket()) {
    throw new NokvError('NOKV_INVALID', `Cannot listen at ${path}: it is no socket`, {
      hint: 'Choose another path; only a socket that a killed server left behind is replaced',
      details: { path },
    });
  }
  const { connect } = await import('node:net');
  // On BSD systems, a stopped server with a full backlog refuses too, and no file names its process. It loses only its
  // address here.
  const isDead = await new Promise<boolean>((resolve) => {
    const socket = connect(path);
    socket.on('connect', () => {
      socket.destroy();
      resolve(false);
    });
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code === 'ECONNREFUSED'));
  });
  if (isDead) unlinkSync(path);
}

function listen(server: Server, address: ListenAddress): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void => {
      const path = 'path' in address ? address.path : `${address.host}:${address.port}`;
      const hint =
        error.code === 'EADDRINUSE'
          ? 'Another process listens there: stop it, or choose another address'
          : 'Check the address';
      const errno = error.code ?? 'EINVAL';
      reject(new IoError({ op: 'listen', path, errno }, { cause: error, hint }));
    };
    server.once('error', onError);
    server.listen({ ...address, backlog: BACKLOG }, () => {
      server.off('error', onError);
      resolve();
    });
  });
}

class NodeListener implements Listener {
  readonly address: string;
  readonly port: number;
  readonly #server: Server;
  #closing: Promise<void> | undefined = undefined;

  constructor(server: Server, asked: ListenAddress) {
    this.#server = server;
    const bound = server.address();
    if ('path' in asked || typeof bound !== 'object' || bound === null) {
      this.address = 'path' in asked ? asked.path : '';
      this.port = 0;
    } else {
      this.address = addressText(asked.host, bound.port);
      this.port = bound.port;
    }
  }

  close(): Promise<void> {
    // The server stops listening at once. Its callback would also wait for the last connection to end.
    this.#closing ??= Promise.resolve(void this.#server.close());
    return this.#closing;
  }
}

/** A socket that is read as any stream is. Its input may have been paused. */
function attachStream(socket: Socket, outbox: NetOutbox, accept: Accept): void {
  const handler = attach(socket, outbox, accept);
  socket.on('data', (bytes: Buffer) => {
    outbox.isReading = true;
    try {
      handler.onData(bytes);
    } finally {
      outbox.isReading = false;
    }
  });
  socket.resume();
}

/** Node's internal handle of a socket. */
type SystemHandle = Readonly<Record<'useUserBuffer' | 'readStart' | 'fd', unknown>>;

/**
 * Returns undefined if this Node version has different internals, and on Windows, where a read may claim its buffer
 * before it completes.
 */
function handleOf(socket: Socket): SystemHandle | undefined {
  const handle = (socket as unknown as { _handle?: SystemHandle | null })._handle;
  const isKnown = typeof handle?.useUserBuffer === 'function' && typeof handle.readStart === 'function';
  return isKnown && HAS_SOCKET_DESCRIPTORS ? handle : undefined;
}

function descriptorOf(handle: SystemHandle | undefined): number {
  return typeof handle?.fd === 'number' ? handle.fd : NO_DESCRIPTOR;
}

/**
 * Detaches the handle from a socket, so that it can be read without the stream layers, which take half of a small
 * request's time in Node. `new Socket({ onread })` is the documented way, but a server creates its own sockets and has
 * no such option. Returns undefined and leaves the socket intact if the handle cannot be used.
 */
function takeHandle(socket: Socket): SystemHandle | undefined {
  const handle = handleOf(socket);
  if (handle === undefined) return undefined;
  (socket as unknown as { _handle: null })._handle = null;
  // Nothing is left in it to close; the server counts it as gone.
  socket.destroy();
  return handle;
}

/** A socket that reads into memory which all of them share. */
function attachReader(
  SocketClass: typeof Socket,
  handle: SystemHandle,
  input: NetInput,
  outbox: NetOutbox,
  accept: Accept,
): void {
  const onread: OnReadOpts = readInto(input, outbox, () => handler);
  // The constructor also accepts the handle of a connection, although its declaration names only a bound socket.
  const options = { handle: handle as unknown as BoundSocket, allowHalfOpen: true, onread };
  // Input begins in a later turn: the handler is there by then.
  const descriptor = descriptorOf(handle);
  const socket = new SocketClass(options);
  const handler = admitSocket(socket) ? attach(socket, outbox, accept, descriptor) : undefined;
}

function readInto(input: NetInput, outbox: NetOutbox, handlerOf: () => ConnectionHandler | undefined): OnReadOpts {
  const callback = (length: number): boolean => {
    outbox.isReading = true;
    try {
      const handler = handlerOf();
      const isLent = handler?.onlyCopies?.(input.buffer, length) === true;
      handler?.onData(isLent ? input.buffer.subarray(0, length) : input.take(length));
    } finally {
      outbox.isReading = false;
    }
    return true;
  };
  return { buffer: input.buffer, callback };
}

/** Attaches a handler to a socket. `descriptor` is given if writes may bypass the socket's stream. */
function attach(socket: Socket, outbox: NetOutbox, accept: Accept, descriptor = NO_DESCRIPTOR): ConnectionHandler {
  const connection = new NodeConnection(socket, outbox, descriptor);
  // Before anything can fail: an error without a listener would end the process.
  let reason: Error | undefined;
  socket.on('error', (error) => {
    reason = brokenConnection(connection.remoteAddress, error);
  });
  const handler = accept(connection);
  socket.on('drain', () => handler.onDrain());
  socket.on('end', () => handler.onEnd());
  socket.on('close', () => handler.onClose(reason));
  return handler;
}

class NodeConnection implements Connection {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly #socket: Socket;
  readonly #outbox: NetOutbox;
  readonly #descriptor: number;
  #isCorked = false;

  constructor(socket: Socket, outbox: NetOutbox, descriptor: number) {
    this.#socket = socket;
    this.#outbox = outbox;
    this.#descriptor = descriptor;
    this.remoteAddress = addressText(socket.remoteAddress, socket.remotePort);
    this.localAddress = addressText(socket.localAddress, socket.localPort);
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength;
  }

  write(bytes: Uint8Array): boolean {
    if (!this.#socket.writable) return true;
    const descriptor = this.#isCorked ? NO_DESCRIPTOR : this.#descriptor;
    return this.#outbox.write(this.#socket, bytes, descriptor);
  }

  cork(): void {
    this.#outbox.flush();
    this.#isCorked = true;
    this.#socket.cork();
  }

  uncork(): void {
    this.#isCorked = false;
    this.#socket.uncork();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    this.#outbox.flush();
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  unref(): void {
    this.#socket.unref();
  }
}
