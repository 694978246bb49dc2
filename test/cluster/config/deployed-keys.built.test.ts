/** The deployment files are plain as they are shipped, and encrypt the nodes once their commented line is enabled. */

import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { nokv, outputOf, ROOT } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

it.each([
  ['systemd/nokv.env', '--store'],
  ['kubernetes/kustomization.yaml', '--pd-member'],
])('%s names the key file in a comment', (file, nodeFlag) => {
  const text = readFileSync(join(ROOT, 'deploy', file), 'utf8');
  expect(text).not.toMatch(/^[^#\n]*NOKV_ENCRYPTION/m);
  // The units can read /etc/nokv, and the pods mount their Secret there.
  const [, variable = '', name = ''] = /^ *#(?:- )?(\w+)=\/etc\/nokv\/(\S+)$/m.exec(text) ?? [];
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, name), 'a1'.repeat(32));
  copyFileSync(join(ROOT, 'deploy/kubernetes/raft_config.json'), join(cwd, 'raft_config.json'));
  const args = ['config', 'catalog', nodeFlag, '1', '--workdir', 'node'];
  outputOf(nokv(args, { [variable]: join(cwd, name) }, { cwd }));
  expect(existsSync(join(cwd, 'node', 'NOKV-KEY'))).toBe(true);
});
