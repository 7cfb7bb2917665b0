import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.Descriptors;
import java.io.File;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.*;
import java.util.jar.JarFile;
import org.apache.avro.LogicalTypes;
import org.apache.kafka.connect.data.Schema;

/** Lists.java FILE: writes the types that the libraries on the class path define, as JSON. */
public class Lists {
    static final Map<Class<?>, Object> ARGUMENTS = Map.of(int.class, 8, String.class, "A,B,C", List.class, List.of("A", "B", "C"));

    /** As JsonConverter writes it. */
    static Map<String, Object> describe(Schema schema) {
        Map<String, Object> out = new LinkedHashMap<>();
        out.put("type", schema.type().getName().replace("float32", "float").replace("float64", "double"));
        out.put("optional", schema.isOptional());
        if (schema.name() != null) out.put("name", schema.name());
        if (schema.parameters() != null) out.put("parameters", schema.parameters());

        if (schema.type() == Schema.Type.ARRAY) out.put("items", describe(schema.valueSchema()));
        if (schema.type() == Schema.Type.MAP) out.putAll(Map.of("keys", describe(schema.keySchema()), "values", describe(schema.valueSchema())));
        if (schema.type() == Schema.Type.STRUCT) {
            out.put("fields", schema.fields().stream().map(field -> {
                Map<String, Object> described = describe(field.schema());
                described.put("field", field.name());
                return described;
            }).toList());
        }
        return out;
    }

    /** Each logical type of Connect and Debezium has a class with a static method `builder` or `schema`. */
    static void addLogicalTypes(Class<?> type, Map<String, Object> out) throws Exception {
        Method[] methods = type.getMethods();
        Arrays.sort(methods, Comparator.comparing(Method::toString));
        for (Method method : methods) {
            Object[] arguments = Arrays.stream(method.getParameterTypes()).map(ARGUMENTS::get).toArray();
            boolean builds = Modifier.isStatic(method.getModifiers()) && method.getName().matches("builder|schema");
            if (builds && !Arrays.asList(arguments).contains(null) && method.invoke(null, arguments) instanceof Schema schema)
                out.putIfAbsent(schema.name(), describe(schema));
        }
    }

    public static void main(String[] words) throws Exception {
        Map<String, Object> logical = new TreeMap<>();
        Map<String, String> protos = new TreeMap<>();
        for (String path : System.getProperty("java.class.path").split(":")) {
            try (JarFile jar = new JarFile(path)) {
                for (var entry : Collections.list(jar.entries())) {
                    String name = entry.getName();
                    if (name.matches("(org/apache/kafka/connect/data|io/debezium/(.*/)?(time|data))/[\\w/]+\\.class"))
                        addLogicalTypes(Class.forName(name.replace(".class", "").replace('/', '.')), logical);
                    if (name.endsWith(".proto")) protos.put(name, new String(jar.getInputStream(entry).readAllBytes()));
                }
            }
        }

        List<Object> avroLogical = new ArrayList<>();
        for (var field : LogicalTypes.class.getDeclaredFields())
            if (field.getType() == String.class && field.trySetAccessible()) avroLogical.add(field.get(null));

        new ObjectMapper().writeValue(new File(words[0]), Map.of(
            "connect", Arrays.stream(Schema.Type.values()).map(Schema.Type::getName).toList(),
            "logical", logical,
            "avro", Arrays.stream(org.apache.avro.Schema.Type.values()).map(org.apache.avro.Schema.Type::getName).toList(),
            "avro-logical", avroLogical,
            "protobuf", Arrays.stream(Descriptors.FieldDescriptor.Type.values()).map(type -> type.name().toLowerCase(Locale.ROOT)).toList(),
            "protos", protos));
    }
}
