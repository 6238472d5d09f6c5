/**
 * Plants an endless loop, endless allocation, endless recursion, a huge result and an unhandled rejection in each kind
 * of application code, on one cluster with two replica sets of two. Every time, other customers must be served, no
 * process may end, no transaction may be half written, and a message must name the culprit.
 *
 * Handlers have their fault before their first `await`. Their results are ignored, so a huge one must simply do no harm.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { type Client, connect } from '@tonearm/runtime/client';
import {
  jobPageSchema,
  jobsOverviewSchema,
  streamsOverviewSchema,
} from '@tonearm/runtime/internal/contract';
import { bodyOf } from '../../runtime/src/testing/admin-request.ts';
import { CONFIG_BUSY } from '../support/clients/until-accepted.ts';
import { LocalCluster } from '../support/clusters/local-cluster.ts';
import { FAULTS, type Fault } from '../support/faults/faults.ts';
import { onlyInSoak } from '../support/soak.ts';
import { despite, eventually, NOT_RUN } from '../support/wait-until.ts';
import { culpritOf, PLACES, type Place } from './fixtures/planted/culprits.ts';
import type { PlantedJob, storage } from './fixtures/planted/main.ts';

/** The timeout is far longer than any budget, because test machines are busy. */
const TIMEOUT_MS = 120_000;
const ROLE = 'app.roles.storage';

/** What the error says about each fault. */
const DIAGNOSES: Readonly<Record<Fault, RegExp>> = {
  loop: /time limit/,
  allocation: /memory/,
  recursion: /call stack/,
  // Encoding the result can take more memory than the instance has left.
  result: /(result|memory) limit/,
  rejection: /Nobody handles this/,
};

const running = new AsyncDisposableStack();
let planted: string;
let cluster: LocalCluster;
let client: Client;
/** The number of deposits of one customer on each replica set. */
const balances = new Map<string, number>();

const functions = () => client.role<typeof storage>(ROLE);

async function admin(route: string, body?: object): Promise<unknown> {
  const method = body === undefined ? 'GET' : 'POST';
  return bodyOf(await cluster.router.request(method, route, body, TIMEOUT_MS));
}

function until<T>(what: string, check: () => Promise<T> | T): Promise<T> {
  return eventually(what, despite([NOT_RUN], check), TIMEOUT_MS, 100);
}

async function serveOthers(): Promise<void> {
  const deposits = [...balances].map(async ([customer, balance]) => {
    assert.equal(await functions().deposit(customer), balance + 1);
    balances.set(customer, balance + 1);
  });
  await Promise.all(deposits);
}

/** Waits for a warning or an error in a storage's log that names the culprit and its fault. */
async function assertLogged(culprit: string, fault: Fault): Promise<void> {
  await until(`a log entry about ${culprit}`, () => {
    const lines = cluster.storages.flat().flatMap((instance) => instance.log().split('\n'));
    const own = lines.filter((line) => new RegExp(`\\b${culprit}\\b`).test(line));
    assert.match(own.join('\n'), DIAGNOSES[fault]);
  });
}

/** Each of these sets the culprit off, checks what its author sees, and returns how many of its two rows must exist. */
type Play = (culprit: string, fault: Fault, place: Place) => Promise<0 | 2>;

const playCall: Play = async (culprit, fault, place) => {
  const call = client.call(`${ROLE}.${culprit}`, [culprit]);
  await Promise.all([serveOthers(), Promise.allSettled([call])]);
  if (fault === 'rejection') {
    // The function has returned and committed by the time Node reports the rejection.
    await call;
    await assertLogged(culprit, fault);
    return place === 'mutation' ? 2 : 0;
  }
  const message = new RegExp(`\\b${culprit}\\b.*${DIAGNOSES[fault].source}`);
  await assert.rejects(call, { code: 'BUDGET_EXCEEDED', message });
  await assertLogged(culprit, fault);
  return 0;
};

const playJob: Play = async (culprit, fault, place) => {
  await client.job<PlantedJob>(culprit).enqueue(culprit);
  await serveOthers();
  // Nothing reads the result of a job, and a mutation job has committed by the time Node reports its rejection.
  const succeeds = fault === 'result' || (fault === 'rejection' && place === 'mutationJob');
  await until(`${culprit} to end`, async () => {
    const { jobs } = jobsOverviewSchema.parse(await admin('/admin/jobs'));
    const counts = Object.entries(jobs.find(({ name }) => name === culprit)!.counts);
    const stored = counts.filter(([, count]) => count > 0);
    assert.deepEqual(stored, succeeds ? [] : [['dead', 1]]);
  });
  if (!succeeds) {
    const page = await until('the dead job', () => admin(`/admin/jobs/${culprit}?state=dead`));
    const { jobs } = jobPageSchema.parse(page);
    assert.match(jobs[0]?.error ?? '', DIAGNOSES[fault]);
  }
  if (fault !== 'result') await assertLogged(culprit, fault);
  return fault === 'result' || fault === 'rejection' ? 2 : 0;
};

/** A failing event is never skipped, so the fault is removed in the end, and the event must then be handled. */
const playStream: Play = async (culprit, fault) => {
  const overview = async () => {
    const { streams } = streamsOverviewSchema.parse(await admin('/admin/streams'));
    return streams.find(({ name }) => name === culprit)!;
  };
  const file = path.join(planted, culprit);
  writeFileSync(file, '');
  await functions().trigger(culprit);
  // Nothing reads the result of a handler.
  if (fault !== 'result') {
    // Retrying these two would block the leader again and again.
    const isHeldBack = fault === 'loop' || fault === 'allocation';
    await until(`${culprit} to fail`, async () => {
      const { error, events } = await overview();
      assert.match(error ?? '', isHeldBack ? /is held back/ : DIAGNOSES[fault]);
      assert.equal(events, 1);
    });
    await assertLogged(culprit, fault);
    await serveOthers();
    assert.equal(await functions().halves(culprit), fault === 'rejection' ? 2 : 0);
    rmSync(file);
    const resume = despite([CONFIG_BUSY], () => admin('/admin/streams/resume', { name: culprit }));
    if (isHeldBack) await until(`${culprit} to be resumed`, resume);
  }
  await until(`${culprit} to catch up`, async () =>
    assert.partialDeepStrictEqual(await overview(), { events: 0, error: null }),
  );
  return 2;
};

const PLAYS: Readonly<Record<Place, Play>> = {
  mutation: playCall,
  query: playCall,
  mutationJob: playJob,
  job: playJob,
  stream: playStream,
};

describe('a cluster with faulty application code', () => {
  before(async () => {
    planted = mkdtempSync(path.join(tmpdir(), 'tonearm-planted-'));
    running.defer(() => rmSync(planted, { recursive: true, force: true }));
    cluster = await LocalCluster.start({
      provider: 'stateboard',
      storages: [2, 2],
      bucketCount: 24,
      // A handler is stopped after 9 s of CPU time, which takes far longer on a busy machine.
      fencingTtlSeconds: 60,
      application: path.join(import.meta.dirname, 'fixtures/planted/main.ts'),
      environment: {
        PLANTED: planted,
        TONEARM_LOG_LEVEL: 'warn',
        TONEARM_MEMORY_LIMIT: String(512 * 2 ** 20),
      },
    });
    running.use(cluster);
    const { addresses, password } = cluster.router;
    client = running.use(await connect({ addresses, password, timeoutMs: TIMEOUT_MS }));
    const customers = Array.from({ length: 20 }, (_, at) => `customer-${at}`);
    for (const set of [0, 1])
      balances.set(customers.find((customer) => cluster.setOf(customer) === set)!, 0);
    await until('the streams to start', async () => {
      const { streams } = streamsOverviewSchema.parse(await admin('/admin/streams'));
      assert.deepEqual(
        streams.map(({ replicaSets }) => replicaSets),
        FAULTS.map(() => 2),
      );
    });
  });

  after(() => running.disposeAsync());

  for (const [row, place] of PLACES.entries()) {
    for (const [column, fault] of FAULTS.entries()) {
      // Outside a soak, a mutation gets every fault, and each other place gets one.
      const options = row === 0 || row === column + 1 ? {} : onlyInSoak;
      it(`contains the fault "${fault}" in a ${place}`, options, async () => {
        const culprit = culpritOf(place, fault);
        const rows = await PLAYS[place](culprit, fault, place);
        await serveOthers();
        assert.equal(await functions().halves(culprit), rows);
        const ended = cluster.instances.filter(({ hasCrashed }) => hasCrashed);
        assert.deepEqual(
          ended.map(({ name }) => name),
          [],
        );
      });
    }
  }
});
