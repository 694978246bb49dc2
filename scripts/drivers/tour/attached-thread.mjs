/** A worker thread that checks the rows of its parent's database. */

import { workerData } from 'node:worker_threads';
import { attach } from 'nokv';
import { checkRows, ENCODINGS } from './rows.mjs';

const reader = attach(workerData, ENCODINGS);
checkRows(reader);
reader.close();
