package ottla.suite;

import static java.nio.charset.StandardCharsets.UTF_8;
import static ottla.suite.Fakes.UNKNOWN;
import static ottla.suite.Fakes.fake;

import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricsRegistry;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.AbstractMap;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.DoubleSupplier;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.MetricConfig;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.metrics.KafkaMetricsGroup;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** The few metrics that tests read from a broker, answered from ottla's /metrics. */
record FakeMetrics(Node node) {
    /** Other tests get no stand-in: to them a metric that it lacks would look like zero. */
    private static final String READERS = "kafka.api.((ClientId|User|UserClientId)QuotaTest|\\w+EndToEndAuthorization\\w*Test)#.*"
        + "|.*\\.(UncleanLeaderElectionTest#|ProduceRequestTest#testCorruptLz4|ShareConsumerTest#testRenew).*";
    private static final String SOCKETS = "kafka_server_socket_server_metrics_";
    private static final String THROTTLED_MS = "ottla_quota_throttle_timems_total";

    private static final Map<String, String> OF_LOGINS = Map.of(
        "successful-authentication-total", SOCKETS + "successful_authentication_total",
        "failed-authentication-total", SOCKETS + "failed_authentication_total",
        "successful-reauthentication-total", SOCKETS + "successful_reauthentication_total",
        "failed-reauthentication-total", SOCKETS + "failed_reauthentication_total",
        "expired-connections-killed-count", SOCKETS + "expired_connections_killed_total");

    /** A kind of quota: its setting, and the request whose ThrottleTimeMs shows it. */
    private record Quota(String key, String request) { }

    private static final Map<String, Quota> QUOTAS =
        Map.of("Produce", new Quota("producer_byte_rate", "Produce"), "Fetch", new Quota("consumer_byte_rate", "FetchConsumer"));

    static boolean areWanted() {
        return CurrentCase.name().matches(READERS);
    }

    /** Tests find these in a registry of the whole JVM, which they clear after each case. */
    static void registerInJvm() throws ReflectiveOperationException {
        String killed = OF_LOGINS.get("expired-connections-killed-count");
        new KafkaMetricsGroup("kafka.network", "SocketServer").newGauge("ExpiredConnectionsKilledCount", () -> sumOver(Node.BROKER, killed));

        registerMeter("kafka.controller", "ControllerStats", "UncleanLeaderElections", Map.of());
        registerMeter("kafka.server", "BrokerTopicMetrics", "InvalidMessageCrcRecords", Map.of());
        registerMeter("kafka.server", "ShareGroupMetrics", "RecordAcknowledgements", Map.of("ackType", "Renew"));
    }

    private static void registerMeter(String group, String type, String counted, Map<String, String> tags) throws ReflectiveOperationException {
        String role = group.equals("kafka.controller") ? Node.CONTROLLER : Node.BROKER;
        String family = String.join("_", group.replace('.', '_'), type, counted, "total").toLowerCase(Locale.ROOT);
        String[] labels = tags.entrySet().stream().map(tag -> tag.getKey() + "=\"" + tag.getValue() + "\"").toArray(String[]::new);
        Object meter = fake(Meter.class, (method, args, returnType) -> switch (method) {
            case "count" -> (long) sumOver(role, family, labels);
            case "processWith", "stop" -> null;
            default -> UNKNOWN;
        });

        var name = new KafkaMetricsGroup(group, type).metricName(counted + "PerSec", tags);
        var add = MetricsRegistry.class.getDeclaredMethod("getOrAdd", name.getClass(), Metric.class);
        add.setAccessible(true);
        add.invoke(KafkaYammerMetrics.defaultRegistry(), name, meter);
    }

    private static double sumOver(String role, String family, String... labels) {
        return Node.running().stream().filter(node -> node.hasRole(role)).mapToDouble(node -> new FakeMetrics(node).sum(family, labels)).sum();
    }

    /** What BrokerServer.metrics returns. */
    Object registry() throws ReflectiveOperationException {
        if (!areWanted()) throw new Internals("metrics");
        if (node.realBroker() != null) return node.realBroker().metrics();

        return fake(Metrics.class, (method, args, type) -> switch (method) {
            case "metricName" -> args[args.length - 1] instanceof Map<?, ?> tags ? nameOf((String) args[0], (String) args[1], tags) : UNKNOWN;
            case "metrics" -> new ByName();
            default -> UNKNOWN;
        });
    }

    private static MetricName nameOf(String name, String group, Map<?, ?> tags) {
        Map<String, String> texts = new HashMap<>();
        tags.forEach((key, value) -> texts.put(key.toString(), value.toString()));
        return new MetricName(name, group, "", texts);
    }

    /** A test looks up a client's throttle time, or walks over the counters of logins. */
    private final class ByName extends AbstractMap<MetricName, KafkaMetric> {
        @Override
        public KafkaMetric get(Object key) {
            MetricName name = (MetricName) key;
            if (!name.name().equals("throttle-time") || !QUOTAS.containsKey(name.group()))
                throw new Internals("the metric " + name.group() + "/" + name.name());
            return metric(name, scrapingSeldom(() -> throttledMs(QUOTAS.get(name.group()), name.tags())));
        }

        @Override
        public Set<Entry<MetricName, KafkaMetric>> entrySet() {
            Map<MetricName, KafkaMetric> all = new HashMap<>();
            OF_LOGINS.forEach((ofKafka, ofOttla) -> {
                MetricName name = nameOf(ofKafka, "socket-server-metrics", Map.of());
                all.put(name, metric(name, () -> sum(ofOttla)));
            });
            return all.entrySet();
        }
    }

    /** A test reads this metric in a busy loop while it produces. With a scrape each time, it would stay below its quota. */
    private static DoubleSupplier scrapingSeldom(DoubleSupplier scraped) {
        return new DoubleSupplier() {
            private long nextScrape = System.nanoTime();
            private double value;

            @Override
            public double getAsDouble() {
                if (System.nanoTime() - nextScrape < 0) {
                    LockSupport.parkNanos(100_000);
                } else {
                    value = scraped.getAsDouble();
                    nextScrape = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(200);
                }
                return value;
            }
        };
    }

    private static KafkaMetric metric(MetricName name, DoubleSupplier value) {
        return new KafkaMetric(new Object(), name, (Measurable) (config, now) -> value.getAsDouble(), new MetricConfig(), Time.SYSTEM);
    }

    /** NaN if the client was never throttled, like Kafka's average. The request's ThrottleTimeMs, which tests read next, gets the same figure. */
    private double throttledMs(Quota quota, Map<String, String> tags) {
        double ms = sum(THROTTLED_MS, "quota=\"" + quota.key() + "\"", "client_id=\"" + tags.get("client-id") + "\"");

        Meter ofRequest = new KafkaMetricsGroup("kafka.network", "RequestMetrics")
            .newMeter("ThrottleTimeMs", "ms", TimeUnit.SECONDS, Map.of("request", quota.request()));
        ofRequest.mark((long) ms - ofRequest.count());
        return ms > 0 ? ms : Double.NaN;
    }

    /** The sum of a family's samples that have all of these labels. The node must know the family. */
    private double sum(String family, String... labels) {
        List<String> lines = scrape();
        if (lines.stream().noneMatch(line -> line.startsWith("# TYPE " + family + " ")) && !family.equals(THROTTLED_MS))
            throw new AssertionError("node " + node.id + " has no metric " + family);

        return lines.stream()
            .filter(line -> line.startsWith(family + "{") || line.startsWith(family + " "))
            .filter(line -> List.of(labels).stream().allMatch(line::contains))
            .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
            .sum();
    }

    private List<String> scrape() {
        // Java's own client would keep a thread, which tests take for a leak.
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), node.metricsPort())) {
            socket.getOutputStream().write("GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n".getBytes(UTF_8));
            return new String(socket.getInputStream().readAllBytes(), UTF_8).lines().toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
