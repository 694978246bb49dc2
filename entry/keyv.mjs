/** What bundlers load for `import 'nokv/keyv'`. index.mjs explains the detour. */
export * from '#keyv';
export { default } from '#keyv';
