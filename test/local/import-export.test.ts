/** Tests `tonearm import` and `export` on one cluster of two storage replica sets. */
import { after, before, describe } from 'node:test';
import { startCluster, type TestCluster } from '@tonearm/runtime/testing';
import { Transfers } from '../support/clients/transfer.ts';
import { FILE_SPACES, fileSteps } from './import/files.ts';
import { RESUME_SCHEMA, resumeSteps } from './import/resume.ts';

describe('transferring rows', () => {
  let transfers: Transfers<TestCluster>;
  before(async () => {
    const cluster = await startCluster({
      main: new URL('fixtures/import-application.ts', import.meta.url),
      replicaSets: ['a', 'b'].map((name) => ({ name, roles: ['store', 'crud-router'] })),
      config: { schema: { ...RESUME_SCHEMA, spaces: { ...FILE_SPACES, ...RESUME_SCHEMA.spaces } } },
      failover: 'disabled',
      bucketCount: 30,
    });
    transfers = new Transfers(cluster);
  });
  after(() => transfers[Symbol.asyncDispose]());

  describe('import and export', () => fileSteps(() => transfers));
  describe('an import into two replica sets', () => resumeSteps(() => transfers));
});
