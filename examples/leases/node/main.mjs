// usage: node main.mjs [URL of the agent]

import { setTimeout as sleep } from "node:timers/promises";
import { lead } from "./lease.mjs";

const agent = process.argv[2] ?? "http://127.0.0.1:9797";
const shutdown = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => shutdown.abort());

/** @type {(term: number, stop: AbortSignal) => Promise<void>} */
async function work(term, stop) {
  while (!stop.aborted) {
    console.log(`working in term ${term}`);
    await sleep(100, undefined, { signal: stop });
  }
}

while (!shutdown.signal.aborted) await lead(agent, "orders", work, shutdown.signal);
