/** The rules of sockets and named pipes that differ between platforms. */
const IS_LINUX = process.platform === 'linux';
const IS_WINDOWS = process.platform === 'win32';

/**
 * True if the `path` of a listener names a pipe, and not a socket in the file system. Source: uv_pipe_bind in libuv's
 * src/win/pipe.c.
 *
 *  - A listener always has waiting instances of its pipe, and a bind fails if the name is taken. ENOENT therefore
 *    proves that the listener has ended. Any user may then take the name.
 *  - A listener whose thread is blocked runs out of instances. A further connection waits for 30 seconds
 *    (pipe_connect_thread_proc).
 *  - Only the creator, administrators and the system may write a pipe. Source: "Named Pipe Security and Access Rights"
 *    in the Win32 docs.
 */
export const HAS_NAMED_PIPES: boolean = IS_WINDOWS;

/** Returns the path of a named pipe of this machine. */
export const pipePath = (name: string): string => `\\\\.\\pipe\\${name}`;

/**
 * True if a socket path that begins with NUL names no file, and vanishes with its listener. Source: "IPC support" in
 * Node's net.md.
 */
export const HAS_ABSTRACT_SOCKETS: boolean = IS_LINUX;

/** The size of `sockaddr_un.sun_path`, without the terminating NUL. Source: "IPC support" in Node's net.md. */
export const SOCKET_PATH_BYTES_MAX: number = IS_LINUX ? 107 : 103;

/**
 * True if ECONNREFUSED proves that a Unix socket has no listener. Linux reports a full backlog with EAGAIN, but BSD
 * systems refuse that connection too. Source: unp_connect in Darwin's bsd/kern/uipc_usrreq.c.
 */
export const IS_REFUSAL_PROOF: boolean = IS_LINUX;

/**
 * True if a socket has a file descriptor that `fs` can write. Source: LibuvStreamWrap::GetFD in Node's
 * src/stream_wrap.cc.
 */
export const HAS_SOCKET_DESCRIPTORS: boolean = !IS_WINDOWS;

/** True if `net.connect` looks names up with the hint ADDRCONFIG. Source: lookupAndConnect in Node's lib/net.js. */
export const USES_ADDRCONFIG: boolean = !IS_WINDOWS;

/** The files that list the TCP sockets with their owners, if there are any. Source: proc_net(5). */
export const SOCKET_TABLES: readonly string[] = IS_LINUX ? ['/proc/net/tcp', '/proc/net/tcp6'] : [];
