package ottla.suite;

import java.nio.file.Path;
import java.util.Properties;

/** Some tests name a Java class, which ottla cannot load. Where a built-in part gives the same answers, it is used instead. */
final class Plugins {
    private static final String AUTHORIZER = "authorizer.class.name";
    /** Subclasses of Kafka's authorizer that only watch the calls, or allow everything to the anonymous user (see PrincipalBuilders). */
    private static final String LIKE_STANDARD =
        "kafka.api.SslAdminIntegrationTest.TestableStandardAuthorizer|kafka.server.(Alter|Describe)CredentialsTest.Test.*Authorizer";

    static void replaceAuthorizer(Properties settings) {
        if (settings.getProperty(AUTHORIZER, "").matches(LIKE_STANDARD))
            settings.put(AUTHORIZER, "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    }

    /** The tests' remote stores are a folder, or store nothing. All nodes of a cluster get one folder. */
    static void replaceRemoteStore(Properties settings, String clusterId) {
        if (!settings.getProperty("remote.log.storage.manager.class.name", "").matches(".*(NoOpRemoteStorageManager|LocalTieredStorage)")) return;

        Path folder = Path.of(System.getProperty("java.io.tmpdir"), "kafka-remote-" + clusterId);
        folder.toFile().mkdir();
        settings.keySet().removeIf(key -> key.toString().matches("remote.log.(storage|metadata).manager.class.name"));
        settings.put("ottla.remote.storage.url", "file://" + folder);
    }
}
