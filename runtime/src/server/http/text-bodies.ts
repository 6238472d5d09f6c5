import type { FastifyInstance } from 'fastify';
import { decodeText, YamlError } from '../../contract/parsing/yaml.ts';
import { ClusterError } from '../../foundation/errors.ts';

/** Gives the routes of `app` their body as a string, whatever its content type. */
export function acceptTextBodies(app: FastifyInstance): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser('*', { parseAs: 'buffer' }, async (_request: unknown, bytes: Buffer) => {
    try {
      return decodeText(bytes);
    } catch (error) {
      if (!(error instanceof YamlError)) throw error;
      const message = `the body ${error.message}`;
      throw new ClusterError('REQUEST_INVALID', { field: 'body', message });
    }
  });
}
