/**
 * Each layer that wraps an error puts its own "Cannot do X: " before the message. This module turns such a chain into
 * one statement for the user. It works on the text, because the inner messages often come from another node.
 */

/**
 * The start of a message that follows the convention "Cannot do X: reason". A quoted name in X may contain anything.
 */
const LINK = /^Cannot ((?:"[^"]*"|[^"])+?): /;

/**
 * The steps whose name adds nothing to their reason: a node's refusal, and a timeout that the outer message reports
 * already.
 */
const EMPTY_STEP = /^answer$| (in time|within \d+ ms)$/;

/** Returns the message of a cause as a clause that can follow "Cannot do X: ". */
export function causeClause(message: string): string {
  const steps: string[] = [];
  let reason = message;
  for (let link = LINK.exec(reason); link !== null; link = LINK.exec(reason)) {
    const [whole, step = ''] = link;
    if (!EMPTY_STEP.test(step)) steps.push(`failed to ${step}`);
    reason = reason.slice(whole.length);
  }
  const [first, ...inner] = steps;
  return first === undefined ? reason : `${first} (${[...inner, reason].join(': ')})`;
}

/** Rewrites "Cannot do X: Cannot do Y: reason" as one statement about X. Any other message stays as it is. */
export function oneStatement(message: string): string {
  const [head] = LINK.exec(message) ?? [];
  return head === undefined ? message : head + causeClause(message.slice(head.length));
}
