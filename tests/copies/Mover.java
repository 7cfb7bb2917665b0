import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Copies the records of "in" to "java-out" exactly once, and aborts every third transaction. Arguments: BOOTSTRAP COUNT. */
public class Mover {
    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        for (String part : List.of("key", "value")) {
            settings.put(part + ".serializer", "org.apache.kafka.common.serialization.StringSerializer");
            settings.put(part + ".deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        }
        settings.putAll(Map.of("group.id", "java", "transactional.id", "java", "isolation.level", "read_committed",
                "enable.auto.commit", "false", "auto.offset.reset", "earliest", "max.poll.records", "1"));

        try (var consumer = new KafkaConsumer<String, String>(settings); var producer = new KafkaProducer<String, String>(settings)) {
            producer.initTransactions();
            consumer.subscribe(List.of("in"));
            for (int left = Integer.parseInt(args[1]); left > 0; ) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    if (left-- % 3 == 0) {
                        producer.beginTransaction();
                        producer.send(new ProducerRecord<>("java-out", "aborted"));
                        producer.flush();
                        producer.abortTransaction();
                    }

                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>("java-out", record.value()));
                    var next = new OffsetAndMetadata(record.offset() + 1, record.leaderEpoch(), "");
                    producer.sendOffsetsToTransaction(Map.of(new TopicPartition("in", record.partition()), next), consumer.groupMetadata());
                    producer.commitTransaction();
                }
            }
        }
    }
}
