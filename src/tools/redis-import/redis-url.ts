/**
 * The address of a Redis server: redis://[[user]:password@]host[:port][/database], or rediss:// for TLS. Valkey's
 * schemes work too.
 */

import { NokvError } from '../../base/errors.js';

const DEFAULT_PORT = 6379;

export interface RedisUrl {
  /** The URL without user and password, for messages. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly hasTls: boolean;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** The only database to import, or undefined for all. */
  readonly db: number | undefined;
}

/**
 * Parses a URL. Returns undefined if the text is not a URL, and so is a path.
 * @throws NokvError NOKV_INVALID, whose message omits the text because it may contain a password
 */
export function parseRedisUrl(text: string): RedisUrl | undefined {
  if (!/^[a-z][a-z+]+:\/\//i.test(text)) return undefined;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || url.hostname === '' || !/^(redis|valkey)s?:$/.test(url.protocol)) throw badUrl();
  if (!/^(\/\d{0,9})?$/.test(url.pathname + url.search + url.hash)) throw badUrl();
  return {
    name: `${url.protocol}//${url.host}`,
    host: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: url.port === '' ? DEFAULT_PORT : Number(url.port),
    hasTls: /^(redis|valkey)s:$/.test(url.protocol),
    user: decoded(url.username),
    password: decoded(url.password),
    db: url.pathname.length > 1 ? Number(url.pathname.slice(1)) : undefined,
  };
}

function decoded(part: string): string | undefined {
  try {
    return part === '' ? undefined : decodeURIComponent(part);
  } catch {
    throw badUrl();
  }
}

function badUrl(): NokvError {
  return new NokvError('NOKV_INVALID', 'Cannot read the URL of the source', {
    hint:
      'Write redis://[USER@]HOST[:PORT][/DATABASE], or rediss:// for TLS; valkey:// and valkeys:// work too. ' +
      'Give the password by NOKV_SOURCE_PASSWORD',
  });
}
