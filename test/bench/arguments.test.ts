import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type BenchOptions, parseArguments } from './arguments.ts';
import { stepNames } from './size/size-options.ts';

const defaults: BenchOptions = {
  suite: 'storage',
  rounds: 5,
  seconds: 1,
  rows: 1_000_000,
  sizes: [100_000, 1_000_000, 10_000_000],
  instances: 100,
  minutes: 180,
  speed: 1,
  size: { mib: 600, rowBytes: 1024, memory: '8Gi', engine: 'memory', steps: stepNames },
  competitors: ['tonearm', 'tarantool', 'redis', 'postgresql'],
  only: [],
  list: false,
  syncMs: undefined,
  output: 'table',
  json: undefined,
  compare: undefined,
  folder: undefined,
  keep: undefined,
  install: false,
  cold: false,
  sources: false,
};

function refusal(...argv: readonly string[]): string | undefined {
  const parsed = parseArguments(argv);
  return parsed.kind === 'refused' ? parsed.message : undefined;
}

describe('the arguments of the benchmark', () => {
  it('default to the suite of all features, which alone has a list', () => {
    const options = { ...defaults, suite: 'features', rounds: 3, seconds: 0.15, rows: 200_000 };
    assert.deepEqual(parseArguments([]), { kind: 'run', options });
    assert.deepEqual(parseArguments(['--list']), {
      kind: 'run',
      options: { ...options, list: true },
    });
    assert.equal(refusal('shop', '--list'), '--list is for the suite features, not shop');
  });

  it('select a suite, which has its own defaults', () => {
    assert.deepEqual(parseArguments(['replication']), {
      kind: 'run',
      options: { ...defaults, suite: 'replication', rows: 100_000 },
    });
    assert.deepEqual(parseArguments(['start', '--cold']), {
      kind: 'run',
      options: { ...defaults, suite: 'start', rounds: 3, cold: true, sources: true },
    });
  });

  it('give the shop a slow disk, unless its syncs are turned off', () => {
    const syncMsOf = (...argv: string[]): unknown => {
      const parsed = parseArguments(argv);
      return parsed.kind === 'run' && parsed.options.syncMs;
    };
    assert.deepEqual([syncMsOf('shop'), syncMsOf('shop', '--sync-ms=off')], [2, undefined]);
    assert.match(refusal('shop', '--sync-ms=slow') ?? '', /--sync-ms must be off or a number/);
  });

  it('are all parsed', () => {
    const given =
      'growth --rounds=7 --seconds=0.5 --sync-ms=0 --minutes=9 --speed=2 --rows=10 --sizes=5,6 --instances=30 --keep=logs --targets=tarantool --only=get,mix ' +
      '--output=json --json=a.json --compare=b.json --folder=/data --install --sources ' +
      '--mib=9 --row-bytes=50 --memory=1Gi --engine=disk --steps=load,index';
    assert.deepEqual(parseArguments(given.split(' ')), {
      kind: 'run',
      options: {
        suite: 'growth',
        rounds: 7,
        seconds: 0.5,
        syncMs: 0,
        rows: 10,
        sizes: [5, 6],
        instances: 30,
        minutes: 9,
        speed: 2,
        size: { mib: 9, rowBytes: 50, memory: '1Gi', engine: 'disk', steps: ['load', 'index'] },
        keep: 'logs',
        competitors: ['tarantool'],
        only: ['get', 'mix'],
        list: false,
        output: 'json',
        json: 'a.json',
        compare: 'b.json',
        folder: '/data',
        install: true,
        cold: false,
        sources: true,
      },
    });
  });

  it('give --help precedence over everything else', () => {
    assert.deepEqual(parseArguments(['--help', '--rounds=x']), { kind: 'help' });
  });

  it('are rejected with an error that names the invalid one', () => {
    assert.equal(refusal('--rounds=0'), '--rounds must be a number above 0, not "0"');
    assert.equal(refusal('--rows=1.5'), '--rows must be a whole number above 0, not "1.5"');
    assert.equal(refusal('--seconds='), '--seconds must be a number above 0, not ""');
    assert.equal(
      refusal('--targets=tarantool,mysql'),
      '--targets is one of tonearm, tarantool, redis, postgresql, not "mysql"',
    );
    assert.match(
      refusal('speed') ?? '',
      /^the suite is one of features, storage, .*, not "speed"$/,
    );
    assert.equal(refusal('storage', 'growth'), 'one suite at a time, not storage growth');
    assert.match(refusal('--turbo') ?? '', /Unknown option '--turbo'/);
  });
});
