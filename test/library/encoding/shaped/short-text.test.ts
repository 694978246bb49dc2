import { expect, it, onTestFinished, vi } from 'vitest';
import { FIRST_PAUSE_ROWS } from '../../../../src/library/encoding/shaped/shapes.js';

/** Returns the decoder of `utf8` in a new copy of the modules, after its first pause. */
async function newDecoder() {
  vi.resetModules();
  const coder = (await import('../../../../src/library/encoding/encoding.js')).coderOf('utf8', 'keyEncoding');
  const decode = (text: string | Uint8Array): unknown => {
    const bytes = Buffer.concat([Buffer.from('<'), Buffer.from(text), Buffer.from('>')]);
    return coder.decodePart!(bytes, 1, bytes.length - 2);
  };
  for (let i = 0; i < FIRST_PAUSE_ROWS; i++) decode('key');
  return decode;
}

it('decodes texts of every short length, and refuses invalid UTF-8 at every place', async () => {
  const decode = await newDecoder();
  const ascii = '\0\x7f"abcdefghijklmnopqrstuvwxyz';
  for (let length = 0; length <= ascii.length; length++) {
    const text = ascii.slice(0, length);
    expect([text, `${text}é`].map(decode)).toEqual([text, `${text}é`]);
    expect(() => decode(Buffer.from(`${text}\x80x`, 'latin1'))).toThrow('not UTF-8');
  }
});

it('stops generating code where that is forbidden', async () => {
  const decode = await newDecoder();
  const refuse = vi.fn(function () {
    throw new EvalError('Code generation from strings disallowed for this context');
  });
  vi.stubGlobal('Function', refuse);
  onTestFinished(() => void vi.unstubAllGlobals());
  const texts = ['a', 'bc', 'def'].map(decode);
  vi.unstubAllGlobals();
  expect([texts, refuse.mock.calls.length]).toEqual([['a', 'bc', 'def'], 1]);
});
