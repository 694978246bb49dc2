/**
 * Gets credentials from a program that prints them in the format of the AWS setting `credential_process`
 * (docs.aws.amazon.com/cli/latest/userguide/cli-configure-sourcing-external.html). No shell interprets the command. The
 * standard error of the program is discarded, and messages name the program without its arguments, because both may
 * contain secrets.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { Socket } from 'node:net';
import { HAS_PROCESS_GROUPS } from '../platform/processes.js';
import { launchOf } from '../platform/shells.js';
import { errnoOf } from '../system-error.js';
import { type CredentialProvider, ProviderFailure } from './credential-cache.js';

const OUTPUT_KIB_MAX = 64;

/** `words` are the program and its arguments. */
export function processProvider(words: readonly string[]): CredentialProvider {
  // A first word with other characters than those of a plain path may be a whole command in quotes.
  const program = /^(?:[\w.:~+\\/-]*[\\/])?([\w.+-]+)$/.exec(words[0] ?? '')?.[1];
  return {
    name: program === undefined ? 'the credential program' : `the credential program ${program}`,
    fetch: async (_, signal) => parse(await run(words, signal)),
  };
}

/**
 * Resolves with the output of the program. An abort kills the program, and the caller must not wait for the promise
 * after it. The program does not keep the process alive, because a renewal may run in the background.
 */
function run(words: readonly string[], signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    const launch = launchOf(words);
    if (launch === undefined) {
      throw new ProviderFailure('is a batch file, whose command cannot contain % or a line break', true);
    }
    const child = spawn(launch.file, launch.args, {
      stdio: ['ignore', 'pipe', 'ignore'],
      // In a group of its own, a script can be killed together with the program in which it hangs.
      detached: HAS_PROCESS_GROUPS,
      windowsHide: true,
      windowsVerbatimArguments: launch.isVerbatim,
    });
    const kill = (): void => {
      signal.removeEventListener('abort', kill);
      try {
        if (HAS_PROCESS_GROUPS && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
        else child.kill('SIGKILL');
      } catch {
        // The program has ended, or belongs to another user.
      }
      child.stdout.destroy();
    };
    child.on('error', (error) => {
      const errno = errnoOf(error) ?? 'unknown error';
      reject(new ProviderFailure(`cannot be started (${errno})`, /^(ENOENT|EACCES)$/.test(errno)));
    });
    // A program that could not be started may have no streams.
    if (child.pid === undefined) return;
    child.unref();
    if (child.stdout instanceof Socket) child.stdout.unref();
    if (HAS_PROCESS_GROUPS) endWithThisProcess(child, child.pid);
    signal.addEventListener('abort', kill);
    const chunks: Buffer[] = [];
    let bytes = 0;
    child.stdout.on('error', reject).on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes <= OUTPUT_KIB_MAX * 1024) return;
      reject(new ProviderFailure(`printed more than ${OUTPUT_KIB_MAX} KiB`));
      kill();
    });
    child.once('close', (status, killedBy) => {
      signal.removeEventListener('abort', kill);
      if (status === 0) return resolve(Buffer.concat(chunks).toString());
      const how = status === null ? `was ended by ${killedBy}` : `exited with status ${status}`;
      reject(new ProviderFailure(how));
    });
  });
}

/**
 * Kills the process group of `child` if this process ends first, in whatever way. A watchdog waits for the end of a
 * pipe from this process, because a signal handler would change how the application reacts to that signal. On Windows,
 * Node ends its children itself.
 */
function endWithThisProcess(child: ChildProcess, group: number): void {
  try {
    const watchdog = spawn('/bin/sh', ['-c', `read _; kill -s KILL -- -${group}`], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    });
    watchdog.on('error', () => undefined).unref();
    if (watchdog.pid !== undefined) child.once('close', () => watchdog.kill('SIGKILL'));
  } catch {
    // The program also works without a watchdog.
  }
}

/** Returns the fields under the names that a provider function uses. The cache validates them. */
function parse(output: string): unknown {
  let fields: Readonly<Record<string, unknown>> | null;
  try {
    // `trim` also removes the byte order mark that PowerShell may print.
    fields = JSON.parse(output.trim()) as typeof fields;
  } catch {
    throw new ProviderFailure('printed no valid JSON');
  }
  if (fields?.['Version'] !== 1) throw new ProviderFailure('printed JSON without "Version": 1');
  return {
    accessKeyId: fields['AccessKeyId'],
    secretAccessKey: fields['SecretAccessKey'],
    sessionToken: fields['SessionToken'],
    expiration: fields['Expiration'] === '' ? undefined : fields['Expiration'],
  };
}
