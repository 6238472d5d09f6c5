import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { ObjectStore } from './api/store/object-store.ts';
import { FileLog } from './file-logger.ts';
import { startHousekeeping } from './housekeeping.ts';
import { EVENTS } from './node/node-api.ts';
import { readPodLog } from './node/pods/pod-log.ts';

function start(test: TestContext) {
  test.mock.timers.enable({ apis: ['setInterval'] });
  let nowMs = 0;
  const store = new ObjectStore({ nowMs: () => nowMs });
  const logs = mkdtempSync(path.join(tmpdir(), 'tonearm-logs-'));
  const file = path.join(logs, 'default/pod.log');
  const log = FileLog.open(file);
  startHousekeeping(store, logs, log.logger());
  test.after(() => {
    log.close();
    rmSync(logs, { recursive: true });
  });
  const events = store.resource(EVENTS);
  return {
    ...{ store, events, file, logger: log.logger() },
    record: (name: string, more = {}) =>
      store.create(events, 'default', {
        apiVersion: 'v1',
        kind: 'Event',
        metadata: { name },
        ...more,
      }),
    pass: (minutes: number): void => {
      nowMs += minutes * 60_000;
      test.mock.timers.tick(minutes * 60_000);
    },
  };
}

describe('a running "tonearm up"', () => {
  it('deletes an Event an hour after it last occurred, whoever wrote it', (test) => {
    const { store, events, record, pass } = start(test);
    record('once');
    record('repeated', { series: { count: 2, lastObservedTime: '1970-01-01T00:30:00.000000Z' } });
    pass(61);
    assert.deepEqual(
      store.list(events).items.map(({ metadata }) => metadata.name),
      ['repeated'],
    );
  });

  it('lets a watch resume from recent changes only', (test) => {
    const { store, events, record, pass } = start(test);
    const first = store.resourceVersion;
    record('old');
    pass(4);
    record('recent');
    pass(2);
    const seen: string[] = [];
    store.watch(events, first + 1, ({ object }) => seen.push(object.metadata.name));
    assert.deepEqual(seen, ['recent']);
    assert.throws(() => store.watch(events, first, () => undefined), /too old resource version/);
  });

  it('rotates a large log while it is written and followed', async (test) => {
    const { file, logger, pass } = start(test);
    logger.info({}, 'the first and longer line');
    const lines = readPodLog(
      { logFile: () => file, hasPod: () => true },
      {
        namespace: 'default',
        pod: 'pod',
        container: 'instance',
        isPrevious: false,
        isFollowed: true,
        tailLines: undefined,
        signal: test.signal,
      },
    );
    pass(1);
    assert.match(String((await lines.next()).value), /the first/);
    truncateSync(file, 11 * 2 ** 20);
    pass(1);
    logger.info({}, 'next');
    assert.equal(statSync(`${file}.1`).size, 11 * 2 ** 20);
    assert.match(readFileSync(file, 'utf8'), /^\{.*"next"\}\n$/);
    assert.match(String((await lines.next()).value), /"next"/);
    await lines.return(undefined);
  });
});
