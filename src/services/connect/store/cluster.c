#include "services/connect/store/cluster.h"

#include <stdio.h>

#include "api/describe_cluster.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { IDLE_MAX = 8, RESPONSE_MAX = 128 << 20, REPLICAS = 3 };

void connect_cluster_init(struct connect_cluster *cluster) {
    *cluster = (struct connect_cluster){0};
    known_brokers_init(&cluster->known);
    mutex_init(&cluster->lock);
}

void connect_cluster_free(struct connect_cluster *cluster) {
    vec_each (client, &cluster->idle) client_destroy(*client);
    vec_free(&cluster->idle);
    mutex_destroy(&cluster->lock);
    known_brokers_destroy(&cluster->known);
}

/* ---- the pool ---- */

/* The one user lives as long as the cluster, so it needs no count. */
static void keep_user(void *users, void *user) {}

static struct client_security *security_of(void *user) {
    const struct connect_cluster *cluster = user;
    return cluster->security;
}

static struct client *borrow_client(void *users, void *user) {
    struct connect_cluster *cluster = user;
    mutex_lock(&cluster->lock);
    struct client *client = cluster->idle.n ? cluster->idle.at[--cluster->idle.n] : NULL;
    mutex_unlock(&cluster->lock);
    if (client) return client;

    int err = client_create(&(struct client_options){.bootstrap = cluster->bootstrap,
                                                     .client_id = "ottla-connect",
                                                     .timeout_ms = CONNECT_CALL_MS,
                                                     .max_response = RESPONSE_MAX,
                                                     .security = cluster->security,
                                                     .known = &cluster->known},
                            &client);
    ASSERT(!err);
    return client;
}

static void return_client(void *users, void *user, struct client *client) {
    struct connect_cluster *cluster = user;
    mutex_lock(&cluster->lock);
    bool is_kept = cluster->idle.n < IDLE_MAX;
    if (is_kept) vec_push(&cluster->idle, client);
    mutex_unlock(&cluster->lock);
    if (!is_kept) client_destroy(client);
}

struct login connect_cluster_login(struct connect_cluster *cluster) {
    static const struct login_ops ops = {keep_user, keep_user, security_of, borrow_client, return_client};
    return (struct login){&ops, NULL, cluster};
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

int connect_cluster_usual_replicas(struct admin *admin, int16_t *replicas, struct connect_error *error) {
    struct describe_cluster_request request;
    struct describe_cluster_response response;
    describe_cluster_request_init(&request);
    request.include_fenced_brokers = true;
    if (admin_send(admin, API_DESCRIBE_CLUSTER, &request, &response))
        return connect_cluster_fail(admin, KERR_NETWORK_EXCEPTION, error, "Cannot count the brokers");

    *replicas = (int16_t)(response.brokers_n < REPLICAS ? response.brokers_n : REPLICAS);
    return 0;
}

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
