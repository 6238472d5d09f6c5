import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Stall, StallNotices } from './stall-notices.ts';

const stall: Stall = { name: 'shop.report', place: '', fingerprint: 7 };

function start() {
  const world = { nowMs: 1_000_000, leader: 'a' };
  const nowMs = (): number => world.nowMs;
  const notices = new StallNotices({
    clock: { monotonicMs: nowMs, wallMs: nowMs, sleep: async () => undefined },
    isMember: (uuid) => uuid !== 'stranger',
    leader: () => world.leader,
  });
  const hear = (uuid: string, heard: Stall | null, ageMs = 0): void =>
    notices.receive({ uuid, wallMs: world.nowMs - ageMs, stall: heard });
  return { world, notices, hear, victim: () => notices.victimOf('shop.report', 7) };
}

describe('stall notices', () => {
  it('blame a call once its leader is replaced, and no other call', () => {
    const { world, notices, hear, victim } = start();
    hear('a', stall);
    assert.equal(victim(), undefined);
    world.leader = 'b';
    hear('a', stall);
    assert.equal(victim(), 'a');
    assert.equal(notices.victimOf('shop.report', 8), undefined);
    assert.equal(notices.victimOf('shop.checkout', 7), undefined);
  });

  it('blame a call in which a follower has died, for a minute', () => {
    const { world, hear, victim } = start();
    hear('c', stall);
    assert.equal(victim(), undefined);
    world.nowMs += 2000;
    assert.equal(victim(), 'c');
    world.nowMs += 60_000;
    assert.equal(victim(), undefined);
  });

  it('blame nothing for a stall that has ended, even if its notice arrives again', () => {
    const { world, hear, victim } = start();
    hear('a', stall);
    world.nowMs += 100;
    hear('a', null);
    hear('a', stall, 100);
    world.leader = 'b';
    assert.equal(victim(), undefined);
  });

  it('blame nothing for another replica set, a stall without one culprit, or an old notice', () => {
    const { world, hear, victim } = start();
    hear('stranger', stall);
    hear('a', { ...stall, fingerprint: null });
    hear('c', stall, 61_000);
    world.nowMs += 2000;
    assert.equal(victim(), undefined);
  });

  it('blame the call in which the previous process has ended', () => {
    const { notices, victim } = start();
    notices.inherit('a', stall);
    assert.equal(victim(), 'a');
  });
});
