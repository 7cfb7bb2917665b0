package ottla.suite;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.platform.engine.discovery.ClassNameFilter;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;

/** Catalog JAR...: prints CLASS#METHOD for every test in these jars whose class starts a cluster. */
public final class Catalog {
    /** A class file that starts a cluster mentions one of these, or its superclass does. */
    private static final Pattern CLUSTER =
        Pattern.compile("/(ClusterTests?;|ClusterTemplate;|KafkaClusterTestKit|EmbeddedKafkaCluster)|kafka/server/QuorumTestHarness");
    private static final Map<Class<?>, Boolean> known = new HashMap<>();

    public static void main(String[] jars) {
        Set<Path> roots = Arrays.stream(jars).map(Path::of).collect(Collectors.toSet());
        TestPlan plan = Runner.newLauncher().discover(LauncherDiscoveryRequestBuilder.request()
            .selectors(DiscoverySelectors.selectClasspathRoots(roots))
            .filters(ClassNameFilter.includeClassNamePatterns(".*Test"))
            .build());

        Set<String> names = new TreeSet<>();
        for (TestIdentifier root : plan.getRoots()) {
            for (TestIdentifier test : plan.getDescendants(root)) {
                if (test.getSource().orElse(null) instanceof MethodSource method && startsCluster(method.getJavaClass()))
                    names.add(Runner.nameOf(test.getUniqueIdObject()));
            }
        }
        names.forEach(System.out::println);
    }

    private static boolean startsCluster(Class<?> type) {
        if (type == Object.class) return false;
        if (!known.containsKey(type)) known.put(type, CLUSTER.matcher(readClassFile(type)).find() || startsCluster(type.getSuperclass()));
        return known.get(type);
    }

    private static String readClassFile(Class<?> type) {
        try (var in = ClassLoader.getSystemResourceAsStream(type.getName().replace('.', '/') + ".class")) {
            return new String(in.readAllBytes(), ISO_8859_1);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
