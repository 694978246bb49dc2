/** Lets the commands use defined collections on a client without encodings. */

import { BYTE_ROWS } from '../../encoding/call-options.js';
import type { ClusterClient } from '../cluster-client.js';
import { ClientView } from './client-view.js';

/** Returns the `place` that the functions of indexes/tools/tools.ts take. */
export const bytePlaceOf = (client: ClusterClient): object => new ClientView(client, BYTE_ROWS);
