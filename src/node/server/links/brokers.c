/* There is one line for each address. A broker serves the requests of a connection in order, so a Metadata
 * request that is sent ahead of the first call proves the cluster's id in time, without a round trip. */
#include "node/server/links/brokers.h"

#include <stdio.h>

#include "api/metadata.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/security.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

enum {
    LINES_MAX = 4096,
    RESPONSE_MAX = 256 << 20,
    DECODED_MAX = 1 << 30,
    CONNECT_MS = 10000,
    SILENCE_MS = 3000,
    BACKOFF_MS = 20,
    BACKOFF_MAX_MS = 200,
    /* A silent broker is given up soon, as long as there is hope of a better one. */
    FIRST_TIMEOUT_MS = 2000,
    LAST_TIMEOUT_MS = 8000,
    METADATA_WITHOUT_CREATION = 4, /* the first version that can forbid the creation of topics */
};

struct broker_line {
    struct link_brokers *brokers;
    int32_t id;      /* -1: not known, or no broker is listed at this address now */
    int32_t last_id; /* the broker that was last listed here; -1: none */
    bool is_configured;
    struct client_address address;
    struct channel *channel;
    bool greets, verified;
    struct channel_call greeting;
};

struct link_brokers {
    struct task *task;
    bool own;
    char *cluster_id;
    struct client_security *security;
    VEC(struct broker_line *) lines;
    int any; /* the line that link_brokers_ask_any tries first */
    int timeout_ms;
    struct metadata_request no_topics;
};

/* ---- lines ---- */

static void close_line(struct broker_line *line) {
    struct channel *channel = line->channel;
    line->channel = NULL;
    line->verified = false;
    channel_destroy(channel);
}

/* id: the broker that is listed there, or -1. A broker that has moved takes its line along, or one for each
 * address that a pod has ever had would be tried after each failure. */
static struct broker_line *line_at(struct link_brokers *b, const struct client_address *address, int32_t id) {
    vec_each (line, &b->lines)
        if ((*line)->address.port == address->port && !strcmp((*line)->address.host, address->host))
            return *line;

    vec_each (line, &b->lines) {
        if (id < 0 || (*line)->last_id != id || (*line)->id >= 0 || (*line)->is_configured) continue;
        close_line(*line);
        (*line)->address = *address;
        return *line;
    }
    if (b->lines.n == LINES_MAX) return NULL;

    struct broker_line *line = xcalloc(1, sizeof *line);
    *line = (struct broker_line){.brokers = b, .id = -1, .last_id = -1, .address = *address};
    vec_push(&b->lines, line);
    return line;
}

static struct broker_line *own_line(struct link_brokers *b, int32_t id) {
    struct node *n = b->task->node;
    struct image *image = node_image(n);
    const struct broker *broker = image_broker(image, id);
    const char *listener = config_listeners(n->config)->inter_broker_name;
    const struct endpoint *e = broker && !broker->fenced ? broker_endpoint(broker, listener) : NULL;

    struct client_address address = {.port = e ? e->port : 0};
    if (e) snprintf(address.host, sizeof address.host, "%s", e->host);
    image_unref(image);
    return address.port ? line_at(b, &address, -1) : NULL;
}

static struct broker_line *line_of(struct link_brokers *b, int32_t id) {
    if (id < 0) return NULL;
    if (b->own) return own_line(b, id);

    vec_each (line, &b->lines)
        if ((*line)->id == id) return *line;
    return NULL;
}

void link_brokers_learn(struct link_brokers *b, const struct metadata_response *metadata) {
    vec_each (line, &b->lines) (*line)->id = -1;

    for (int32_t i = 0; i < metadata->brokers_n && i < LINES_MAX; i++) {
        const struct metadata_response_metadata_response_broker *broker = &metadata->brokers[i];
        if (broker->host.len <= 0 || broker->host.len >= CLIENT_HOST_MAX) continue;

        struct client_address address = {.port = broker->port};
        memcpy(address.host, broker->host.s, (size_t)broker->host.len);
        struct broker_line *line = line_at(b, &address, broker->node_id);
        if (line) line->id = line->last_id = broker->node_id;
    }
}

static void on_lost(void *line) { ((struct broker_line *)line)->verified = false; }

static void open_line(struct broker_line *line) {
    struct link_brokers *b = line->brokers;
    struct channel_options options = {.loop = b->task->loop,
                                      .workers = b->task->workers,
                                      .security = b->security,
                                      .client_id = "ottla-link",
                                      .max_response = RESPONSE_MAX,
                                      .silence_ms = SILENCE_MS,
                                      .connect_ms = CONNECT_MS,
                                      .backoff_ms = BACKOFF_MS,
                                      .backoff_max_ms = BACKOFF_MAX_MS,
                                      .drops = true,
                                      .lost = on_lost,
                                      .ctx = line};
    line->channel = channel_create(&options, &line->address);
}

static void close_lines(struct link_brokers *b) {
    vec_each (line, &b->lines) close_line(*line);
}

/* ---- the cluster's id ---- */

static void on_greeted(struct channel_call *greeting, int err, struct reader *body) {
    struct broker_line *line = container_of(greeting, struct broker_line, greeting);
    struct link_brokers *b = line->brokers;
    struct metadata_response r;
    struct arena a;
    arena_init(&a, RESPONSE_MAX);

    line->greets = false;
    if (!err && !metadata_response_decode(&r, body, greeting->version, &a) && r.cluster_id.len > 0) {
        if (!*b->cluster_id) {
            free(b->cluster_id);
            b->cluster_id = xstrdup(work_text(&a, r.cluster_id));
        }
        line->verified = kstr_is(r.cluster_id, b->cluster_id);
    }
    arena_free(&a);
}

static void greet(struct broker_line *line, int64_t deadline_ms) {
    line->greets = true;
    line->greeting = (struct channel_call){.key = API_METADATA,
                                           .at_most = -1,
                                           .at_least = METADATA_WITHOUT_CREATION,
                                           .request = &line->brokers->no_topics,
                                           .deadline_ms = deadline_ms,
                                           .done = on_greeted};
    channel_send(line->channel, &line->greeting);
}

/* ---- calls ---- */

static int decode(struct broker_call *call, struct reader *body) {
    const struct message *m = api_find(call->key)->response;
    size_t len = reader_left(body), limit = call->arena->limit;

    /* The response borrows from its bytes, and the channel's buffer does not last. */
    call->arena->limit = call->arena->used + DECODED_MAX;
    const uint8_t *bytes = arena_memdup(call->arena, body->p, len);
    call->response = arena_calloc(call->arena, 1, m->shape->size);
    struct reader copy = reader_of(bytes, bytes ? len : 0);
    bool decoded = call->response && !m->decode(call->response, &copy, call->sent.version, call->arena);
    call->arena->limit = limit;
    return decoded ? 0 : OE_MALFORMED;
}

static const char *explain(const struct broker_call *call) {
    const struct broker_line *line = call->line;
    const char *what = "sent a response that cannot be parsed";

    if (call->err == OE_CLOSED && line->channel)
        return work_text(call->arena, kstr_of(channel_why(line->channel)));
    if (call->err == OE_CLOSED) what = "the connection was closed here";
    if (call->err == OE_TIMEOUT) what = "no answer in time";
    if (call->err == OE_NOTFOUND) what = "is not a broker of the link's source cluster";
    if (call->err == OE_UNSUPPORTED) what = "does not support a request that links need; it may be too old";
    return arena_printf(call->arena, "%s:%d: %s", line->address.host, line->address.port, what);
}

static void on_answer(struct channel_call *sent, int err, struct reader *body) {
    struct broker_call *call = container_of(sent, struct broker_call, sent);
    struct link_brokers *b = call->line->brokers;

    if (!err && !b->own && !call->line->verified) err = OE_NOTFOUND;
    call->err = err ? err : decode(call, body);
    call->pending = false;
    if (call->err) {
        call->response = NULL;
        call->why = explain(call);
    }

    task_wake(b->task);
    if (call->done) call->done(call);
}

static void send_on(struct broker_line *line, struct broker_call *call, int64_t deadline_ms) {
    if (!line->channel) open_line(line);
    if (!line->brokers->own && !line->verified && !line->greets) greet(line, deadline_ms);

    call->pending = true;
    call->line = line;
    call->sent = (struct channel_call){.key = call->key,
                                       .at_least = call->at_least,
                                       .at_most = call->at_most ? call->at_most : -1,
                                       .is_probe = call->is_probe,
                                       .request = call->request,
                                       .deadline_ms = deadline_ms,
                                       .done = on_answer};
    channel_send(line->channel, &call->sent);
}

static void fail_at_once(struct broker_call *call, int err, const char *why) {
    call->pending = false;
    call->response = NULL;
    call->err = err;
    call->why = why;
}

bool link_brokers_send(struct link_brokers *b, int32_t broker, struct broker_call *call, int timeout_ms) {
    struct broker_line *line = line_of(b, broker);
    if (line)
        send_on(line, call, clock_mono_ms() + timeout_ms);
    else
        fail_at_once(call, OE_NOTFOUND, arena_printf(call->arena, "broker %d is not running", broker));
    return line;
}

void link_brokers_await(struct link_brokers *b, const struct broker_call *calls, int n) {
    for (int i = 0; i < n; i++)
        while (calls[i].pending) {
            if (task_is_stopping(b->task))
                close_lines(b);
            else
                task_wait(b->task, INT64_MAX);
        }
}

void link_brokers_move_on(struct link_brokers *b) {
    for (int i = 1; i < b->lines.n; i++) {
        int at = (b->any + i) % b->lines.n;
        if (b->lines.at[at]->id < 0 || !b->lines.at[at]->verified) continue;

        b->any = at;
        return;
    }
}

int link_brokers_ask_any(struct link_brokers *b, struct broker_call *call, int64_t deadline_ms) {
    fail_at_once(call, OE_TIMEOUT, b->lines.n ? "no answer in time" : "the link does not know its address");
    const char *first_why = NULL;
    bool timed_out = false;

    for (int tries = 0; tries < b->lines.n && !task_is_stopping(b->task); tries++) {
        int64_t began = clock_mono_ms(), until = began + b->timeout_ms;
        if (began >= deadline_ms) break;

        send_on(b->lines.at[b->any], call, until < deadline_ms ? until : deadline_ms);
        link_brokers_await(b, call, 1);
        if (!call->err && clock_mono_ms() - began < FIRST_TIMEOUT_MS / 2) b->timeout_ms = FIRST_TIMEOUT_MS;
        if (!call->err || call->err == OE_UNSUPPORTED) return call->err;

        if (!first_why) first_why = call->why;
        timed_out |= call->err == OE_TIMEOUT;
        b->any = (b->any + 1) % b->lines.n;
    }

    if (timed_out && b->timeout_ms < LAST_TIMEOUT_MS) b->timeout_ms *= 2;
    if (first_why) call->why = first_why;
    return call->err;
}

/* ---- life ---- */

static struct link_brokers *create(struct task *t, struct client_security *security) {
    struct link_brokers *b = xcalloc(1, sizeof *b);
    *b = (struct link_brokers){.task = t, .security = security, .timeout_ms = FIRST_TIMEOUT_MS};
    return b;
}

struct link_brokers *link_brokers_of_source(struct task *t, const char *addresses, const char *cluster_id,
                                            struct client_security *security) {
    struct link_brokers *b = create(t, security);
    b->cluster_id = xstrdup(cluster_id);

    while (*(addresses += strspn(addresses, ", "))) {
        size_t len = strcspn(addresses, ", ");
        struct client_address address;
        if (!client_address_parse(addresses, len, &address)) line_at(b, &address, -1);
        addresses += len;
    }
    vec_each (line, &b->lines) (*line)->is_configured = true;
    return b;
}

struct link_brokers *link_brokers_of_own_cluster(struct task *t) {
    struct link_brokers *b = create(t, t->node->network->to_brokers);
    b->own = true;
    return b;
}

void link_brokers_close(struct link_brokers *b) {
    if (!b) return;
    close_lines(b);
    vec_each (line, &b->lines) free(*line);
    vec_free(&b->lines);

    if (!b->own && b->security) vec_push(&b->task->retired, b->security);
    free(b->cluster_id);
    free(b);
}
