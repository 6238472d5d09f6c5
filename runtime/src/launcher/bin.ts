#!/usr/bin/env node
/**
 * The installed `tonearm-instance` command. It checks the Node version before it loads `main.ts`, which an older Node
 * cannot parse.
 */
import { exitIfNodeIsTooOld } from '../foundation/node/platform.ts';

exitIfNodeIsTooOld('tonearm-instance');
await import('./main.ts');
