import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Prints three lists of offsets, all of partition 0: the records of TOPIC for read_committed, those for read_uncommitted, and the first
 * record of DATED at or after each time, or -1. Arguments: BOOTSTRAP TOPIC DATED TIME...
 */
public class RemoteReader {
    static KafkaConsumer<byte[], byte[]> connect(String bootstrap, String isolation) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "isolation.level", isolation, "auto.offset.reset", "none");
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    static List<Long> readAll(KafkaConsumer<byte[], byte[]> consumer, TopicPartition partition) {
        consumer.assign(List.of(partition));
        consumer.seekToBeginning(List.of(partition));
        long end = consumer.endOffsets(List.of(partition)).get(partition);

        List<Long> offsets = new ArrayList<>();
        while (consumer.position(partition) < end) {
            consumer.poll(Duration.ofMillis(200)).forEach(record -> offsets.add(record.offset()));
        }
        return offsets;
    }

    static long offsetForTime(KafkaConsumer<byte[], byte[]> consumer, TopicPartition partition, String time) {
        var found = consumer.offsetsForTimes(Map.of(partition, Long.parseLong(time))).get(partition);
        return found == null ? -1 : found.offset();
    }

    public static void main(String[] args) {
        for (String isolation : List.of("read_committed", "read_uncommitted")) {
            try (var consumer = connect(args[0], isolation)) {
                System.out.println(readAll(consumer, new TopicPartition(args[1], 0)));
            }
        }

        try (var consumer = connect(args[0], "read_committed")) {
            var dated = new TopicPartition(args[2], 0);
            System.out.println(Arrays.stream(args).skip(3).map(time -> offsetForTime(consumer, dated, time)).toList());
        }
    }
}
