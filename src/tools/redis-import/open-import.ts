/** Opens the source and the target of `nokv redis import` according to its flags. */

import { NokvError } from '../../base/errors.js';
import { readPemFile } from '../../env/input-file.js';
import { createNodeEnv } from '../../env/node-env.js';
import { openClusterStore, openDatabaseStore, optionsOf, type RedisStore } from '../../server/redis/redis-store.js';
import { type RowPlace, workdirOf } from '../row-store/open-rows.js';
import { type AofFiles, findAofFiles, isBaseFile } from './aof-files.js';
import { type Download, download, type DownloadOptions } from './download.js';
import type { RedisUrl } from './redis-url.js';
import { type AofSource, type Replayed, replayAof, type ReplayOptions } from './replay-aof.js';

export interface TargetFlags extends RowPlace {
  readonly options: string | undefined;
  readonly 'among-files': boolean;
}

export interface SourceFlags {
  readonly 'source-password': string | undefined;
  readonly 'source-tls-ca': string | undefined;
  readonly 'source-tls-cert': string | undefined;
  readonly 'source-tls-key': string | undefined;
}

/** Opens the target database or cluster. @throws the errors of `open` and `connect` */
export async function openTarget(flags: TargetFlags): Promise<RedisStore> {
  const env = createNodeEnv();
  if (flags.cluster === undefined) {
    const options = {
      ...(await optionsOf(flags.options)),
      ...(flags['among-files'] ? { amongFiles: true } : {}),
    };
    return openDatabaseStore(env, workdirOf(flags), options);
  }
  if (flags.options === undefined && !flags['among-files']) {
    return openClusterStore(env, { ...flags, ignoresUsers: true });
  }
  throw new NokvError('NOKV_INVALID', 'Cannot import into a cluster with options of a workdir', {
    hint: 'Leave out --options and --among-files',
  });
}

/** Returns the files of an append-only file, or undefined if `path` is something else. @throws as `findAofFiles` */
export function aofFilesOf(path: string): AofFiles | undefined {
  return findAofFiles(createNodeEnv().fs, path);
}

/** Calls `isBaseFile` on this machine. */
export function isAofBaseFile(path: string): boolean {
  return isBaseFile(createNodeEnv().fs, path);
}

/** Calls `replayAof` on this machine. */
export function replayFiles<T>(
  files: readonly AofSource[],
  options: ReplayOptions,
  use: (replayed: Replayed) => Promise<T>,
): Promise<T> {
  return replayAof(createNodeEnv({ logLevel: 'error' }), files, options, use);
}

/** Calls `download` with the TLS files and the password from the flags. A password in the URL takes precedence. */
export function downloadFrom<T>(
  url: RedisUrl,
  flags: SourceFlags,
  options: DownloadOptions,
  use: (download: Download) => Promise<T>,
): Promise<T> {
  const env = createNodeEnv();
  const files = [flags['source-tls-ca'], flags['source-tls-cert'], flags['source-tls-key']];
  const [ca, cert, key] = files.map((file) => (file === undefined ? undefined : readPemFile(env.fs, file)));
  if ((cert === undefined) !== (key === undefined) || (!url.hasTls && (ca ?? cert) !== undefined)) {
    throw new NokvError('NOKV_INVALID', 'Cannot connect to the source with these TLS flags', {
      hint: 'Use a rediss:// or valkeys:// URL, and give --source-tls-cert and --source-tls-key together',
    });
  }
  const password = url.password ?? flags['source-password'];
  return download(
    env,
    { ...url, password, tls: url.hasTls ? { ca: ca ?? 'public', cert, key } : undefined },
    options,
    use,
  );
}
