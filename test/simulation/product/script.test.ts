import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { drawScript } from './draw.ts';
import { EVENT_NAMES } from './events.ts';
import { faults } from './faults/all.ts';
import { parseScript } from './script.ts';
import { smallerScripts } from './smaller.ts';
import { edits, procedures } from './steps.ts';

describe('a script of the scenario product', () => {
  it('is drawn with every edit and procedure, and can have any fault', () => {
    const items = Array.from(
      { length: 1000 },
      (_, seed) => parseScript(drawScript(seed, {})).items,
    );
    const drawn = new Set(items.flat().map(({ fault, step }) => (fault?.kind ?? step).name));
    for (const { name } of [...edits, ...procedures]) assert.ok(drawn.has(name), name);
    for (const { name, weight } of faults) assert.ok(weight > 0, name);
  });

  it('uses a few kinds of fault many times, in pairs and on every event', () => {
    const scripts = Array.from({ length: 200 }, (_, seed) =>
      parseScript(drawScript(seed, {})).items.flatMap(({ fault }) => fault ?? []),
    );
    for (const planned of scripts) {
      assert.ok(planned.length >= 2);
      assert.ok(new Set(planned.map(({ kind }) => kind)).size <= 10);
    }
    const paired = scripts.filter((planned) => planned.some(({ isOnSameSet }) => isOnSameSet));
    assert.ok(paired.length > scripts.length / 2, `${paired.length} scripts have a pair.`);
    const events = new Set(scripts.flat().flatMap(({ event }) => event ?? []));
    assert.deepEqual(events, new Set(EVENT_NAMES));
  });

  it('has each kind of mishap in at least one seed in eight', () => {
    const scripts = Array.from({ length: 200 }, (_, seed) => drawScript(seed + 1, {}));
    for (const name of [
      '; swap-',
      '; clone-',
      '; mid-repair-',
      '; flap-',
      'clock-tie-',
      '; move-volumes-',
      '; lose-etcd ',
    ])
      assert.ok(scripts.filter((script) => script.includes(name)).length >= 25, name);
  });

  it('has the faults and the length that were asked for', () => {
    const { items } = parseScript(drawScript(1, { faults: ['crash-router'], minutes: 1440 }));
    assert.deepEqual(
      new Set(items.flatMap(({ fault }) => fault?.kind.name ?? [])),
      new Set(['crash-router']),
    );
    const idle = items.filter(({ step }) => step.name === 'idle');
    assert.equal(
      idle.reduce((sum, { argument }) => sum + Number(argument), 0),
      86_400,
    );
    assert.throws(() => drawScript(1, { faults: ['flood'] }), /no fault "flood".*crash-router/);
  });

  it('is valid in the README', () => {
    const page = readFileSync(new URL('./README.md', import.meta.url), 'utf8');
    const documented = /--script='(.*)'/.exec(page)![1]!;
    assert.ok(parseScript(documented).items.some(({ fault }) => fault !== undefined));
    assert.ok(drawScript(1, { faults: /--faults=(\S+)/.exec(page)![1]!.split(',') }));
  });

  it('is rejected with the part that is wrong', () => {
    for (const [script, message] of [
      ['write', /starts with settings/],
      ['replicas=0', /replicas must be one of 1, 2/],
      [
        'sets=2; write; fly',
        /Item 2 of the script, "fly": no step or fault.*steps are sets, .*faults are/s,
      ],
      ['sets=2; sets:2', /write sets:3/],
      ['sets=2; crash-leader 1s @noon', /the events are commit, /],
      ['sets=2; rollout @commit', /a step has no .* event/],
      ['sets=2; crash-router', /needs a duration/],
      ['sets=2; crash-router -1s', /a fault like/],
      ['sets=2; rollout 5s', /a step has no duration/],
      ['sets=2; rollout +1s', /last item/],
      ['sets=2; rollout +1s; hibernate', /not possible/],
      ['replicas=1; crash-follower 1s', /does not suit/],
    ] as const)
      assert.throws(() => parseScript(script), message);
  });

  it('shrinks by items, sizes, overlaps and durations', () => {
    assert.deepEqual(
      [...smallerScripts('replicas=2; rollout +1.5s; pause-leader 9s #4')],
      [
        'replicas=2',
        'replicas=2; rollout',
        'replicas=2; pause-leader 9s #4',
        'replicas=1; rollout +1.5s; pause-leader 9s #4',
        'replicas=2; rollout; pause-leader 9s #4',
        'replicas=2; rollout +1.5s; pause-leader 4s #4',
      ],
    );
  });
});
