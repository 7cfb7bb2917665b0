/* The source of one link: how to connect to it, which brokers it has, and which of them leads what.
 *
 * Metadata comes from any broker that the link knows; after a failure, or after bad news, the next one is
 * asked. It is read again soon after an error, when a session has been silent, and otherwise rarely. An
 * answer counts only if it has the link's cluster id.
 *
 * Even without a failure the brokers take turns. One that is cut off from its cluster names itself as the
 * leader forever, and answers fetches without an error, so the link would stand still and see no lag. */
#include <stdio.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "kafka/config/own.h"
#include "kafka/wire/kerr.h"
#include "node/server/links/copy/copying.h"
#include "node/server/links/source.h"
#include "node/server/node.h"

enum {
    FIRST_PAUSE_MS = 20,
    LONGEST_PAUSE_MS = 500,
    TICK_MS = 1000,
    REFRESH_MS = 10000,
    CONNECT_MS = 5000,
    RESPONSE_MAX = 256 << 20, /* a batch comes whole, whatever the request's limit */
    BROKERS_MAX = 4096,
    DENIALS_LEAST = 5,             /* before a mirror stops; one dead address can use up all of DOUBT_MS */
    METADATA_WITHOUT_CREATION = 4, /* the first version that can forbid the creation of topics */
};

bool topic_is_copied(const struct copied_topic *t) {
    bool follows = t->mirror.state == MIRROR_FOLLOWING || t->mirror.state == MIRROR_REWINDING;
    return follows && !t->stop_reason && t->upstream->link.state == LINK_RUNNING;
}

struct copy *upstream_copy(const struct upstream *u, struct kstr name, const struct uuid *id, int32_t index) {
    const struct copied_topic *t = NULL;
    if (name.len > 0)
        t = hashmap_get(&u->by_name, name.s, (size_t)name.len);
    else if (id)
        t = hashmap_get(&u->by_source_id, id, sizeof *id);
    return t && index >= 0 && index < t->copies.n ? t->copies.at[index] : NULL;
}

struct session *upstream_session(struct upstream *u, int32_t broker) {
    vec_each (s, &u->sessions)
        if ((*s)->broker == broker) return *s;
    return NULL;
}

/* ---- connections ---- */

struct channel *upstream_connect(struct upstream *u, const struct client_address *to, void (*lost)(void *),
                                 void *ctx) {
    struct channel_options options = {.loop = u->copier->loop,
                                      .workers = u->copier->node->workers,
                                      .security = u->security,
                                      .client_id = "ottla-link",
                                      .max_response = RESPONSE_MAX,
                                      .silence_ms = SOURCE_TIMEOUT_MS,
                                      .connect_ms = CONNECT_MS,
                                      .backoff_ms = FIRST_PAUSE_MS,
                                      .backoff_max_ms = LONGEST_PAUSE_MS,
                                      .lost = lost,
                                      .ctx = ctx};
    return channel_create(&options, to);
}

static void send_metadata(struct upstream *u, struct channel *channel, struct channel_call *call,
                          struct metadata_request *request,
                          void (*done)(struct channel_call *, int, struct reader *)) {
    request->allow_auto_topic_creation = false;
    *call = (struct channel_call){.key = API_METADATA,
                                  .at_most = -1,
                                  .at_least = METADATA_WITHOUT_CREATION,
                                  .request = request,
                                  .deadline_ms = loop_now(u->copier->loop) + SOURCE_TIMEOUT_MS,
                                  .done = done};
    channel_send(channel, call);
}

void upstream_greet(struct upstream *u, struct channel *channel, struct channel_call *call,
                    struct metadata_request *request,
                    void (*done)(struct channel_call *, int, struct reader *)) {
    metadata_request_init(request);
    request->topics_n = 0;
    send_metadata(u, channel, call, request, done);
}

/* Decodes an answer into the arena. False: there is none, or it is not of the link's cluster. */
static bool read_metadata(const struct upstream *u, const struct channel *channel,
                          const struct channel_call *call, int err, struct reader *body, struct arena *a,
                          struct metadata_response *r, char why[COPY_PROBLEM_MAX]) {
    const struct client_address *at = channel_address(channel);
    const char *problem = NULL;

    if (err == OE_CLOSED || err == OE_TIMEOUT) {
        snprintf(why, COPY_PROBLEM_MAX, "the source cannot be reached: %.280s", channel_why(channel));
        return false;
    }

    if (err)
        problem = "is older than Apache Kafka 2.1";
    else if (metadata_response_decode(r, body, call->version, a))
        problem = "sends metadata that cannot be read";
    else if (r->cluster_id.len <= 0 || !r->brokers_n)
        problem = "does not know its cluster yet";
    else if (!kstr_is(r->cluster_id, u->link.source_cluster_id))
        problem = "belongs to another cluster than the link's source, so nothing is copied from it";

    if (problem) snprintf(why, COPY_PROBLEM_MAX, "the broker at %.200s:%d %s", at->host, at->port, problem);
    return !problem;
}

bool upstream_is_greeted(const struct upstream *u, const struct channel *channel,
                         const struct channel_call *call, int err, struct reader *body,
                         char why[COPY_PROBLEM_MAX]) {
    struct metadata_response r;
    struct arena a;
    arena_init(&a, RESPONSE_MAX);
    bool ours = read_metadata(u, channel, call, err, body, &a, &r, why);
    arena_free(&a);
    return ours;
}

/* ---- brokers ---- */

static bool is_same_address(const struct client_address *a, const struct client_address *b) {
    return a->port == b->port && !strcmp(a->host, b->host);
}

/* Returns its index, or -1 if there are too many. It replaces `former`, unless that is NULL, configured or in
 * use: each dead address costs a timeout after a failure. */
static int add_address(struct upstream *u, const struct client_address *address,
                       const struct client_address *former) {
    for (int i = 0; i < u->addresses.n; i++)
        if (is_same_address(&u->addresses.at[i], address)) return i;

    for (int i = u->configured_n; former && i < u->addresses.n; i++) {
        if (i == u->address_at || !is_same_address(&u->addresses.at[i], former)) continue;
        u->addresses.at[i] = *address;
        return i;
    }
    if (u->addresses.n == BROKERS_MAX) return -1;

    vec_push(&u->addresses, *address);
    return u->addresses.n - 1;
}

/* Orders the addresses by their turn: the one that is asked now comes last. */
static int turn_of(const struct upstream *u, int at) { return at > u->address_at ? at : at + BROKERS_MAX; }

static void add_addresses(struct upstream *u, const char *list) {
    while (*(list += strspn(list, ", "))) {
        size_t len = strcspn(list, ", ");
        struct client_address address;
        if (!client_address_parse(list, len, &address)) add_address(u, &address, NULL);
        list += len;
    }
}

static void take_broker(struct upstream *u, const struct metadata_response_metadata_response_broker *broker) {
    struct client_address address = {.port = broker->port};
    if (broker->host.len <= 0 || broker->host.len >= CLIENT_HOST_MAX) return;
    memcpy(address.host, broker->host.s, (size_t)broker->host.len);

    struct session *s = upstream_session(u, broker->node_id);
    int at = add_address(u, &address, s ? &s->address : NULL);
    if (at >= 0 && turn_of(u, at) < turn_of(u, u->next_listed_at)) u->next_listed_at = at;

    if (!s && u->sessions.n == BROKERS_MAX) return;
    if (!s) {
        s = session_create(u, broker->node_id);
        vec_push(&u->sessions, s);
    }

    s->is_in_rack = u->rack && kstr_is(broker->rack, u->rack);
    if (is_same_address(&s->address, &address)) return;
    s->address = address;
    session_break(s, "a broker of the source has a new address");
}

/* ---- topics ---- */

/* Nothing is copied until the source names a leader again. */
static void suspend_topic(struct copied_topic *t, const char *problem) {
    vec_each (c, &t->copies) {
        if (!*c) continue;
        copy_locate(*c, -1, -1);
        copy_explain(*c, problem);
    }
}

static void doubt_topic(struct copied_topic *t, enum mirror_reason reason) {
    struct upstream *u = t->upstream;
    int64_t now = loop_now(u->copier->loop);
    if (!t->doubted_since_ms) {
        t->doubted_since_ms = now;
        t->denials = 0;
    }

    u->failed = true; /* another broker may know better */
    suspend_topic(t, mirror_reason_text(reason));
    if (++t->denials >= DENIALS_LEAST && now - t->doubted_since_ms >= DOUBT_MS)
        controller_request_stop(t, reason, -1, -1);
}

/* A source may get topic ids, by an upgrade, after the mirror was created. */
static void learn_source_id(struct copied_topic *t, const struct uuid *id) {
    struct hashmap *by_source_id = &t->upstream->by_source_id;
    if (!uuid_is_zero(&t->source_id) || uuid_is_zero(id) || hashmap_get(by_source_id, id, sizeof *id)) return;

    t->source_id = *id;
    hashmap_put(by_source_id, &t->source_id, sizeof t->source_id, t);
}

static bool is_another_topic(const struct copied_topic *t,
                             const struct metadata_response_metadata_response_topic *source) {
    const struct uuid *id = uuid_is_zero(&t->source_id) ? &t->mirror.source_topic_id : &t->source_id;
    bool comparable = !uuid_is_zero(id) && !uuid_is_zero(&source->topic_id);
    return (comparable && !uuid_equal(id, &source->topic_id)) || source->partitions_n < t->copies.n;
}

static void take_topic(struct copied_topic *t,
                       const struct metadata_response_metadata_response_topic *source) {
    struct upstream *u = t->upstream;
    if (source->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION) {
        doubt_topic(t, MIRROR_SOURCE_DELETED);
        return;
    }
    if (source->error_code) {
        char problem[COPY_PROBLEM_MAX];
        if (source->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
            snprintf(problem, sizeof problem,
                     "the source answers TOPIC_AUTHORIZATION_FAILED; there, run: " LINK_GRANT, "USER",
                     t->name);
        else
            snprintf(problem, sizeof problem, "the source does not describe the topic: %s",
                     kerr_name(source->error_code));
        suspend_topic(t, problem);
        upstream_refresh(u);
        return;
    }
    if (is_another_topic(t, source)) {
        doubt_topic(t, MIRROR_SOURCE_RECREATED);
        return;
    }

    t->doubted_since_ms = 0;
    learn_source_id(t, &source->topic_id);
    for (int32_t i = 0; i < source->partitions_n; i++) {
        const struct metadata_response_metadata_response_partition *p = &source->partitions[i];
        struct copy *c = upstream_copy(u, source->name, NULL, p->partition_index);
        if (!c) continue;

        copy_locate(c, p->leader_id, p->leader_epoch);
        near_take_isr(c, p->isr_nodes, p->isr_nodes_n);
    }
}

/* ---- asking ---- */

static void explain_to_idle_copies(struct upstream *u, const char *why) {
    hashmap_each (struct copied_topic, t, &u->by_name)
        vec_each (c, &t->copies)
            if (*c && topic_is_copied(t)) copy_explain(*c, why);
}

static void take_metadata(struct upstream *u, const struct metadata_response *r) {
    u->next_listed_at = u->address_at;
    for (int32_t i = 0; i < r->brokers_n; i++) take_broker(u, &r->brokers[i]);

    for (int32_t i = 0; i < r->topics_n; i++) {
        struct kstr name = r->topics[i].name;
        struct copied_topic *t = name.len > 0 ? hashmap_get(&u->by_name, name.s, (size_t)name.len) : NULL;
        if (t && topic_is_copied(t)) take_topic(t, &r->topics[i]);
    }
}

static void on_metadata(struct channel_call *call, int err, struct reader *body) {
    struct upstream *u = container_of(call, struct upstream, call);
    u->asking = false;
    arena_free(&u->request_arena);
    if (!u->channel) return; /* it is being closed */

    char why[COPY_PROBLEM_MAX];
    struct metadata_response r;
    struct arena a;
    arena_init(&a, RESPONSE_MAX);
    if (read_metadata(u, u->channel, call, err, body, &a, &r, why)) {
        take_metadata(u, &r);
    } else {
        LOG_LIMITED(LOG_WARN, "link", "link %s: %s", u->link.name, why);
        explain_to_idle_copies(u, why);
        u->failed = true;
    }
    arena_free(&a);

    if (u->failed) upstream_refresh(u);
    loop_timer_set(u->copier->loop, &u->timer, 0);
}

static void close_channel(struct upstream *u) {
    struct channel *channel = u->channel;
    u->channel = NULL;
    channel_destroy(channel);
}

/* False: no topic is copied. */
static bool fill_request(struct upstream *u) {
    struct metadata_request *r = &u->request;
    arena_init(&u->request_arena, SIZE_MAX / 2);
    metadata_request_init(r);
    r->topics = arena_calloc(&u->request_arena, u->by_name.count + 1, sizeof *r->topics);
    r->topics_n = 0;
    ASSERT(r->topics);

    hashmap_each (struct copied_topic, t, &u->by_name) {
        if (!topic_is_copied(t)) continue;
        metadata_request_metadata_request_topic_init(&r->topics[r->topics_n]);
        r->topics[r->topics_n++].name = kstr_of(arena_strndup(&u->request_arena, t->name, strlen(t->name)));
    }

    if (!r->topics_n) arena_free(&u->request_arena);
    return r->topics_n > 0;
}

static void retire_security(struct upstream *u) {
    close_channel(u);
    if (u->security) vec_push(&u->copier->retired, u->security);
    u->security = NULL;
}

/* why: for the sessions, which connect again. */
static void renew_security(struct upstream *u, const char *why) {
    const struct node *n = u->copier->node;
    retire_security(u);
    vec_each (s, &u->sessions) session_break(*s, why);

    struct strbuf error;
    strbuf_init(&error, COPY_PROBLEM_MAX);
    u->unusable[0] = 0;
    link_source_digest(n, u->link.properties, &u->secrets);
    if (link_source_security(n, u->link.properties, &u->security, &error))
        snprintf(u->unusable, sizeof u->unusable, "the link's properties cannot be used on broker %d: %.250s",
                 n->id, strbuf_str(&error));
    strbuf_free(&error);
}

static void ask(struct upstream *u) {
    int64_t now = loop_now(u->copier->loop);
    bool troubled = now - u->asked_ms < 2 * LONGEST_PAUSE_MS;
    u->pause_ms = troubled ? 2 * u->pause_ms : FIRST_PAUSE_MS;
    if (u->pause_ms > LONGEST_PAUSE_MS) u->pause_ms = LONGEST_PAUSE_MS;
    u->asked_ms = now;
    u->refresh_ms = now + REFRESH_MS;

    bool has_had_its_turn = now - u->chosen_ms >= REFRESH_MS && u->next_listed_at != u->address_at;
    if (u->failed || has_had_its_turn) {
        close_channel(u);
        u->address_at = u->failed ? u->address_at + 1 : u->next_listed_at;
        u->chosen_ms = now;
        u->failed = false;
    }

    if (!fill_request(u)) {
        close_channel(u);
        return;
    }

    /* A file that the properties name may have appeared or changed since. */
    uint64_t secrets = u->secrets;
    link_source_digest(u->copier->node, u->link.properties, &secrets);
    if (u->unusable[0] || secrets != u->secrets) renew_security(u, "a file of the link has changed");
    if (u->unusable[0] || !u->addresses.n) {
        explain_to_idle_copies(u, u->unusable[0] ? u->unusable : "the link has no address of its source");
        arena_free(&u->request_arena);
        loop_timer_set(u->copier->loop, &u->timer, now + TICK_MS);
        return;
    }

    u->address_at %= u->addresses.n;
    if (!u->channel) u->channel = upstream_connect(u, &u->addresses.at[u->address_at], NULL, NULL);
    u->asking = true;
    u->requests++;
    send_metadata(u, u->channel, &u->call, &u->request, on_metadata);
}

/* Its broker may have been replaced as a leader. NULL: there is none. */
static const struct session *silent_session(struct upstream *u, int64_t now) {
    vec_each (slot, &u->sessions) {
        const struct session *s = *slot;
        bool waits = s->channel && (!s->greeted || s->fetches_n || s->questions_n);
        if (waits && now - s->answered_ms > SILENT_MS) return s;
    }
    return NULL;
}

static void on_due(struct timer *timer) {
    struct upstream *u = container_of(timer, struct upstream, timer);
    int64_t now = loop_now(u->copier->loop);
    if (u->asking) return;

    const struct session *silent = now - u->asked_ms >= TICK_MS ? silent_session(u, now) : NULL;
    if (silent && u->channel && is_same_address(channel_address(u->channel), &silent->address))
        u->failed = true;

    if (now >= u->refresh_ms || silent)
        ask(u);
    else
        loop_timer_set(u->copier->loop, timer, u->refresh_ms < now + TICK_MS ? u->refresh_ms : now + TICK_MS);
}

void upstream_refresh(struct upstream *u) {
    u->refresh_ms = u->asked_ms + u->pause_ms;
    if (!u->asking) loop_timer_set(u->copier->loop, &u->timer, u->refresh_ms);
}

/* ---- life ---- */

struct upstream *upstream_create(struct copier *copier) {
    struct upstream *u = xcalloc(1, sizeof *u);
    const char *rack = config_client_rack(copier->node->config);
    u->copier = copier;
    u->rack = rack && *rack ? rack : NULL;
    u->timer.on_due = on_due;
    u->controller_timer.on_due = controller_requests_due;
    u->pause_ms = FIRST_PAUSE_MS;
    u->chosen_ms = loop_now(copier->loop);
    pace_set(&u->pace, INT64_MAX);
    hashmap_init(&u->by_name, copier->node->seed);
    hashmap_init(&u->by_source_id, copier->node->seed);
    return u;
}

bool upstream_configure(struct upstream *u, const struct link_config *link, struct arena *arena) {
    bool is_new = !u->link.name;
    bool new_login = is_new || strcmp(u->link.properties, link->properties) != 0;
    bool new_state = is_new || u->link.state != link->state;
    secret_arena_free(&u->arena);
    u->arena = *arena;
    u->link = *link;

    add_addresses(u, link->source);
    if (is_new) u->configured_n = u->addresses.n;
    add_addresses(u, link->brokers);
    if (new_login) renew_security(u, "the link has new properties");

    upstream_refresh(u);
    return new_login || new_state;
}

void upstream_destroy(struct upstream *u) {
    ASSERT(!u->by_name.count);
    catch_up_destroy(u->catch_up);
    vec_each (s, &u->sessions) session_destroy(*s);
    retire_security(u);
    loop_timer_cancel(u->copier->loop, &u->timer);
    loop_timer_cancel(u->copier->loop, &u->controller_timer);

    vec_free(&u->sessions);
    vec_free(&u->addresses);
    hashmap_free(&u->by_name);
    hashmap_free(&u->by_source_id);
    secret_arena_free(&u->arena);
    free(u);
}
