/** Installs all locked packages unless they are there, for the scripts that run a development tool directly. */
import { install } from './checkout/install.mjs';
import { exitOnStepError } from './checkout/run-step.mjs';

await install('all').catch(exitOnStepError);
