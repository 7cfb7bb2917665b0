package ottla.suite;

import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;

/** What the adapter knows about the case that runs. A JVM runs one case at a time, on any number of threads. */
final class CurrentCase {
    private static final Set<String> remarks = new ConcurrentSkipListSet<>();
    private static volatile Path folder = Path.of(".");
    private static volatile boolean hasNode;

    static void begin(Path logFolder) {
        folder = logFolder;
        remarks.clear();
        hasNode = !Node.running().isEmpty(); // some classes start one cluster for all of their cases
    }

    static void noteNode() {
        hasNode = true;
    }

    /** False for a unit test that stands among the integration tests. It says nothing about ottla. */
    static boolean hasNode() {
        return hasNode;
    }

    static String name() {
        return folder.getFileName().toString();
    }

    /** Where the settings and logs of its nodes go. */
    static Path folder() {
        return folder;
    }

    /** Notes something for the case's result. The word before the colon is its kind: internals, refused or crashed. */
    static void remark(String text) {
        remarks.add(text);
    }

    static String remarks() {
        return String.join("; ", remarks);
    }
}
