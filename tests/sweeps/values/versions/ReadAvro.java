// Writes random records with each schema, and reads them with the last one. story.py describes the arguments and the output.

import com.fasterxml.jackson.core.json.JsonWriteFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.avro.Schema;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;

public class ReadAvro {
    static Random random;

    @SafeVarargs
    static <T> T pick(T... values) {
        return values[random.nextInt(values.length)];
    }

    static Object draw(Schema schema) {
        switch (schema.getType()) {
            case RECORD:
                var record = new GenericData.Record(schema);
                for (var field : schema.getFields()) record.put(field.pos(), draw(field.schema()));
                return record;
            case ARRAY:
                var items = new ArrayList<Object>();
                for (int i = random.nextInt(3); i > 0; i--) items.add(draw(schema.getElementType()));
                return items;
            case MAP:
                var entries = new HashMap<String, Object>();
                for (int i = random.nextInt(3); i > 0; i--) entries.put("k" + i, draw(schema.getValueType()));
                return entries;
            case UNION: return draw(pick(schema.getTypes().toArray(new Schema[0])));
            case ENUM: return new GenericData.EnumSymbol(schema, pick(schema.getEnumSymbols().toArray(new String[0])));
            case FIXED: return new GenericData.Fixed(schema, new byte[] {'x', -1});
            case BYTES: return ByteBuffer.wrap(pick("", "tea", "cr\u00e8me").getBytes(StandardCharsets.UTF_8));
            case STRING: return pick("", "tea", "cr\u00e8me");
            case INT: return pick(0, -3, 16777217);
            case LONG: return pick(5L, -16777217L, 9007199254740993L);
            case FLOAT: return pick(0.1f, -2.5f);
            case DOUBLE: return pick(0.1, 1e20);
            case BOOLEAN: return random.nextBoolean();
            default: return null;
        }
    }

    /** Bytes and reals are marked, because they have several texts. */
    static Object plain(Object value) {
        var object = new TreeMap<String, Object>();
        if (value instanceof GenericRecord record) {
            for (var field : record.getSchema().getFields()) object.put(field.name(), plain(record.get(field.pos())));
            return object;
        }
        if (value instanceof Map<?, ?> map) {
            map.forEach((key, item) -> object.put(key.toString(), plain(item)));
            return object;
        }
        if (value instanceof List<?> list) return list.stream().map(ReadAvro::plain).toList();
        if (value instanceof GenericFixed fixed) return plain(ByteBuffer.wrap(fixed.bytes()));
        if (value instanceof ByteBuffer bytes) return Map.of("$bytes", StandardCharsets.ISO_8859_1.decode(bytes.duplicate()).toString());
        if (value instanceof Float number) return Map.of("$float", number.doubleValue());
        if (value instanceof Double number) return Map.of("$double", number);
        return value instanceof CharSequence || value instanceof GenericEnumSymbol ? value.toString() : value;
    }

    /** The library's own array of doubles, in 1.12.0, rounds them to floats. */
    static GenericDatumReader<Object> readerOf(Schema writer, Schema reader) {
        return new GenericDatumReader<>(writer, reader) {
            @Override
            protected Object newArray(Object old, int size, Schema schema) {
                return new ArrayList<>();
            }
        };
    }

    public static void main(String[] arguments) throws Exception {
        random = new Random(Long.parseLong(arguments[0]));
        var json = JsonMapper.builder().enable(JsonWriteFeature.ESCAPE_NON_ASCII).build();
        var reader = new Schema.Parser().parse(arguments[arguments.length - 1]);

        for (int version = 0; version + 2 < arguments.length; version++) {
            // A writer's defaults play no part, and the library stumbles over them when it applies aliases.
            var text = json.readTree(arguments[version + 2]);
            text.findParents("default").forEach(holder -> ((ObjectNode) holder).remove("default"));
            var writer = new Schema.Parser().parse(text.toString());

            for (int i = Integer.parseInt(arguments[1]); i > 0; i--) {
                var data = new ByteArrayOutputStream();
                new GenericDatumWriter<>(writer).write(draw(writer), EncoderFactory.get().directBinaryEncoder(data, null));
                var read = readerOf(writer, reader).read(null, DecoderFactory.get().binaryDecoder(data.toByteArray(), null));
                System.out.println(json.writeValueAsString(List.of(version, HexFormat.of().formatHex(data.toByteArray()), plain(read))));
            }
        }
    }
}
