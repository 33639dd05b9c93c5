import java.io.File;
import java.net.URI;
import java.util.concurrent.CompletableFuture;

/** Leads once, or until SIGTERM. While there is a file {@code hang}, the work goes on after its interrupt. */
final class Hanging {
    public static void main(String[] arguments) throws Exception {
        var main = Thread.currentThread();
        var released = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            main.interrupt();
            released.join();
        }));
        try {
            Lease.lead(URI.create(arguments[0]), "orders", Hanging::work);
        } catch (InterruptedException shutdown) {
            // SIGTERM has stopped the work.
        } finally {
            released.complete(null);
        }
    }

    private static void work(long term) {
        var hang = new File("hang");
        boolean interrupted = false;
        while (!interrupted || hang.exists()) {
            System.out.println((hang.exists() ? "hanging" : "working") + " in term " + term);
            try {
                Thread.sleep(20);
            } catch (InterruptedException stop) {
                interrupted = true;
            }
        }
    }
}
