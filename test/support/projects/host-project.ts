/** A project folder for `tonearm start`, with Cartridge-style config files that use free ports. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile } from 'node:child_process';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import type { CommandAnswer } from '../clients/tonearm-command.ts';
import { BaseCluster } from '../clusters/base-cluster.ts';
import { bareEnvironment, TONEARM } from '../programs.ts';

const root = path.resolve(import.meta.dirname, '../../..');
const LOG_LINES = 8;

export class HostProject extends BaseCluster {
  readonly ports = new Map<string, { readonly binary: number; readonly http: number }>();
  stateboard = '';

  static async create(
    names: readonly string[],
    entry = 'test/local/fixtures/host-application.ts',
  ): Promise<HostProject> {
    const project = new HostProject();
    const [board = 0, ...ports] = await freePorts(2 * names.length + 1);
    project.stateboard = `127.0.0.1:${board}`;
    const sections = names.map((name, at) => {
      const [binary = 0, http = 0] = ports.slice(2 * at);
      project.ports.set(name, { binary, http });
      return `shop.${name}:\n  advertise_uri: 127.0.0.1:${binary}\n  http_port: ${http}\n`;
    });
    const common =
      'shop:\n  http_host: 127.0.0.1\n  cluster_cookie: shop-cookie\n  bucket_count: 300\n';
    const stateboard = `shop-stateboard:\n  listen: ${project.stateboard}\n  password: passwd\n`;
    project.write('instances.yml', ['---', common, ...sections, stateboard].join('\n'));
    project.write('.cartridge.yml', `stateboard: true\nscript: ${path.join(root, entry)}\n`);
    project.write('package.json', '{"name": "shop"}');
    return project;
  }

  write(file: string, text: string): void {
    writeFileSync(path.join(this.folder, file), text);
  }

  read(file: string): string {
    return readFileSync(path.join(this.folder, file), 'utf8');
  }

  urlOf(name: string): string {
    return `http://127.0.0.1:${this.ports.get(name)?.http ?? 0}`;
  }

  /** Starts a `tonearm` command. If `args` is a string, it is split at spaces. */
  spawn(
    args: string | readonly string[],
    input = '',
  ): { readonly child: ChildProcess; readonly ended: Promise<CommandAnswer> } {
    const env = { ...bareEnvironment(), HOME: this.folder };
    const words = typeof args === 'string' ? args.split(' ') : args;
    const [program, ...command] = [...TONEARM, ...words];
    let resolve: (answer: CommandAnswer) => void;
    const ended = new Promise<CommandAnswer>((settle) => {
      resolve = settle;
    });
    const child = execFile(program, command, { env, cwd: this.folder }, (error, output, problems) =>
      resolve({ exitCode: error === null ? 0 : Number(error.code ?? -1), output, problems }),
    );
    child.stdin?.end(input);
    return { child, ended };
  }

  attempt(args: string | readonly string[], input = ''): Promise<CommandAnswer> {
    return this.spawn(args, input).ended;
  }

  /** Returns the output of a command that must succeed. */
  async run(args: string | readonly string[], input = ''): Promise<string> {
    const { exitCode, output, problems } = await this.attempt(args, input);
    assert.equal(exitCode, 0, `tonearm ${String(args)}\n${output}${problems}`);
    return output;
  }

  protected diagnosis(): string {
    return globSync('tmp/log/*.log', { cwd: this.folder })
      .flatMap((file) => [
        `${file} ends with:`,
        ...this.read(file).trimEnd().split('\n').slice(-LOG_LINES),
      ])
      .join('\n');
  }
}
