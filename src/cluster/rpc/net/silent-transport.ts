/** A transport that drops every message, for a store that is opened without joining the network. */

import type { Transport } from '../services.js';

export const silentTransport = (): Transport => ({
  clusterId: '',
  setAddress: () => undefined,
  send: () => undefined,
  isConnected: () => false,
});
