/** Shows that each safety rule of transactions over several regions is necessary. */

import { describeRules } from '../describe-rules.js';
import { RULES } from './transaction-rules.js';

describeRules('over two regions', RULES);
