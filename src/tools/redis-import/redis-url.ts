/** The address of a Redis server: redis://[[user]:password@]host[:port][/database], or rediss:// for TLS. */
import { NokvError } from '../../base/errors.js';

const DEFAULT_PORT = 6379;

export interface RedisUrl {
  /** For messages: without user and password. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly hasTls: boolean;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** undefined: all. */
  readonly db: number | undefined;
}

/** undefined: the text is no URL, but a path. @throws NokvError NOKV_INVALID, which does not repeat the text */
export function parseRedisUrl(text: string): RedisUrl | undefined {
  if (!/^[a-z][a-z+]+:\/\//i.test(text)) return undefined;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || url.hostname === '' || !/^rediss?:$/.test(url.protocol)) throw badUrl();
  if (!/^(\/\d{0,9})?$/.test(url.pathname + url.search + url.hash)) throw badUrl();
  return {
    name: `${url.protocol}//${url.host}`,
    host: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: url.port === '' ? DEFAULT_PORT : Number(url.port),
    hasTls: url.protocol === 'rediss:',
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
    hint: 'Write redis://[USER@]HOST[:PORT][/DATABASE], or rediss:// for TLS. Give the password by NOKV_SOURCE_PASSWORD',
  });
}
