import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.Map;
import java.util.Scanner;
import org.apache.avro.Schema;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;

/** Java's Avro with a small serializer, as cases.py describes. It answers in a second version of the schema. */
public class Application {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final HttpClient HTTP = HttpClient.newHttpClient();
    private static String registry;

    /** POST if there is a schema. */
    private static JsonNode ask(String path, Schema schema) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(registry + path)).header("Content-Type", "application/vnd.schemaregistry.v1+json");
        if (schema != null) request.POST(HttpRequest.BodyPublishers.ofString(JSON.writeValueAsString(Map.of("schema", schema.toString()))));
        return JSON.readTree(HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString()).body());
    }

    private static Schema parse(Schema.Parser parser, JsonNode found) throws Exception {
        for (JsonNode reference : found.path("references"))
            parse(parser, ask("/subjects/" + reference.get("subject").asText() + "/versions/" + reference.get("version"), null));
        return parser.parse(found.get("schema").asText());
    }

    private static void check(boolean truth, Object what) {
        if (!truth) throw new AssertionError(what);
    }

    public static void main(String[] args) throws Exception {
        registry = args[0];
        var record = ByteBuffer.wrap(HexFormat.of().parseHex(new Scanner(System.in).nextLine().split(" ")[1]));
        Schema first = parse(new Schema.Parser(), ask("/schemas/ids/" + record.getInt(1), null));
        String resolved = ask("/schemas/ids/" + record.getInt(1) + "?format=resolved", null).get("schema").asText();
        check(resolved.equals(first.toString()), resolved);

        Schema customer = first.getField("customer").schema();
        var start = SchemaBuilder.record(first.getFullName()).fields().requiredLong("id").name("customer").type(customer).noDefault();
        Schema second = start.name("note").type().stringType().stringDefault("none").endRecord();
        int id = ask("/subjects/avro-value/versions", second).get("id").asInt();
        String stored = ask("/schemas/ids/" + id, null).get("schema").asText();
        check(stored.equals(second.toString()), stored);
        JsonNode refusal = ask("/subjects/avro-value/versions", SchemaBuilder.record("shop.Order").fields().requiredInt("id").endRecord());
        check(refusal.path("error_code").asInt() == 40901, refusal);

        var decoder = DecoderFactory.get().binaryDecoder(record.array(), 5, record.capacity() - 5, null);
        GenericRecord order = new GenericDatumReader<GenericRecord>(first, second).read(null, decoder);
        order.put("id", (Long) order.get("id") + 1);
        var out = new ByteArrayOutputStream();
        out.write(ByteBuffer.allocate(5).put((byte) 0).putInt(id).array());
        new GenericDatumWriter<GenericRecord>(second).write(order, EncoderFactory.get().directBinaryEncoder(out, null));
        System.out.println(HexFormat.of().formatHex(out.toByteArray()));
    }
}
