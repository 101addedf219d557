import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Keeps consumers in their group while Kafka's tools inspect it. Tools.java calls it like one of those tools:
 *
 *   --bootstrap-server ADDRESS join GROUP TOPIC CLIENT_ID [key=value ...]    returns once all records are read and committed
 *   --bootstrap-server ADDRESS leave GROUP
 */
public class Members {
    private static final Map<String, List<Members>> GROUPS = new HashMap<>();

    private final KafkaConsumer<byte[], byte[]> consumer;
    private final Thread thread;
    private volatile boolean stopping;
    private volatile Set<TopicPartition> committed = Set.of();

    private Members(Properties settings, String topic) {
        consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic));
        thread = new Thread(this::consume);
        thread.setDaemon(true);
        thread.start();
    }

    private void consume() {
        while (!stopping) {
            consumer.poll(Duration.ofMillis(100));
            Set<TopicPartition> assignment = Set.copyOf(consumer.assignment());
            if (assignment.equals(committed))
                continue;
            Map<TopicPartition, Long> ends = consumer.endOffsets(assignment);
            if (assignment.stream().allMatch(partition -> consumer.position(partition) == ends.get(partition))) {
                consumer.commitSync();
                committed = assignment;
            }
        }
        consumer.close();
    }

    /** Returns true if the group is stable and every member has committed the assignment that the coordinator reports. */
    private static boolean isSettled(Admin admin, String group, List<Members> members) throws Exception {
        ConsumerGroupDescription found;
        try {
            found = admin.describeConsumerGroups(List.of(group)).all().get().get(group);
        } catch (ExecutionException e) { // the first member has not joined yet
            return false;
        }
        return found.groupState() == GroupState.STABLE && found.members().size() == members.size()
            && found.members().stream().allMatch(
                member -> members.stream().anyMatch(one -> one.committed.equals(member.assignment().topicPartitions())));
    }

    private static void join(Map<String, Object> server, String[] words) throws Exception {
        Properties settings = new Properties();
        settings.putAll(server);
        settings.putAll(Map.of("group.id", words[3], "client.id", words[5], "enable.auto.commit", "false",
                               "auto.offset.reset", "earliest"));
        for (int i = 6; i < words.length; i++)
            settings.put(words[i].split("=", 2)[0], words[i].split("=", 2)[1]);
        List<Members> members = GROUPS.computeIfAbsent(words[3], group -> new ArrayList<>());
        members.add(new Members(settings, words[4]));
        try (Admin admin = Admin.create(server)) {
            while (!isSettled(admin, words[3], members))
                Thread.sleep(20);
        }
    }

    public static void main(String[] words) throws Exception {
        if (words[2].equals("join")) {
            join(Map.of("bootstrap.servers", words[1]), words);
            return;
        }
        List<Members> members = GROUPS.remove(words[3]);
        for (Members member : members)
            member.stopping = true;
        for (Members member : members)
            member.thread.join();
    }
}
