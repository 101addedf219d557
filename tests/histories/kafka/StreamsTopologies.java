// Prints what Apache Kafka makes of random Streams topologies, as lines of "topology|topics|outcome". The notation is that of
// tests/harness/c/topologies.h, and the unit test test_topology compares Penstock with the lines.
//
//   java -cp 'build/clients/java-VERSION/libs/*' tests/histories/kafka/StreamsTopologies.java 300 | gzip -9n >tests/vectors/streams-topologies.txt.gz
import java.util.*;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.StreamsInvalidTopologyException;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.KRaftCoordinatorMetadataImage;
import org.apache.kafka.coordinator.group.generated.StreamsGroupTopologyValue;
import org.apache.kafka.coordinator.group.generated.StreamsGroupTopologyValue.*;
import org.apache.kafka.coordinator.group.streams.StreamsTopology;
import org.apache.kafka.coordinator.group.streams.topics.InternalTopicManager;
import org.apache.kafka.image.*;
import org.slf4j.helpers.NOPLogger;

public class StreamsTopologies {
    final Random random;
    final List<Subtopology> subtopologies = new ArrayList<>();
    final TreeMap<String, Integer> topics = new TreeMap<>();

    StreamsTopologies(Random random) {
        this.random = random;
        int count = 1 + random.nextInt(hit(4) ? 50 : 6);
        for (int i = 0; i < count; i++)
            subtopologies.add(new Subtopology().setSubtopologyId("" + i).setCopartitionGroups(List.of(new CopartitionGroup())));
        Collections.shuffle(subtopologies, random);
        for (int i = 0; i < count; i++) {
            var sub = subtopologies.get(i);
            do {
                if (i == 0 || hit(3)) addSource(sub);
                else addRepartition(sub, hit(5) ? count : i);  // a later writer may close a cycle
            } while (hit(2));
            boolean reusesSource = !sub.sourceTopics().isEmpty() && hit(2 * count);
            if (hit(3)) sub.stateChangelogTopics().add(new TopicInfo().setName(reusesSource ? sub.sourceTopics().get(0) : "c" + i));
        }
    }

    boolean hit(int sides) {
        return random.nextInt(sides) == 0;
    }

    void addSource(Subtopology sub) {
        String name = "s" + topics.size();
        topics.put(name, 1 + random.nextInt(5));
        if (hit(1 + subtopologies.size())) sub.copartitionGroups().get(0).sourceTopics().add((short) sub.sourceTopics().size());
        sub.sourceTopics().add(name);
    }

    void addRepartition(Subtopology sub, int writers) {
        short index = (short) sub.repartitionSourceTopics().size();
        String name = "r" + sub.subtopologyId() + "-" + index;
        if (hit(3)) sub.copartitionGroups().get(0).repartitionSourceTopics().add(index);
        sub.repartitionSourceTopics().add(new TopicInfo().setName(name).setPartitions(hit(2 * subtopologies.size()) ? 1 + random.nextInt(5) : 0));
        do subtopologies.get(random.nextInt(writers)).repartitionSinkTopics().add(name);
        while (hit(6));
    }

    static String text(Subtopology sub) {
        var text = new StringBuilder(sub.subtopologyId());
        var group = sub.copartitionGroups().get(0);
        short source = 0, repartition = 0;
        for (var name : sub.sourceTopics()) text.append(" <" + name + (group.sourceTopics().contains(source++) ? "*" : ""));
        for (var topic : sub.repartitionSourceTopics())
            text.append(" ~" + topic.name() + "/" + topic.partitions() + (group.repartitionSourceTopics().contains(repartition++) ? "*" : ""));
        for (var name : sub.repartitionSinkTopics()) text.append(" >" + name);
        for (var topic : sub.stateChangelogTopics()) text.append(" =" + topic.name());
        return text.toString();
    }

    static String text(Map<String, Integer> topics) {
        return topics.keySet().stream().map(name -> " " + name + "/" + topics.get(name)).collect(Collectors.joining());
    }

    KRaftCoordinatorMetadataImage image() {
        var delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        topics.forEach((name, partitions) -> {
            Uuid id = Uuid.randomUuid();
            delta.replay(new TopicRecord().setName(name).setTopicId(id));
            for (int p = 0; p < partitions; p++) delta.replay(new PartitionRecord().setTopicId(id).setPartitionId(p));
        });
        return new KRaftCoordinatorMetadataImage(delta.apply(MetadataProvenance.EMPTY));
    }

    /** Prints one line, and then creates the missing topics. */
    void configure() {
        System.out.print(subtopologies.stream().map(StreamsTopologies::text).collect(Collectors.joining("; ")) + "|" + text(topics) + "|");
        var topology = StreamsTopology.fromRecord(new StreamsGroupTopologyValue().setSubtopologies(subtopologies));
        var result = InternalTopicManager.configureTopics(NOPLogger.NOP_LOGGER, "g", "m", 0, topology, image(), Time.SYSTEM);
        var missing = new TreeMap<String, Integer>();
        result.internalTopicsToBeCreated().forEach((name, topic) -> missing.put(name, topic.numPartitions()));
        topics.putAll(missing);
        System.out.println(result.isReady()
            ? "ready" + result.subtopologies().get().values().stream().map(sub -> " " + sub.numberOfTasks()).collect(Collectors.joining())
            : result.topicConfigurationException().get().status().code() + text(missing));
    }

    void growOrDeleteTopic() {
        String name = List.copyOf(topics.keySet()).get(random.nextInt(topics.size()));
        if (hit(2)) topics.remove(name);
        else topics.merge(name, 1, Integer::sum);
    }

    public static void main(String[] arguments) {
        var random = new Random(1);
        for (int i = Integer.parseInt(arguments[0]); i > 0; i--) {
            var trial = new StreamsTopologies(random);
            try {
                trial.configure();
                trial.configure();
                trial.growOrDeleteTopic();
                trial.configure();
            } catch (StreamsInvalidTopologyException e) {
                System.out.println("invalid");
            }
        }
    }
}
