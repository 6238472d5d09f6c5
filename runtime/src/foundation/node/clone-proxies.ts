import { copyData } from '../copy-data.ts';

let isInstalled = false;

/**
 * `structuredClone` rejects a proxy, so code that clones its config would fail once a table has grown. After this
 * call, the global function therefore tries again with plain data.
 */
export function letProxiesBeCloned(): void {
  if (isInstalled) return;
  isInstalled = true;
  const native = structuredClone;
  globalThis.structuredClone = (value, options) => {
    try {
      return native(value, options);
    } catch (error) {
      if (!(error instanceof Error) || error.name !== 'DataCloneError') throw error;
      return native(copyData(value), options);
    }
  };
}
