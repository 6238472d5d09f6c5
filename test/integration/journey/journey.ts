/**
 * Tests a developer's path from `tonearm create` to a packaged application that serves requests, with an installed CLI.
 * Each test depends on the ones before it.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { THIN_OUT } from '../../support/projects/new-project.ts';
import { onlyInSoak } from '../../support/soak.ts';
import { despite, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import { itIsInstalled, PACKAGES } from './installation.ts';
import { openShopPage } from './shop-script.ts';
import { Tutorial } from './tutorial.ts';
import { UnpackedDeb } from './unpacked-deb.ts';

const PATIENCE_MS = 60_000;
const STARTING = 503;

export function describeJourney(bin: string): void {
  describe('the tutorial', () => {
    const tutorial = new Tutorial(bin);
    const { project, up } = tutorial;
    const get = async (route: string): Promise<string> =>
      (await fetch(tutorial.url + route)).text();
    const packed = (type: string): string =>
      path.join(project, readdirSync(project).find((name) => name.endsWith(type)) ?? type);
    after(() => tutorial.close());

    it('creates a project whose tests pass', async () => {
      await tutorial.follow('Create the project');
      await tutorial.follow('Read the code');
      assert.equal(await tutorial.shell('git describe --tags'), '0.1.0\n');
      assert.equal(readdirSync(path.join(project, 'vendor')).length, PACKAGES.length);
    });

    describe('the packages that the project has installed from its tarballs', () =>
      itIsInstalled(project));

    it('serves an edited role with the rows intact, and without a restart', async () => {
      await tutorial.follow('Run it');
      await tutorial.follow('Change it while it runs');
      assert.match(up.output, /roles\/api.ts changed.\n +Reloaded 6 instances/);
    });

    it('shows the file and line of a syntax error, while the old code serves', async () => {
      const good = tutorial.read('roles/api.ts');
      const said = await tutorial.save('roles/api.ts', `\nconst = ;\n${good}`);
      assert.match(said, /Not reloaded:\n +roles\/api.ts:2: /);
      assert.equal(await get('/hours'), 'Open from 9 to 5');
      assert.match(await tutorial.save('roles/api.ts', good), /Reloaded 6/);
      assert.equal(
        await tutorial.shell('tonearm reload shop-router-1-0'),
        'Reloaded 1 instance.\n',
      );
    });

    it('applies a saved manifest', async () => {
      const config = '  config: { app.roles.api: { who: Ada } }\n';
      await tutorial.save('cluster.yaml', tutorial.read('cluster.yaml') + config);
      await up.wait('the config', async () => (await get('/hello')) === 'Hello Ada!');
    });

    it('adds a space, a job and a live page to the running cluster', async (test) => {
      await tutorial.follow('Sell with a mutation');
      await tutorial.follow('Restock with a job');
      await tutorial.follow('Show it on a live page');
      const page = await openShopPage(tutorial.url);
      test.after(() => page.close());
      await up.wait('the stock', () => page.shown.includes(2));
      await Promise.all([page.buy(), page.buy()]);
      await up.wait('the job', () => page.shown.includes(5));
    });

    it('searches by a new index, also from outside the cluster', async () => {
      await tutorial.follow('Search by a secondary index');
      await tutorial.follow('Call it from another service');
    });

    it('builds, lints and measures coverage', async () => {
      await tutorial.follow('Test it');
      await up.said(/Stopped\./);
    });

    it('fails over and changes its config without the operator', async () => {
      await tutorial.follow('Watch a failover');
      assert.equal(await tutorial.shell('tonearm reload'), 'Reloaded 5 instances.\n');
      await tutorial.save(
        'metrics.yml',
        'export: [{ path: /metrics, format: prometheus }, { path: /health, format: health }]',
      );
      await tutorial.shell('tonearm config apply metrics.yml');
      const served = await tutorial.shell(
        `curl -fsS ${tutorial.url}/health ${tutorial.url}/metrics`,
      );
      assert.match(served, /router is OK/);
    });

    it('packs the application with its hooks, and without secrets or local data', async () => {
      writeFileSync(path.join(project, 'prod.env'), 'TOKEN=secret');
      symlinkSync('roles', path.join(project, 'linked'));
      const hooks = {
        // Both hooks also save time. With the project's packages in place, npm has nothing to unpack.
        'pre-build': `cp -a '${project}/node_modules' .`,
        'post-build': `${THIN_OUT}\ntest ! -e node_modules/typescript && touch hooked made.key`,
      };
      for (const [name, text] of Object.entries(hooks))
        writeFileSync(path.join(project, `tonearm.${name}`), `#!/bin/sh\n${text}\n`, {
          mode: 0o755,
        });
      await tutorial.follow('Pack it');
      assert.deepEqual(tutorial.titlesLeft, []);

      const listed = await tutorial.shell(`tar -tf ${packed('.tar.gz')} --exclude='shop/*/*'`);
      const expected = `.dockerignore .gitignore .node/ .tonearm.yml .tonearmignore Dockerfile README.md VERSION hooked linked
        main.ts metrics.yml node_modules/ package-lock.json package.json roles/ schema.ts shop.html tonearm tonearm.post-build
        tonearm.pre-build tsconfig.json vendor/ warehouse.ts`;
      const names = listed.replaceAll('shop/', '').trim().split(/\s+/);
      assert.deepEqual(names.toSorted(), expected.split(/\s+/));
    });

    it('packs the bundled runtime and the compiled application', async () => {
      const listed = await tutorial.shell(`tar -tf ${packed('.tar.gz')} | grep tonearm/`);
      assert.match(listed, /^shop\/node_modules\/@tonearm\/runtime\/dist\/chunks\/instance-/m);
      assert.match(listed, /^shop\/node_modules\/\.cache\/tonearm\/compiled\.json$/m);
    });

    it('makes an rpm that `rpm` reads', async () => {
      const query = (flags: string): Promise<string> =>
        tutorial.shell(`rpm --dbpath ${up.folder}/rpmdb -qp ${flags} ${packed('.rpm')}`);
      assert.equal(await query("--qf '%{NAME} %{VERSION}-%{RELEASE}'"), 'shop 1.0.0-1');
      assert.match(await query('-lv'), /^-rw-r--r-- +1 root +root .*\/shop@\.service$/m);
      assert.match(await query('--scripts'), /useradd --system/);
      assert.match(await query('--requires'), /^libatomic\n(.*\n)*libstdc\+\+$/m);
    });

    it('makes a deb whose units are valid, and whose ExecStart serves requests', async (test) => {
      assert.equal(await tutorial.shell(`dpkg-deb --field ${packed('.deb')} Version`), '1.0.0-1\n');
      assert.equal(
        await tutorial.shell(`dpkg-deb --field ${packed('.deb')} Depends`),
        'libstdc++6, libatomic1\n',
      );
      const host = new UnpackedDeb(packed('.deb'), path.join(up.folder, 'host'));
      test.after(() => host.stop());
      const units = ['shop@one', 'shop', 'shop-stateboard'].map(
        (name) => `${host.units}/${name}.service`,
      );
      assert.equal(await tutorial.shell(`systemd-analyze verify ${units.join(' ')} 2>&1`), '');

      const [port = 0, http = 0, board = 0] = await freePorts(3);
      const cfg = path.join(host.root, 'etc/tonearm/conf.d');
      const sections = {
        shop: { cluster_cookie: 'a-cookie', http_host: '127.0.0.1' },
        'shop.one': { advertise_uri: `127.0.0.1:${port}`, http_port: http },
        'shop-stateboard': { listen: `127.0.0.1:${board}`, password: 'a-password' },
      };
      writeFileSync(path.join(cfg, 'shop.yml'), JSON.stringify(sections));
      host.start('shop-stateboard.service');
      host.start('shop@.service', 'one');
      tutorial.url = `http://127.0.0.1:${http}`;
      for (const url of [`http://127.0.0.1:${board}/health`, `${tutorial.url}/health/startup`]) {
        const isUp = async (): Promise<boolean> => {
          const { ok, status } = await fetch(url);
          assert.ok(ok || status === STARTING, `${url} returned ${status}`);
          return ok;
        };
        await waitUntil(url, despite([UNREACHABLE], isUp), PATIENCE_MS);
      }
      await tutorial.save(
        'one.yml',
        'one: { instances: [one], roles: [app.roles.api, app.roles.storage] }',
      );
      await tutorial.shell(
        `tonearm replicasets setup --bootstrap-vshard --file one.yml --cfg ${cfg}`,
      );
      assert.equal(await get('/hours'), 'Open from 9 to 5');
      const stored = await tutorial.shell(
        `curl -sS --json '{"sku":"a","stock":1}' ${tutorial.url}/products`,
      );
      assert.equal(stored, '{"sku":"a","stock":1}');
      const command = `cd / && env -i PATH=/usr/bin:/bin HOME=${up.folder} ${host.root}/usr/share/tonearm/shop/tonearm`;
      assert.match(await tutorial.shell(`${command} status`), /^shop.one +running .* yes /m);
      assert.deepEqual(await host.stop(), [0, 0]);
    });

    it('has test helpers that work under Vitest too', onlyInSoak, async () => {
      mkdirSync(path.join(project, 'test/vitest'));
      for (const file of ['unit/shop', 'integration/failover']) {
        const text = tutorial.read(`test/${file}.spec.ts`).replace("'node:test'", "'vitest'");
        await tutorial.save(`test/vitest/${path.basename(file)}.test.ts`, text);
      }
      await tutorial.shell('npm install --no-save vitest@~5.1.2');
      const run = `NO_COLOR=1 npx vitest run test/vitest --testTimeout=${PATIENCE_MS}`;
      assert.match(await tutorial.shell(run), /Tests +2 passed/);
    });
  });
}
