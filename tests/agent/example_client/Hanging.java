import java.io.File;
import java.net.URI;

/** Leads once. While there is a file {@code hang}, the work goes on after its interrupt. */
final class Hanging {
    public static void main(String[] arguments) throws Exception {
        var hang = new File("hang");
        Lease.lead(URI.create(arguments[0]), "orders", term -> {
            boolean interrupted = false;
            while (!interrupted || hang.exists()) {
                System.out.println((hang.exists() ? "hanging" : "working") + " in term " + term);
                try {
                    Thread.sleep(20);
                } catch (InterruptedException stop) {
                    interrupted = true;
                }
            }
        });
    }
}
