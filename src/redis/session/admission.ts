/** Checks that admit or reject a client: its password, its address, and whether it speaks HTTP. */

/** The error for a remote client in protected mode. redis-cli and other clients recognize the first word. */
export const DENIED = Buffer.from(
  '-DENIED nokv redis has no password, so that only clients on its own machine are let in (protected mode). ' +
    'Either start it with a password (NOKV_REDIS_PASSWORD), or, when nobody else can reach its port, with ' +
    '--no-protected-mode; on its machine CONFIG SET protected-mode no does it while it runs.\r\n',
);

/**
 * The error for a client of a gateway that does not know its users. Clients recognize the first word, and try again.
 */
export const USERS_UNKNOWN = Buffer.from(
  '-LOADING This gateway has not learned yet whether its cluster has users. Check that its node reaches the cluster.\r\n',
);

/** True if the remote address is a loopback address, or is empty as that of a Unix socket is. */
export function isOfThisMachine(address: string): boolean {
  return address === '' || /^(127\.[\d.]+|\[::1\]|\[::ffff:127\.[\d.]+\]):\d+$/.test(address);
}

/** Compares secrets in constant time: the duration depends only on the length of `given`. */
export function isSameSecret(given: Uint8Array, secret: Uint8Array): boolean {
  let difference = given.length ^ secret.length;
  for (let i = 0; i < given.length; i++) {
    difference |= (given[i] as number) ^ (secret[i % Math.max(1, secret.length)] ?? 0);
  }
  return difference === 0;
}

/**
 * True if a command name is the start of an HTTP line. Every browser request with a body has `POST` or a `Host:` header
 * before the body.
 */
export function isHttp(name: Buffer): boolean {
  if (name.length !== 4 && name.length !== 5) return false;
  const word = name.toString('latin1').toLowerCase();
  return word === 'post' || word === 'host:';
}
