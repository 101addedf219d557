import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The Java application that production_setup.py describes and drives. application.c is its twin. */
public class Application {
    static final int PARTITIONS = 3, RECORD_BYTES = 1024, RETRY_EVERY = 20, REJECT_EVERY = 50;
    static final Duration POLL = Duration.ofMillis(10);
    static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in));

    final Properties login = new Properties();
    final String name, kind;
    final int count, rate, commitMs;

    interface Worker {
        /** Returns when the records with the numbers from `first` to `end` - 1 are finished. */
        void finish(int first, int end);
    }

    Application(String[] words) throws Exception {
        try (var file = new FileReader(words[0] + ".properties")) {
            login.load(file);
        }
        name = words[1];
        kind = words[2];
        count = Integer.parseInt(words[3]);
        rate = Integer.parseInt(words[4]);
        commitMs = Integer.parseInt(words[5]);
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void report(String word) throws Exception {
        System.out.println(word);
        if (INPUT.readLine() == null)
            System.exit(1);
    }

    Properties settings(Map<String, String> more) {
        var all = new Properties();
        all.putAll(login);
        all.putAll(more);
        return all;
    }

    KafkaProducer<byte[], byte[]> producer(Map<String, String> more) {
        return new KafkaProducer<>(settings(more), new ByteArraySerializer(), new ByteArraySerializer());
    }

    static void send(KafkaProducer<byte[], byte[]> producer, String topic, int partition, byte[] value) {
        producer.send(new ProducerRecord<>(topic, partition, null, value), (sent, error) -> {
            if (error != null)
                fail(error);
        });
    }

    void feed(KafkaProducer<byte[], byte[]> source, int first, int end) {
        byte[] filler = new byte[RECORD_BYTES];
        ThreadLocalRandom.current().nextBytes(filler);
        long began = System.nanoTime();
        for (int number = first; number < end; number++) {
            long early = began + (number - first) * 1_000_000_000L / rate - System.nanoTime();
            if (early > 0)
                LockSupport.parkNanos(Math.max(early, 1_000_000));
            send(source, name, number % PARTITIONS, ByteBuffer.wrap(filler.clone()).putInt(number).array());
        }
    }

    void drive(Worker worker) throws Exception {
        try (var source = producer(Map.of())) {
            feed(source, 0, PARTITIONS);
            worker.finish(0, PARTITIONS);
            report("ready");
            var feeder = new Thread(() -> feed(source, PARTITIONS, PARTITIONS + count));
            feeder.start();
            worker.finish(PARTITIONS, PARTITIONS + count);
            feeder.join();
            report("done");
        }
    }

    void copy(KafkaConsumer<byte[], byte[]> consumer, KafkaProducer<byte[], byte[]> producer, boolean transactional, int first, int end) {
        int[] copies = new int[PARTITIONS];
        for (int left = end - first; left > 0;) {
            Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
            long due = System.nanoTime() + commitMs * 1_000_000L;
            if (transactional)
                producer.beginTransaction();
            while (left > 0 && (offsets.isEmpty() || System.nanoTime() < due)) {
                var records = consumer.poll(POLL);
                offsets.putAll(records.nextOffsets());
                for (var record : records.records(name))
                    send(producer, name + "-copy", record.partition(), record.value());
                for (var record : records.records(name + "-copy")) {
                    int found = ByteBuffer.wrap(record.value()).getInt();
                    int expected = first + record.partition() + PARTITIONS * copies[record.partition()]++;
                    if (found != expected)
                        throw new AssertionError(name + " got record " + found + " instead of " + expected);
                    left--;
                }
            }
            if (transactional) {
                producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                producer.commitTransaction();
            } else {
                producer.flush();
                consumer.commitSync(offsets);
            }
        }
    }

    void runCopier(boolean transactional) throws Exception {
        var reading = settings(Map.of("group.id", name, "enable.auto.commit", "false", "auto.offset.reset", "earliest",
            "isolation.level", "read_committed"));
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
             var producer = producer(transactional ? Map.of("transactional.id", name) : Map.of())) {
            if (transactional)
                producer.initTransactions();
            consumer.subscribe(List.of(name, name + "-copy"));
            drive((first, end) -> copy(consumer, producer, transactional, first, end));
        }
    }

    static void work(KafkaShareConsumer<byte[], byte[]> consumer, int first, int end) {
        var finished = new BitSet();
        while (finished.nextClearBit(first) < end) {
            for (var job : consumer.poll(Duration.ofSeconds(1))) {
                int number = ByteBuffer.wrap(job.value()).getInt();
                if (number % RETRY_EVERY == RETRY_EVERY - 1 && job.deliveryCount().get() == 1) {
                    consumer.acknowledge(job, AcknowledgeType.RELEASE);
                } else {
                    consumer.acknowledge(job, number % REJECT_EVERY == 0 ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
                    finished.set(number);
                }
            }
            consumer.commitSync().values().forEach(error -> error.ifPresent(Application::fail));
        }
    }

    void runQueue() throws Exception {
        var reading = settings(Map.of("group.id", name, "share.acknowledgement.mode", "explicit"));
        try (var consumer = new KafkaShareConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(name));
            drive((first, end) -> work(consumer, first, end));
        }
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        for (String line; (line = INPUT.readLine()) != null; System.out.println("closed")) {
            var application = new Application(line.split(" "));
            if (application.kind.equals("queue"))
                application.runQueue();
            else
                application.runCopier(application.kind.equals("transactions"));
        }
    }
}
