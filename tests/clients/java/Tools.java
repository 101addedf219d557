import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.Reader;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ReplicaInfo;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's own tools one after the other in one JVM, to avoid starting a JVM for each. The arguments are the broker's
 * address and, for a secured broker, an administrator's properties file. Standard input has one line per call: the class
 * and its arguments, separated by tabs. For each call, the output is a line with the exit status and the number of bytes
 * that the tool printed, followed by those bytes. The absolute path of a program may replace the class. If the variable
 * ONLY_STDOUT is set, standard error is not part of the output.
 */
public class Tools {
    /** The standard input of every tool. */
    private static final String TYPED = "a:1\nb:2\nc:3\na:4\nb:5\n";

    private static final int CALL_MS = 60000;

    private static class Exited extends RuntimeException {
        final int status;

        Exited(int status) {
            super("exit " + status, null, false, false);
            this.status = status;
        }
    }

    public static void main(String[] arguments) throws Exception {
        BufferedReader calls = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream out = System.out, log = System.err;
        Exit.Procedure exit = (status, message) -> {
            if (message != null)
                System.err.println(message);
            throw new Exited(status);
        };
        Exit.setExitProcedure(exit);
        Exit.setHaltProcedure(exit);
        Properties settings = new Properties();
        if (arguments.length > 1)
            try (Reader file = Files.newBufferedReader(Path.of(arguments[1]))) {
                settings.load(file);
            }
        settings.put("bootstrap.servers", arguments[0]);
        Admin admin = Admin.create(settings);
        for (String call = calls.readLine(); call != null; call = calls.readLine()) {
            settle(admin);
            String[] words = call.split("\t", -1);
            ByteArrayOutputStream printed = new ByteArrayOutputStream();
            System.setOut(new PrintStream(printed, true, "UTF-8"));
            System.setErr(System.getenv("ONLY_STDOUT") != null ? log : System.out);
            System.setIn(new ByteArrayInputStream(TYPED.getBytes(StandardCharsets.UTF_8)));
            long start = System.nanoTime();
            int status = run(words);
            log.printf("%.1f s, status %d: %s\n", (System.nanoTime() - start) / 1e9, status, call);
            System.out.flush();
            out.println(status + " " + printed.size());
            printed.writeTo(out);
            out.flush();
        }
        Runtime.getRuntime().halt(0);
    }

    /** Returns the tool's exit status. A tool that runs longer than CALL_MS is abandoned, with status -1. */
    private static int run(String[] words) throws Exception {
        AtomicInteger status = new AtomicInteger(-1);
        Thread thread = new Thread(() -> status.set(call(words)));
        thread.setDaemon(true);
        thread.start();
        thread.join(CALL_MS);
        return status.get();
    }

    private static int runProgram(String[] words) throws Exception {
        Path input = Files.writeString(Files.createTempFile("typed", null), TYPED);
        Process process = new ProcessBuilder(words).redirectInput(input.toFile()).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        Files.delete(input);
        process.getInputStream().transferTo(System.out);
        return process.waitFor();
    }

    private static int call(String[] words) {
        try {
            if (words[0].startsWith("/"))
                return runProgram(words);
            Class.forName(words[0]).getMethod("main", String[].class)
                .invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            return 0;
        } catch (InvocationTargetException e) {
            return statusOf(e.getCause());
        } catch (Exception e) {
            return statusOf(e);
        }
    }

    /** Waits until the broker has applied all committed metadata and no replica is moving between directories, so that
        the next tool sees the effects of the previous one. */
    private static void settle(Admin admin) throws Exception {
        long end = admin.describeMetadataQuorum().quorumInfo().get().highWatermark();
        while (admin.describeFeatures().featureMetadata().get().finalizedFeaturesEpoch().orElse(end) < end - 1)
            Thread.sleep(5);
        while (admin.describeLogDirs(List.of(1)).allDescriptions().get().get(1).values().stream()
               .anyMatch(dir -> dir.replicaInfos().values().stream().anyMatch(ReplicaInfo::isFuture)))
            Thread.sleep(5);
    }

    private static int statusOf(Throwable thrown) {
        if (thrown instanceof Exited)
            return ((Exited) thrown).status;
        System.err.println(thrown);
        return 1;
    }
}
