import io.lettuce.core.RedisException;
import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisAdvancedClusterCommands;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Lettuce's cluster client with its default settings. redis_cluster_clients.py runs it, and describes the steps.
 *
 * <p>usage: java Software SEED SECTION
 */
public class Software {
    static final int LAST_KEYS = 64;
    static volatile boolean finished;

    static void claim(boolean holds, String text) {
        if (!holds) {
            throw new AssertionError(text);
        }
    }

    static String run(String seed, String name) throws InterruptedException {
        // The timeout of a command is a minute by default, which would only make the test slow.
        RedisAdvancedClusterCommands<String, String> client =
            RedisClusterClient.create("redis://" + seed + ":6379?timeout=10s").connect().sync();
        List<String> errors = new ArrayList<>();
        int written = 0;
        for (int last = Integer.MAX_VALUE; written < last; Thread.sleep(20)) {
            if (finished && last == Integer.MAX_VALUE) {
                last = written + LAST_KEYS;
            }
            try {
                client.set(name + ":" + written, String.valueOf(written));
                if (++written == 20) {
                    System.out.println("ready " + name);
                }
            } catch (RedisException error) {
                errors.add(error.toString());
            }
        }
        String[] keys = IntStream.range(0, written).mapToObj(number -> name + ":" + number).toArray(String[]::new);
        claim(client.mget(keys).stream().allMatch(pair -> pair.getKey().equals(name + ":" + pair.getValueOrElse(""))),
              "an acknowledged write is lost");
        List<String> scanned = new ArrayList<>();
        ScanIterator.scan(client, ScanArgs.Builder.matches(name + ":*").limit(100)).forEachRemaining(scanned::add);
        scanned.sort(null);
        claim(scanned.equals(List.of(keys).stream().sorted().toList()), "SCAN finds " + scanned.size() + " of " + written + " keys");
        return written + " keys, " + errors.size() + " errors " + errors.stream().limit(1).toList();
    }

    public static void main(String[] arguments) {
        Thread input = new Thread(() -> {
            try {
                System.in.readAllBytes();
            } catch (IOException error) {
                System.err.println(error);
            }
            finished = true;
        });
        input.setDaemon(true);
        input.start();
        try {
            System.out.println("ok " + arguments[1] + " " + run(arguments[0], arguments[1]));
        } catch (Throwable error) {
            error.printStackTrace();
            System.out.println("FAILED " + arguments[1] + " " + error.toString().replace('\n', ' '));
        }
        System.exit(0);
    }
}
