// Times Apache Kafka's assignor of Streams groups for assign_tasks.py, which describes the input and the output.
import java.lang.management.ManagementFactory;
import java.util.*;
import java.util.stream.IntStream;
import org.apache.kafka.coordinator.group.api.streams.assignor.*;
import org.apache.kafka.coordinator.group.streams.assignor.*;

public class AssignTasks {
    static final Scanner input = new Scanner(System.in);

    record Topology(List<String> subtopologies, int partitions) implements TopologyDescriber {
        public int maxNumInputPartitions(String id) {
            return partitions;
        }

        public boolean isStateful(String id) {
            return true;
        }
    }

    static int readNumber() {
        return Integer.parseInt(input.next());
    }

    static Map<String, Set<Integer>> readTasks() {
        var tasks = new HashMap<String, Set<Integer>>();
        for (int i = readNumber(); i > 0; i--) tasks.computeIfAbsent(input.next(), id -> new HashSet<>()).add(readNumber());
        return tasks;
    }

    static void appendTasks(StringBuilder output, Map<String, Set<Integer>> tasks) {
        tasks.forEach((id, partitions) -> partitions.forEach(partition -> output.append(id + " " + partition + " ")));
        output.append('\n');
    }

    static void timeOneGroup() {
        var topology = new Topology(IntStream.range(0, readNumber()).mapToObj(String::valueOf).sorted().toList(), readNumber());
        var settings = AssignmentConfigsImpl.DEFAULT.withNumStandbyReplicas(readNumber());
        long durationNs = readNumber() * 1_000_000L;
        var members = new LinkedHashMap<String, MemberMetadataAndStateImpl>();
        for (int i = readNumber(); i > 0; i--) {
            String id = input.next(), process = input.next();
            members.put(id, new MemberMetadataAndStateImpl(Optional.empty(), Optional.empty(), process, Map.of(), readTasks(), readTasks(),
                                                           Map.of(), Map.of(), Map.of()));
        }
        var group = new GroupSpecImpl(new HashMap<>(members), settings);
        var assignor = new StickyTaskAssignor();
        var clock = ManagementFactory.getThreadMXBean();
        long began = clock.getCurrentThreadCpuTime(), spent, calls = 0;
        GroupAssignment result;
        do {
            result = assignor.assign(group, topology);
            calls++;
            spent = clock.getCurrentThreadCpuTime() - began;
        } while (spent < durationNs);
        var output = new StringBuilder(spent / calls + "\n");
        for (String id : members.keySet()) {
            appendTasks(output, result.members().get(id).activeTasks());
            appendTasks(output, result.members().get(id).standbyTasks());
        }
        System.out.print(output);
        System.out.flush();
    }

    public static void main(String[] arguments) {
        while (input.hasNext()) timeOneGroup();
    }
}
