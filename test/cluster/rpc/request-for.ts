/** Wraps a call in a request, for tests that hand it to a store directly. */

import type { Call, Request } from '../../../src/cluster/rpc/messages/calls.js';

/** By default the request is for region 1, checks neither epoch nor term, and times out after a second. */
export function requestFor(call: Call, fields: Partial<Request> = {}): Request {
  return {
    leftMs: 1000,
    regionId: 1,
    rangeVersion: 0,
    term: 0,
    requestId: undefined,
    call,
    ...fields,
  };
}
