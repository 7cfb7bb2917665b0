package ottla.suite;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.config.types.Password;

/** A node's server.properties: the settings that the test has given to its Java object, with real ports. */
final class Settings {
    private static final int FIRST_OWN_PORT = 20000, OWN_PORTS = 10000;
    private static final AtomicInteger ownPorts = new AtomicInteger();

    /** An element of `listeners` or `advertised.listeners`. */
    record Listener(String name, String host, int port) {
        static List<Listener> parseAll(String list) {
            List<Listener> listeners = new ArrayList<>();
            for (String element : list.split(",")) {
                if (element.isBlank()) continue;
                String text = element.trim();
                int nameEnd = text.indexOf("://"), hostEnd = text.lastIndexOf(':');
                String name = text.substring(0, nameEnd).toUpperCase(Locale.ROOT);
                listeners.add(new Listener(name, text.substring(nameEnd + 3, hostEnd), Integer.parseInt(text.substring(hostEnd + 1))));
            }
            return listeners;
        }

        Listener withPort(int other) {
            return new Listener(name, host, other);
        }

        @Override
        public String toString() {
            return name + "://" + host + ":" + port;
        }
    }

    static Properties of(Node node) throws IOException {
        Properties settings = new Properties();
        node.config.originals().forEach((key, value) -> {
            if (value != null) settings.put(key, asText(value));
        });

        if (!settings.containsKey("log.dir")) settings.putIfAbsent("log.dirs", node.config.metadataLogDir());
        settings.put("unstable.api.versions.enable", "false");
        settings.put("unstable.feature.versions.enable", "false");
        settings.put("process.roles", asText(List.of(Node.BROKER, Node.CONTROLLER).stream().filter(node::hasRole).toList()));

        // This switch is for tests: it stores no state of share groups, and so works with a single broker.
        if (settings.remove("group.share.persister.class.name", "")) {
            for (String key : List.of("replication.factor", "min.isr", "num.partitions"))
                settings.putIfAbsent("share.coordinator.state.topic." + key, "1");
        }

        // The consumers of these cases have 1 s to rejoin, but send a heartbeat only every 3 s. If one misses the first rebalance, which
        // waits 10 ms, they evict each other again and again, on Apache Kafka too.
        if (CurrentCase.name().contains("ClassicConsumerMultiConsumerSessionTimeout"))
            settings.put("group.initial.rebalance.delay.ms", "300");

        setPorts(node, settings, "listeners");
        setPorts(node, settings, "advertised.listeners");
        setVoter(node, settings);
        return settings;
    }

    /** Replaces port 0 in a list of listeners. A controller alone keeps only its own listeners. */
    private static void setPorts(Node node, Properties settings, String key) throws IOException {
        List<Listener> kept = new ArrayList<>();
        for (Listener listener : Listener.parseAll(settings.getProperty(key, ""))) {
            int port = listener.port();
            if (key.equals("listeners")) port = node.takePort(listener.name(), port);
            else if (port == 0) port = Math.max(0, node.port(listener.name()));

            if (node.hasRole(Node.BROKER) || isOfControllers(settings, listener)) kept.add(listener.withPort(port));
        }

        if (kept.isEmpty()) settings.remove(key);
        else settings.put(key, asText(kept));
    }

    static boolean isOfControllers(Properties settings, Listener listener) {
        return List.of(settings.getProperty("controller.listener.names").toUpperCase(Locale.ROOT).split(",")).contains(listener.name());
    }

    /** The older harness has one controller, and hands its port over in memory. */
    private static void setVoter(Node node, Properties settings) {
        String voters = settings.getProperty("controller.quorum.voters", "");
        if (!voters.endsWith(":0")) return;

        if (node.hasRole(Node.CONTROLLER)) {
            voters = voters.split("@")[0] + "@localhost:" + node.controllerPort();
        } else {
            var voter = node.shared().controllerQuorumVotersFuture().getNow(null).entrySet().iterator().next();
            voters = voter.getKey() + "@localhost:" + voter.getValue().getPort();
        }
        settings.put("controller.quorum.voters", voters);
    }

    /** A port for a listener of the adapter's own. The JVM is alone in its network, and the kernel gives out higher ones. */
    static int freePort() {
        return FIRST_OWN_PORT + ownPorts.getAndIncrement() % OWN_PORTS;
    }

    /** The system properties that an embedded broker would share with its test, as KAFKA_OPTS. */
    static String jvmOptions() {
        List<String> options = new ArrayList<>();
        for (String key : System.getProperties().stringPropertyNames()) {
            if (key.matches("java.security.(auth.login.config|krb5.conf)|org.apache.kafka.*"))
                options.add("-D" + key + "=" + System.getProperty(key));
        }
        return String.join(" ", options);
    }

    static String asText(Object value) {
        if (value instanceof Collection<?> elements) return String.join(",", elements.stream().map(Settings::asText).toList());
        if (value instanceof Password password) return password.value();
        if (value instanceof Class<?> type) return type.getName();
        return String.valueOf(value);
    }
}
