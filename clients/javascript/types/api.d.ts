/** The types of all exports of nexaclient. `index.d.ts` arranges them as a CommonJS module, `index.d.mts` as an ES module. */

declare global {
  // Part of TypeScript since 5.2.
  interface SymbolConstructor { readonly asyncDispose: unique symbol }
}

export * from './administration';
export * from './client';
export * from './collection';
export * from './documents';
export * from './errors';
export * from './filters';
export * from './indexes';
export * from './options';
export * from './search';
export * from './values';
export * from './watch';
export * from './writers';
