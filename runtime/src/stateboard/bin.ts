#!/usr/bin/env node
/**
 * The installed `tonearm-stateboard` command. It checks the Node version before it loads `main.ts`, which an older Node
 * cannot parse.
 */
import { exitIfNodeIsTooOld } from '../foundation/node/platform.ts';

exitIfNodeIsTooOld('tonearm-stateboard');
await import('./main.ts');
