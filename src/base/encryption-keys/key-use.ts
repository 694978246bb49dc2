/** Records whether this thread has had an encryption key in memory. The HTTP endpoint then takes no heap snapshot. */

// eslint-disable-next-line no-restricted-syntax -- A heap snapshot covers the whole thread, and so does this flag.
let isUsed = false;

export function noteEncryptionKey(): void {
  isUsed = true;
}

export const hasUsedEncryptionKey = (): boolean => isUsed;
