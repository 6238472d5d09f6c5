import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { freePorts } from './free-ports.ts';

describe('freePorts', () => {
  it('hands out no port twice, also to callers that ask at once', async () => {
    const ports = await Promise.all([freePorts(100), freePorts(100)]);
    assert.equal(new Set(ports.flat()).size, 200);
  });

  it('keeps apart the ports of processes that have not bound them yet', async () => {
    // Each copy of the module stands for a process. Without reservations, two of so many would nearly always overlap.
    const ports: number[] = [];
    for (let copy = 0; copy < 60; copy++) {
      const other = (await import(`./free-ports.ts?${copy}`)) as { freePorts: typeof freePorts };
      ports.push(...(await other.freePorts(2)));
    }
    assert.equal(new Set(ports).size, 120);
  });
});
