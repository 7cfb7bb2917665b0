import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Arguments: the bootstrap server, then batches as TOPIC,HEX,HEX… Prints for each record its offset or its error. */
public class Callbacks {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "linger.ms", 60000, "compression.type", "lz4");
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (String batch : List.of(args).subList(1, args.length)) {
                List<String> words = List.of(batch.split(","));
                List<Future<RecordMetadata>> sent = new ArrayList<>();
                for (String value : words.subList(1, words.size())) {
                    sent.add(producer.send(new ProducerRecord<>(words.get(0), 0, null, HexFormat.of().parseHex(value))));
                }
                producer.flush();
                for (Future<RecordMetadata> record : sent) {
                    try {
                        System.out.println("told " + record.get().offset());
                    } catch (ExecutionException e) {
                        System.out.println("told " + e.getCause().getClass().getSimpleName() + ": " + e.getCause().getMessage());
                    }
                }
            }
        }
    }
}
