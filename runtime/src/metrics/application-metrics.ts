/** The metrics that roles create through `context.metrics`. */
import type { Metric } from 'prom-client';
import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Metrics } from '../roles/api/metrics.ts';
import type { RoleScope } from '../roles/role-host.ts';
import { builtInMetrics } from './built-in/built-in-metrics.ts';
import type { MetricFamily } from './core/metric-family.ts';
import { withDistinctLabels } from './distinct-labels.ts';
import { promClient } from './libraries.ts';

type Scope = Pick<RoleScope, 'role' | 'signal'>;

interface Entry {
  readonly scope: Scope;
  readonly type: keyof Metrics;
  readonly metric: Metric;
}

/** How long a scrape waits for a metric's `collect` function. */
const COLLECT_MS = 1000;

export class ApplicationMetrics {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #entries = new Map<string, Entry>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  forRole(scope: Scope): Metrics {
    const own = { registers: [] };
    return {
      counter: (options) =>
        this.#define(
          scope,
          'counter',
          options.name,
          () => new (promClient().Counter)({ ...options, ...own }),
        ),
      gauge: (options) =>
        this.#define(
          scope,
          'gauge',
          options.name,
          () => new (promClient().Gauge)({ ...options, ...own }),
        ),
      histogram: (options) =>
        this.#define(
          scope,
          'histogram',
          options.name,
          () => new (promClient().Histogram)({ ...options, ...own }),
        ),
      summary: (options) =>
        this.#define(
          scope,
          'summary',
          options.name,
          () => new (promClient().Summary)({ ...options, ...own }),
        ),
    };
  }

  /**
   * Reads the roles' metrics. One whose `collect` fails or hangs is left out, so that the others are still exported.
   */
  async collect(): Promise<MetricFamily[]> {
    const families = [...this.#live()].map(async ([name, { scope, metric }]) => {
      try {
        const reading = metric.get() as Promise<unknown> as Promise<MetricFamily>;
        if (await within(this.#clock, COLLECT_MS, reading)) return [await reading];
        throw new Error(`collect took more than ${COLLECT_MS} ms`);
      } catch (error) {
        this.#logger.warn({ role: scope.role, metric: name, error }, 'a metric was not collected');
        return [];
      }
    });
    return (await Promise.all(families)).flat();
  }

  #live(): ReadonlyMap<string, Entry> {
    for (const [name, { scope }] of this.#entries)
      if (scope.signal.aborted) this.#entries.delete(name);
    return this.#entries;
  }

  #define<M extends Metric>(scope: Scope, type: keyof Metrics, name: string, create: () => M): M {
    const known = this.#live().get(name);
    if (known?.scope === scope && known.type === type) return known.metric as M;
    const subject = `Metric ${JSON.stringify(name)}`;
    if (known !== undefined)
      throw new TypeError(`${subject} is already a ${known.type} of role "${known.scope.role}".`);
    if (builtInMetrics.some((metric) => metric.name === name))
      throw new TypeError(`${subject} is built in: choose another name.`);
    try {
      const metric = withDistinctLabels(create());
      this.#entries.set(name, { scope, type, metric });
      return metric;
    } catch (cause) {
      throw new TypeError(`${subject}: ${(cause as Error).message}`, { cause });
    }
  }
}
