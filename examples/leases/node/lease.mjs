// A client of `quorate agent` for Node.js 26 and later, on Linux. It follows the four rules of docs/appendix/http-client.md.
// Keep it out of bundles: the watchdog thread loads this file again.

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, write } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parentPort, Worker, workerData } from "node:worker_threads";

const CAMPAIGN_WAIT_MS = 60_000; // `fetch` gives up after 300 s.
const CAMPAIGN_INTERVAL_MS = 1000;
const RESPONSE_TIMEOUT_MS = 5000;
const DRAIN_TIMEOUT_MS = 30_000; // Set this to the agent's `timing.drainTimeout`.
const TICK_MS = 25; // Timers do not count suspend, so the clock is polled.
const KILL_MARGIN_MS = 200;

/**
 * Waits for the lease, runs `work` once, and releases the lease when the work has stopped.
 * Kills the process if the work still runs shortly before the lease ends.
 *
 * @param {string} agent The agent's URL. While the agent is down, the campaign is retried.
 * @param {string} name The election.
 * @param {(term: number, stop: AbortSignal) => Promise<void>} work Must settle soon after `stop` is aborted.
 * @param {AbortSignal} [shutdown] Ends the campaign, or stops the work, which then has `DRAIN_TIMEOUT_MS` to settle.
 * @returns {Promise<void>} Rejects if the work fails, or if the agent refuses the request as invalid or forbidden.
 */
export async function lead(agent, name, work, shutdown) {
  if (process.pid === 1) {
    throw new Error("process 1 cannot kill itself if its work hangs: use `docker run --init`, or tini");
  }
  const leases = new URL("/leases", agent).href;
  const killAt = new BigInt64Array(new SharedArrayBuffer(8)); // 0 while no work runs.
  const watchdog = new Worker(new URL(import.meta.url), { workerData: { quorateKillAt: killAt }, execArgv: [] });
  try {
    await once(watchdog, "message");
    while (!shutdown?.aborted) {
      const retryAt = now() + CAMPAIGN_INTERVAL_MS;
      const lease = new Lease(leases, killAt);
      try {
        const term = await lease.campaign(name, shutdown);
        if (term !== undefined) return await lease.run((stop) => work(term, stop), shutdown);
      } finally {
        await lease.release(); // Also after an error: the lease may have been granted at that moment.
      }
      await sleep(Math.max(0, retryAt - now()));
    }
  } finally {
    await watchdog.terminate();
  }
}

/** One request for a lease, and the lease if it is granted. */
class Lease {
  #id = randomUUID();
  #stop = new AbortController();
  #deadlines = { stopAt: 0, endAt: 0 };
  #leases;
  #killAt;

  /**
   * @param {string} leases The URL of the agent's leases.
   * @param {BigInt64Array} killAt Shared with the watchdog.
   */
  constructor(leases, killAt) {
    this.#leases = leases;
    this.#killAt = killAt;
  }

  /**
   * @param {string} name
   * @param {AbortSignal} [shutdown]
   * @returns {Promise<number | undefined>} The term, if the work may begin.
   */
  async campaign(name, shutdown) {
    try {
      const body = { name, campaign: true, waitMs: CAMPAIGN_WAIT_MS };
      /** @type {{term: number}} */
      const { term } = JSON.parse(await this.#request("POST", "", body, shutdown));
      // 1 % of a long wait can exceed the promised time, so the first deadlines come from a keep.
      this.#deadlines = await this.#keep(0, shutdown);
      return now() < this.#deadlines.stopAt && !shutdown?.aborted ? term : undefined;
    } catch (error) {
      const status = error instanceof Refusal ? error.status : undefined;
      if (status && status < 500 && ![408, 409, 410, 429].includes(status)) throw error;
      if (status !== 409 && !shutdown?.aborted) console.error(`quorate: retrying ${this.#leases}: ${error}`);
      return undefined;
    }
  }

  /**
   * @param {(stop: AbortSignal) => Promise<void>} work
   * @param {AbortSignal} [shutdown]
   */
  async run(work, shutdown) {
    const finished = new AbortController();
    const ticker = setInterval(() => {
      if (now() >= this.#deadlines.stopAt || shutdown?.aborted) this.#stop.abort();
    }, TICK_MS);
    Atomics.store(this.#killAt, 0, BigInt(this.#deadlines.endAt));
    void this.#renew(finished.signal);
    try {
      await work(this.#stop.signal);
    } catch (error) {
      if (!(this.#stop.signal.aborted && error instanceof Error && error.name === "AbortError")) throw error;
    } finally {
      finished.abort();
      clearInterval(ticker);
      Atomics.store(this.#killAt, 0, 0n);
    }
  }

  /** If this fails, the lease expires. */
  async release() {
    await this.#request("DELETE", `/${this.#id}`).catch(() => {});
  }

  /** @param {AbortSignal} finished */
  async #renew(finished) {
    let drainedAt = Number.POSITIVE_INFINITY;
    this.#stop.signal.addEventListener("abort", () => {
      drainedAt = now() + DRAIN_TIMEOUT_MS;
    });
    while (!finished.aborted) {
      const { stopAt, endAt } = this.#deadlines;
      try {
        const remaining = (now() < stopAt ? stopAt : endAt) - now();
        const next = await this.#keep(Math.max(0, Math.floor(remaining / 4)), finished);
        // A deadline that has passed stays passed.
        if (finished.aborted || now() >= endAt) return;
        if (next.reason || now() >= stopAt) this.#stop.abort();
        if (next.reason || now() < stopAt) {
          // An agent that does not know of the stop would move the end for ever.
          const nextEndAt = next.reason ? next.endAt : Math.min(next.endAt, drainedAt);
          this.#deadlines = { stopAt: Math.max(stopAt, next.stopAt), endAt: Math.max(endAt, nextEndAt) };
          Atomics.store(this.#killAt, 0, BigInt(this.#deadlines.endAt));
        }
      } catch (error) {
        // After any other error, the deadlines decide.
        if (error instanceof Refusal && error.status === 410) return this.#stop.abort();
      }
      await sleep(TICK_MS);
    }
  }

  /**
   * @param {number} waitMs The agent responds after this time, or as soon as it has news.
   * @param {AbortSignal} [signal]
   */
  async #keep(waitMs, signal) {
    const sent = now();
    /** @type {{stopInMs: number, endsInMs: number, reason?: string}} */
    const promise = JSON.parse(await this.#request("POST", `/${this.#id}/keep`, { waitMs }, signal));
    return {
      stopAt: sent + Math.floor(0.99 * promise.stopInMs),
      endAt: sent + Math.floor(0.99 * promise.endsInMs) - KILL_MARGIN_MS,
      reason: promise.reason,
    };
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {{waitMs: number}} [body]
   * @param {AbortSignal} [signal]
   */
  async #request(method, path, body, signal) {
    const timeout = AbortSignal.timeout((body?.waitMs ?? 0) + RESPONSE_TIMEOUT_MS);
    const response = await fetch(this.#leases + path, {
      method,
      headers: { "Content-Type": "application/json", "Quorate-Lease-Id": this.#id },
      body: JSON.stringify(body),
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    const text = await response.text();
    if (!response.ok) throw new Refusal(response.status, text);
    return text;
  }
}

class Refusal extends Error {
  /**
   * @param {number} status
   * @param {string} body
   */
  constructor(status, body) {
    super(`the agent responded with ${status}: ${body}`);
    this.status = status;
  }
}

/** CLOCK_BOOTTIME in milliseconds, in steps of 10. Unlike `performance.now()`, it counts suspend. */
function now() {
  return Math.round(Number.parseFloat(readFileSync("/proc/uptime", "ascii")) * 1000);
}

/**
 * The watchdog has its own thread, so it also runs while the work blocks the event loop.
 *
 * @param {BigInt64Array} killAt
 */
async function watch(killAt) {
  parentPort?.postMessage("ready");
  try {
    for (;;) {
      await sleep(TICK_MS);
      const deadline = Atomics.load(killAt, 0);
      if (deadline && now() >= deadline) break;
    }
    // Not awaited, because a full pipe would block it.
    write(2, "quorate: the lease ends, and the work has not stopped: exiting\n", () => {});
    await sleep(TICK_MS);
  } finally {
    process.kill(process.pid, "SIGKILL"); // Also if the clock cannot be read.
  }
}

if (workerData?.quorateKillAt) void watch(workerData.quorateKillAt);
