/** What bundlers load for `import 'nokv/level'`. index.mjs explains the detour. */
export * from '#level';
