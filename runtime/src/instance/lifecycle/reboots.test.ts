import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { ReplicaStore } from '../../replication/store/replica-store.ts';
import { markReseed } from '../../storage/snapshot/snapshot-switch.ts';
import type { LogMode } from '../../storage/wal/replica-log.ts';
import { verifyData } from '../../storage/wal/replica-log-verify.ts';
import { readWalEnd } from '../../storage/wal/wal-end.ts';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { openReplicaStore } from '../../test-doubles/storages/open-replica-store.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { openIdentity } from './identity-service.ts';

const FACTS = {
  clusterUuid: '11111111-1111-4111-a111-111111111111',
  newUuid: 'aaaaaaaa-aaaa-4aaa-aaaa-aaaaaaaaaaaa',
} as const;
const SEGMENT = 'log/0000000000000001.xlog';
const RECORD = 'wal-end.json';

class Machine {
  readonly clock = new SimulatedClock();
  readonly disk = new SimulatedDisk({
    clock: this.clock,
    random: new SeededRandom(1),
    latencyMs: 0,
  });
  readonly #logMode: LogMode;
  #boots = 0;

  constructor(logMode: LogMode = 'write') {
    this.#logMode = logMode;
  }

  /** Starts the instance under a new boot ID, and appends one batch for each of `terms`. */
  async boot(...terms: readonly number[]): Promise<ReplicaStore> {
    this.disk.unmount();
    const [disk, logMode] = [this.disk.mount(), this.#logMode];
    const opened = await openIdentity(disk, { ...FACTS, logMode, bootId: `boot-${this.#boots++}` });
    assert.ok(opened.kind === 'opened');
    const store = await openReplicaStore(disk, {
      identity: opened.identity,
      logMode,
      clock: this.clock,
    });
    for (const term of terms) await store.beginTerm(term, 'leader', () => true);
    return store;
  }

  async awaitSync(): Promise<void> {
    await this.clock.advance(3000);
    await setImmediate();
  }

  flip(file: string, offset: number): Uint8Array {
    const bytes = this.disk.peek(file)!.slice();
    bytes[offset < 0 ? bytes.length + offset : offset]! ^= 1;
    this.disk.plant(file, bytes);
    return bytes;
  }
}

async function stoppedInOrder(): Promise<Machine> {
  const machine = new Machine();
  await (await machine.boot(1, 2, 3)).close();
  machine.disk.crash();
  return machine;
}

async function synced(logMode?: LogMode): Promise<Machine> {
  const machine = new Machine(logMode);
  await machine.boot(1, 2, 3);
  await machine.awaitSync();
  machine.disk.crash();
  return machine;
}

function stateOf({ end, promise }: ReplicaStore): string {
  return `${end.sequence} rows, incarnation ${promise.logIncarnation}`;
}

describe('a reboot', () => {
  it('keeps the WAL incarnation after an orderly stop, but not after the next power cut', async () => {
    const machine = await stoppedInOrder();
    assert.equal(stateOf(await machine.boot()), '3 rows, incarnation 1');
    assert.equal(stateOf(await machine.boot()), '3 rows, incarnation 2');
  });

  it('keeps the rows that are a few seconds old after a power cut', async () => {
    assert.equal(stateOf(await (await synced()).boot()), '3 rows, incarnation 2');
  });

  it('fails at every start, and cuts nothing, if a synced row is damaged', async () => {
    for (const prepare of [stoppedInOrder, synced, () => synced('fsync')]) {
      for (const offset of [3, 40, -2]) {
        const machine = await prepare();
        const bytes = machine.flip(SEGMENT, offset);
        await assert.rejects(machine.boot(), /is damaged/);
        await assert.rejects(machine.boot(), /is damaged/);
        assert.deepEqual(machine.disk.peek(SEGMENT), bytes);
        assert.equal((await verifyData(machine.disk.mount())).problems.length, 1);
      }
    }
  });

  it('fails if the WAL is missing after an orderly stop, until the copy is reseeded', async () => {
    const machine = await stoppedInOrder();
    machine.disk.remove('log');
    await assert.rejects(machine.boot(), /synced up to row 3/);
    assert.match((await verifyData(machine.disk.mount())).problems.join(), /synced up to row 3/);
    await markReseed(machine.disk.mount(), 'its WAL is missing');
    assert.equal(stateOf(await machine.boot()), '0 rows, incarnation 2');
  });

  it('keeps the WAL incarnation after every power cut in mode fsync', async () => {
    const machine = await synced('fsync');
    assert.equal(stateOf(await machine.boot(4)), '4 rows, incarnation 1');
    machine.disk.crash();
    assert.equal(stateOf(await machine.boot()), '4 rows, incarnation 1');
  });

  it('takes the zeros after the last row for no damage, and removes them', async () => {
    const machine = await synced('fsync');
    const disk = machine.disk.mount();
    const { length } = machine.disk.peek(SEGMENT)!;
    assert.ok((await disk.size(SEGMENT))! > length);
    const { files, problems } = await verifyData(disk);
    assert.deepEqual([files.map(({ fault }) => fault), problems], [[null], []]);
    await machine.boot();
    assert.deepEqual(
      [await machine.disk.mount().size(SEGMENT), machine.disk.names('aside')],
      [length, []],
    );
  });

  for (const mode of ['write', 'fsync'] as const) {
    it(`starts out of sync if the disk has lost synced writes in a power cut, in mode ${mode}`, async () => {
      const losses: [(bytes: Uint8Array) => Uint8Array | undefined, number][] = [
        [(bytes) => bytes.fill(0, -5), 2],
        [(bytes) => bytes.subarray(0, 90), 1],
        [() => undefined, 0],
      ];
      for (const [lose, rows] of losses) {
        const machine = await synced(mode);
        const left = lose(machine.disk.peek(SEGMENT)!.slice());
        if (left === undefined) machine.disk.remove(SEGMENT);
        else machine.disk.plant(SEGMENT, left);
        assert.equal(stateOf(await machine.boot()), `${rows} rows, incarnation 2`);
      }
    });

    it(`moves a torn tail aside, with the segments after it, in mode ${mode}`, async () => {
      const machine = new Machine(mode);
      const { log } = await machine.boot(1);
      await machine.awaitSync();
      const size = log.bytes;
      for (let firstSequence = 2; firstSequence < 9; firstSequence++) {
        await log.makeRoom();
        log.write([{ term: 1, firstSequence, rowCount: 1, payload: new Uint8Array(14) }]);
      }
      const [, later] = machine.disk.names('log');
      const bytes = machine.flip(SEGMENT, size + 20);
      assert.equal(
        stateOf(await machine.boot()),
        `1 rows, incarnation ${mode === 'fsync' ? 1 : 2}`,
      );
      const aside = 'aside/0001-torn-wal';
      assert.deepEqual(machine.disk.peek(`${aside}/${SEGMENT}.from-${size}`), bytes.slice(size));
      assert.ok(machine.disk.peek(`${aside}/log/${later}`));
    });

    it(`never begins a term twice, in mode ${mode}`, async () => {
      const machine = new Machine(mode);
      await machine.boot(1);
      for (const file of machine.disk.files.values()) file.truncate(file.durable);
      assert.equal(await (await machine.boot()).beginTerm(1, 'leader', () => true), undefined);
    });
  }

  it('does not miss the rows that a new leader had truncated', async () => {
    const machine = await stoppedInOrder();
    await (await machine.boot()).log.truncate(1);
    const writer = { uuid: FACTS.newUuid, incarnation: 2 };
    assert.deepEqual(await readWalEnd(machine.disk.mount(), writer), {
      sequence: 1,
      isFinal: false,
      acknowledged: 0,
      relaxedTerm: 0,
    });
  });

  it('ignores the record after a release that does not update it has run', async () => {
    const machine = await stoppedInOrder();
    const record = machine.disk.peek(RECORD)!;
    await (await machine.boot()).log.truncate(1);
    machine.disk.plant(RECORD, record);
    assert.equal(stateOf(await machine.boot()), '1 rows, incarnation 2');
  });

  it('assumes that any term had ack: local if the record does not say', async () => {
    const machine = await stoppedInOrder();
    const text = `{"v":1,"writer":"${FACTS.newUuid}/1","sequence":3,"isFinal":true}\n`;
    machine.disk.plant(RECORD, new TextEncoder().encode(text));
    assert.equal((await machine.boot()).log.record.stored.relaxedTerm, 3);
  });

  it('reads version 1 of the record, and ignores an unreadable one', async () => {
    const machine = new Machine();
    const text = '{"v":1,"writer":"a/2","sequence":70,"isFinal":true}\n';
    machine.disk.plant(RECORD, new TextEncoder().encode(text));
    const read = () => readWalEnd(machine.disk.mount(), { uuid: 'a', incarnation: 2 });
    assert.deepEqual(await read(), { sequence: 70, isFinal: true });
    machine.flip(RECORD, 0);
    assert.deepEqual(await read(), { sequence: 0, isFinal: false });
  });
});
