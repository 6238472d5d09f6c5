/** Serves the operator's probes and metrics. The process is live while it responds, and ready once its caches have synced. */
import type { Server, ServerResponse } from 'node:http';
import { nodeHttp } from '@tonearm/runtime/internal/foundation';
import type { OperatorMetrics } from './operator-metrics.ts';

export interface HealthServerOptions {
  /** Undefined means all interfaces. */
  readonly host?: string | undefined;
  readonly port: number;
  readonly isReady: () => boolean;
  readonly metrics: OperatorMetrics;
}

export class HealthServer {
  readonly #server: Server;
  readonly #address: Pick<HealthServerOptions, 'host' | 'port'>;

  constructor({ host, port, isReady, metrics }: HealthServerOptions) {
    this.#address = { host, port };
    this.#server = nodeHttp.createServer((request, response) => {
      const [path = ''] = (request.url ?? '').split('?');
      if (path === '/metrics') return void sendMetrics(metrics, response);
      const status = statusOf(path, isReady);
      response.writeHead(status, { 'content-type': 'text/plain' });
      response.end(status === 200 ? 'ok\n' : 'no\n');
    });
  }

  async open(): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(this.#address, () => resolve());
    });
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
    });
  }
}

async function sendMetrics(metrics: OperatorMetrics, response: ServerResponse): Promise<void> {
  try {
    const { contentType, text } = await metrics.render();
    response.writeHead(200, { 'content-type': contentType }).end(text);
  } catch (error) {
    response.writeHead(500, { 'content-type': 'text/plain' }).end(`${String(error)}\n`);
  }
}

function statusOf(path: string, isReady: () => boolean): number {
  if (path === '/health/live') return 200;
  if (path === '/health/ready') return isReady() ? 200 : 503;
  return 404;
}
