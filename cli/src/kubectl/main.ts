/** The `kubectl tonearm` plugin. It reaches Kubernetes through kubectl, and so with the user's kubeconfig and rights. */
import { openConsole } from '../console.ts';
import { runProgram } from '../run-program.ts';
import { buildPlugin } from './program.ts';

const console = openConsole();
await runProgram(buildPlugin(console), console);
