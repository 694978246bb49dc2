/** TLS files as the `>` of Windows PowerShell writes them. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { clientTlsOf } from '../../../src/cluster/config/tls-files.js';
import { TLS_CERT } from '../../commands/support/redis-process.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

it('reads a certificate in UTF-16', () => {
  const [pem, path] = [readFileSync(TLS_CERT, 'utf8'), join(temporaryDirectory(), 'ca.pem')];
  writeFileSync(path, `\uFEFF${pem.replaceAll('\n', '\r\n')}`, 'utf16le');
  const flags = { 'tls-ca': path, 'tls-cert': undefined, 'tls-key': undefined };
  expect(Buffer.from(clientTlsOf(flags)?.ca as Uint8Array).toString()).toBe(pem);
});
