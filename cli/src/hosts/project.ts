/** Where an application keeps its files on this host: from flags, the environment and `.tonearm.yml` or `.cartridge.yml`. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { expandHome, parseEnvironment } from '@tonearm/runtime/host';
import { z } from 'zod';
import { flagSchema, textSchema, YamlFile } from './yaml-file.ts';

export interface ProjectOptions {
  readonly name?: string;
  readonly cfg?: string;
  readonly runDir?: string;
  readonly dataDir?: string;
  readonly logDir?: string;
  readonly script?: string;
}

/** Paths are absolute. */
export interface Project {
  readonly root: string;
  /** Of the application; empty if nothing names it. */
  readonly name: string;
  readonly cfg: string;
  readonly runDir: string;
  readonly dataDir: string;
  readonly logDir: string;
  readonly script: string | undefined;
  /** Whether commands that name no instance include the stateboard. */
  readonly hasStateboard: boolean;
  /** The file that sets each key. */
  readonly settingsFiles: ReadonlyMap<string, YamlFile>;
}

/** A later file overrides an earlier one. */
const SETTINGS_FILES = ['.cartridge.yml', '.tonearm.yml'];

const pathSchema = textSchema.pipe(z.string().min(1, 'must not be empty')).optional();
const settingsSchema = z.strictObject({
  cfg: pathSchema,
  script: pathSchema,
  'run-dir': pathSchema,
  'data-dir': pathSchema,
  'log-dir': pathSchema,
  // The spelling of cartridge-cli 1.
  run_dir: pathSchema,
  stateboard: flagSchema.optional(),
});
type Settings = z.output<typeof settingsSchema>;

export function readProject(options: ProjectOptions, root = process.cwd()): Project {
  const { settings, settingsFiles } = readSettings(root);
  const variables = parseEnvironment(process.env);
  const resolve = (...choices: readonly (string | undefined)[]): string =>
    path.resolve(root, expandHome(choices.find((one) => one !== undefined && one !== '') ?? ''));
  const script = options.script ?? variables.get('script') ?? settings.script;
  const runDir = settings['run-dir'] ?? settings.run_dir;
  return {
    root,
    name: options.name ?? variables.get('app_name') ?? applicationNameIn(root),
    cfg: resolve(options.cfg, variables.get('cfg'), settings.cfg, 'instances.yml'),
    runDir: resolve(options.runDir, variables.get('run_dir'), runDir, 'tmp/run'),
    dataDir: resolve(options.dataDir, variables.get('data_dir'), settings['data-dir'], 'tmp/data'),
    logDir: resolve(options.logDir, variables.get('log_dir'), settings['log-dir'], 'tmp/log'),
    // A Lua entry point is left from Cartridge.
    script: script === undefined || script.endsWith('.lua') ? undefined : resolve(script),
    hasStateboard: settings.stateboard ?? false,
    settingsFiles,
  };
}

/** Both files count, because a new project has a `.tonearm.yml` before Cartridge's file is copied into it. */
function readSettings(root: string): { settings: Settings } & Pick<Project, 'settingsFiles'> {
  const found = [root, homedir()]
    .map((folder) => SETTINGS_FILES.map((name) => path.join(folder, name)).filter(existsSync))
    .find((files) => files.length > 0);
  const settings: Settings = {};
  const settingsFiles = new Map<string, YamlFile>();
  for (const file of (found ?? []).map((one) => YamlFile.read(one))) {
    const own = file.parse(settingsSchema);
    Object.assign(settings, own);
    for (const key of Object.keys(own)) settingsFiles.set(key, file);
  }
  return { settings, settingsFiles };
}

function applicationNameIn(root: string): string {
  try {
    const text = readFileSync(path.join(root, 'package.json'), 'utf8').trim();
    const { name } = z.object({ name: z.string() }).parse(JSON.parse(text));
    return name.replace(/^@.*\//, '');
  } catch {
    // Without a usable package.json, a project that came from Cartridge still has its rockspec.
    const names = readdirSync(root).map((file) => /^(.+)-scm-\d+\.rockspec$/.exec(file)?.[1]);
    return names.find((name) => name !== undefined) ?? '';
  }
}
