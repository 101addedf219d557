import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Copies a topic in transactions with kafka-clients: see ../README.md. */
public class Copier {
    static final int IDLE_POLLS = 30, ABORT_EVERY = 5;

    /** Seeks back to the committed offsets after an abort. */
    static void rewind(KafkaConsumer<byte[], byte[]> consumer) {
        Map<TopicPartition, OffsetAndMetadata> committed = consumer.committed(consumer.assignment());
        committed.forEach((partition, offset) -> consumer.seek(partition, offset == null ? 0 : offset.offset()));
    }

    static void copy(KafkaConsumer<byte[], byte[]> consumer, KafkaProducer<byte[], byte[]> producer, String to) {
        int idle = 0, turn = 0;
        while (idle < IDLE_POLLS) {
            var records = consumer.poll(Duration.ofMillis(100));
            idle = records.isEmpty() ? idle + 1 : 0;
            if (records.isEmpty())
                continue;
            Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
            producer.beginTransaction();
            for (var record : records) {
                producer.send(new ProducerRecord<>(to, record.partition(), record.key(), record.value()));
                offsets.put(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1));
            }
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            if (++turn % ABORT_EVERY == 0) {
                producer.abortTransaction();
                rewind(consumer);
            } else {
                producer.commitTransaction();
            }
        }
    }

    public static void main(String[] argument) {
        var reading = RoundTrip.properties(argument[0], "group.id", argument[3], "enable.auto.commit", "false",
            "auto.offset.reset", "earliest", "group.protocol", argument[4], "isolation.level", "read_committed",
            "fetch.max.wait.ms", 50, "max.poll.records", 100);
        if (argument[4].equals("classic"))
            reading.put("session.timeout.ms", 6000);
        var writing = RoundTrip.properties(argument[0], "transactional.id", "copier", "linger.ms", 0);
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
             var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of(argument[1]));
            copy(consumer, producer, argument[2]);
        }
    }
}
