/**
 * The text of errors and notes on standard error. A pipe gets each message on one line, and a terminal gets it wrapped.
 */

import { harmless } from '../../base/text/harmless-text.js';
import { fold } from '../format/fold.js';
import type { Failure } from './failure.js';

/** Matches what a user may copy: a quoted text, or a command that ends the line. */
const COPYABLE = /"[^"]*"|(?<=: |^ *)nokv .*/g;
/** `harmless` escapes this character, so it can stand for a space that must not break. */
const FIXED_SPACE = '\0';
/**
 * Matches the code at the end of a message that quotes the error of another process. A terminal shows only the
 * command's own code.
 */
const QUOTED_CODE = / \[NOKV_[A-Z_]+\]$/;

/** Escapes control characters, and wraps the text to `width`. A width of 0 means no wrapping. */
export function messageText(text: string, width: number, indent = 0): string {
  if (width === 0) return harmless(text);
  return harmless(text)
    .replace(COPYABLE, (copyable) => copyable.replaceAll(' ', FIXED_SPACE))
    .split('\n')
    .flatMap((line) => fold(line, width, indent))
    .join('\n')
    .replaceAll(FIXED_SPACE, ' ');
}

export function failureText(
  { message, code, hint }: Pick<Failure, 'message' | 'code' | 'hint'>,
  width: number,
): string {
  const shown = width === 0 ? message : message.replace(QUOTED_CODE, '');
  return `${messageText(`Error: ${shown} [${code}]`, width, 2)}\n${messageText(`  hint: ${hint}`, width, 8)}`;
}
