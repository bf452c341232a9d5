// @ts-check
// Only an ES module has Node.js's resolver for `import`.

/** @type {(specifier: string, parent: string) => string} */
export const resolve = (specifier, parent) => import.meta.resolve(specifier, parent);
