/** A real Prometheus scrapes the example application, with the alert rules and the dashboard of the chart. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { streamsOverviewSchema } from '@tonearm/runtime/internal/contract';
import { defineRole, defineSpace, job, query, stream } from '@tonearm/runtime/role';
import { startInstance } from '@tonearm/runtime/testing';
import { parse, stringify } from 'yaml';
import { OPERATOR_METRICS, OperatorMetrics } from '../../operator/src/adapters/operator-metrics.ts';
import { buildCluster } from '../../operator/src/testing/cluster-objects.ts';
import { builtInMetrics } from '../../runtime/src/metrics/built-in/built-in-metrics.ts';
import { LocalCluster } from '../support/clusters/local-cluster.ts';
import { hasPrometheus, type Prometheus, startPrometheus } from '../support/servers/prometheus.ts';
import { startStateboard } from '../support/servers/stateboard.ts';
import { waitUntil } from '../support/wait-until.ts';

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: { readonly runbook_url: string };
}

interface Dashboard {
  readonly panels: readonly {
    readonly title: string;
    readonly targets?: readonly { readonly expr: string }[];
  }[];
  readonly templating: { readonly list: readonly { readonly query: string }[] };
}

const root = path.resolve(import.meta.dirname, '../..');
const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');

const RULES_FILE = 'charts/tonearm-cluster/files/alerts.yaml';
const rulesOf = (file: string): Rule[] =>
  (parse(read(file)) as { groups: { rules: Rule[] }[] }).groups.flatMap((group) => group.rules);
const rules = rulesOf(RULES_FILE);
const OPERATOR_RULES_FILE = 'charts/tonearm-operator/files/alerts.yaml';
const operatorRules = rulesOf(OPERATOR_RULES_FILE);
const dashboard = JSON.parse(read('charts/tonearm-cluster/files/dashboard.json')) as Dashboard;
const absent = !hasPrometheus() && 'no Prometheus: install prometheus and promtool';

function promtool(args: readonly string[], input = ''): void {
  const { status, stdout, stderr } = spawnSync('promtool', args, {
    cwd: root,
    input,
    encoding: 'utf8',
  });
  assert.equal(status, 0, stdout + stderr);
}

/** Runs test cases in promtool's format against the chart's rules. */
function testRules(tests: readonly object[], interval = '1m', rulesFile = RULES_FILE): void {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-rules-'));
  try {
    const file = path.join(folder, 'test.yaml');
    writeFileSync(
      file,
      stringify({
        rule_files: [path.join(root, rulesFile)],
        evaluation_interval: interval,
        tests,
      }),
    );
    promtool(['test', 'rules', file]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Replaces the variables of a dashboard query, as Grafana would. */
function filledIn(query: string, interval = '1m'): string {
  return query
    .replaceAll('$job', 'tonearm')
    .replaceAll('$alias', '.*')
    .replaceAll('$__rate_interval', interval);
}

/** Matches a query about jobs or streams. The example application has neither, so these have tests of their own. */
const OF_JOBS = /tonearm_(job|stream)/;
/** Matches a query about functions, which the test of jobs covers too. */
const OF_FUNCTIONS = /tonearm_function/;
/** Matches a query about steps, which no application here has. */
const OF_STEPS = /tonearm_(step|bucket_lock)_/;

describe('the alert rules', () => {
  it('each link to a runbook', () => {
    for (const { alert, annotations } of [...rules, ...operatorRules]) {
      const [page = '', anchor] = annotations.runbook_url.split('#');
      assert.equal(anchor, alert.toLowerCase());
      assert.ok(read(page).includes(`\n## ${alert}\n`), alert);
    }
  });

  it('use only metrics that exist', () => {
    const metrics = [...builtInMetrics, ...Object.values(OPERATOR_METRICS)];
    const known = new Set(['up', 'ALERTS', ...metrics.map(({ name }) => name)]);
    const used = [...rules, ...operatorRules].flatMap(
      ({ expr }) => expr.match(/\w+(?=\{)/g) ?? assert.fail(expr),
    );
    assert.deepEqual(
      used.filter((name) => !known.has(name.replace(/_(count|bucket)$/, ''))),
      [],
    );
  });
});

describe("the operator's alerts", { skip: absent }, () => {
  it('have metrics and rules that promtool accepts', async () => {
    promtool(['check', 'rules', '--lint-fatal', OPERATOR_RULES_FILE]);
    promtool(
      ['check', 'metrics'],
      (await new OperatorMetrics(() => [buildCluster()]).render()).text,
    );
  });

  it('fire for what lasts, through a change of reason, and not for a rollout or a hibernation', () => {
    const of = 'job="tonearm-operator", namespace="shop", cluster="a"';
    const condition = (type: string, reason = 'A', status = 'True'): string =>
      `tonearm_cluster_condition{${of}, type="${type}", status="${status}", reason="${reason}"}`;
    const [spof, leader] = [
      'SinglePointOfFailure',
      'tonearm_operator_leader{job="tonearm-operator"}',
    ];
    const [all, errors] = ['reconciles', 'reconcile_errors'].map(
      (name) => `tonearm_operator_${name}_total{${of}}`,
    ) as [string, string];
    // Each case has series with one value a minute, a minute, and the alerts that then fire.
    const cases: readonly (readonly [Record<string, string>, number, readonly string[]])[] = [
      [{ [condition('Stalled')]: '1x9' }, 6, ['ClusterStalled']],
      [{ [condition('Stalled')]: '1 1 stale' }, 6, []],
      [{ [condition(spof)]: '1x15 stale', [condition(spof, 'B')]: '_x16 1x20' }, 31, [spof]],
      [{ [condition(spof)]: '1x15 stale', [condition(spof, 'B', 'False')]: '_x16 1x20' }, 31, []],
      [{ [condition(spof)]: '1x40', [condition('Hibernated')]: '1x40' }, 35, []],
      [{ [leader]: '1 1 stale' }, 8, ['OperatorDown']],
      [{ [leader]: '0x9' }, 8, ['OperatorDown']],
      [{ [leader]: '1 0 0 1x9' }, 8, []],
      [{ [all]: '0+1x20', [errors]: '0+1x20' }, 15, ['ReconcileFailing']],
      [{ [all]: '0+20x20', [errors]: '0+1x20' }, 15, []],
    ];
    const tests = cases.map(([input, minute, alerts]) => ({
      interval: '1m',
      input_series: Object.entries({ [leader]: '1x40', ...input }).map(([series, values]) => ({
        series,
        values,
      })),
      promql_expr_test: [
        {
          expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: `${minute}m`,
          exp_samples: alerts.map((name) => ({ labels: `{alertname="Tonearm${name}"}`, value: 1 })),
        },
      ],
    }));
    testRules(tests, '1m', OPERATOR_RULES_FILE);
  });
});

describe('TonearmNoLeader and its panel', { skip: absent }, () => {
  const panel = dashboard.panels.find(({ title }) => title === 'Replica sets without a leader');
  const panelQuery = panel?.targets?.[0]?.expr.replaceAll('$job', 'tonearm');
  const SETS = ['a', 'b'];

  /**
   * Builds the Prometheus time series of a replica set with one instance. The instance is the leader for two minutes.
   * After that it leads, follows or is down, as `state` says.
   */
  function seriesOf(set: string, state: string): object[] {
    const labels = `job="tonearm", instance="${set}-0"`;
    const [up, leads] = { leads: [1, 1], follows: [1, 0], down: [0] }[state] ?? [];
    const values = (later?: number): string =>
      `1 1 ${later === undefined ? 'stale' : `${later}x10`}`;
    return [
      { series: `up{${labels}}`, values: values(up) },
      { series: `tonearm_leader{${labels}, replicaset="${set}"}`, values: values(leads) },
      ...SETS.map((known) => ({
        series: `tonearm_leader_changes_total{${labels}, replicaset="${known}"}`,
        values: values(up === 1 ? 1 : undefined),
      })),
    ];
  }

  it('report a replica set that is read-only, down or deleted, and a cluster that is down', () => {
    const ofSet = [{ replicaset: 'b', summary: 'Replica set b accepts no writes.' }];
    const ofCluster = [{ summary: 'No instance of the cluster is up.' }];
    const cases = [
      [['leads', 'leads'], [], 0],
      [['leads', 'follows'], ofSet, 1],
      [['leads', 'down'], ofSet, 1],
      [['leads', 'deleted'], ofSet, 1],
      [['down', 'down'], ofCluster, 2],
      [['deleted', 'deleted'], ofCluster, 2],
    ] as const;
    const tests = cases.map(([states, alerts, value]) => ({
      interval: '1m',
      input_series: SETS.flatMap((set, at) => seriesOf(set, states[at] ?? '')),
      alert_rule_test: [
        {
          eval_time: '10m',
          alertname: 'TonearmNoLeader',
          exp_alerts: alerts.map(({ summary, ...labels }) => ({
            exp_labels: { job: 'tonearm', severity: 'critical', ...labels },
            exp_annotations: { summary, runbook_url: 'docs/guides/alerts.md#tonearmnoleader' },
          })),
        },
      ],
      promql_expr_test: [
        { expr: panelQuery, eval_time: '10m', exp_samples: [{ labels: '{}', value }] },
      ],
    }));
    testRules(tests);
  });
});

describe('TonearmFrequentFailovers', { skip: absent }, () => {
  it('ignores planned switchovers', () => {
    const labels = '{job="tonearm", replicaset="a"}';
    const cases = [
      ['0x10', false],
      ['0+1x10', true],
    ] as const;
    testRules(
      cases.map(([failovers, fires]) => ({
        interval: '1m',
        input_series: [
          { series: `tonearm_leader_changes_total${labels}`, values: '0+1x10' },
          { series: `tonearm_failovers_total${labels}`, values: failovers },
        ],
        promql_expr_test: [
          {
            expr: 'count(ALERTS{alertname="TonearmFrequentFailovers", alertstate="firing"})',
            eval_time: '10m',
            exp_samples: fires ? [{ labels: '{}', value: 1 }] : [],
          },
        ],
      })),
    );
  });
});

describe('the alerts for instances that are down', { skip: absent }, () => {
  it('ignore slow starts and missed scrapes, and outlast the restarts of a crash loop', () => {
    // Each case has `up` and the uptime every 15 s, a time, and the alerts that then fire.
    const cases = [
      ['0x9 1x20', '', '135s', []],
      ['1x4 0 0 1 0 0 1', '', '135s', []],
      ['0x30', '', '6m', ['InstanceDown', 'NotStarted']],
      ['1 0x6 1 1 0', '', '150s', ['InstanceDown']],
      ['1 0x6 1x20', '', '4m', []],
      ['1x20', '5 20 5 20 5 20 5+15x10', '3m', ['InstanceRestarting']],
    ] as const;
    testRules(
      cases.map(([up, uptime, time, alerts]) => ({
        interval: '15s',
        input_series: [
          { series: 'up{job="tonearm"}', values: up },
          { series: 'tnt_info_uptime{job="tonearm"}', values: uptime },
        ],
        promql_expr_test: [
          {
            expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
            eval_time: time,
            exp_samples: alerts.map((name) => ({
              labels: `{alertname="Tonearm${name}"}`,
              value: 1,
            })),
          },
        ],
      })),
      '15s',
    );
  });
});

describe('the alerts for members', { skip: absent }, () => {
  /** Expects `count` alerts at the given minute. The series have one value a minute. */
  function expect(
    alert: string,
    series: Record<string, string>,
    minute: number,
    count: number,
  ): object {
    const input_series = Object.entries(series).map(([metric, values]) => ({
      series: `${metric}{job="tonearm", instance="a-0"}`,
      values,
    }));
    const test = {
      expr: `count(ALERTS{alertname="${alert}", alertstate="firing"}) or vector(0)`,
      eval_time: `${minute}m`,
      exp_samples: [{ labels: '{}', value: count }],
    };
    return { interval: '1m', input_series, promql_expr_test: [test] };
  }

  it('report the lag only of a follower that replicates, and scrapes that keep failing', () => {
    const lag = (status: string) => ({
      tnt_replication_lag: '9x9',
      tnt_replication_status: status,
    });
    const flapping = { up: `${'1 0 '.repeat(6)}1x30` };
    testRules([
      expect('TonearmReplicationLag', lag('1x9'), 5, 1),
      expect('TonearmReplicationLag', lag('0x9'), 5, 0),
      expect('TonearmInstanceFlapping', { up: '1 0 1x9 0 0 0 1x9' }, 15, 0),
      ...[11, 15, 19].map((minute) => expect('TonearmInstanceFlapping', flapping, minute, 1)),
      expect('TonearmInstanceFlapping', flapping, 23, 0),
    ]);
  });
});

describe('the alerts and panels for jobs and streams', { skip: absent }, () => {
  /** Builds a series of the leader `alias`, with one value a minute in promtool's notation. */
  function series(metric: string, values: string, labels = '', alias = 'a-0'): object {
    assert.ok(
      builtInMetrics.some(({ name }) => name === metric),
      metric,
    );
    return { series: `${metric}{job="tonearm", alias="${alias}", name="x"${labels}}`, values };
  }
  const dead = (values: string, alias?: string): object =>
    series('tonearm_jobs', values, ', state="dead"', alias);
  const attempts = (outcome: string, values: string): object =>
    series('tonearm_job_attempts_total', values, `, outcome="${outcome}"`);
  const backlog = (values: string, alias?: string): object[] => [
    series('tonearm_stream_backlog_bytes', values, '', alias),
    series('tonearm_stream_backlog_limit_bytes', '1000x120', '', alias),
  ];

  /** Expects the alert to be firing at the given minute with `summary`, or not to be firing if there is no summary. */
  function expect(
    alertname: string,
    input: readonly object[],
    minute: number,
    summary?: string,
  ): object {
    const severity = alertname === 'TonearmStreamAlmostFull' ? 'critical' : 'warning';
    const alert = {
      exp_labels: { job: 'tonearm', name: 'x', severity },
      exp_annotations: { summary, runbook_url: `docs/guides/alerts.md#${alertname.toLowerCase()}` },
    };
    const test = {
      alertname,
      eval_time: `${minute}m`,
      exp_alerts: summary === undefined ? [] : [alert],
    };
    return { interval: '1m', input_series: input, alert_rule_test: [test] };
  }

  it('fire before a backlog reaches its limit, whether it grows slowly or quickly', () => {
    const at = (percent: number): string =>
      `The backlog of stream x is at ${percent}% of its limit`;
    const soon = (percent: number): string => `${at(percent)}, and may soon reach it.`;
    testRules([
      expect('TonearmStreamBacklogHigh', backlog('0+10x100'), 50),
      expect('TonearmStreamBacklogHigh', backlog('0+10x100'), 56, `${at(56)}.`),
      expect('TonearmStreamAlmostFull', backlog('0+10x100'), 80),
      expect('TonearmStreamAlmostFull', backlog('0+10x100'), 81, soon(81)),
      expect('TonearmStreamAlmostFull', backlog('0+300x3'), 1, soon(30)),
      expect('TonearmStreamAlmostFull', backlog('0 200 0 200'), 3),
      // The limit applies to each replica set, so an idle one must not hide a full one.
      expect(
        'TonearmStreamAlmostFull',
        [...backlog('0x5'), ...backlog('900x5', 'b-0')],
        5,
        soon(90),
      ),
    ]);
  });

  it('fire for dead, late, failing and postponed work, and not for a short disturbance', () => {
    const ready = (values: string): object[] => [
      series('tonearm_jobs_oldest_ready_seconds', values),
    ];
    const events = (values: string): object[] => [
      series('tonearm_stream_oldest_event_seconds', values),
    ];
    const failures = (values: string): object[] => [
      series('tonearm_stream_failures_total', values),
    ];
    const failing = (values: string): object[] => [
      attempts('failed', values),
      attempts('succeeded', '0+10x20'),
    ];
    const afterFailover = [
      series('tonearm_jobs_oldest_ready_seconds', '0+60x8 stale'),
      series('tonearm_jobs_oldest_ready_seconds', '_x9 540+60x9', '', 'a-1'),
    ];
    testRules([
      expect('TonearmJobsDead', [dead('0x5')], 5),
      expect('TonearmJobsDead', [dead('1x5'), dead('2x5', 'b-0')], 5, '3 x jobs are dead.'),
      expect('TonearmJobsWaiting', ready('0+60x7 0x9'), 11),
      expect('TonearmJobsWaiting', afterFailover, 11, 'A x job has been due for 11m 0s.'),
      expect('TonearmJobsFailing', failing('0+1x20'), 20),
      expect('TonearmJobsFailing', failing('0+10x20'), 20, '50% of the attempts of x jobs fail.'),
      expect('TonearmJobsPostponed', [attempts('postponed', '0 50x20')], 16),
      expect(
        'TonearmJobsPostponed',
        [attempts('postponed', '0+12x20')],
        16,
        'Attempts of x jobs keep ending without an outcome.',
      ),
      expect('TonearmStreamBehind', events('5x20'), 20),
      expect(
        'TonearmStreamBehind',
        events('0+60x20'),
        11,
        'The consumer of stream x is 11m 0s behind.',
      ),
      expect('TonearmStreamFailing', failures('0 3x9'), 6),
      expect(
        'TonearmStreamFailing',
        failures('0+2x9'),
        6,
        'The handler of stream x keeps failing.',
      ),
    ]);
  });

  it('show the backlog, its age and the failures of all replica sets', () => {
    const input = ['a-0', 'b-0'].flatMap((alias) => [
      dead('1x9', alias),
      series('tonearm_jobs', '2x9', ', state="ready"', alias),
      series('tonearm_jobs_oldest_ready_seconds', '3x9', '', alias),
      series('tonearm_job_attempts_total', '0+60x9', ', outcome="failed"', alias),
      series('tonearm_stream_backlog_events', '4x9', '', alias),
      ...backlog('250x9', alias),
      series('tonearm_stream_oldest_event_seconds', '5x9', '', alias),
      series('tonearm_stream_events_total', '0+180x9', '', alias),
      series('tonearm_stream_failures_total', '0+30x9', '', alias),
    ]);
    const expected: Readonly<Record<string, readonly [value: number, labels?: string]>> = {
      'Jobs by state': [4, ', state="ready"'],
      'Oldest job that waits to start': [3],
      'Job attempts by outcome': [2, ', outcome="failed"'],
      'Dead jobs': [2],
      'Stream backlog': [8],
      'Used share of the backlog limit': [0.25],
      'Oldest stream event': [5],
      'Acknowledged stream events': [6],
      'Stream handler failures': [1],
    };
    const queries = dashboard.panels.flatMap(({ title, targets = [] }) =>
      targets
        .filter(({ expr }) => OF_JOBS.test(expr))
        .map(({ expr }) => {
          const [value, labels = ''] = expected[title] ?? assert.fail(title);
          return {
            expr: filledIn(expr, '4m'),
            eval_time: '9m',
            exp_samples: [{ labels: `{name="x"${labels}}`, value }],
          };
        }),
    );
    assert.equal(queries.length, Object.keys(expected).length);
    testRules([{ interval: '1m', input_series: input, promql_expr_test: queries }]);
  });
});

describe('jobs and a stream under a real Prometheus', { skip: absent }, () => {
  const LIMIT_BYTES = 100_000;
  const TEXT = 'x'.repeat(1000);
  const notes = defineSpace({
    name: 'note',
    fields: { id: 'string', text: 'string' },
    primaryKey: ['id'],
    shardingKey: ['id'],
  });
  const mail = job({ name: 'mail', attempts: 1, run: () => assert.fail('The mailer is down.') });
  const app = defineRole({
    name: 'app',
    dependencies: ['crud-storage', 'crud-router'],
    spaces: [notes],
    jobs: [mail],
    streams: [stream({ name: 'search', spaces: [notes], from: 'now', backlogBytes: LIMIT_BYTES })],
    functions: { ping: query({ by: () => 'a', run: () => 'pong' }) },
  });

  it('alerts before the backlog of a stopped consumer is full, and has data for every panel', async () => {
    await using one = await startInstance({ roles: [app] });
    await using prometheus = await startPrometheus([new URL(one.url).host], read(RULES_FILE));
    await using client = await connect({ ...one, timeoutMs: 60_000 });
    let written = 0;
    const write = () => client.space(notes).insert({ id: `n${written++}`, text: TEXT });
    const backlogBytes = async (): Promise<number> =>
      streamsOverviewSchema.parse((await one.request('GET', '/admin/streams')).body).streams[0]!
        .bytes;
    const returns = (query: string, hasData = true): Promise<boolean> =>
      waitUntil(
        `${query} returns ${hasData ? 'data' : 'nothing'}`,
        async () => (await prometheus.query(query)).length > 0 === hasData,
        60_000,
        250,
      );
    const firing =
      'ALERTS{alertname="TonearmStreamAlmostFull", alertstate="firing", name="search"}';
    await client.job<typeof mail>('mail').enqueue();
    while ((await backlogBytes()) < 0.85 * LIMIT_BYTES) await write();
    await returns(firing);
    await write();
    await assert.rejects(
      async () => {
        while (written < LIMIT_BYTES / TEXT.length) await write();
      },
      { code: 'STREAM_FULL' },
    );
    assert.ok((await backlogBytes()) < LIMIT_BYTES + 2 * TEXT.length);
    await returns('ALERTS{alertname="TonearmJobsDead", name="mail"}');
    const panels = dashboard.panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
    for (const expr of panels.filter((each) => OF_JOBS.test(each))) await returns(filledIn(expr));
    for (const expr of panels.filter((each) => OF_FUNCTIONS.test(each))) {
      await client.role<typeof app>('app').ping();
      await returns(filledIn(expr));
    }
    while ((await backlogBytes()) > 0) await (await client.stream('search').read())?.acknowledge();
    await returns(firing, false);
    await write();
  });
});

describe('the example under a real Prometheus', { skip: absent }, () => {
  const running = new AsyncDisposableStack();
  let cluster: LocalCluster;
  let prometheus: Prometheus;
  let hired = 0;

  const values = async (query: string): Promise<readonly number[]> =>
    (await prometheus.query(query)).map(({ value }) => Number(value[1]));
  const reaches = (query: string, expected: number): Promise<boolean> =>
    waitUntil(
      `${query} is ${expected}`,
      async () => (await values(query))[0] === expected,
      60_000,
      250,
    );

  async function hire(): Promise<void> {
    const employee = {
      employee_id: `e${++hired}`,
      name: 'Jane Doe',
      department: 'Delivery',
      position: 'Developer',
      salary: 1000,
    };
    assert.equal((await cluster.router.request('POST', '/employee', employee)).status, 201);
  }

  before(async () => {
    const stateboard = running.adopt(await startStateboard(), (started) => started.stop('SIGKILL'));
    const starting = LocalCluster.start({
      provider: stateboard.provider('/monitoring/'),
      storages: [2, 1],
      bucketCount: 30,
      fencingTtlSeconds: 3,
    });
    cluster = running.adopt(await starting, (started) => started.stop());
    await hire();
    const targets = cluster.instances.map(({ httpPort }) => `127.0.0.1:${httpPort}`);
    // The rules are those of the chart, but fire after seconds instead of minutes.
    const quick = read(RULES_FILE).replaceAll(/for: \d+m/g, 'for: 2s');
    prometheus = running.use(await startPrometheus(targets, quick));
    await reaches('sum(up)', targets.length);
  });
  after(() => running.disposeAsync());

  it('has metrics and rules that promtool accepts', async () => {
    promtool(['check', 'rules', '--lint-fatal', RULES_FILE]);
    for (const { httpPort } of cluster.instances) {
      const response = await fetch(`http://127.0.0.1:${httpPort}/metrics`);
      promtool(['check', 'metrics'], await response.text());
    }
  });

  it('has data for every query of the dashboard', async () => {
    const variables = dashboard.templating.list.flatMap(({ query }) => {
      const [, series, label] = /^label_values\((.+), (\w+)\)$/.exec(query) ?? [];
      return series === undefined ? [] : [`count by (${label}) (${series})`];
    });
    const panels = dashboard.panels
      .flatMap(({ targets = [] }) => targets.map(({ expr }) => expr))
      .filter((expr) => ![OF_JOBS, OF_FUNCTIONS, OF_STEPS].some((topic) => topic.test(expr)));
    assert.ok(variables.length > 0 && panels.length > 0);
    for (const expression of [...variables, ...panels]) {
      const query = filledIn(expression);
      const hasData = async (): Promise<boolean> => {
        if ((await values(query)).some(Number.isFinite)) return true;
        await hire();
        return false;
      };
      await waitUntil(`${query} returns data`, hasData, 30_000, 250);
    }
  });

  it('counts requests, rows and bucket moves', async () => {
    await reaches('http_server_request_latency_count{path="/employee", status="201"}', hired);
    await cluster.weigh(1, 0);
    await reaches('sum(tonearm_buckets_sent_total)', cluster.bucketsPerSet);
    await reaches('tnt_space_len{alias="storage-1-0", name="employee"}', hired);
    await reaches('tnt_space_bsize{alias="storage-2-0", name="employee"}', 0);
  });

  it('fires alerts and counts the failover when a leader is killed', async () => {
    const leader = await cluster.settled(0);
    const firing = (alert: string, labels = ''): string =>
      `count(ALERTS{alertname="${alert}", alertstate="firing"${labels}}) or vector(0)`;
    const down = firing('TonearmInstanceDown', `, instance="127.0.0.1:${leader.httpPort}"`);
    const missing = firing('TonearmInstanceMissing');
    const changes = 'tonearm_leader_changes_total{alias="router-0", replicaset="set-1"}';
    for (const quiet of [down, missing, firing('TonearmNoLeader')]) await reaches(quiet, 0);
    const [earlier = Number.NaN] = await values(changes);
    const failovers = changes.replace('leader_changes', 'failovers');
    const [failed = Number.NaN] = await values(failovers);
    await leader.crash();
    await reaches(down, 1);
    await reaches(changes, earlier + 1);
    await reaches(failovers, failed + 1);
    await reaches(missing, 1);
    for (const { expr } of rules) await assert.doesNotReject(prometheus.query(expr));
  });
});
