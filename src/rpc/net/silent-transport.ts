/** A way to nobody: for a store that is opened and tells nothing yet. */
import type { Transport } from '../services.js';

export const silentTransport = (): Transport => ({
  clusterId: '',
  reach: () => undefined,
  send: () => undefined,
  isConnected: () => false,
});
