/**
 * The thread in which a running store inspects its own workdir. It executes this module. Import it only with
 * `import()`, so that the build gives it its own file.
 *
 * Each question gets a new thread. Ending the thread stops the work at any point, and returns its memory and its files.
 */

import { importKey } from '../../../base/crypto/secret-key.js';
import type { WorkdirEncryption } from '../../../base/encryption-keys/key-types.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { unlessAborted } from '../../../base/time/aborted.js';
import type { Question } from '../../../cluster/rpc/messages/inspect.js';
import { listWorkdir } from '../../../engine/files/workdir-files.js';
import { withEncryptionOf } from '../../../engine/unlock-workdir.js';
import { createNodeEnv } from '../../../env/node-env.js';
import { readOpenFilesMax } from '../../../env/node-host.js';
import { descriptorLimit } from '../../../env/platform/descriptor-limit.js';
import { ModuleThread } from '../../../env/workers/module-thread.js';
import { serveCalls } from '../../../env/workers/serve-calls.js';
import type { Inspector } from '../../../server/store/inspections.js';

/** An inspection opens each file up to twice, and must leave half of the descriptors of the process to the store. */
const DESCRIPTORS_PER_FILE = 4;

interface Request {
  readonly workdir: string;
  /** The thread gets the data key, because `nokv key change` may have replaced the key with which the store started. */
  readonly encryption: (Omit<WorkdirEncryption, 'dataKey'> & { readonly dataKey: Uint8Array }) | undefined;
  readonly question: Question;
  readonly progress: Float64Array;
}

export const inspectInThread: Inspector = async ({ workdir, encryption }, question, { signal, progress }) => {
  signal.throwIfAborted();
  const sent = encryption && { ...encryption, dataKey: encryption.dataKey.export() };
  const thread = new ModuleThread(import.meta.url, 'nokv-inspection');
  try {
    const call = thread.call({ workdir, encryption: sent, question, progress } satisfies Request);
    return (await unlessAborted(call, signal)) as string;
  } finally {
    await thread.terminate();
  }
};

/** What the thread runs. */
export function serve(): void {
  serveCalls(async ({ workdir, encryption: sent, question, progress }: Request) => {
    const plain = createNodeEnv({ keepAccessTimes: true, logLevel: 'error' });
    const encryption = sent && { ...sent, dataKey: importKey(sent.dataKey) };
    const env = encryption === undefined ? plain : withEncryptionOf(plain, { ...plain, encryption });
    mustHaveDescriptors(env, workdir);
    // The store's own thread loads this module too, and does not need the inspectors.
    const { answer } = await import('./store-answers.js');
    return answer(env, workdir, question, (done, total = 0) => progress.set([done, total]));
  });
}

function mustHaveDescriptors({ fs }: Env, workdir: string): void {
  const needed = DESCRIPTORS_PER_FILE * listWorkdir(fs, workdir).length;
  if (needed <= (readOpenFilesMax() ?? descriptorLimit())) return;
  throw new NokvError('NOKV_REFUSED', 'Cannot inspect the store: it could run out of file descriptors', {
    hint: `Raise its limit on open files to ${needed}, or run the command with --workdir on its machine`,
  });
}
