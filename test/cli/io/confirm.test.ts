import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { confirm } from '../../../src/cli/io/confirm.js';

/** Node then leaves the question open, as Deno does after Ctrl-D. */
it('declines if the input ends without an answer', async () => {
  const [stdin, stderr] = [new PassThrough(), new PassThrough()].map((one) => Object.assign(one, { isTTY: true }));
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(stdin as never);
  vi.spyOn(process, 'stderr', 'get').mockReturnValue(stderr as never);
  const confirmed = confirm('Delete 5 rows', new AbortController().signal);
  stdin!.end();
  await expect(confirmed).rejects.toMatchObject({ code: 'NOKV_INVALID', message: 'Nothing was deleted' });
});
