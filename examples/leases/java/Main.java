// usage: javac -d classes *.java && java -cp classes Main [URL of the agent]

import java.io.IOException;
import java.net.URI;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

final class Main {
    public static void main(String[] arguments) throws IOException, ExecutionException {
        var agent = URI.create(arguments.length > 0 ? arguments[0] : "http://127.0.0.1:9797");
        var main = Thread.currentThread();
        var released = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            main.interrupt();
            released.join();
        }));
        try {
            while (true) {
                Lease.lead(agent, "orders", Main::work);
            }
        } catch (InterruptedException shutdown) {
            // SIGTERM or SIGINT has stopped the work.
        } finally {
            released.complete(null);
        }
    }

    private static void work(long term) throws InterruptedException {
        while (true) {
            System.out.println("working in term " + term);
            Thread.sleep(100);
        }
    }
}
