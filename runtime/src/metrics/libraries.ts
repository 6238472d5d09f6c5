/** Libraries that load on first use, so that an instance that is neither scraped nor traced does not pay for them. */
import { createRequire } from 'node:module';
import type * as OpenTelemetry from '@opentelemetry/api';
import type * as PromClient from 'prom-client';

const require = createRequire(import.meta.url);

export function promClient(): typeof PromClient {
  return require('prom-client') as typeof PromClient;
}

export function openTelemetry(): typeof OpenTelemetry {
  return require('@opentelemetry/api') as typeof OpenTelemetry;
}
