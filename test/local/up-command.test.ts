/** Tests how `tonearm up` treats its flags, manifests and state directory. It starts no instance. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { TONEARM } from '../support/programs.ts';

interface Answer {
  readonly exitCode: unknown;
  readonly output: string;
}

const [PROGRAM, ...FLAGS] = TONEARM;

const UP = 'the embedded Kubernetes is running';

/**
 * A manifest with an invalid name. The embedded Kubernetes API rejects it at the end of the startup, which makes
 * `tonearm up` exit without being stopped by the test.
 */
const REFUSED = `
apiVersion: v1
kind: Secret
metadata: { name: 'No Name' }
`;

/** Returns the manifest of a Cluster without replica sets, so that the test starts no instances. */
function cluster(tag: string): string {
  return `
apiVersion: tonearm.dev/v1alpha1
kind: Cluster
metadata: { name: shop }
spec: { image: 'localhost/shop:${tag}', replicaSets: [] }
`;
}

class Folder {
  readonly path: string;

  constructor(test: TestContext) {
    this.path = mkdtempSync(path.join(tmpdir(), 'tonearm-up-'));
    test.after(() => rmSync(this.path, { recursive: true }));
  }

  write(name: string, text: string): void {
    const file = path.join(this.path, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, text);
  }

  /**
   * Runs `tonearm up` until it has applied the manifest, then stops it. Returns the output lines that mention
   * cluster.yaml.
   */
  async upOnce(...args: readonly string[]): Promise<readonly string[]> {
    const child = spawn(PROGRAM, [...FLAGS, 'up', ...args], {
      cwd: this.path,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      const isUp = output.includes(UP);
      output += chunk;
      if (!isUp && output.includes(UP)) child.kill('SIGINT');
    });
    await once(child, 'close');
    assert.equal(child.exitCode, 0, output);
    return output.split('\n').filter((line) => line.includes('cluster.yaml'));
  }

  /** Runs the command with an empty PATH, as on a machine where nothing is installed. */
  async run(...args: readonly string[]): Promise<Answer> {
    const environment = { ...process.env, PATH: '' };
    return new Promise((resolve) => {
      execFile(
        PROGRAM,
        [...FLAGS, ...args],
        { cwd: this.path, env: environment },
        (error, stdout, stderr) => resolve({ exitCode: error?.code ?? 0, output: stdout + stderr }),
      );
    });
  }
}

describe('tonearm up --etcd, where no etcd is installed', () => {
  it('says so, and still allows another provider', async (test) => {
    const folder = new Folder(test);
    folder.write('refused.yaml', REFUSED);
    const first = await folder.run('up', '--etcd', '-f', 'refused.yaml');
    assert.deepEqual(first, {
      exitCode: 1,
      output: 'tonearm: there is no etcd on the PATH: install one, or use --stateboard\n',
    });
    const second = await folder.run('up', '--stateboard', '-f', 'refused.yaml');
    assert.match(second.output, /refused.yaml was rejected: /);
  });

  it('does not switch a state directory that uses etcd to another provider', async (test) => {
    const folder = new Folder(test);
    folder.write('refused.yaml', REFUSED);
    folder.write('.tonearm/memory.json', '{"formatVersion":1,"stateProvider":"etcd","images":{}}');
    assert.deepEqual(await folder.run('up', '-f', 'refused.yaml'), {
      exitCode: 1,
      output:
        'tonearm: there is no etcd on the PATH, but the clusters in this state directory store their leaders in etcd: install it again, or start over after "tonearm down --purge"\n',
    });
  });
});

describe('tonearm up with an empty manifest', () => {
  it('says so, and does not start', async (test) => {
    const folder = new Folder(test);
    folder.write('empty.yaml', '# later\n');
    const output = 'tonearm: empty.yaml has no manifest\n';
    assert.deepEqual(await folder.run('up', '-f', 'empty.yaml'), { exitCode: 1, output });
  });
});

describe('tonearm up --state with a folder that has other files', () => {
  it('does not use it as a state directory, because a purge would delete the files', async (test) => {
    const folder = new Folder(test);
    folder.write('refused.yaml', REFUSED);
    folder.write('mine/notes.txt', '');
    const { exitCode, output } = await folder.run('up', '-f', 'refused.yaml', '--state', 'mine');
    assert.equal(exitCode, 1);
    assert.match(output, /mine contains other files, .*: pass a new or empty folder to --state\n$/);
    assert.deepEqual(readdirSync(path.join(folder.path, 'mine')), ['notes.txt']);
  });

  it('says so when it is a file, and when -f names a folder', async (test) => {
    const folder = new Folder(test);
    folder.write('refused.yaml', REFUSED);
    const file = await folder.run('up', '-f', 'refused.yaml', '--state', 'refused.yaml');
    assert.match(file.output, /refused.yaml is a file: --state takes a folder\n$/);
    assert.match(
      (await folder.run('up', '-f', '.')).output,
      / is a folder: -f takes one or more manifest files/,
    );
  });

  it('accepts a folder left by a start that was killed immediately', async (test) => {
    const folder = new Folder(test);
    folder.write('refused.yaml', REFUSED);
    folder.write('.tonearm/tonearm.pid', '');
    const { output } = await folder.run('up', '-f', 'refused.yaml');
    assert.match(output, /refused.yaml was rejected: line 4: .*metadata.name/);
  });
});

describe('the cluster.yaml of the folder', () => {
  it('is applied once, and if it differs later, the command says how to apply it', async (test) => {
    const folder = new Folder(test);
    folder.write('main.ts', '');
    folder.write('cluster.yaml', cluster('first'));
    assert.deepEqual(await folder.upOnce(), []);
    assert.deepEqual(await folder.upOnce(), []);
    folder.write('cluster.yaml', cluster('second'));
    assert.deepEqual(await folder.upOnce(), [
      '  cluster.yaml differs from the running Cluster shop and was not applied: apply it with "tonearm up -f cluster.yaml"',
    ]);
    assert.deepEqual(await folder.upOnce('-f', 'cluster.yaml'), []);
    assert.deepEqual(await folder.upOnce(), []);
  });
});
