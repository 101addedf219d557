import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The modes of Java's share consumer. The argument is the broker's address. Each case has a group and a topic of its name, and
 * the topic has one batch with the values 0 to 9. A case prints its name if it passes.
 */
public class Sharer {
    private static String address;

    private static KafkaShareConsumer<String, String> join(String name, Map<String, Object> more) {
        Map<String, Object> settings = new HashMap<>(more);
        settings.putAll(Map.of("bootstrap.servers", address, "group.id", name, "fetch.max.wait.ms", 50));
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
        return consumer;
    }

    private static List<ConsumerRecord<String, String>> take(KafkaShareConsumer<String, String> consumer) {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        while (records.isEmpty())
            consumer.poll(Duration.ofMillis(100)).forEach(records::add);
        return records;
    }

    /** `expected` lists each record as VALUE/DELIVERY-COUNT. */
    private static void check(List<ConsumerRecord<String, String>> records, String expected) {
        String found = String.join(" ", records.stream().map(r -> r.value() + "/" + r.deliveryCount().get()).toList());
        if (!found.equals(expected))
            throw new AssertionError("got " + found + " instead of " + expected);
    }

    private static void commit(KafkaShareConsumer<String, String> consumer) {
        consumer.commitSync().values().forEach(failure -> failure.ifPresent(error -> { throw error; }));
    }

    private static void explicit() {
        try (var consumer = join("explicit", Map.of("share.acknowledgement.mode", "explicit"))) {
            for (var record : take(consumer))
                consumer.acknowledge(record, record.offset() == 3 ? AcknowledgeType.RELEASE
                                             : record.offset() == 4 ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
            commit(consumer);
            var again = take(consumer);
            check(again, "3/2");
            consumer.acknowledge(again.get(0));
            commit(consumer);
        }
    }

    private static void implicit() {
        try (var consumer = join("implicit", Map.of("max.poll.records", 4))) {
            check(take(consumer), "0/1 1/1 2/1 3/1 4/1 5/1 6/1 7/1 8/1 9/1");
            commit(consumer);
        }
    }

    private static void recordLimit() {
        try (var consumer = join("record_limit", Map.of("max.poll.records", 4, "share.acquire.mode", "record_limit"))) {
            check(take(consumer), "0/1 1/1 2/1 3/1");
            check(take(consumer), "4/1 5/1 6/1 7/1");
            check(take(consumer), "8/1 9/1");
            commit(consumer);
        }
    }

    private static void renew() {
        try (var consumer = join("renew", Map.of("share.acknowledgement.mode", "explicit"))) {
            for (var record : take(consumer))
                consumer.acknowledge(record, record.offset() == 7 ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT);
            commit(consumer);
            var kept = take(consumer);
            check(kept, "7/1");
            consumer.acknowledge(kept.get(0));
            commit(consumer);
        }
    }

    private static void readCommitted() {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "transactional.id", "sharer");
        try (var consumer = join("read_committed", Map.of());
             var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            take(consumer);
            producer.initTransactions();
            for (String value : List.of("aborted", "committed")) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("read_committed", value));
                producer.flush();
                if (value.equals("aborted"))
                    producer.abortTransaction();
                else
                    producer.commitTransaction();
            }
            check(take(consumer), "committed/1");
            commit(consumer);
        }
    }

    public static void main(String[] arguments) {
        address = arguments[0];
        Map<String, Runnable> cases = Map.of("explicit", Sharer::explicit, "implicit", Sharer::implicit,
            "record_limit", Sharer::recordLimit, "renew", Sharer::renew, "read_committed", Sharer::readCommitted);
        cases.forEach((name, run) -> {
            run.run();
            System.out.println(name);
        });
    }
}
