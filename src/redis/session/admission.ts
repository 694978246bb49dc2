/** Who is let in: by password, by address, and nobody who speaks HTTP. */

/** What a client elsewhere is told in protected mode; redis-cli and others know the first word. */
export const DENIED = Buffer.from(
  '-DENIED nokv redis has no password, so that only clients on its own machine are let in (protected mode). ' +
    'Either start it with a password (NOKV_REDIS_PASSWORD), or, when nobody else can reach its port, with ' +
    '--no-protected-mode; on its machine CONFIG SET protected-mode no does it while it runs.\r\n',
);

/** Is a remote address one of this machine? That of a Unix socket is empty. */
export function isOfThisMachine(address: string): boolean {
  return address === '' || /^(127\.[\d.]+|\[::1\]|\[::ffff:127\.[\d.]+\]):\d+$/.test(address);
}

/** Takes as long for a wrong secret as for a right one of its length. */
export function isSameSecret(given: Uint8Array, secret: Uint8Array): boolean {
  let difference = given.length ^ secret.length;
  for (let i = 0; i < given.length; i++) {
    difference |= (given[i] as number) ^ (secret[i % Math.max(1, secret.length)] ?? 0);
  }
  return difference === 0;
}

/** The first words of lines that every request with a body from a browser has, also when it is not the first. */
export function isHttp(name: Buffer): boolean {
  if (name.length !== 4 && name.length !== 5) return false;
  const word = name.toString('latin1').toLowerCase();
  return word === 'post' || word === 'host:';
}
