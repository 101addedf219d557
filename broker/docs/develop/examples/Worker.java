import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Worker {
    static void work(String body) throws Exception {
        System.out.println(body);
    }

    public static void main(String[] arguments) {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "group.id", "mail",
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit", "max.poll.records", 1,
            "connections.max.idle.ms", -1, // otherwise a long job loses its lock with the connection
            "allow.auto.create.topics", false); // otherwise it creates the topic of a deleted queue again
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("mail"));
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    var result = AcknowledgeType.ACCEPT;
                    try {
                        if (record.value() == null)
                            result = AcknowledgeType.REJECT;
                        else
                            work(record.value());
                    } catch (Exception failure) {
                        failure.printStackTrace();
                        result = AcknowledgeType.RELEASE;
                    }
                    consumer.acknowledge(record, result);
                }
            }
        }
    }
}
