// Leads once, or until SIGTERM. While there is a file `hang`, the work ignores its stop signal.
// If there is also a file `blocking`, it blocks the event loop.

import { existsSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { lead } from "../../../../examples/leases/node/lease.mjs";

const shutdown = new AbortController();
process.once("SIGTERM", () => shutdown.abort());

/** @type {(term: number, stop: AbortSignal) => Promise<void>} */
async function work(term, stop) {
  while (!stop.aborted || existsSync("hang")) {
    const hangs = existsSync("hang");
    writeSync(1, `${hangs ? "hanging" : "working"} in term ${term}\n`);
    if (hangs && existsSync("blocking")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    else await sleep(20);
  }
}

await lead(process.argv[2], "orders", work, shutdown.signal);
