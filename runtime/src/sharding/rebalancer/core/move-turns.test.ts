import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MoveTurns } from './move-turns.ts';

describe('the turns of moves and of functions that read everything', () => {
  it('hold no move up for a short function', () => {
    const turns = new MoveTurns();
    const end = turns.begin(0);
    assert.ok(turns.mayMove(5));
    end(6, true);
    assert.ok(turns.mayMove(7));
  });

  it('give a long one time to end, and to come again when it was in vain', () => {
    const turns = new MoveTurns();
    const end = turns.begin(0);
    assert.ok(!turns.mayMove(50));
    end(60, true);
    assert.ok(!turns.mayMove(100));
    const endAgain = turns.begin(110);
    assert.ok(!turns.mayMove(200));
    endAgain(210, false);
    assert.ok(turns.mayMove(211));
  });

  it('let moves come to an end for who writes everywhere, until he has asked again', () => {
    const turns = new MoveTurns();
    turns.wroteInVain(0);
    turns.begin(10)(30, true);
    assert.ok(!turns.mayMove(450));
    assert.ok(turns.mayMove(500));
  });

  it('count no moment between two functions as one of moves', () => {
    const turns = new MoveTurns();
    const moved = Array.from({ length: 120 }, (_, index) => {
      const atMs = index * 100;
      // As soon as a move begins, somebody was in vain again.
      const mayMove = turns.mayMove(atMs);
      if (mayMove) turns.wroteInVain(atMs);
      return mayMove;
    });
    assert.ok(moved.filter(Boolean).length > 30);
  });

  it('come to moves too, however long somebody reads', () => {
    const turns = new MoveTurns();
    turns.begin(0);
    const moved = Array.from({ length: 60 }, (_, index) => turns.mayMove(100 + index * 200));
    assert.equal(moved.filter(Boolean).length, 10);
  });
});
