import java.security.Security;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * For tests/platforms/kernels/tls.py: Encrypted CA_FILE TOPIC COUNT BOOTSTRAP...
 *
 * Through each address, the program copies the topic's first values to the topic "copy". It prints how many connections the consumer and
 * the producer have lost meanwhile. Java asks for new TLS 1.3 keys after 256 KB here, instead of after 128 GB.
 */
public class Encrypted {
    static long closedConnections(Map<MetricName, ? extends Metric> metrics) {
        return metrics.values().stream().filter(metric -> metric.metricName().name().equals("connection-close-total"))
            .mapToLong(metric -> ((Number) metric.metricValue()).longValue()).sum();
    }

    static void copy(Map<String, Object> common, String topic, int count) throws Exception {
        var reading = new HashMap<>(common);
        reading.put("max.partition.fetch.bytes", 200000);
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
             var producer = new KafkaProducer<>(common, new ByteArraySerializer(), new ByteArraySerializer())) {
            var partition = new TopicPartition(topic, 0);
            var results = new ArrayList<Future<?>>();
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            while (results.size() < count)
                for (var record : consumer.poll(Duration.ofSeconds(1)))
                    results.add(producer.send(new ProducerRecord<>("copy", record.value())));
            for (var result : results)
                result.get();
            System.out.println(closedConnections(consumer.metrics()) + " " + closedConnections(producer.metrics()));
        }
    }

    public static void main(String[] arguments) throws Exception {
        Security.setProperty("jdk.tls.keyLimits", "AES/GCM/NoPadding KeyUpdate 2^18");
        for (int i = 3; i < arguments.length; i++)
            copy(Map.of("bootstrap.servers", arguments[i], "security.protocol", "SSL", "ssl.truststore.type", "PEM",
                        "ssl.truststore.location", arguments[0], "metric.reporters", ""), arguments[1], Integer.parseInt(arguments[2]));
    }
}
