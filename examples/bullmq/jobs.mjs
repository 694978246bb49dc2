/** A BullMQ queue on the Redis gateway of NoKV. `add` queues three jobs, and `work` completes them. See README.md. */

import { Queue, Worker } from 'bullmq';

const connection = { host: '127.0.0.1', port: Number(process.env.REDIS_PORT ?? 6380) };
const queue = new Queue('emails', { connection });

async function add() {
  const opts = { attempts: 3, backoff: { type: 'fixed', delay: 100 }, removeOnComplete: true };
  const jobs = await queue.addBulk(['ada', 'grace', 'edsger'].map((to) => ({ name: 'welcome', data: { to }, opts })));
  console.log(`Queued ${jobs.length} jobs`);
}

/** The first attempt for one recipient fails, to show a retry. */
async function send({ data, attemptsMade }) {
  if (data.to === 'grace' && attemptsMade === 0) throw new Error('the mail server is busy');
  console.log(`Sent to ${data.to}`);
}

/** Works until the queue is empty. A real worker would keep running. */
async function work() {
  const pending = () => queue.getJobCountByTypes('waiting', 'active', 'delayed');
  if ((await pending()) === 0) return;
  const worker = new Worker(queue.name, send, { connection });
  worker.on('failed', (job, error) => console.log(`Retrying ${job.data.to}: ${error.message}`));
  await new Promise((resolve, reject) => {
    worker.on('error', reject);
    worker.on('completed', () => pending().then((count) => count === 0 && resolve(), reject));
  });
  await worker.close();
}

if (process.argv[2] === 'add') {
  await add();
} else if (process.argv[2] === 'work') {
  await work();
} else {
  console.error('Usage: node jobs.mjs add|work');
  process.exitCode = 2;
}
await queue.close();
