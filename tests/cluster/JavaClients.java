import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.zip.CRC32;

import com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.LogTruncationException;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * JavaClients HOST KINDS BOOTSTRAP FOLDER SEED: the workers of clients.py with Apache Kafka's own client, each in a thread.
 *
 * They follow the same phases, join the same groups, and write the same histories. A worker that has ended creates FOLDER/ended-NAME.
 * Unlike those of librdkafka, these producers have five batches on their way, and stay in use after an aborted transaction.
 */
public class JavaClients {
    static final int PARTITIONS = 3, COPY_PARTITIONS = 2;
    static final int FINISH = 1, DRAIN = 2, LEAVE = 3;
    static final int LIMIT = 90; // seconds that a worker may take when there is no trouble any more
    static final int DOUBTS = 30; // seconds; longer than any fault lasts
    static final int UNACKNOWLEDGED = 100;
    static final Duration POLL = Duration.ofMillis(200), CALL = Duration.ofSeconds(10);
    static final ObjectMapper JSON = new ObjectMapper();

    static String bootstrap, seed;
    static Path folder;

    /** The value of a record: its name, and more text that follows from the name. */
    static String payload(String name) {
        CRC32 crc = new CRC32();
        crc.update(name.getBytes(StandardCharsets.UTF_8));
        return name + " " + name.repeat((int) (crc.getValue() % 40));
    }

    static long after(double seconds) {
        return System.nanoTime() + (long) (seconds * 1e9);
    }

    static boolean isBefore(long end) {
        return System.nanoTime() - end < 0;
    }

    abstract static class Worker {
        String name;
        Random random;
        FileOutputStream history;
        int count;

        abstract void work() throws Exception;

        void run(String workerName) throws IOException {
            name = workerName;
            random = new Random((seed + name).hashCode());
            history = new FileOutputStream(folder.resolve("history-" + name).toFile(), true);
            try {
                work();
            } catch (Throwable e) {
                StringWriter trace = new StringWriter();
                e.printStackTrace(new PrintWriter(trace));
                wrong("client failed", trace.toString());
            }
            Files.createFile(folder.resolve("ended-" + name));
        }

        boolean isPhaseBefore(int phase) throws IOException {
            return Files.readAllBytes(folder.resolve("phase"))[0] - '0' < phase;
        }

        /** fields: names and values in turn. Any thread. */
        synchronized void say(String kind, Object... fields) {
            Map<Object, Object> event = new LinkedHashMap<>(Map.of("e", kind));
            for (int i = 0; i < fields.length; i += 2) event.put(fields[i], fields[i + 1]);
            try {
                history.write((JSON.writeValueAsString(event) + "\n").getBytes(StandardCharsets.US_ASCII));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        void wrong(String what, String text) {
            say("wrong", "what", what, "text", name + ": " + text);
        }

        void refused(Exception e) {
            say("refused", "text", name + " at " + LocalTime.now() + ": " + e + (e.getCause() == null ? "" : ": " + e.getCause()));
        }

        Properties settings(Map<String, String> more) throws IOException {
            Properties all = new Properties();
            Path login = folder.resolve("client.properties"); // a secured cluster has one
            if (Files.exists(login))
                try (var in = Files.newInputStream(login)) {
                    all.load(in);
                }

            all.putAll(Map.of("bootstrap.servers", bootstrap, "client.id", name + "-" + count++, "metadata.max.age.ms", "5000",
                              "request.timeout.ms", "4000", "socket.connection.setup.timeout.ms", "2000",
                              "socket.connection.setup.timeout.max.ms", "4000", "enable.metrics.push", "false", "metric.reporters", ""));
            all.putAll(more);
            return all;
        }

        /** No record expires: a producer that gives one up begins a new epoch, and may then repeat others. */
        KafkaProducer<String, String> producer(Map<String, String> more) throws IOException {
            Properties all = settings(more);
            all.putAll(Map.of("delivery.timeout.ms", "600000", "max.block.ms", "10000", "buffer.memory", "4000000"));
            return new KafkaProducer<>(all, new StringSerializer(), new StringSerializer());
        }

        KafkaConsumer<String, String> consumer(Map<String, String> more) throws IOException {
            Properties all = settings(more);
            all.putAll(Map.of("enable.auto.commit", "false", "fetch.max.wait.ms", "200"));
            return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
        }

        KafkaConsumer<String, String> member(String group, String protocol) throws IOException {
            Map<String, String> more = new HashMap<>(Map.of("group.id", group, "group.protocol", protocol, "auto.offset.reset", "earliest",
                                                            "max.poll.interval.ms", "30000"));
            if (protocol.equals("classic")) more.putAll(Map.of("session.timeout.ms", "6000", "heartbeat.interval.ms", "1000"));

            KafkaConsumer<String, String> consumer = consumer(more);
            consumer.subscribe(List.of("records"));
            return consumer;
        }

        void leave(KafkaConsumer<String, String> consumer) {
            try {
                consumer.close();
            } catch (KafkaException e) {
                refused(e);
            }
        }

        String nameOf(ConsumerRecord<String, String> record) {
            String found = record.value().split(" ", 2)[0];
            if (record.value().equals(payload(found))) return found;

            wrong("damaged", record.topic() + "-" + record.partition() + " at " + record.offset());
            return "damaged";
        }
    }

    /**
     * An idempotent producer, and another one after a while. Every record is sent once.
     *
     * Its first record for a partition travels alone. A broker that does not know a producer accepts any sequence number, as Apache
     * Kafka does. So if the first batch hung at an old leader and the new one took the second, the first would be out of order.
     */
    static class Writer extends Worker {
        final Set<String> known = ConcurrentHashMap.newKeySet(); // the senders that have had an acknowledgement

        void work() throws Exception {
            while (isPhaseBefore(FINISH)) live(count);
        }

        void live(int session) throws Exception {
            KafkaProducer<String, String> producer = producer(Map.of("batch.size", "1000"));
            AtomicInteger waiting = new AtomicInteger();
            int[] numbers = new int[PARTITIONS];
            for (long end = after(random.nextDouble(5, 40)); isPhaseBefore(FINISH) && isBefore(end); Thread.sleep(20)) {
                int p = random.nextInt(PARTITIONS);
                String sender = name + "." + session + "." + p;
                for (int left = random.nextInt(1, 9); left > 0 && waiting.get() < UNACKNOWLEDGED; left--) {
                    if (numbers[p] > 0 && !known.contains(sender)) break;
                    if (numbers[p] % 100 == 0) say("sends", "id", sender, "n", numbers[p] + 100);
                    send(producer, p, sender, numbers[p]++, waiting);
                }
            }

            for (long end = after(LIMIT); waiting.get() > 0 && isBefore(end); ) Thread.sleep(50);
            if (waiting.get() > 0) wrong("stuck", waiting + " records have had no answer for " + LIMIT + " s");
            producer.close(Duration.ZERO);
        }

        void send(KafkaProducer<String, String> producer, int p, String sender, int number, AtomicInteger waiting) {
            String value = sender + "." + number;
            waiting.incrementAndGet();
            producer.send(new ProducerRecord<>("records", p, null, payload(value)), (where, error) -> {
                if (error != null) {
                    refused(error);
                } else {
                    say("acked", "t", "records", "p", p, "at", new Object[][] {{where.hasOffset() ? where.offset() : null, value}});
                    known.add(sender);
                }
                waiting.decrementAndGet();
            });
        }
    }

    /** Reads all partitions of a topic, and starts over somewhere now and then. In the end it reads to their ends. */
    static class Reader extends Worker {
        final String topic, isolation;
        final List<TopicPartition> partitions;
        final long[] positions = new long[PARTITIONS];
        final Map<String, Long> doubted = new HashMap<>();

        Reader(String topic, String isolation) {
            this.topic = topic;
            this.isolation = isolation;
            partitions = IntStream.range(0, PARTITIONS).mapToObj(p -> new TopicPartition(topic, p)).toList();
        }

        void work() throws Exception {
            for (boolean isLast = false; !isLast; ) {
                KafkaConsumer<String, String> consumer = consumer(Map.of("isolation.level", isolation, "auto.offset.reset", "none"));
                String who = name + "." + count;
                consumer.assign(partitions);
                for (TopicPartition tp : partitions) {
                    long reached = positions[tp.partition()];
                    long offset = new long[] {0, reached, random.nextLong(reached + 1)}[random.nextInt(3)];
                    consumer.seek(tp, positions[tp.partition()] = offset);
                    say("placed", "r", who, "t", topic, "p", tp.partition(), "o", offset);
                }

                for (long end = after(random.nextDouble(5, 40)); isPhaseBefore(DRAIN) && isBefore(end); ) read(consumer, who);
                isLast = !isPhaseBefore(DRAIN);
                if (isLast) drain(consumer, who);
                leave(consumer);
            }
        }

        void read(KafkaConsumer<String, String> consumer, String who) throws InterruptedException {
            ConsumerRecords<String, String> records;
            try {
                records = consumer.poll(POLL);
            } catch (LogTruncationException e) {
                throw e; // it has read records that the log has lost
            } catch (OffsetOutOfRangeException e) {
                // A leader that has been deposed, and has not heard of it, does not have the offset yet.
                if (!isBefore(doubted.computeIfAbsent(e.offsetOutOfRangePartitions().toString(), key -> after(DOUBTS)))) throw e;
                Thread.sleep(POLL.toMillis());
                return;
            }

            for (TopicPartition tp : records.partitions()) {
                List<Object[]> at = new ArrayList<>();
                for (ConsumerRecord<String, String> record : records.records(tp)) {
                    at.add(new Object[] {record.offset(), nameOf(record)});
                    positions[tp.partition()] = record.offset() + 1;
                }
                say("polled", "r", who, "t", topic, "p", tp.partition(), "at", at, "committed", isolation.equals("read_committed"));
            }
        }

        /** The ends are those of a reader of all records, which does not stop at an open transaction. */
        void drain(KafkaConsumer<String, String> consumer, String who) throws Exception {
            long end = after(LIMIT);
            try (KafkaConsumer<String, String> watcher = consumer(Map.of())) {
                for (var high : watcher.endOffsets(partitions, Duration.ofSeconds(LIMIT)).entrySet()) {
                    TopicPartition tp = high.getKey();
                    while (consumer.position(tp) < high.getValue() && isBefore(end)) read(consumer, who);

                    if (consumer.position(tp) < high.getValue()) wrong("stuck", tp + ": at " + consumer.position(tp) + " of " + high.getValue());
                    say("drained", "r", who, "t", topic, "p", tp.partition(), "o", consumer.position(tp), "committed", isolation.equals("read_committed"));
                }
            }
        }
    }

    /** A member of a group, which comes and goes, and commits the records that it was given. */
    static class Member extends Worker {
        final String group, protocol;

        Member(String group, String protocol) {
            this.group = group;
            this.protocol = protocol;
        }

        void work() throws Exception {
            while (isPhaseBefore(LEAVE)) {
                KafkaConsumer<String, String> consumer = member(group, protocol);
                Map<TopicPartition, OffsetAndMetadata> read = new HashMap<>(); // and not committed yet
                for (long end = after(random.nextDouble(10, 60)); isPhaseBefore(LEAVE) && isBefore(end); ) step(consumer, read);
                leave(consumer);
            }
        }

        void step(KafkaConsumer<String, String> consumer, Map<TopicPartition, OffsetAndMetadata> read) {
            ConsumerRecords<String, String> records = consumer.poll(POLL);
            for (TopicPartition tp : records.partitions()) note(tp, records.records(tp));
            read.putAll(records.nextOffsets());
            read.keySet().retainAll(consumer.assignment());
            if (read.isEmpty()) return;

            try {
                consumer.commitSync(read, CALL);
            } catch (KafkaException e) {
                refused(e);
                return;
            }
            read.forEach((tp, next) -> say("commits", "g", group, "t", tp.topic(), "p", tp.partition(), "o", next.offset()));
            read.clear();
        }

        /** One event for each run of offsets without a gap. */
        void note(TopicPartition tp, List<ConsumerRecord<String, String>> records) {
            long first = records.get(0).offset();
            for (int i = 0; i < records.size(); i++) {
                long last = records.get(i).offset(), next = i + 1 < records.size() ? records.get(i + 1).offset() : -1;
                nameOf(records.get(i));
                if (next == last + 1) continue;

                say("given", "g", group, "t", tp.topic(), "p", tp.partition(), "first", first, "last", last);
                first = next;
            }
        }
    }

    abstract static class Transactional extends Worker {
        /** Makes a producer, which aborts the open transaction of the one before. */
        KafkaProducer<String, String> open() throws IOException {
            for (long end = after(2 * LIMIT); isBefore(end); ) {
                KafkaProducer<String, String> producer = producer(Map.of("transactional.id", name, "transaction.timeout.ms", "20000"));
                try {
                    insist(producer::initTransactions);
                    return producer;
                } catch (KafkaException e) {
                    refused(e);
                    producer.close(Duration.ZERO);
                }
            }
            throw new IllegalStateException("no producer id for " + 2 * LIMIT + " s");
        }

        /** After a timeout, the client allows only the same call. */
        void insist(Runnable call) {
            for (long end = after(2 * LIMIT); isBefore(end); ) {
                try {
                    call.run();
                    return;
                } catch (TimeoutException e) {
                    refused(e);
                }
            }
            throw new AssertionError("a call for a transaction has timed out for " + 2 * LIMIT + " s");
        }

        /** Returns committed, aborted or unknown. After unknown, another producer must continue. */
        String end(KafkaProducer<String, String> producer, boolean commits) {
            try {
                insist(commits ? producer::commitTransaction : producer::abortTransaction);
                return commits ? "committed" : "aborted";
            } catch (KafkaException e) {
                refused(e);
                return "unknown";
            }
        }
    }

    /** Transactions over some partitions, committed or aborted. */
    static class Transactor extends Transactional {
        void work() throws Exception {
            KafkaProducer<String, String> producer = open();
            for (int number = 0; isPhaseBefore(FINISH); number++) {
                if (transact(producer, name + "." + number).equals("unknown")) {
                    producer.close(Duration.ZERO);
                    producer = open();
                }
                Thread.sleep(random.nextInt(100));
            }
            producer.close(CALL);
        }

        String transact(KafkaProducer<String, String> producer, String id) throws InterruptedException {
            List<Object[]> values = new ArrayList<>();
            for (int i = random.nextInt(1, 7); i > 0; i--) values.add(new Object[] {random.nextInt(PARTITIONS), id + "." + values.size()});
            say("transaction", "id", id, "outcome", "unknown", "values", values);

            boolean commits = random.nextDouble() < 0.7;
            try {
                producer.beginTransaction();
                for (Object[] value : values) {
                    producer.send(new ProducerRecord<>("transactions", (Integer) value[0], null, payload((String) value[1])));
                    if (random.nextDouble() < 0.3) Thread.sleep(random.nextInt(30));
                }
            } catch (KafkaException e) {
                refused(e);
                commits = false;
            }

            String outcome = end(producer, commits);
            say("transaction", "id", id, "outcome", outcome, "values", values);
            return outcome;
        }
    }

    /** Reads records and writes a copy of each, exactly once: the offsets are committed with the copies. */
    static class Copier extends Transactional {
        void work() throws Exception {
            while (isPhaseBefore(LEAVE)) {
                KafkaProducer<String, String> producer = open();
                KafkaConsumer<String, String> consumer = member("copiers", "classic");
                long end = after(random.nextDouble(10, 60));
                boolean goesOn = true;
                while (goesOn && isPhaseBefore(LEAVE) && isBefore(end)) goesOn = step(producer, consumer);
                leave(consumer);
                producer.close(Duration.ZERO);
            }
        }

        /** False: consumer and producer must start again from the committed offsets. */
        boolean step(KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer) {
            ConsumerRecords<String, String> records = consumer.poll(POLL);
            if (records.isEmpty()) return true;

            try {
                producer.beginTransaction();
                for (ConsumerRecord<String, String> record : records)
                    producer.send(new ProducerRecord<>("copies", record.partition() % COPY_PARTITIONS, null, record.partition() + ":" + record.offset()));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            } catch (KafkaException e) {
                refused(e);
                return false; // the next producer aborts the transaction
            }

            return end(producer, true).equals("committed");
        }
    }

    static Worker workerOf(char kind) {
        return switch (kind) {
            case 'v', 'w' -> new Writer();
            case 'r' -> new Reader("records", "read_uncommitted");
            case 's' -> new Reader("transactions", "read_committed");
            case 'm' -> new Member("classics", "classic");
            case 'n' -> new Member("moderns", "consumer");
            case 'x' -> new Transactor();
            case 'c' -> new Copier();
            default -> throw new IllegalArgumentException("no worker of the kind " + kind);
        };
    }

    public static void main(String[] args) {
        bootstrap = args[2];
        folder = Path.of(args[3]);
        seed = args[4];

        for (char kind : args[1].toCharArray()) {
            Worker worker = workerOf(kind);
            String name = args[0] + kind;
            new Thread(() -> {
                try {
                    worker.run(name);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            }, name).start();
        }
    }
}
