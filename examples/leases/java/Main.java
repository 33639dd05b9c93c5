// usage: java Main.java [URL of the agent]

void main(String[] arguments) throws IOException, ExecutionException {
    var agent = URI.create(arguments.length > 0 ? arguments[0] : "http://127.0.0.1:9797");
    var main = Thread.currentThread();
    var released = new CompletableFuture<Void>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        main.interrupt();
        released.join();
    }));
    try {
        while (true) {
            Lease.lead(agent, "orders", this::work);
        }
    } catch (InterruptedException _) {
        // SIGTERM or SIGINT has stopped the work.
    } finally {
        released.complete(null);
    }
}

void work(long term) throws InterruptedException {
    while (true) {
        IO.println("working in term " + term);
        Thread.sleep(100);
    }
}
