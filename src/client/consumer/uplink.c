#include "client/consumer/uplink.h"

#include "api/find_coordinator.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "kafka/wire/kerr.h"

enum {
    BRIEF_MS = 3000,
    TRANSFER_MS = 15000,
    RESPONSE_MAX = 128 << 20,
    MEMORY_MAX = 512 << 20,
    ONE_COORDINATOR = 3, /* the last version of FindCoordinator that asks for a single key */
};

bool uplink_open(struct uplink *l, struct login who, const char *client_id, struct kstr host, int32_t port) {
    struct client_address to = {.port = port};
    client_connection_init(&l->connection, client_id, RESPONSE_MAX, who.pool->options.security);
    if (host.len <= 0 || host.len >= CLIENT_HOST_MAX) return false;
    memcpy(to.host, host.s, (size_t)host.len);
    if (client_connection_open(&l->connection, &to, clock_mono_ms() + BRIEF_MS)) {
        client_connection_close(&l->connection);
        return false;
    }
    l->login = login_hold(who);
    return true;
}

void uplink_close(struct uplink *l) {
    if (!uplink_is_open(l)) return;
    client_connection_close(&l->connection);
    login_release(l->login);
    l->login.pool = NULL;
}

bool uplink_send(struct uplink *l, int16_t key, int16_t at_most, const void *request, int64_t late_ms) {
    int version = client_version(&l->connection, key, at_most);
    l->until_ms = clock_mono_ms() + late_ms + TRANSFER_MS;
    if (version < 0 ||
        client_send(&l->connection, key, (int16_t)version, request, clock_mono_ms() + BRIEF_MS))
        uplink_close(l);
    return uplink_is_open(l);
}

static bool has_input(const struct uplink *l) { return !connect_wait(l->connection.stream.fd, false, 0); }

bool uplink_is_due(const struct uplink *l) { return has_input(l) || clock_mono_ms() >= l->until_ms; }

bool uplink_receive(struct uplink *l, void *response, struct arena *a) {
    if (!has_input(l) || client_receive(&l->connection, response, a, clock_mono_ms() + TRANSFER_MS))
        uplink_close(l);
    return uplink_is_open(l);
}

/* ---- brief requests ---- */

void login_borrow(struct login who, struct admin *a) {
    *a = (struct admin){
        .client = client_pool_take(who.pool), .timeout_ms = BRIEF_MS, .fail = admin_ignore_failure};
    arena_init(&a->arena, MEMORY_MAX);
}

void login_return(struct login who, struct admin *a) {
    client_pool_return(who.pool, a->client);
    arena_free(&a->arena);
}

int16_t ask_briefly(struct admin *a, struct client_call *call) {
    call->arena = &a->arena;
    if (!call->timeout_ms) call->timeout_ms = a->timeout_ms < BRIEF_MS ? a->timeout_ms : BRIEF_MS;
    if (!client_do(a->client, call)) return call->error ? call->error(call->response) : 0;
    return client_refusal(a->client) ? client_refusal(a->client) : KERR_NETWORK_EXCEPTION;
}

int16_t ask_topics(struct admin *a, const struct kstr *names, int32_t n, struct metadata_response *r) {
    struct metadata_request m;
    metadata_request_init(&m);
    m.allow_auto_topic_creation = false;
    m.topics_n = n;
    if (n > 0 && !(m.topics = arena_calloc(&a->arena, (size_t)n, sizeof *m.topics)))
        return KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < n; i++) m.topics[i].name = names[i];
    return ask_briefly(a, &(struct client_call){.key = API_METADATA, .request = &m, .response = r});
}

int16_t ask_coordinator(struct admin *a, const char *group, struct kstr *host, int32_t *port) {
    struct find_coordinator_request request;
    struct find_coordinator_response r;
    find_coordinator_request_init(&request);
    request.key = kstr_of(group);
    int16_t code = ask_briefly(
        a, &(struct client_call){
               .key = API_FIND_COORDINATOR, .at_most = ONE_COORDINATOR, .request = &request, .response = &r});
    if (code) return code;
    *host = r.host;
    *port = r.port;
    return r.error_code;
}
