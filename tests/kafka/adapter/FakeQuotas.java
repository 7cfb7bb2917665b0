package ottla.suite;

import static ottla.suite.Fakes.UNKNOWN;
import static ottla.suite.Fakes.fake;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.security.auth.KafkaPrincipal;

/** A stand-in for a node's quota managers. Tests ask them for a client's quota to wait until a change has arrived, so the metadata answers. */
record FakeQuotas(Node node) {
    private static final Map<String, String> KEYS = Map.of(
        "produce", "producer_byte_rate", "fetch", "consumer_byte_rate",
        "request", "request_percentage", "controllerMutation", "controller_mutation_rate");

    /** How an entity names the user or the client. Kafka tries them in this order. */
    private enum Part { NAMED, DEFAULT, ABSENT }

    Object managers(Class<?> type) {
        return fake(type, (kind, none, managerType) -> {
            if (!KEYS.containsKey(kind)) return UNKNOWN;
            return fake(managerType, (method, args, returnType) -> {
                if (!method.equals("quota")) return UNKNOWN;
                String user = args[0] instanceof KafkaPrincipal principal ? principal.getName() : (String) args[0];
                return Quota.upperBound(limit(KEYS.get(kind), user, (String) args[1]));
            });
        });
    }

    private double limit(String key, String user, String clientId) throws Exception {
        var entities = node.metadata.image().clientQuotas().entities();
        for (Part ofUser : List.of(Part.values())) {
            for (Part ofClient : List.of(Part.values())) {
                Map<String, String> entity = new HashMap<>();
                if (ofUser != Part.ABSENT) entity.put(ClientQuotaEntity.USER, ofUser == Part.NAMED ? user : null);
                if (ofClient != Part.ABSENT) entity.put(ClientQuotaEntity.CLIENT_ID, ofClient == Part.NAMED ? clientId : null);

                var quotas = entities.get(new ClientQuotaEntity(entity));
                if (quotas != null && quotas.quotas().containsKey(key)) return quotas.quotas().get(key);
            }
        }
        return Long.MAX_VALUE;
    }
}
