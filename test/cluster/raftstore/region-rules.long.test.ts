/** Shows that each safety rule of splits and merges is necessary. */

import { MERGE_RULES } from './admin/merge-rules.js';
import { SPLIT_RULES } from './admin/split-rules.js';
import { describeRules } from './describe-rules.js';

const SHORT_LOGS = { limits: { keptBytes: 2000, keptBytesMax: 4000 } };

describeRules('when regions change', [...SPLIT_RULES, ...MERGE_RULES], SHORT_LOGS);
