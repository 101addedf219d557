import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Assigns itself all partitions of a topic, and commits in a group without joining it. It has a member's arguments and output: see ../README.md. */
public class Assigned {
    public static void main(String[] argument) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", argument[0], "group.id", argument[2],
            "enable.auto.commit", "false", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
             var out = Files.newBufferedWriter(Path.of(argument[3]))) {
            consumer.assign(consumer.partitionsFor(argument[1]).stream().map(one -> new TopicPartition(one.topic(), one.partition())).toList());
            while (true) {
                var records = consumer.poll(Duration.ofMillis(100));
                for (var record : records)
                    out.write(record.partition() + " " + record.offset() + " " + record.value() + "\n");
                out.flush();
                if (!records.isEmpty())
                    consumer.commitSync();
            }
        }
    }
}
