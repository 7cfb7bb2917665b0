import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Properties;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.utils.Utils;

/**
 * Reads the files whose paths are on standard input as Apache Kafka does, and prints a line for each: "=refused", or "=accepted".
 * With the argument "properties" it only parses them, and adds each KEY:VALUE in hexadecimal UTF-8.
 */
public class ReadSettings {
    /** Half of a surrogate pair has no form in UTF-8, and becomes the replacement character. */
    private static String hex(Object text) {
        return HexFormat.of().formatHex(text.toString().replaceAll("\\p{Cs}", "\ufffd").getBytes(StandardCharsets.UTF_8));
    }

    private static String judge(String path, boolean onlyParses) {
        StringBuilder line = new StringBuilder("=accepted");
        try {
            Properties file = Utils.loadProps(path);
            if (onlyParses) file.forEach((key, value) -> line.append(' ').append(hex(key)).append(':').append(hex(value)));
            else KafkaConfig.fromProps(file, false);
        } catch (Exception e) {
            return "=refused";
        }
        return line.toString();
    }

    public static void main(String[] args) {
        BufferedReader paths = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        paths.lines().forEach(path -> System.out.println(judge(path, args[0].equals("properties"))));
    }
}
