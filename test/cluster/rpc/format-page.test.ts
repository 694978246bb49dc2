import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { writeRequest } from '../../../src/cluster/rpc/messages/request-codec.js';
import { writeResponse } from '../../../src/cluster/rpc/messages/response-codec.js';
import { FrameWriter } from '../../../src/cluster/rpc/net/frame-writer.js';
import { answerOf, requestOf } from './rpc-world.js';

/** Formats bytes as the documentation does: offset, hexadecimal and text. */
function dump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = Buffer.from(bytes.subarray(at, at + 16));
    const hex = Array.from(row, (byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const text = row.toString('latin1').replace(/[^ -~]/g, '.');
    lines.push(`${String(at).padStart(5)}  ${hex.padEnd(47)}  ${text}`);
  }
  return lines.join('\n');
}

it('the worked example in the wire protocol documentation is correct', () => {
  const writer = new FrameWriter();
  writeRequest(writer, 1, requestOf('a'));
  const request = dump(writer.take()[0] as Uint8Array);
  writeResponse(writer, 1, answerOf(-1, 12.5));
  const answer = dump(writer.take()[0] as Uint8Array);
  const page = readFileSync('docs/internals/formats/rpc.md', 'utf8');
  expect(page).toContain(request);
  expect(page).toContain(answer);
});
