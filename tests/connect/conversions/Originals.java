import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Configurable;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.header.ConnectHeaders;
import org.apache.kafka.connect.header.Header;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.storage.Converter;
import org.apache.kafka.connect.storage.HeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

/** Originals IN OUT: what driver.c does, with the classes of Kafka and Debezium. */
public class Originals {
    static final ObjectMapper JSON = new ObjectMapper();

    final Converter reader, writer;
    final HeaderConverter headerReader, headerWriter;
    final List<Transformation<SinkRecord>> transforms = new ArrayList<>();
    final Predicate<SinkRecord> predicate;

    @SuppressWarnings("unchecked")
    static <T> T create(JsonNode json, String converterType) throws Exception {
        Map<String, String> config = new HashMap<>();
        json.properties().forEach(member -> config.put(member.getKey(), member.getValue().asText()));
        Object plugin = Class.forName(config.remove("class")).getConstructor().newInstance();
        if (converterType != null) config.put("converter.type", converterType);
        ((Configurable) plugin).configure(config);
        return (T) plugin;
    }

    Originals(JsonNode pipeline) throws Exception {
        reader = create(pipeline.get("read"), "value");
        writer = create(pipeline.get("write"), "value");
        headerReader = create(pipeline.get("read_headers"), "header");
        headerWriter = create(pipeline.get("write_headers"), "header");
        for (JsonNode transform : pipeline.get("transforms")) transforms.add(create(transform, null));
        predicate = pipeline.has("predicate") ? create(pipeline.get("predicate"), null) : null;
    }

    SinkRecord read(JsonNode raw) throws Exception {
        String topic = raw.get("topic").asText();
        SchemaAndValue key = reader.toConnectData(topic, raw.get("key").binaryValue());
        SchemaAndValue value = reader.toConnectData(topic, raw.get("value").binaryValue());

        ConnectHeaders headers = new ConnectHeaders();
        for (JsonNode pair : raw.get("headers")) {
            String name = pair.get(0).asText();
            headers.add(name, headerReader.toConnectHeader(topic, name, pair.get(1).binaryValue()));
        }

        // A source's record may lack its partition, and Debezium's router takes it away.
        Long timestamp = raw.get("timestamp").asLong() < 0 ? null : raw.get("timestamp").asLong();
        return new Row(topic, raw.get("partition").asInt(), key, value, raw.get("offset").asLong(), timestamp, headers);
    }

    /** A sink's record, where -1 stands for no partition. */
    static class Row extends SinkRecord {
        Row(String topic, Integer partition, SchemaAndValue key, SchemaAndValue value, long offset, Long timestamp,
                Iterable<Header> headers) {
            super(topic, partition == null ? -1 : partition, key.schema(), key.value(), value.schema(), value.value(),
                    offset, timestamp, TimestampType.CREATE_TIME, headers);
        }

        @Override
        public SinkRecord newRecord(String topic, Integer partition, org.apache.kafka.connect.data.Schema keySchema,
                Object key, org.apache.kafka.connect.data.Schema valueSchema, Object value, Long timestamp,
                Iterable<Header> headers) {
            return new Row(topic, partition, new SchemaAndValue(keySchema, key), new SchemaAndValue(valueSchema, value),
                    kafkaOffset(), timestamp, headers);
        }
    }

    ObjectNode write(SinkRecord record) {
        String topic = record.topic();
        ObjectNode raw = JSON.createObjectNode().put("topic", topic).put("partition", record.kafkaPartition());
        raw.put("timestamp", record.timestamp() == null ? -1 : record.timestamp());
        raw.put("key", writer.fromConnectData(topic, record.keySchema(), record.key()));
        raw.put("value", writer.fromConnectData(topic, record.valueSchema(), record.value()));

        ArrayNode headers = raw.putArray("headers");
        for (Header header : record.headers())
            headers.addArray().add(header.key())
                    .add(headerWriter.fromConnectHeader(topic, header.key(), header.schema(), header.value()));
        return raw;
    }

    ObjectNode run(JsonNode raw) {
        try {
            SinkRecord record = read(raw);
            for (Transformation<SinkRecord> transform : transforms)
                if (record != null && (predicate == null || predicate.test(record))) record = transform.apply(record);
            return record == null ? null : write(record);
        } catch (Exception e) {
            return JSON.createObjectNode().put("error", e.getClass().getSimpleName());
        }
    }

    static JsonNode answer(JsonNode pipeline) {
        Originals originals;
        try {
            originals = new Originals(pipeline);
        } catch (Exception e) {
            return JSON.createObjectNode().put("refused", e.getClass().getSimpleName());
        }

        ArrayNode results = JSON.createArrayNode();
        for (JsonNode raw : pipeline.get("records")) results.add(originals.run(raw));
        return results;
    }

    public static void main(String[] args) throws Exception {
        List<String> answers = new ArrayList<>();
        for (String line : Files.readAllLines(Path.of(args[0]))) answers.add(answer(JSON.readTree(line)).toString());
        Files.write(Path.of(args[1]), answers);
    }
}
