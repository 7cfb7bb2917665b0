package ottla.suite;

import java.io.IOException;
import java.lang.ref.WeakReference;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import kafka.server.BrokerServer;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.server.SharedServer;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.server.common.MetadataVersion;

/**
 * One node of a test's cluster: a process of the program -Dsuite.server, on the directories that Kafka's test kit has formatted.
 * With -Dsuite.server=kafka it is a real Apache Kafka, which has the same settings and is hidden from the test in the same way.
 */
final class Node {
    static final String BROKER = "broker", CONTROLLER = "controller";
    /** A setting that marks a real Apache Kafka, whose calls the adapter leaves alone. */
    static final String REAL_KAFKA = "suite.real.kafka";

    private static final String SERVER = System.getProperty("suite.server", "");
    private static final int START_SECONDS = 60, STOP_SECONDS = 40;
    private static final int REFUSAL_STATUS = 1;
    private static final int LAST_LEVEL_OF_4_3 = 30;
    private static final List<Node> running = new CopyOnWriteArrayList<>();
    /** A process that is being started holds copies of the kit's sockets, so another node could not yet bind their ports. */
    private static final Object portLock = new Object();

    final KafkaConfig config;
    final int id;
    final MetadataLog metadata;

    private final WeakReference<SharedServer> shared;
    private final Map<String, Integer> ports = new ConcurrentHashMap<>();
    private final Set<String> roles = ConcurrentHashMap.newKeySet();
    private final List<LoginProxy> proxies = new ArrayList<>();
    private volatile boolean started, hasListened, brokerReady;
    private volatile Process process;
    private KafkaRaftServer kafka;
    private Path log;
    private long epochBeforeStart;
    private int metricsPort;

    Node(SharedServer shared) {
        this.shared = new WeakReference<>(shared);
        config = shared.brokerConfig();
        id = config.nodeId();
        metadata = new MetadataLog(Path.of(config.metadataLogDir()));
    }

    /* ---- what it is ---- */

    SharedServer shared() {
        return shared.get();
    }

    /** Has it ever run? */
    boolean hasStarted() {
        return started;
    }

    boolean hasRole(String role) {
        return roles.contains(role);
    }

    BrokerState brokerState() {
        if (brokerReady) return BrokerState.RUNNING;
        return started ? BrokerState.SHUTTING_DOWN : BrokerState.NOT_RUNNING;
    }

    /** The port of a listener, or -1. It stays the same through restarts. */
    int port(String listener) {
        return ports.getOrDefault(listener, -1);
    }

    /** The port that the kit has set aside for a listener, whose settings have `wanted`, perhaps 0. */
    int takePort(String listener, int wanted) throws IOException {
        if (!ports.containsKey(listener)) {
            try (var channel = shared().socketFactory().openServerSocket(listener, new InetSocketAddress(wanted), 50, -1)) {
                ports.put(listener, channel.socket().getLocalPort());
            }
        }
        return ports.get(listener);
    }

    int controllerPort() {
        return port(config.controllerListenerNames().get(0));
    }

    int metricsPort() {
        return metricsPort;
    }

    /** The broker inside a real Apache Kafka, or null for ottla. */
    BrokerServer realBroker() throws ReflectiveOperationException {
        return kafka == null ? null : (BrokerServer) ((scala.Option<?>) Servers.readField(kafka, "broker")).get();
    }

    static List<Node> running() {
        return running;
    }

    /* ---- starting ---- */

    void startController(BootstrapMetadata levels) throws Exception {
        // The kit of 4.3 hands the feature levels over in memory, and 4.4 has no such class.
        if (!started && MetadataVersion.latestProduction().featureLevel() <= LAST_LEVEL_OF_4_3) {
            Class<?> directory = Class.forName("org.apache.kafka.metadata.bootstrap.BootstrapDirectory");
            Object writer = directory.getConstructor(String.class).newInstance(config.metadataLogDir());
            directory.getMethod("writeBinaryFile", BootstrapMetadata.class).invoke(writer, levels);
        }

        addRole(CONTROLLER);
        await("its port", this::listens);
    }

    void startBroker() throws Exception {
        addRole(BROKER);
        await("being unfenced", () -> {
            var registration = metadata.image().cluster().broker(id);
            return registration != null && registration.epoch() > epochBeforeStart && !registration.fenced();
        });
        await("its port", this::listens);
        brokerReady = true;
    }

    /** The first start has all roles at once, since a process cannot gain one. */
    private synchronized void addRole(String role) throws Exception {
        Set<String> wanted = new HashSet<>(roles);
        wanted.add(role);
        if (!started) wanted.addAll(List.of(Settings.asText(config.originals().get("process.roles")).split(",")));
        restartWith(wanted);
    }

    private void restartWith(Set<String> wanted) throws Exception {
        if (wanted.equals(roles)) return;
        end(false);
        roles.addAll(wanted);
        if (!roles.isEmpty()) launch();
    }

    private void launch() throws Exception {
        Properties settings;
        synchronized (portLock) {
            settings = Settings.of(this);
            proxies.addAll(PrincipalBuilders.replace(settings));
        }
        Plugins.replaceAuthorizer(settings);
        if (!SERVER.equals("kafka")) Plugins.replaceRemoteStore(settings, shared().clusterId());
        if (FakeMetrics.areWanted()) {
            metricsPort = Settings.freePort();
            settings.put("ottla.http.listeners", "HTTP://127.0.0.1:" + metricsPort);
            if (!SERVER.equals("kafka")) FakeMetrics.registerInJvm();
        }

        var registration = metadata.image().cluster().broker(id);
        epochBeforeStart = registration == null ? -1 : registration.epoch();
        started = true;
        hasListened = false;
        running.add(this);
        CurrentCase.noteNode();

        // JVMs that share a class share its folder too, so the node reads a file of its own. The copy is for people.
        Path folder = Files.createDirectories(CurrentCase.folder()), file = Files.createTempFile("node" + id + "-", ".properties");
        try (var out = Files.newOutputStream(file)) {
            settings.store(out, null);
        }
        Files.write(folder.resolve("node" + id + ".properties"), Files.readAllBytes(file));

        if (SERVER.equals("kafka")) {
            settings.put(REAL_KAFKA, "true");
            kafka = new KafkaRaftServer(new KafkaConfig(settings, false), Time.SYSTEM);
            kafka.startup();
            return;
        }

        log = folder.resolve("node" + id + ".log");
        ProcessBuilder builder = new ProcessBuilder(SERVER, "server", file.toString());
        builder.redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
        builder.environment().put("KAFKA_OPTS", Settings.jvmOptions());
        synchronized (portLock) {
            process = builder.start();
        }
    }

    private boolean listens() {
        for (int port : ports.values()) {
            try (Socket probe = new Socket("localhost", port)) {
                hasListened = true;
                return true;
            } catch (IOException notYet) {
                continue;
            }
        }
        return false;
    }

    /** Waits until `done`. Throws if the process ends first, which is how ottla refuses its settings. */
    void await(String what, Callable<Boolean> done) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (!done.call()) {
            Process watched = process;
            if (watched != null && !watched.isAlive()) {
                remarkOnEnd(watched);
                process = null;
                end(true);
                throw new IllegalStateException("node " + id + " has ended: " + lastWords());
            }
            if (System.nanoTime() > deadline) throw new IllegalStateException("node " + id + ": waited in vain for " + what);
            Thread.sleep(20);
        }
    }

    /* ---- stopping ---- */

    /** A node of both roles whose broker is stopped goes on as a controller alone. */
    synchronized void stop(String role) throws Exception {
        restartWith(role.equals(BROKER) && hasRole(CONTROLLER) ? Set.of(CONTROLLER) : Set.of());
    }

    /** Kills the nodes that a test has left behind. */
    static void killAll() {
        for (Node node : running) node.end(true);
    }

    private void end(boolean kill) {
        running.remove(this);
        roles.clear();
        brokerReady = false;

        if (kafka != null) kafka.shutdown();
        Process ending = process; // the kit stops a cluster while other threads still wait for its start
        if (ending != null) endProcess(ending, kill);
        proxies.forEach(LoginProxy::close);

        kafka = null;
        process = null;
        proxies.clear();
    }

    private String lastWords() {
        try {
            return Files.readAllLines(log).stream().reduce("", (earlier, later) -> later);
        } catch (IOException e) {
            return e.toString();
        }
    }

    /** For a process that has ended by itself. Only one that has never served may have refused its settings. */
    private void remarkOnEnd(Process ended) {
        boolean hasRefused = ended.exitValue() == REFUSAL_STATUS && !hasListened;
        CurrentCase.remark((hasRefused ? "refused: " : "crashed: node " + id + " ended with status " + ended.exitValue() + ": ") + lastWords());
    }

    private void endProcess(Process process, boolean kill) {
        if (!process.isAlive()) {
            remarkOnEnd(process);
            return;
        }

        try {
            if (!kill) {
                process.toHandle().destroy();
                if (!process.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) CurrentCase.remark("crashed: node " + id + " did not stop");
                else if (process.exitValue() != 0 && process.exitValue() != 143) remarkOnEnd(process); // 143: it had no handler for SIGTERM yet
            }
            process.destroyForcibly().waitFor();
        } catch (InterruptedException timedOut) {
            process.destroyForcibly();
        }
    }
}
