/** The library takes these classes from here (library.mjs), because Jest's jsdom environment has no such globals. */
export { TextDecoder, TextEncoder } from 'node:util';
