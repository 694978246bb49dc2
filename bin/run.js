#!/usr/bin/env node
const { run } = await import('../dist/bundle/run.js').catch(async (error) => {
  const { default: explain } = await import('../entry/missing.cjs');
  const told = explain(error);
  if (!told.message.startsWith('Cannot load nokv:')) throw error;
  process.stderr.write(`Error: ${told.message}\n`);
  process.exit(1);
});

await run(import.meta.url);
