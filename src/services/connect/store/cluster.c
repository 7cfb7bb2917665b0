#include "services/connect/store/cluster.h"

#include <stdio.h>

#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { IDLE_MAX = 8, RESPONSE_MAX = 128 << 20 };

/* ---- the pool ---- */

void connect_cluster_open(struct connect_cluster *cluster) {
    struct client_options options = {.bootstrap = cluster->bootstrap,
                                     .client_id = "ottla-connect",
                                     .timeout_ms = CONNECT_CALL_MS,
                                     .max_response = RESPONSE_MAX,
                                     .security = cluster->security};
    client_pool_init(&cluster->pool, &options, IDLE_MAX);
    cluster->is_open = true;
}

void connect_cluster_free(struct connect_cluster *cluster) {
    if (cluster->is_open) client_pool_free(&cluster->pool);
}

struct login connect_cluster_login(struct connect_cluster *cluster) {
    ASSERT(cluster->is_open);
    return (struct login){&cluster->pool};
}

void connect_cluster_borrow(struct connect_cluster *cluster, struct admin *admin) {
    login_borrow(connect_cluster_login(cluster), admin);
    admin->security = cluster->security;
    admin->timeout_ms = CONNECT_CALL_MS;
}

void connect_cluster_return(struct connect_cluster *cluster, struct admin *admin) {
    login_return(connect_cluster_login(cluster), admin);
}

/* ---- errors ---- */

int connect_cluster_fail(const struct admin *admin, int16_t code, struct connect_error *error,
                         const char *format, ...) {
    char what[sizeof error->message / 2];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);

    const char *why = client_why(admin->client);
    if (code == KERR_NETWORK_EXCEPTION)
        return connect_fail(error, OE_AGAIN, "%s: %s", what, *why ? why : "the cluster does not answer");
    return connect_fail(error, OE_AGAIN, "%s: %s (%s)", what, kerr_message(code), kerr_name(code));
}

bool connect_cluster_is_refusal(int16_t code) {
    switch (code) {
    case KERR_TOPIC_AUTHORIZATION_FAILED:
    case KERR_GROUP_AUTHORIZATION_FAILED:
    case KERR_CLUSTER_AUTHORIZATION_FAILED:
    case KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    case KERR_INVALID_TOPIC_EXCEPTION:
    case KERR_INVALID_PARTITIONS:
    case KERR_INVALID_REPLICATION_FACTOR:
    case KERR_INVALID_CONFIG:
    case KERR_INVALID_SESSION_TIMEOUT:
    case KERR_INVALID_TRANSACTION_TIMEOUT:
    case KERR_INCONSISTENT_GROUP_PROTOCOL:
    case KERR_OFFSET_METADATA_TOO_LARGE:
    case KERR_POLICY_VIOLATION:
    case KERR_UNSUPPORTED_VERSION: return true;
    default: return false;
    }
}

/* ---- topics ---- */

int connect_cluster_create_topic(struct admin *admin, struct create_topics_request_creatable_topic *topic,
                                 struct connect_error *error) {
    struct create_topics_request request = {.topics = topic, .topics_n = 1, .timeout_ms = admin->timeout_ms};
    struct create_topics_response response;
    int16_t code = KERR_NETWORK_EXCEPTION;
    struct kstr message = KSTR_NULL;
    if (!admin_send(admin, API_CREATE_TOPICS, &request, &response) && response.topics_n == 1) {
        code = response.topics->error_code;
        message = response.topics->error_message;
    }
    if (!code || code == KERR_TOPIC_ALREADY_EXISTS) return 0;

    if (message.len > 0)
        connect_fail(error, OE_AGAIN, "Cannot create the topic %.*s: %.*s (%s)", topic->name.len,
                     topic->name.s, message.len, message.s, kerr_name(code));
    else
        connect_cluster_fail(admin, code, error, "Cannot create the topic %.*s", topic->name.len,
                             topic->name.s);
    return connect_cluster_is_refusal(code) ? OE_INVALID : OE_AGAIN;
}
