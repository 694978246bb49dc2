/** What the views need of an embedded database. `BackendDb` has it, and so has the stand-in of a shared handle. */

import type { Watch } from '../../base/rows/change.js';
import type { Db as EngineDb } from '../../engine/db.js';
import type { EncodingGuards } from '../handles/encoding-guards.js';
import type { OpenCollections } from '../indexes/open-collections.js';
import type { LocalEvents } from '../locks/local-events.js';

export interface ViewedDb extends EngineDb {
  readonly lockEvents: LocalEvents;
  readonly openCollections: OpenCollections;
  readonly encodingGuards: EncodingGuards;
  watch(options?: object): Watch;
}
