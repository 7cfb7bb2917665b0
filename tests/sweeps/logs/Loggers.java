import ch.qos.logback.classic.joran.JoranConfigurator;
import ch.qos.logback.classic.util.LogbackMDCAdapter;
import ch.qos.logback.core.rolling.RollingFileAppender;
import ch.qos.logback.core.rolling.TimeBasedRollingPolicy;
import java.io.BufferedReader;
import java.io.File;
import java.io.FileInputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.logging.LogManager;

/**
 * Logs through logback, log4j2 or java.util.logging. One JVM serves many cases, one after another.
 * Each line of input is a command with tabs between its words, and is answered with "done":
 *
 * <pre>open LIBRARY CONFIGURATION | log LINE... | skip DAYS | close</pre>
 */
public class Loggers {
    private static final ExecutorService COMPRESSOR = Executors.newSingleThreadExecutor();
    private static volatile long skippedMillis;
    private static Consumer<String> logger;
    private static Runnable closer;

    /** The time by which the libraries rotate. */
    public static class Clock implements org.apache.logging.log4j.core.util.Clock {
        @Override
        public long currentTimeMillis() {
            return System.currentTimeMillis() + skippedMillis;
        }
    }

    /** With the property "slow", a file waits for its compression as a large one would. */
    private static void openLogback(File configuration) throws Exception {
        var context = new ch.qos.logback.classic.LoggerContext() {
            @Override
            public ExecutorService getExecutorService() {
                if (Boolean.parseBoolean(getProperty("slow"))) {
                    COMPRESSOR.execute(() -> LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(150)));
                }
                return COMPRESSOR;
            }
        };
        var configurator = new JoranConfigurator();
        context.setMDCAdapter(new LogbackMDCAdapter());
        configurator.setContext(context);
        configurator.doConfigure(configuration);
        context.start();

        var root = context.getLogger("ROOT");
        closer = context::stop;
        logger = line -> {
            if (root.getAppender("file") instanceof RollingFileAppender<?> appender
                    && appender.getRollingPolicy() instanceof TimeBasedRollingPolicy<?> policy) {
                policy.getTimeBasedFileNamingAndTriggeringPolicy().setCurrentTime(new Clock().currentTimeMillis());
            }
            root.info(line);
        };
    }

    private static void openLog4j(File configuration) {
        var context = new org.apache.logging.log4j.core.LoggerContext(configuration.getPath(), null, configuration.toURI());
        context.start();
        logger = context.getRootLogger()::info;
        closer = () -> context.stop(5, TimeUnit.MINUTES);
    }

    private static void openJul(File configuration) throws Exception {
        try (var stream = new FileInputStream(configuration)) {
            LogManager.getLogManager().readConfiguration(stream);
        }
        var handler = new java.util.logging.FileHandler();
        logger = line -> handler.publish(new java.util.logging.LogRecord(java.util.logging.Level.INFO, line));
        closer = handler::close;
    }

    private static void open(String library, File configuration) throws Exception {
        skippedMillis = 0;
        switch (library) {
            case "logback" -> openLogback(configuration);
            case "log4j2" -> openLog4j(configuration);
            case "jul" -> openJul(configuration);
            default -> throw new IllegalArgumentException(library);
        }
    }

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var answers = System.out;
        System.setOut(System.err);
        System.setProperty("log4j2.clock", Clock.class.getName());

        for (String command; (command = input.readLine()) != null; ) {
            String[] words = command.split("\t");
            switch (words[0]) {
                case "open" -> open(words[1], new File(words[2]));
                case "log" -> java.util.Arrays.stream(words).skip(1).forEach(logger);
                case "skip" -> skippedMillis += TimeUnit.DAYS.toMillis(Long.parseLong(words[1]));
                case "close" -> closer.run();
                default -> throw new IllegalArgumentException(command);
            }
            answers.println("done");
        }
        System.exit(0);
    }
}
