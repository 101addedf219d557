import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The Java client of synced.py, which describes the input and the output. */
public class SyncedClient {
    static final Map<String, KafkaProducer<byte[], byte[]>> producers = new HashMap<>();

    static KafkaProducer<byte[], byte[]> newProducer(String servers, boolean isTransactional) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", servers, "linger.ms", 0));
        if (isTransactional)
            settings.put("transactional.id", "java");
        var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        if (isTransactional)
            producer.initTransactions();
        return producer;
    }

    @SuppressWarnings("removal")
    static void write(String servers, String kind, int partitions) throws Exception {
        boolean isTransactional = !kind.equals("plain");
        var producer = producers.computeIfAbsent(servers + isTransactional, key -> newProducer(servers, isTransactional));
        List<Future<?>> sent = new ArrayList<>();
        if (isTransactional)
            producer.beginTransaction();
        for (int partition = 0; partition < partitions; partition++)
            sent.add(producer.send(new ProducerRecord<>("bench", partition, null, new byte[100])));
        if (kind.equals("offsets"))
            producer.sendOffsetsToTransaction(Map.of(new TopicPartition("bench", 0), new OffsetAndMetadata(1)), new ConsumerGroupMetadata("java"));
        if (isTransactional)
            producer.commitTransaction();
        for (Future<?> result : sent)
            result.get();
    }

    public static void main(String[] arguments) throws Exception {
        for (Scanner input = new Scanner(System.in); input.hasNext();) {
            String servers = input.next(), kind = input.next();
            int partitions = input.nextInt(), count = 0;
            double seconds = Double.parseDouble(input.next());
            write(servers, kind, partitions);
            long began = System.nanoTime();
            for (; System.nanoTime() - began < seconds * 1e9; count++)
                write(servers, kind, partitions);
            System.out.println((System.nanoTime() - began) / 1e6 / count);
        }
    }
}
