package ottla.suite;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import net.bytebuddy.implementation.bind.annotation.RuntimeType;
import net.bytebuddy.implementation.bind.annotation.SuperCall;
import net.bytebuddy.implementation.bind.annotation.This;
import org.apache.kafka.common.config.ConfigResource;

/**
 * Some tests change a broker's setting, wait until its KafkaConfig has the value, and then try the effect. To that wait, and to nobody
 * else, `originals` shows what the node's metadata has. Other readers would only test the adapter.
 */
public final class DynamicSettings {
    @RuntimeType
    public static Object intercept(@This Object config, @SuperCall Callable<Map<String, Object>> original) throws Exception {
        Node node = Node.running().stream().filter(one -> one.config == config).findAny().orElse(null);
        if (node == null || !isAskedByWait()) return original.call();

        Map<String, Object> settings = new HashMap<>(original.call());
        for (String broker : new String[] {"", Integer.toString(node.id)})
            settings.putAll(node.metadata.image().configs().configMapForResource(new ConfigResource(ConfigResource.Type.BROKER, broker)));
        return settings;
    }

    private static boolean isAskedByWait() {
        return StackWalker.getInstance().walk(frames -> frames.limit(5).anyMatch(frame -> frame.getMethodName().contains("waitForConfigOnServer")));
    }
}
