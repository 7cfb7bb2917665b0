package ottla;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A Kafka that belongs to a test: {@code try (var kafka = new OttlaServer().start()) { … kafka.bootstrap() … }}. For JUnit there is
 * {@link OttlaKafka}. The manual is docs/guides/develop/testing.md.
 *
 * <p>It runs {@code ottla server --test}, which ends with this process, even if that is killed: then the pipe to its standard input is
 * closed.
 */
public class OttlaServer implements AutoCloseable {
    private static final long TIMEOUT = 60; // seconds for an answer; a start takes milliseconds
    private static final int BUSY = 100; // tries

    private final int nodes;
    private final Map<String, ?> settings;
    private final ByteArrayOutputStream log = new ByteArrayOutputStream();
    private Process process;
    private Thread logger;
    private BufferedReader answers;
    private String about;

    /** One node. */
    public OttlaServer() {
        this(1);
    }

    /**
     * Several nodes, each broker and controller.
     *
     * @param nodes how many; they are numbered from 1
     */
    public OttlaServer(int nodes) {
        this(nodes, Map.of());
    }

    /**
     * Nodes with settings.
     *
     * @param nodes how many
     * @param settings those of server.properties: {@code Map.of("message.max.bytes", 1000)}
     */
    public OttlaServer(int nodes, Map<String, ?> settings) {
        this.nodes = nodes;
        this.settings = Map.copyOf(settings);
    }

    /**
     * Starts it.
     *
     * @return this
     */
    public synchronized OttlaServer start() {
        if (process != null) throw new IllegalStateException("ottla: it has been started");
        List<String> command = new ArrayList<>(List.of("", "server", "--test", "--nodes", String.valueOf(nodes)));
        settings.forEach((key, value) -> command.addAll(List.of("--override", key + "=" + value)));
        log.reset();
        try {
            process = launch(command);
        } catch (IOException e) {
            throw new UncheckedIOException("ottla: " + e.getMessage() + "; $OTTLA may name another program", e);
        }
        logger = new Thread(this::readLog, "log of ottla");
        logger.setDaemon(true);
        logger.start();
        answers = new BufferedReader(new InputStreamReader(process.getInputStream(), UTF_8));
        try {
            about = answer();
        } catch (IllegalStateException e) {
            close();
            throw e;
        }
        return this;
    }

    /**
     * The addresses for a client.
     *
     * @return {@code host:port}, with commas between them
     */
    public String bootstrap() {
        return about("bootstrap");
    }

    /**
     * The address of the first node's {@code /metrics} and {@code /health/ready}.
     *
     * @return a URL
     */
    public String http() {
        return about("http");
    }

    /**
     * The address of the schema registry, for {@code schema.registry.url}. The first call starts the registry.
     *
     * @return a URL
     */
    public String registry() {
        return text(command("registry"), "registry");
    }

    /**
     * Moves the server's time forward. What is over by then has ended when this returns: retention, members of groups, transactions,
     * offsets, tokens. Connections stay.
     *
     * @param time how far
     */
    public void advance(Duration time) {
        command("advance " + time.toMillis());
    }

    /** Deletes all topics, schemas and groups, and returns to the real time. */
    public void clear() {
        command("clear");
    }

    /**
     * Shuts a node of a cluster down: the others take over what it leads.
     *
     * @param node its number
     */
    public void stopNode(int node) {
        command("stop " + node);
    }

    /**
     * Ends a node of a cluster as {@code kill -9} does.
     *
     * @param node its number
     */
    public void killNode(int node) {
        command("kill " + node);
    }

    /**
     * Starts a node again that was stopped or killed, with its data and at its address.
     *
     * @param node its number
     */
    public void startNode(int node) {
        command("start " + node);
    }

    /**
     * What the server has logged since its start; also after its end.
     *
     * @return lines
     */
    public String log() {
        return log.toString(UTF_8);
    }

    /** Ends it. Its data is gone. */
    @Override
    public synchronized void close() {
        if (process == null) return;
        CompletableFuture<Void> limit = limit();
        try {
            process.getOutputStream().close();
            process.waitFor();
            logger.join();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            process.destroy();
            Thread.currentThread().interrupt();
        } finally {
            limit.cancel(false);
            process = null;
        }
    }

    private String about(String key) {
        if (about == null) throw new IllegalStateException("ottla: it has not been started");
        return text(about, key);
    }

    private synchronized String command(String line) {
        if (process == null) throw new IllegalStateException("ottla: it does not run");
        try {
            process.getOutputStream().write((line + "\n").getBytes(UTF_8));
            process.getOutputStream().flush();
        } catch (IOException e) {
            throw error("it has ended");
        }
        return answer();
    }

    private String answer() {
        CompletableFuture<Void> limit = limit();
        String line;
        try {
            line = answers.readLine();
        } catch (IOException e) {
            line = null;
        } finally {
            limit.cancel(false);
        }
        if (line == null) throw error("it has ended");
        String refused = text(line, "error");
        if (refused != null) throw error(refused);
        return line;
    }

    /** Ends a server that does not answer, and so the wait for it. */
    private CompletableFuture<Void> limit() {
        return CompletableFuture.runAsync(process::destroyForcibly, CompletableFuture.delayedExecutor(TIMEOUT, TimeUnit.SECONDS));
    }

    private IllegalStateException error(String why) {
        return new IllegalStateException("ottla: " + why + "\n" + last(log(), 20));
    }

    static String last(String log, int lines) {
        String[] all = log.split("(?<=\n)");
        return String.join("", List.of(all).subList(Math.max(0, all.length - lines), all.length));
    }

    private void readLog() {
        try (InputStream from = process.getErrorStream()) {
            from.transferTo(log);
        } catch (IOException e) {
            // it has ended
        }
    }

    /** The first text of this key in a line of the server's JSON; null: there is none. */
    private static String text(String json, String key) {
        Matcher found = Pattern.compile("\"" + key + "\":\"((?:[^\"\\\\]|\\\\.)*)\"").matcher(json);
        return found.find() ? found.group(1).replaceAll("\\\\(.)", "$1") : null;
    }

    /** Starts $OTTLA, the program that the jar carries, or the first in $PATH. */
    private static Process launch(List<String> command) throws IOException {
        String machine = System.getProperty("os.arch").replace("amd64", "x86_64");
        String named = System.getenv("OTTLA");
        try (InputStream carried = OttlaServer.class.getResourceAsStream("/ottla-" + machine)) {
            if (named != null || carried == null) {
                command.set(0, named != null ? named : installed());
                return new ProcessBuilder(command).start();
            }
            Path program = Files.createTempFile("ottla-", "", PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            try {
                try (OutputStream to = Files.newOutputStream(program)) {
                    carried.transferTo(to);
                }
                command.set(0, program.toString());
                return startWritten(command);
            } finally {
                Files.delete(program);
            }
        }
    }

    /**
     * Starts a program that was written a moment ago. A process that another thread started meanwhile may have the file open for an
     * instant, and the system runs no file that can be written to.
     */
    private static Process startWritten(List<String> command) throws IOException {
        for (int tries = 1; ; tries++) {
            try {
                return new ProcessBuilder(command).start();
            } catch (IOException e) {
                if (tries == BUSY || !e.getMessage().contains("error=26,")) throw e;
                Thread.onSpinWait();
            }
        }
    }

    private static String installed() {
        for (String folder : System.getenv().getOrDefault("PATH", "").split(":")) {
            Path program = Path.of(folder, "ottla");
            if (Files.isExecutable(program)) return program.toString();
        }
        throw new IllegalStateException("there is no program `ottla` in $PATH: install it, or name it in $OTTLA (docs/guides/develop/testing.md)");
    }
}
