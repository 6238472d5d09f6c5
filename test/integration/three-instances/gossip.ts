import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { after, describe, it } from 'node:test';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { NOT_SERVING } from '../../support/clusters/local-instance.ts';
import type { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { despite, waitUntil } from '../../support/wait-until.ts';

export function describeGossip(started: () => ReplicaSet): void {
  describe('gossip of real instances', () => {
    after(async () => {
      for (const instance of started().instances) if (!instance.isRunning) instance.start();
      await agree(all(), expected({}));
    });

    const uri = (instance: LocalInstance): string => `127.0.0.1:${instance.port}`;
    const all = (): readonly LocalInstance[] => started().instances;

    /** Returns the instance's view of every member's status and state, by name. */
    async function view(instance: LocalInstance): Promise<Record<string, string>> {
      const { membership } = await instance.status();
      const name = new Map(all().map((one) => [uri(one), one.name]));
      const lines = membership.map(({ uri: where, status, state }) => [
        name.get(where) ?? where,
        `${status}, ${state ?? ''}`,
      ]);
      return Object.fromEntries(lines) as Record<string, string>;
    }

    async function agree(among: readonly LocalInstance[], wanted: object): Promise<void> {
      let last: unknown;
      const isAgreed = async (): Promise<boolean> => {
        const views = await Promise.all(among.map(view));
        last = views;
        return views.every((one) => JSON.stringify(one) === JSON.stringify(wanted));
      };
      await waitUntil('all instances agree', despite(NOT_SERVING, isAgreed), 20_000).catch(
        (cause: unknown) => {
          throw new Error(`wanted ${JSON.stringify(wanted)}, found ${JSON.stringify(last)}`, {
            cause,
          });
        },
      );
    }

    /** Builds the expected view, sorted by URI as the membership list is. */
    function expected(lines: Readonly<Record<string, string>>): Record<string, string> {
      const inOrder = [...all()].sort((a, b) => (uri(a) < uri(b) ? -1 : 1));
      return Object.fromEntries(
        inOrder.map(({ name }) => [name, lines[name] ?? 'alive, RolesConfigured']),
      );
    }

    it('reports which instances are running, were killed, came back, or left', async () => {
      const [first, second, third] = all();
      assert.ok(first && second && third);
      await agree(all(), expected({}));
      await third.crash();
      await agree([first, second], expected({ [third.name]: 'dead, RolesConfigured' }));
      third.start();
      await agree(all(), expected({}));
      await third.stop();
      await agree([first, second], expected({ [third.name]: 'left, RolesConfigured' }));
    });

    it('does not start if its port is in use, and reports why', async () => {
      const third = all()[2];
      assert.ok(third && !third.isRunning);
      const other = createSocket('udp4');
      await new Promise<void>((resolve) => other.bind(third.port, '127.0.0.1', resolve));
      third.start();
      await third.ended();
      other.close();
      assert.equal(third.exitCode, 1);
      const why = `UDP port ${third.port} of 127.0.0.1 cannot be opened: another process is using it`;
      assert.ok(third.log().includes(why), third.log().slice(-2000));
    });
  });
}
