import java.io.FileInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.regex.Pattern;

/** A client of {@code quorate agent} for Java 25 and later, on Linux. It follows the four rules of docs/appendix/http-client.md. */
public final class Lease {
    private static final long CAMPAIGN_WAIT_MS = 60_000;
    private static final long CAMPAIGN_INTERVAL_MS = 1000;
    private static final long RESPONSE_TIMEOUT_MS = 5000;
    private static final long DRAIN_TIMEOUT_MS = 30_000; // Set this to the agent's timing.drainTimeout.
    private static final long TICK_MS = 25; // Timers do not count suspend, so the clock is polled.
    private static final long HALT_MARGIN_MS = 200;
    private static final int EX_TEMPFAIL = 75;
    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();

    /** What the leader does. */
    @FunctionalInterface
    public interface Work {
        /**
         * Must return, or throw {@link InterruptedException}, soon after its thread is interrupted.
         *
         * @param term the fencing token
         * @throws Exception if the work fails
         */
        void run(long term) throws Exception;
    }

    private record Deadlines(long stopAt, long endAt, boolean hasReason) {}

    private final String id = UUID.randomUUID().toString();
    private final URI agent;
    private long term;
    private volatile Deadlines deadlines;
    private volatile boolean stopping;
    private volatile long drainedAt = Long.MAX_VALUE;

    private Lease(URI agent) {
        this.agent = agent;
    }

    /**
     * Waits for the lease, runs the work once, and releases the lease when the work has stopped.
     * Halts the process if the work still runs shortly before the lease ends.
     *
     * @param agent the agent's URL; while the agent is down, the campaign is retried
     * @param name the election
     * @param work runs in a new thread
     * @throws IOException if the agent refuses the request as invalid or forbidden
     * @throws ExecutionException if the work fails
     * @throws InterruptedException if the caller was interrupted, which ends the campaign, or stops the work
     *     and gives it {@code DRAIN_TIMEOUT_MS} to return
     */
    public static void lead(URI agent, String name, Work work)
            throws IOException, ExecutionException, InterruptedException {
        while (true) {
            long retryAt = now() + CAMPAIGN_INTERVAL_MS;
            var lease = new Lease(agent);
            try {
                if (lease.campaign(name)) {
                    lease.run(work);
                    return;
                }
            } finally {
                lease.release(); // Also after an error: the lease may have been granted at that moment.
            }
            Thread.sleep(Math.max(0, retryAt - now()));
        }
    }

    /** Returns whether the work may begin. */
    private boolean campaign(String name) throws IOException, InterruptedException {
        try {
            var body = "{\"name\":" + quoted(name) + ",\"campaign\":true,\"waitMs\":" + CAMPAIGN_WAIT_MS + "}";
            term = number(request("POST", "/leases", body, CAMPAIGN_WAIT_MS), "term");
            // 1 % of a long wait can exceed the promised time, so the first deadlines come from a keep.
            deadlines = keep(0);
            return now() < deadlines.stopAt();
        } catch (IOException error) {
            int status = Refusal.statusOf(error);
            if (status != 0 && status < 500 && !Set.of(408, 409, 410, 429).contains(status)) {
                throw error;
            }
            if (status != 409) {
                System.err.println("quorate: retrying " + agent + ": " + error);
            }
            return false;
        }
    }

    private void run(Work work) throws ExecutionException, InterruptedException {
        var task = new FutureTask<Void>(() -> {
            work.run(term);
            return null;
        });
        var keeper = start("quorate-keep", this::renew);
        try {
            watch(start("quorate-work", task));
            task.get();
        } catch (ExecutionException error) {
            if (!(stopping && error.getCause() instanceof InterruptedException)) {
                throw error;
            }
        } finally {
            keeper.interrupt();
        }
    }

    /** Enforces the deadlines. It neither returns nor throws while the worker is alive. */
    private void watch(Thread worker) throws InterruptedException {
        InterruptedException shutdown = null;
        boolean signalled = false;
        try {
            while (worker.isAlive() && now() < deadlines.endAt()) {
                if (!signalled && (stopping || shutdown != null || now() >= deadlines.stopAt())) {
                    stopping = true;
                    signalled = true;
                    drainedAt = now() + DRAIN_TIMEOUT_MS;
                    start("quorate-stop", worker::interrupt); // It closes the worker's channel, which can block.
                }
                try {
                    worker.join(TICK_MS);
                } catch (InterruptedException interrupt) {
                    shutdown = interrupt;
                }
            }
        } finally {
            if (worker.isAlive()) {
                halt();
            }
        }
        if (shutdown != null) {
            throw shutdown;
        }
    }

    /** Waits neither for shutdown hooks nor for a blocked standard error. */
    private static void halt() throws InterruptedException {
        try {
            var message = "quorate: the lease ends, and the work has not stopped: exiting";
            start("quorate-log", () -> System.err.println(message)).join(TICK_MS);
        } finally {
            Runtime.getRuntime().halt(EX_TEMPFAIL);
        }
    }

    private void renew() {
        while (true) {
            try {
                Thread.sleep(TICK_MS);
                var last = deadlines;
                long remaining = (now() < last.stopAt() ? last.stopAt() : last.endAt()) - now();
                var next = keep(Math.max(0, remaining / 4));
                // A deadline that has passed stays passed.
                if (now() >= last.endAt()) {
                    return;
                }
                if (next.hasReason() || now() >= last.stopAt()) {
                    stopping = true;
                }
                if (next.hasReason() || now() < last.stopAt()) {
                    // An agent that does not know of the stop would move the end for ever.
                    long endAt = next.hasReason() ? next.endAt() : Math.min(next.endAt(), drainedAt);
                    long stopAt = Math.max(last.stopAt(), next.stopAt());
                    deadlines = new Deadlines(stopAt, Math.max(last.endAt(), endAt), next.hasReason());
                }
            } catch (IOException error) {
                // After any other error, the deadlines decide.
                if (Refusal.statusOf(error) == 410) {
                    stopping = true;
                    return;
                }
            } catch (InterruptedException finished) {
                return;
            }
        }
    }

    /** The agent responds after {@code waitMs}, or as soon as it has news. */
    private Deadlines keep(long waitMs) throws IOException, InterruptedException {
        long sent = now();
        var promise = request("POST", "/leases/" + id + "/keep", "{\"waitMs\":" + waitMs + "}", waitMs);
        return new Deadlines(
                sent + number(promise, "stopInMs") * 99 / 100,
                sent + number(promise, "endsInMs") * 99 / 100 - HALT_MARGIN_MS,
                promise.contains("\"reason\""));
    }

    private void release() throws InterruptedException {
        try {
            request("DELETE", "/leases/" + id, "", 0);
        } catch (IOException ignored) {
            // The lease expires.
        }
    }

    private String request(String method, String path, String body, long waitMs)
            throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(agent.resolve(path))
                .method(method, HttpRequest.BodyPublishers.ofString(body))
                .header("Content-Type", "application/json")
                .header("Quorate-Lease-Id", id)
                .timeout(Duration.ofMillis(waitMs + RESPONSE_TIMEOUT_MS))
                .build();
        var response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() >= 300) {
            throw new Refusal(response.statusCode(), response.body());
        }
        return response.body();
    }

    private static Thread start(String name, Runnable task) {
        return Thread.ofPlatform().name(name).start(task);
    }

    /** CLOCK_BOOTTIME in milliseconds, in steps of 10. Unlike {@link System#nanoTime}, it counts suspend. */
    private static long now() {
        try (var uptime = new FileInputStream("/proc/uptime")) {
            var seconds = new String(uptime.readNBytes(64), StandardCharsets.US_ASCII).split(" ")[0];
            return Math.round(Double.parseDouble(seconds) * 1000);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** The JDK has no JSON parser. A pattern is enough for the agent's flat objects. */
    private static long number(String json, String field) throws IOException {
        var matcher = Pattern.compile("\"" + field + "\"\\s*:\\s*(\\d+)").matcher(json);
        if (!matcher.find()) {
            throw new IOException("the agent's response lacks " + field);
        }
        return Long.parseLong(matcher.group(1));
    }

    private static String quoted(String text) {
        return '"' + text.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }

    private static final class Refusal extends IOException {
        private static final long serialVersionUID = 1;
        private final int status;

        Refusal(int status, String body) {
            super("the agent responded with " + status + ": " + body);
            this.status = status;
        }

        /** Returns 0 if the agent did not respond. */
        static int statusOf(IOException error) {
            return error instanceof Refusal refusal ? refusal.status : 0;
        }
    }
}
