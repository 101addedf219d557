import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicCollection;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionReplica;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.ClientQuotaFilter;

/**
 * Sends the admin requests that web consoles (AKHQ, kafka-ui, Kafdrop) use to show a cluster, and prints the responses.
 * Tools.java calls it like one of Kafka's tools: --bootstrap-server ADDRESS TOPIC GROUP...
 */
public class Console {
    private interface Call {
        Object run() throws Exception;
    }

    private static void show(String name, Call call) throws Exception {
        try {
            System.out.println(name + ": " + text(call.run()));
        } catch (ExecutionException e) {
            System.out.println(name + ": " + e.getCause());
        }
    }

    /** Formats a value for comparison: sorts maps and collections, and replaces futures by their results. */
    private static String text(Object value) throws Exception {
        if (value instanceof KafkaFuture)
            return text(((KafkaFuture<?>) value).get());
        if (value instanceof Map) {
            Map<String, String> sorted = new TreeMap<>();
            for (Map.Entry<?, ?> entry : ((Map<?, ?>) value).entrySet())
                sorted.put(text(entry.getKey()), text(entry.getValue()));
            return sorted.toString();
        }
        if (value instanceof Collection) {
            Set<String> sorted = new TreeSet<>();
            for (Object item : (Collection<?>) value)
                sorted.add(text(item));
            return sorted.toString();
        }
        return String.valueOf(value);
    }

    private static Object configs(Admin admin, ConfigResource.Type type, String name, Collection<String> keys) throws Exception {
        var options = new DescribeConfigsOptions().includeSynonyms(true);
        return admin.describeConfigs(List.of(new ConfigResource(type, name)), options).all().get().values().iterator().next().entries()
            .stream().filter(entry -> keys.isEmpty() || keys.contains(entry.name()))
            .map(entry -> entry.name() + "=" + entry.value() + " " + entry.source() + " " + entry.synonyms()).collect(Collectors.toSet());
    }

    private static void showCluster(Admin admin) throws Exception {
        var cluster = admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true));
        show("nodes", () -> cluster.nodes().get().size());
        show("controller", () -> cluster.controller().get().id());
        show("allowed", () -> cluster.authorizedOperations());
        show("features", () -> admin.describeFeatures().featureMetadata().get().finalizedFeatures().keySet().contains("metadata.version"));
        show("quorum", () -> admin.describeMetadataQuorum().quorumInfo().get().leaderId());
        show("broker", () -> configs(admin, ConfigResource.Type.BROKER, "1", Set.of(
            "auto.create.topics.enable", "delete.topic.enable", "log.retention.hours", "inter.broker.protocol.version")));
        show("log dirs", () -> admin.describeLogDirs(List.of(1)).allDescriptions().get().get(1).values().stream()
            .map(dir -> dir.error() + " " + dir.totalBytes().isPresent() + " " + dir.replicaInfos().isEmpty()).collect(Collectors.toSet()));
        show("acls", () -> admin.describeAcls(AclBindingFilter.ANY).values());
        show("quotas", () -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities());
        show("credentials", () -> admin.describeUserScramCredentials().all());
        show("reassignments", () -> admin.listPartitionReassignments().reassignments());
        show("resources", () -> admin.listConfigResources(Set.of(ConfigResource.Type.CLIENT_METRICS, ConfigResource.Type.BROKER),
            new ListConfigResourcesOptions()).all());
    }

    private static void showTopic(Admin admin, String topic) throws Exception {
        TopicPartition partition = new TopicPartition(topic, 0);
        show("topics", () -> admin.listTopics(new ListTopicsOptions().listInternal(true)).names());
        show("topic", () -> admin.describeTopics(TopicCollection.ofTopicNames(List.of(topic)),
            new DescribeTopicsOptions().includeAuthorizedOperations(true)).topicNameValues());
        show("no topic", () -> admin.describeTopics(List.of("no.such")).topicNameValues());
        show("configs", () -> configs(admin, ConfigResource.Type.TOPIC, topic, Set.of()));
        show("replica", () -> admin.describeReplicaLogDirs(List.of(new TopicPartitionReplica(topic, 0, 1))).all().get().values()
            .stream().map(info -> info.getFutureReplicaLogDir()).collect(Collectors.toSet()).size());
        for (OffsetSpec spec : List.of(OffsetSpec.earliest(), OffsetSpec.latest(), OffsetSpec.forTimestamp(1), OffsetSpec.earliestLocal(),
                                       OffsetSpec.latestTiered(), OffsetSpec.earliestPendingUpload()))
            show(spec.getClass().getSimpleName(), () -> admin.listOffsets(Map.of(partition, spec)).partitionResult(partition).get().offset());
        show("election", () -> admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).partitions());
        show("producers", () -> admin.describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers().size());
        show("more partitions", () -> admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(9)),
            new CreatePartitionsOptions().validateOnly(true)).all());
        show("retention", () -> admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, topic), List.of(
            new AlterConfigOp(new ConfigEntry("retention.ms", "never"), AlterConfigOp.OpType.SET))),
            new AlterConfigsOptions().validateOnly(true)).all());
    }

    private static void showGroup(Admin admin, String group) throws Exception {
        show(group, () -> admin.describeConsumerGroups(List.of(group), new DescribeConsumerGroupsOptions()
            .includeAuthorizedOperations(true)).describedGroups());
        show(group + " as a classic one", () -> admin.describeClassicGroups(List.of(group)).describedGroups());
        show(group + " offsets", () -> admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata());
    }

    public static void main(String[] words) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", words[1]))) {
            showCluster(admin);
            showTopic(admin, words[2]);
            show("groups", () -> admin.listGroups().all());
            for (int i = 3; i < words.length; i++)
                showGroup(admin, words[i]);
        }
    }
}
