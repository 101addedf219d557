import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A group member that uses kafka-clients: see ../README.md. Extra arguments are settings, as key=value. */
public class Member {
    static volatile boolean stopping;

    static void consume(KafkaConsumer<byte[], String> consumer, PrintStream out) {
        while (!stopping) {
            var records = consumer.poll(Duration.ofMillis(100));
            for (var record : records)
                out.printf("%d %d %s\n", record.partition(), record.offset(), record.value());
            if (records.isEmpty())
                continue;
            out.flush(); // the output must show every record whose offset is committed
            try {
                consumer.commitSync();
            } catch (CommitFailedException | RebalanceInProgressException error) {
                System.out.println("commit: " + error); // the partitions' next owner reads these records again
            }
        }
    }

    public static void main(String[] argument) throws Exception {
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            try {
                main.join();
            } catch (InterruptedException error) {
                Thread.currentThread().interrupt();
            }
        }));
        boolean hasServerAssignor = argument[4].equals("consumer"), isStatic = !argument[5].equals("-");
        Properties settings = RoundTrip.properties(argument[0], "group.id", argument[2], "enable.auto.commit", "false",
            "auto.offset.reset", "earliest", "group.protocol", hasServerAssignor ? "consumer" : "classic",
            "fetch.max.wait.ms", 50);
        if (!hasServerAssignor) {
            settings.put("session.timeout.ms", isStatic ? 120000 : 6000);
            settings.put("heartbeat.interval.ms", 500);
        }
        if (argument[4].equals("cooperative"))
            settings.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
        if (isStatic)
            settings.put("group.instance.id", argument[5]);
        for (int i = 6; i < argument.length; i++)
            settings.put(argument[i].split("=", 2)[0], argument[i].split("=", 2)[1]);
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new StringDeserializer());
             var out = new PrintStream(argument[3], StandardCharsets.UTF_8)) {
            consumer.subscribe(List.of(argument[1]));
            consume(consumer, out);
        }
        Runtime.getRuntime().halt(0); // exit() would deadlock: the shutdown hook joins this thread
    }
}
