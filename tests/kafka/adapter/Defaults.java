package ottla.suite;

import java.util.Set;
import java.util.concurrent.Callable;
import net.bytebuddy.implementation.bind.annotation.RuntimeType;
import net.bytebuddy.implementation.bind.annotation.SuperCall;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.server.common.MetadataVersion;

/** The defaults of Kafka's test kit that the adapter replaces. */
public final class Defaults {
    @RuntimeType
    public static Object intercept(@SuperCall Callable<?> original) throws Exception {
        Object value = original.call();

        // A case that would run twice, with separate and with combined roles, runs only with separate ones.
        if (value instanceof Set<?> clusterTypes) return clusterTypes.size() > 1 ? Set.of(Type.KRAFT) : clusterTypes;

        // The kit uses the metadata version and the requests that are under development. No released broker offers them.
        if (value instanceof MetadataVersion version) return version.isProduction() ? version : MetadataVersion.latestProduction();
        return false;
    }
}
