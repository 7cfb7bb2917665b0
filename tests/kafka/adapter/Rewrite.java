package ottla.suite;

import static net.bytebuddy.matcher.ElementMatchers.any;
import static net.bytebuddy.matcher.ElementMatchers.isDeclaredBy;
import static net.bytebuddy.matcher.ElementMatchers.isPublic;
import static net.bytebuddy.matcher.ElementMatchers.isStatic;
import static net.bytebuddy.matcher.ElementMatchers.nameMatches;
import static net.bytebuddy.matcher.ElementMatchers.named;
import static net.bytebuddy.matcher.ElementMatchers.not;

import java.io.File;
import java.io.IOException;
import java.util.List;
import java.util.stream.Collectors;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.dynamic.ClassFileLocator;
import net.bytebuddy.dynamic.DynamicType;
import net.bytebuddy.implementation.MethodDelegation;
import net.bytebuddy.pool.TypePool;

/**
 * Rewrite FOLDER: writes copies of a few of Kafka's classes, in which some methods call the adapter. The folder then comes first on the
 * class path. No test is changed.
 */
public final class Rewrite {
    private static final String ALL_BUT_LOGGING =
        "(?!sharedServer|config|log[A-Z]?(Ident|ger.*)$|is[A-Z][a-z]+Enabled|trace|debug|info|warn|error|fatal|msgWith)[a-zA-Z]+";

    /** The public methods of a class whose names match `methods` call `target.intercept`. */
    private record Redirect(String type, String methods, Class<?> target) { }

    private static final List<Redirect> REDIRECTS = List.of(
        new Redirect("kafka.server.BrokerServer", ALL_BUT_LOGGING, Servers.class),
        new Redirect("kafka.server.ControllerServer", ALL_BUT_LOGGING, Servers.class),
        new Redirect("kafka.server.SharedServer", "loader|raftManager", Servers.class),
        new Redirect("kafka.server.KafkaConfig", "unstable(Api|Feature)VersionsEnabled", Defaults.class),
        new Redirect("kafka.server.KafkaConfig", "originals", DynamicSettings.class),
        new Redirect("kafka.server.QuorumTestHarness", "metadataVersion", Defaults.class),
        new Redirect("org.apache.kafka.common.test.api.ClusterConfig", "metadataVersion|clusterTypes", Defaults.class),
        new Redirect("org.apache.kafka.server.common.MetadataVersion", "latestTesting", Defaults.class),
        new Redirect("org.apache.kafka.test.TestSslUtils", "generateKeyPair", KeyPairs.class));

    public static void main(String[] args) throws IOException {
        TypePool pool = TypePool.Default.ofSystemLoader();
        for (var ofType : REDIRECTS.stream().collect(Collectors.groupingBy(Redirect::type)).entrySet()) {
            var type = pool.describe(ofType.getKey()).resolve();
            DynamicType.Builder<?> copy = new ByteBuddy().rebase(type, ClassFileLocator.ForClassLoader.ofSystemLoader());
            for (Redirect redirect : ofType.getValue()) {
                var methods = isDeclaredBy(type).and(isPublic()).and(nameMatches(redirect.methods()));
                copy = copy.method(methods.and(redirect.target() == Servers.class ? not(isStatic()) : any()))
                    .intercept(MethodDelegation.withDefaultConfiguration().filter(named("intercept")).to(redirect.target()));
            }
            copy.make(pool).saveIn(new File(args[0]));
        }
    }
}
