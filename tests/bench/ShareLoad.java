import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * The members of a share group for share_groups.py: ShareLoad ADDRESS GROUP_AND_TOPIC MEMBERS
 *
 * For each number on standard input the members read and accept that many records, and the seconds are printed. For 0 they poll once.
 */
public class ShareLoad {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "group.id", arguments[1], "max.poll.interval.ms", 3600000);
        List<KafkaShareConsumer<byte[], byte[]>> members = new ArrayList<>();
        for (int i = Integer.parseInt(arguments[2]); i > 0; i--) {
            members.add(new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer()));
            members.get(members.size() - 1).subscribe(List.of(arguments[1]));
        }
        ExecutorService threads = Executors.newFixedThreadPool(members.size());
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            AtomicLong left = new AtomicLong(Long.parseLong(line));
            AtomicLong ended = new AtomicLong();
            List<Callable<Object>> tasks = new ArrayList<>();
            for (KafkaShareConsumer<byte[], byte[]> member : members) {
                tasks.add(() -> {
                    do {
                        if (left.addAndGet(-member.poll(Duration.ofMillis(100)).count()) <= 0)
                            ended.compareAndSet(0, System.nanoTime());
                    } while (left.get() > 0);
                    return member.commitSync();
                });
            }
            long began = System.nanoTime();
            for (Future<Object> task : threads.invokeAll(tasks))
                task.get();
            System.out.println("seconds " + (ended.get() - began) / 1e9);
        }
        System.exit(0);
    }
}
