// Writes the third column of rows.txt: a handshake in memory between two engines of Apache Kafka's DefaultSslEngineFactory.
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

public class Record {
    static Map<String, String> words(String side) {
        Map<String, String> words = new HashMap<>(Map.of("keys", "node.pem", "trust", "ca.crt", "host", "localhost"));
        for (String word : side.split(" ")) words.put(word.split("=")[0], word.split("=")[1]);
        return words;
    }

    static void addStore(Map<String, String> settings, String prefix, String store) {
        String[] parts = store.split(":", -1);
        String extension = parts[0].substring(parts[0].indexOf('.') + 1);
        String type = Map.of("p12", "PKCS12", "jks", "JKS", "jceks", "JCEKS").getOrDefault(extension, "PEM");
        settings.put(prefix + "type", type);
        settings.put(prefix + "location", "stores/" + parts[0]);
        if (parts.length > 1) settings.put(type.equals("PEM") ? "ssl.key.password" : prefix + "password", parts[1]);
    }

    static DefaultSslEngineFactory factory(Map<String, String> words, String protocol) {
        Map<String, String> settings = new HashMap<>(Map.of("ssl.enabled.protocols", protocol));
        addStore(settings, "ssl.keystore.", words.get("keys"));
        addStore(settings, "ssl.truststore.", words.get("trust"));
        if (words.containsKey("ciphers")) settings.put("ssl.cipher.suites", words.get("ciphers"));
        if (words.containsKey("manager")) settings.put("ssl.keymanager.algorithm", words.get("manager"));

        Map<String, Object> parsed = new ConfigDef().withClientSslSupport().parse(settings);
        parsed.put("ssl.client.auth", "required");
        DefaultSslEngineFactory factory = new DefaultSslEngineFactory();
        factory.configure(parsed);
        return factory;
    }

    static void step(SSLEngine engine, ByteBuffer in, ByteBuffer out) throws Exception {
        for (Runnable task; (task = engine.getDelegatedTask()) != null; ) task.run();
        if (engine.getHandshakeStatus() == HandshakeStatus.NEED_WRAP) {
            engine.wrap(ByteBuffer.allocate(0), out);
        } else {
            engine.unwrap(in.flip(), ByteBuffer.allocate(1 << 16));
            in.compact();
        }
    }

    static String answer(String serverSide, String clientSide, String protocol) {
        try {
            SSLEngine server = factory(words(serverSide), protocol).createServerSslEngine("localhost", 1);
            SSLEngine client = factory(words(clientSide), protocol).createClientSslEngine(words(clientSide).get("host"), 1, "");
            ByteBuffer up = ByteBuffer.allocate(1 << 17), down = ByteBuffer.allocate(1 << 17);
            server.beginHandshake();
            client.beginHandshake();
            for (int i = 0; i < 50; i++) {
                step(client, down, up);
                step(server, up, down);
            }
            return (client.getSession().getPeerPrincipal() + " " + server.getSession().getPeerPrincipal()).replace("CN=", "");
        } catch (Exception e) {
            return "refused";
        }
    }

    public static void main(String[] arguments) throws Exception {
        List<String> lines = new ArrayList<>();
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            String[] columns = line.split(" \\| ");
            if (!line.isEmpty() && !line.startsWith("#")) {
                String older = answer(columns[0], columns[1], "TLSv1.2"), newer = answer(columns[0], columns[1], "TLSv1.3");
                line = String.join(" | ", columns[0], columns[1], older.equals(newer) ? older : older + " / " + newer);
                if (columns.length > 3) line += " | " + columns[3];
            }
            lines.add(line);
        }
        Files.write(Path.of(arguments[0]), lines);
    }
}
