package ottla.suite;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.kafka.common.utils.Utils;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runner FOLDER: runs the jobs that arrive on standard input, a line each: a class and some of its methods, with spaces.
 * It prints a line for each case, with tabs: verdict, seconds, name, remarks, message. After a job it prints `next`, or `spent` and exits.
 * The logs of a case go to FOLDER/NAME. What the tests print goes to standard error.
 */
public final class Runner implements TestExecutionListener {
    private static final PrintStream results = System.out;

    private final Path logs;
    private long beginNanos;

    private Runner(Path logs) {
        this.logs = logs;
    }

    public static void main(String[] args) throws IOException {
        var jobs = new BufferedReader(new InputStreamReader(System.in));
        System.setIn(InputStream.nullInputStream());
        System.setOut(System.err);

        Launcher launcher = newLauncher();
        Runner runner = new Runner(Path.of(args[0]));
        for (String job; (job = jobs.readLine()) != null;) {
            List<String> words = List.of(job.split(" "));
            runner.run(launcher, words.get(0), words.subList(1, words.size()));
            cleanUpAfter(words.get(0));

            boolean spent = hasLeftoverClients();
            results.println(spent ? "spent" : "next");
            if (spent) break;
        }
        Runtime.getRuntime().halt(0);
    }

    /** Without Kafka's own filters, which would leave out the cases that it has marked as flaky. */
    static Launcher newLauncher() {
        return LauncherFactory.create(LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build());
    }

    private void run(Launcher launcher, String className, List<String> methods) {
        PostDiscoveryFilter filter = test -> {
            String name = nameOf(test.getUniqueId());
            return FilterResult.includedIf(!name.contains("#") || methods.stream().anyMatch(method -> name.equals(className + "#" + method)));
        };
        launcher.execute(LauncherDiscoveryRequestBuilder.request()
            .selectors(DiscoverySelectors.selectClass(className))
            .filters(filter)
            .configurationParameter("junit.jupiter.execution.timeout.default", "600s")
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .build(), this);
    }

    /** The tests delete their nodes' folders only when the JVM exits. These are in memory, and each has ottla's reserve for a full disk. */
    private static void cleanUpAfter(String className) throws IOException {
        Node.killAll();
        if (CurrentCase.remarks().contains("crashed:")) print(List.of("CRASHED", "0", className, CurrentCase.remarks(), ""));

        for (File file : new File(System.getProperty("java.io.tmpdir")).listFiles()) {
            if (file.isDirectory() && file.getName().startsWith("kafka-")) Utils.delete(file);
        }
    }

    /** A case that was cut short may leave clients behind, and later cases would complain of them. */
    private static boolean hasLeftoverClients() {
        return Thread.getAllStackTraces().keySet().stream().anyMatch(t -> t.getName().matches("(kafka-|consumer_|data-plane|.*StreamThread).*"));
    }

    /** CLASS, CLASS#METHOD, or CLASS#METHOD:N for the Nth set of arguments. */
    static String nameOf(UniqueId id) {
        StringBuilder name = new StringBuilder();
        for (UniqueId.Segment segment : id.getSegments()) {
            String value = segment.getValue();
            switch (segment.getType()) {
                case "engine" -> { }
                case "class" -> name.append(value);
                case "nested-class" -> name.append('$').append(value);
                case "method", "test-template", "test-factory" -> name.append('#').append(value, 0, value.indexOf('('));
                default -> name.append(value.replace('#', ':'));
            }
        }
        return name.toString();
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        CurrentCase.begin(logs.resolve(nameOf(test.getUniqueIdObject())));
        beginNanos = System.nanoTime();
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        print(List.of("DISABLED", "0", nameOf(test.getUniqueIdObject()), "", reason));
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Throwable failure = result.getThrowable().orElse(null);
        String name = nameOf(test.getUniqueIdObject()), remarks = CurrentCase.remarks();
        String verdict = verdictOf(result, remarks);
        CurrentCase.begin(logs.resolve(name)); // the remarks must not count for its class too
        if (!test.isTest() && failure == null && !remarks.contains("crashed:")) return;

        StringBuilder message = new StringBuilder();
        for (Throwable cause = failure; cause != null && message.length() < 700; cause = cause.getCause())
            message.append(String.format("%s%.400s", cause == failure ? "" : " <- ", cause));
        if (failure != null) saveTrace(test, failure);

        String seconds = Long.toString((System.nanoTime() - beginNanos) / 1_000_000_000);
        print(List.of(verdict, seconds, name, remarks, message.toString()));
    }

    private static String verdictOf(TestExecutionResult result, String remarks) {
        if (remarks.contains("crashed:")) return "CRASHED";
        if (remarks.contains("internals:")) return "INTERNALS"; // also if the test has swallowed the exception
        if (result.getStatus() == TestExecutionResult.Status.SUCCESSFUL) return CurrentCase.hasNode() ? "PASSED" : "UNIT";
        if (result.getStatus() == TestExecutionResult.Status.ABORTED) return "DISABLED";
        return remarks.contains("refused:") ? "REFUSED" : "FAILED";
    }

    private static void saveTrace(TestIdentifier test, Throwable failure) {
        try (var trace = new PrintWriter(Files.createDirectories(CurrentCase.folder()).resolve("trace").toFile())) {
            trace.println(test.getDisplayName());
            failure.printStackTrace(trace);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void print(List<String> fields) {
        results.println(String.join("\t", fields.stream().map(field -> field.replaceAll("[\\s\\p{Cntrl}]", " ")).toList()));
    }
}
