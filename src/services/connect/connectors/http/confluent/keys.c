/* All keys of Confluent's HTTP sink. */
#include "services/connect/config/reporter.h"
#include "services/connect/connectors/http/confluent/settings.h"
#include "services/connect/connectors/output/confluent.h"
#include "services/connect/connectors/output/proxy.h"

/* clang-format off */
#define TLS_KEY(name, type, flags) {"https.ssl." name, type, flags, NULL, "As Kafka's ssl." name "."}
#define BY_OPERATOR "The operator limits hosts with ottla.connect.allowed.hosts."

const struct connect_key confluent_http_keys[] = {
    /* requests */
    {"http.api.url", CONNECT_KEY_STRING, CONNECT_REQUIRED | CONNECT_TARGET | CONNECT_HOST, NULL,
     "Where records are sent. Its path and query may have ${topic}, ${key} and ${FIELD}."},
    {"request.method", CONNECT_KEY_STRING, 0, "POST", "The method of each request.", "POST,PUT,PATCH"},
    {"headers", CONNECT_KEY_PASSWORD, CONNECT_IMPORTANT, NULL,
     "More headers, as in 'X-Api-Key: 123|Accept: text/plain'. They are kept secret, like a password."},
    {"header.separator", CONNECT_KEY_STRING, CONNECT_TARGET, "|", "What stands between two of the headers."},
    {"http.connect.timeout.ms", CONNECT_KEY_INT, 0, "30000",
     "How long connecting may take.", NULL, 1, 3600000},
    {"http.request.timeout.ms", CONNECT_KEY_INT, 0, "30000",
     "How long a request may take.", NULL, 1, 3600000},
    {"behavior.on.null.values", CONNECT_KEY_STRING, 0, "ignore",
     "A record without a value is left out, is logged, is sent as DELETE, or is an error.",
     "ignore,log,delete,fail"},
    {"http.proxy.host", CONNECT_KEY_STRING, CONNECT_TARGET | CONNECT_HOST, "", "A proxy for all requests."},
    {"http.proxy.port", CONNECT_KEY_INT, CONNECT_TARGET, "0", "The proxy's port.", NULL, 0, UINT16_MAX},
    OUTPUT_PROXY_LOGIN_KEYS("http.proxy."),

    /* bodies */
    {"request.body.format", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "string",
     "string: each value as Java prints it. json: as JSON.", "string,json"},
    OUTPUT_DECIMAL_KEY,
    {"batch.max.size", CONNECT_KEY_INT, CONNECT_IMPORTANT, "1",
     "The most records in a request.", NULL, 1, INT32_MAX},
    {"batch.json.as.array", CONNECT_KEY_BOOLEAN, 0, "true", "JSON is in an array, even for one record."},
    {"batch.key.pattern", CONNECT_KEY_STRING, CONNECT_VERBATIM, "",
     "Records share a request only if this gives the same text. It may have ${topic} and ${key}."},
    {"batch.prefix", CONNECT_KEY_STRING, CONNECT_VERBATIM, "", "What a body begins with."},
    {"batch.suffix", CONNECT_KEY_STRING, CONNECT_VERBATIM, "", "What a body ends with."},
    {"batch.separator", CONNECT_KEY_STRING, CONNECT_VERBATIM, ",", "What stands between two records."},
    CONNECT_OLD_NAME("batch.seperator", "batch.separator"),
    {"regex.patterns", CONNECT_KEY_STRING, CONNECT_VERBATIM, "", "Patterns to replace in each string."},
    {"regex.replacements", CONNECT_KEY_STRING, CONNECT_VERBATIM, "",
     "A replacement for each pattern. It may have ${topic} and ${key}."},
    {"regex.separator", CONNECT_KEY_STRING, CONNECT_VERBATIM, "~", "What separates those of either list."},

    /* errors */
    {"retry.on.status.codes", CONNECT_KEY_LIST, 0, "400-", "The statuses to retry, as in 408,429,500-."},
    {"max.retries", CONNECT_KEY_INT, 0, "5", "How often a request is repeated.", NULL, 0, INT32_MAX},
    {"retry.backoff.ms", CONNECT_KEY_INT, 0, "3000", "The least pause before a retry.", NULL, 0, INT32_MAX},
    {"behavior.on.error", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "fail",
     "After the last retry the task fails, or skips the records.", "fail,log,ignore"},
    CONNECT_REPORTER_KEYS,

    /* logins */
    {"auth.type", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "NONE", "How to log in.", "NONE,BASIC,OAUTH2"},
    {"connection.user", CONNECT_KEY_STRING, 0, "", "The user, for BASIC."},
    {"connection.password", CONNECT_KEY_PASSWORD, 0, NULL, "The password, for BASIC."},
    {"oauth2.token.url", CONNECT_KEY_STRING, CONNECT_TARGET | CONNECT_HOST, "", "Where OAUTH2 gets tokens."},
    {"oauth2.client.id", CONNECT_KEY_STRING, 0, "", "The client's ID."},
    {"oauth2.client.secret", CONNECT_KEY_PASSWORD, 0, NULL, "The client's secret."},
    {"oauth2.client.auth.mode", CONNECT_KEY_STRING, 0, "header",
     "The ID and the secret are sent as a basic login, or in the form.", "header,url"},
    {"oauth2.client.scope", CONNECT_KEY_STRING, 0, "any", "The scope to ask for; empty for none."},
    {"oauth2.token.property", CONNECT_KEY_STRING, 0, "access_token", "The response's field with the token."},
    {"oauth2.client.headers", CONNECT_KEY_PASSWORD, 0, NULL, "More headers for the token's request."},
    {"oauth2.client.header.separator", CONNECT_KEY_STRING, CONNECT_TARGET, "|", "What separates them."},
    TLS_KEY("truststore.certificates", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("truststore.location", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("truststore.type", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("keystore.certificate.chain", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("keystore.location", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("keystore.type", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("enabled.protocols", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("cipher.suites", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("endpoint.identification.algorithm", CONNECT_KEY_STRING, CONNECT_TARGET),
    TLS_KEY("truststore.password", CONNECT_KEY_PASSWORD, 0),
    TLS_KEY("keystore.password", CONNECT_KEY_PASSWORD, 0),
    TLS_KEY("keystore.key", CONNECT_KEY_PASSWORD, 0),
    TLS_KEY("key.password", CONNECT_KEY_PASSWORD, 0),

    CONNECT_LACKING("oauth2.jwt.enabled", "false", "A client logs in with its secret, not with a JWT."),
    CONNECT_LACKING("https.ssl.engine.factory.class", NULL, "No Java class can be loaded."),
    CONNECT_LACKING("csfle.enabled", "false", "Encrypted fields cannot be decrypted."),
    CONNECT_LACKING("connection.disallow.cidr.ranges", NULL, BY_OPERATOR),
    CONNECT_LACKING("connection.disallow.class.e.ips", "false", BY_OPERATOR),
    CONNECT_LACKING("connection.disallow.local.ips", "false", BY_OPERATOR),
    CONNECT_LACKING("connection.disallow.private.ips", "false", BY_OPERATOR),

    CONNECT_UNUSED("connection.allow.cidr.ranges", BY_OPERATOR),
    CONNECT_UNUSED("deletes.send.in.order", "Requests are always in the order of their records."),
    CONNECT_UNUSED("retry.backoff.policy", "The pause between attempts grows automatically."),
    CONNECT_UNUSED_PREFIX("oauth2.jwt.", "It belongs to oauth2.jwt.enabled=true."),
    CONNECT_TUNING("https.ssl.protocol"),
    CONNECT_TUNING("https.ssl.provider"),
    CONNECT_TUNING("https.ssl.keymanager.algorithm"),
    CONNECT_TUNING("https.ssl.trustmanager.algorithm"),
    CONNECT_TUNING("https.ssl.secure.random.implementation"),
    {0},
};
/* clang-format on */
