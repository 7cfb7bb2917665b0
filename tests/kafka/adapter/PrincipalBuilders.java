package ottla.suite;

import java.io.IOException;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import ottla.suite.Settings.Listener;

/**
 * The tests of authorization name their users with Java classes (principal.builder.class), which ottla cannot load. This gives the users
 * the same names by ordinary means, so that those tests apply. A builder that it does not know stays, and ottla refuses it.
 */
final class PrincipalBuilders {
    private static final String KEY = "principal.builder.class";
    private static final String PROTOCOLS = "listener.security.protocol.map";
    private static final String BETWEEN_NODES = "NODES";

    /** Builders that read a certificate's subject, and the ssl.principal.mapping.rules that do the same. */
    private static final Map<String, String> BY_CERTIFICATE = Map.of(
        "kafka.api.SslEndToEndAuthorizationTest$TestPrincipalBuilder",
        "RULE:^O=A server.CN=.*$/server/,RULE:^O=A .*CN=super-user$/server/,DEFAULT",
        "kafka.api.SslAdminIntegrationTest$TestPrincipalBuilder",
        "RULE:^O=A server.CN=.*$/server/,RULE:^O=A .*CN=super-user$/server/,RULE:^O=A .*CN=client$/client/,RULE:^.*$/ANONYMOUS/");

    /** Builders that name the users of a PLAINTEXT listener. */
    private static final String BY_LISTENER = "kafka.api.(AbstractAuthorizerIntegrationTest|PlaintextEndToEndAuthorizationTest)\\$.*"
        + "|kafka.server.(AlterCredentialsTest|DescribeCredentialsTest|ControllerMutationQuotaTest)\\$.*"
        + "|org.apache.kafka.tools.consumer.group.ConsumerGroupCommandAuthorizationTest\\$.*";

    /** Changes `settings`. Returns the proxies that it has started, which the caller closes. */
    static List<LoginProxy> replace(Properties settings) throws IOException {
        String rules = BY_CERTIFICATE.get(settings.getProperty(KEY, ""));
        if (rules != null) {
            settings.remove(KEY);
            settings.put("ssl.principal.mapping.rules", rules);
        }

        Properties before = (Properties) settings.clone();
        if (!settings.entrySet().removeIf(e -> e.getKey().toString().endsWith(KEY) && e.getValue().toString().matches(BY_LISTENER))) return List.of();

        // The nodes reach each other without a proxy, so they are the only anonymous users.
        settings.merge("super.users", "User:ANONYMOUS", (users, anonymous) -> users + ";" + anonymous);
        if (!settings.getProperty("process.roles").contains(Node.BROKER)) return List.of();

        List<LoginProxy> proxies = new ArrayList<>();
        List<Listener> bound = new ArrayList<>(), advertised = new ArrayList<>();
        String protocols = settings.getProperty(PROTOCOLS);
        for (Listener listener : Listener.parseAll(settings.getProperty("listeners"))) {
            String prefix = "listener.name." + listener.name().toLowerCase(Locale.ROOT) + ".";
            String builder = before.getProperty(prefix + KEY, before.getProperty(KEY));
            advertised.add(listener);
            if (builder == null || Settings.isOfControllers(settings, listener)) {
                bound.add(listener);
                continue;
            }

            Listener hidden = listener.withPort(Settings.freePort());
            bound.add(hidden);
            protocols = protocols.replaceAll("(?<=^|,)" + listener.name() + ":PLAINTEXT", listener.name() + ":SASL_PLAINTEXT");
            settings.put(prefix + "sasl.enabled.mechanisms", "OAUTHBEARER");
            settings.put(prefix + "oauthbearer.sasl.jaas.config", LoginProxy.JAAS_CONFIG);
            proxies.add(new LoginProxy(listener.port(), hidden.port(), () -> askBuilder(builder, listener)));
        }

        Listener betweenNodes = new Listener(BETWEEN_NODES, "localhost", Settings.freePort());
        bound.add(betweenNodes);
        advertised.add(betweenNodes);
        settings.put("listeners", Settings.asText(bound));
        settings.put("advertised.listeners", Settings.asText(advertised));
        settings.put(PROTOCOLS, BETWEEN_NODES + ":PLAINTEXT," + protocols);
        settings.put("inter.broker.listener.name", BETWEEN_NODES);
        settings.remove("security.inter.broker.protocol");
        return proxies;
    }

    private static String askBuilder(String className, Listener listener) throws ReflectiveOperationException {
        var builder = (KafkaPrincipalBuilder) Class.forName(className).getConstructor().newInstance();
        KafkaPrincipal principal = builder.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener.name()));
        return principal.getName();
    }
}
