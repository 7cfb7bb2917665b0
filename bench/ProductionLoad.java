// The clients of bench/production, in one JVM: a producer at a fixed rate, and one consumer in each of three groups.
//
//     ProductionLoad CLIENT_PROPERTIES TOPIC RECORDS_PER_SECOND WARM_UP_SECONDS SECONDS
//
// A record begins with its number, which determines its content and the time when it is due. Latencies count from that time, so
// a stall also counts against the records that could not be sent during it.
//
// Prints "begin" and "end" around the measured time, and then the figures as a line of JSON. Exits with status 1 if a record is
// refused, lost, repeated, changed or out of order.

import java.io.FileReader;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import java.util.StringJoiner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class ProductionLoad {
    static final int GROUPS = 3, RECORD_BYTES = 1024, TEXTS = 4096, TIMEOUT_SECONDS = 120;

    final Properties settings = new Properties();
    final String topic;
    final int rate, firstMeasured, measured, total;
    final byte[] texts = makeTexts();
    final int[] sentMicros, acknowledgedMicros, consumedMicros;
    final CountDownLatch joined = new CountDownLatch(GROUPS), finished = new CountDownLatch(GROUPS);
    volatile long startNanos;

    ProductionLoad(String[] args) throws Exception {
        try (var file = new FileReader(args[0])) {
            settings.load(file);
        }
        topic = args[1];
        rate = Integer.parseInt(args[2]);
        firstMeasured = Math.multiplyExact(rate, Integer.parseInt(args[3]));
        measured = Math.multiplyExact(rate, Integer.parseInt(args[4]));
        total = firstMeasured + measured + 2 * rate; // the clients close only after the measured time

        sentMicros = new int[measured];
        acknowledgedMicros = new int[measured];
        consumedMicros = new int[Math.multiplyExact(GROUPS, measured)];
    }

    /** JSON with fixed names and random values, so that it compresses like real events. */
    static byte[] makeTexts() {
        var random = new Random(1);
        var text = new StringBuilder();
        while (text.length() < TEXTS * RECORD_BYTES) {
            text.append("{\"order\":\"").append(Long.toHexString(random.nextLong()));
            text.append("\",\"customer\":").append(random.nextInt(1_000_000));
            text.append(",\"cents\":").append(random.nextInt(100_000)).append(",\"state\":\"paid\"}");
        }
        return text.toString().getBytes(StandardCharsets.US_ASCII);
    }

    static void fail(String why) {
        System.err.println(why);
        Runtime.getRuntime().halt(1);
    }

    byte[] valueOf(int number) {
        int from = number % TEXTS * RECORD_BYTES;
        return ByteBuffer.wrap(Arrays.copyOfRange(texts, from, from + RECORD_BYTES)).putInt(number).array();
    }

    long nanosSinceDue(int number) {
        return System.nanoTime() - startNanos - number * 1_000_000_000L / rate;
    }

    /** Records of the warm-up take the same path, so that the JVM need not recompile it. Measured ones overwrite them. */
    void noteLatency(int[] micros, int group, int number) {
        if (number >= firstMeasured + measured) return;
        int slot = Math.floorMod(number - firstMeasured, measured);
        micros[group * measured + slot] = (int) (nanosSinceDue(number) / 1000);
    }

    void consume(int group) {
        var own = (Properties) settings.clone();
        own.put("group.id", "group-" + group);

        try (var consumer = new KafkaConsumer<>(own, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(100));
            consumer.assignment().forEach(consumer::position);
            joined.countDown();

            var seen = new BitSet(total);
            var newest = new int[consumer.assignment().size()];
            var nextOffset = new long[newest.length];
            for (int count = 0; count < total; ) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    int number = ByteBuffer.wrap(record.value()).getInt();
                    noteLatency(consumedMicros, group, number);

                    long expected = nextOffset[record.partition()]++;
                    if (record.offset() != expected) {
                        fail("partition " + record.partition() + ": got offset " + record.offset() + ", expected " + expected
                            + ". On an overloaded machine, retention can overtake the consumers.");
                    }
                    if (number >= total || !Arrays.equals(record.value(), valueOf(number))) fail("record " + number + " has changed");
                    if (seen.get(number)) fail("record " + number + " arrived twice");
                    if (number < newest[record.partition()]) fail("record " + number + " arrived out of order");
                    seen.set(number);
                    newest[record.partition()] = number;
                    count++;
                }
            }
        }
        finished.countDown();
    }

    void sendWhenDue(KafkaProducer<byte[], byte[]> producer, int number) {
        for (long late; (late = nanosSinceDue(number)) < 0; ) LockSupport.parkNanos(-late);
        noteLatency(sentMicros, 0, number);

        producer.send(new ProducerRecord<>(topic, valueOf(number)), (metadata, error) -> {
            if (error != null) fail("record " + number + " was not accepted: " + error);
            noteLatency(acknowledgedMicros, 0, number);
        });
    }

    static long collectorMillis() {
        return ManagementFactory.getGarbageCollectorMXBeans().stream().mapToLong(bean -> bean.getCollectionTime()).sum();
    }

    /** Returns how many milliseconds of the measured time this JVM spent collecting garbage. */
    long produce() {
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            collectorMillis(); // loads its classes
            startNanos = System.nanoTime();
            int number = 0;
            while (number < firstMeasured) sendWhenDue(producer, number++);

            long before = collectorMillis();
            System.out.println("begin");
            while (number < firstMeasured + measured) sendWhenDue(producer, number++);
            System.out.println("end");
            long paused = collectorMillis() - before;

            while (number < total) sendWhenDue(producer, number++);
            return paused;
        }
    }

    /** Milliseconds by percentile, as JSON: the median, twenty steps for each further nine, and the maximum. */
    static String percentiles(int[] micros) {
        Arrays.sort(micros);
        var json = new StringJoiner(", ", "{", "}");
        json.add("\"50.0\": " + micros[micros.length / 2] / 1000.0);

        for (int step = 7; step <= 100; step++) {
            double above = Math.pow(10, -step / 20.0);
            double percent = Math.round(1e8 * (1 - above)) / 1e6;
            json.add("\"" + percent + "\": " + micros[(int) (micros.length * (1 - above))] / 1000.0);
        }
        return json.add("\"100.0\": " + micros[micros.length - 1] / 1000.0).toString();
    }

    void run() throws InterruptedException {
        for (int i = 0; i < GROUPS; i++) {
            int group = i;
            new Thread(() -> consume(group), "group-" + group).start();
        }
        if (!joined.await(TIMEOUT_SECONDS, TimeUnit.SECONDS)) fail(joined.getCount() + " groups got no partitions");

        long paused = produce();
        if (!finished.await(TIMEOUT_SECONDS, TimeUnit.SECONDS)) fail(finished.getCount() + " groups did not get every record");

        System.out.printf("{\"records\": %s, \"clients_gc_ms\": %s, \"sent_ms\": %s, \"acknowledged_ms\": %s, \"consumed_ms\": %s}%n",
            measured, paused, percentiles(sentMicros), percentiles(acknowledgedMicros), percentiles(consumedMicros));
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(thread.getName() + ": " + error));
        new ProductionLoad(args).run();
    }
}
