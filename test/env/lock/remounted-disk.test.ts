import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hasPosix } from '../../support/requires.js';
import { lockSite, takeLockFile } from '../fixtures/lock-site.js';
import { temporaryDirectory } from '../temp-directory.js';

it.runIf(hasPosix())('takes a lock again at once that it had released while its shared disk was away', () => {
  const root = temporaryDirectory();
  const [mounted, away] = [join(root, 'mounted'), join(root, 'away')];
  const site = lockSite({ isShared: true, beatMs: 2000 });
  const take = () => takeLockFile(join(mounted, 'LOCK'), mounted, site);
  mkdirSync(mounted);
  const first = take();
  renameSync(mounted, away);
  first.release();
  renameSync(away, mounted);
  expect(() => take().release()).not.toThrow();
});
