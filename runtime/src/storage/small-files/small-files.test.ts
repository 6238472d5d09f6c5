import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../foundation/logger.ts';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { checkJson, withChecksum } from '../core/json-checksum.ts';
import { SmallFiles, spareOf } from './small-files.ts';

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const CONTENT = encode('{"term":7}\n');
const OTHER = encode('{"term":8}\n');
const EMPTY = new Uint8Array();

async function start(volume: SimulatedDisk) {
  const files = new SmallFiles(volume.mount(), silentLogger);
  await files.open();
  const events: string[] = [];
  files.repairs.onRepair((message) => events.push(message));
  return { volume, files, events, disk: files.disk };
}

async function running(): ReturnType<typeof start> {
  const clock = new SimulatedClock();
  const started = await start(
    new SimulatedDisk({ clock, random: new SeededRandom(1), latencyMs: 0 }),
  );
  for (const path of ['instance.json', 'raft.json', 'lost/forced-1.json', 'log/1.xlog'])
    await started.disk.writeAtomic(path, CONTENT);
  return started;
}

describe('the checksum of a JSON file', () => {
  it('keeps its stored format, which is still JSON', () => {
    const stored = `{}${'10100011101001101011111101000011'.replaceAll('0', ' ').replaceAll('1', '\t')}\n`;
    assert.deepEqual(withChecksum(encode('{}')), encode(stored));
    assert.deepEqual(JSON.parse(stored), {});
  });

  it('reveals every flipped bit', () => {
    const bytes = withChecksum(CONTENT);
    for (let bit = 0; bit < 8 * bytes.length; bit++) {
      const flipped = bytes.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte));
      assert.equal(checkJson(flipped).kind, 'damaged', `bit ${bit}`);
    }
  });
});

describe('SmallFiles', () => {
  const harms: Readonly<Record<string, (volume: SimulatedDisk, path: string) => unknown>> = {
    changed: (volume, path) => volume.files.get(path)?.damage('flipped-bit', 64),
    empty: (volume, path) => volume.plant(path, EMPTY),
    unreadable: (volume, path) => volume.files.get(path)?.damage('unreadable', 0),
    missing: (volume, path) => volume.remove(path),
  };
  for (const [name, harm] of Object.entries(harms)) {
    it(`restores a file that is ${name}, at startup and from memory`, async () => {
      const { volume } = await running();
      harm(volume, 'instance.json');
      const { files, disk, events } = await start(volume);
      assert.deepEqual(await disk.read('instance.json'), CONTENT);
      harm(volume, 'raft.json');
      volume.remove(spareOf('raft.json'));
      await files.check();
      for (const path of ['instance.json', 'raft.json', spareOf('raft.json')])
        assert.deepEqual(await volume.mount().read(path), withChecksum(CONTENT));
      assert.match(
        events.join('\n'),
        /^repaired instance.json .*\nrepaired raft.json .* memory.*$/,
      );
    });
  }

  it('keeps the damaged bytes, and never returns them', async () => {
    const { volume } = await running();
    for (const path of ['instance.json', 'raft.json', spareOf('raft.json')])
      harms['changed']?.(volume, path);
    const damaged = volume.peek('instance.json');
    const { disk } = await start(volume);
    assert.deepEqual(volume.peek('aside/0001-small-files/instance.json'), damaged);
    assert.deepEqual(await disk.read('raft.json'), EMPTY);
  });

  it('leaves alone what the instance or a person has removed on purpose', async () => {
    const { volume, disk } = await running();
    await disk.remove('raft.json');
    volume.remove('lost/forced-1.json');
    assert.deepEqual((await start(volume)).events, []);
    assert.deepEqual(volume.names('spare'), ['instance.json.copy']);
  });

  it('does not give an erased volume its identity back', async () => {
    const { volume } = await running();
    for (const path of ['instance.json', 'log']) volume.remove(path);
    assert.equal(await (await start(volume)).disk.read('instance.json'), undefined);
  });

  it('brings a spare up to date after a crash between the two writes', async () => {
    const { volume } = await running();
    volume.plant('raft.json', withChecksum(OTHER));
    assert.deepEqual((await start(volume)).events, []);
    assert.deepEqual(volume.peek(spareOf('raft.json')), withChecksum(OTHER));
  });

  for (const [rewritten, damaged] of [
    ['instance.json', 'raft.json'],
    ['raft.json', 'instance.json'],
  ] as const) {
    it(`trusts no spare after an older release has rewritten ${rewritten}`, async () => {
      const { volume } = await running();
      volume.plant(rewritten, OTHER);
      volume.plant(damaged, EMPTY);
      const { disk, events } = await start(volume);
      assert.deepEqual(
        [await disk.read(rewritten), await disk.read(damaged), events],
        [OTHER, EMPTY, []],
      );
    });
  }
});
