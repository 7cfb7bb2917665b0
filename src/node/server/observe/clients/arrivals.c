/* See arrivals.h. A watch is about one host, one listener, and the brokers that the host was sent to, in
 * their present registrations. Its states:
 *
 *   WAITING → (the client is overdue) → ASKING the other brokers, if any → WAITING again, after a report
 *                                                                        → OVER: it has arrived
 *   any but OVER → (its host arrives here) → VISITED → (that was through a former address) → WAITING
 *
 * No timer runs for a watch: a client that is stuck keeps asking, and each question is a moment to judge. */
#include "node/server/observe/clients/arrivals.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/init_producer_id.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/server/network/accept/acceptor.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/observe/events/event_log.h"

enum {
    HOSTS_MAX = 4096, /* without an open connection; then the one that has left first is forgotten */
    WATCHES_MAX = 256,
    ANSWERS_WATCHED = 250, /* per connection */
    RETRIES = 2,
    TURN_INTERVAL_MS = 500,
    SILENT_MS = 30000,      /* a client that has not asked for this long starts over */
    JAVA_FIRST_ANSWERS = 4, /* that a Java client gets on its bootstrap connection, at most */
    RECONNECT_MS = 60000,   /* after the start, in which running clients come back by a former address */
    BRIEF_MS = 15000,       /* such a client has learnt the new address, and has left, within this time */
    CLIENT_TEXT = 64,
    KEY_TEXT = ARRIVAL_LISTENER + 48,
    TEXT = 1024,
};

struct watch {
    struct absentee is;
    enum { WAITING, ASKING, VISITED, OVER } state;
    struct destinations to;
    struct socket_peer reached; /* this node's end of the client's connection; port 0: not known */
    char client[CLIENT_TEXT];
    int64_t since_ms, asked_ms; /* monotonic: the first and the last question that count */
    int32_t correlation_id, retries;
    bool is_reported;
};

struct arrived_host {
    int64_t heard_ms;          /* monotonic */
    int64_t first_ms, last_ms; /* monotonic: when it was heard on a connection that had arrived */
    int local_port;
    int connections;                    /* that have arrived, and are open */
    struct arrived_host *older, *newer; /* among the hosts that have left */
    char key[KEY_TEXT];
};

struct arrivals {
    struct node *node;
    int64_t timeout_ms;
    int64_t began_ms; /* monotonic */
    struct mutex lock;
    struct hashmap hosts; /* "listener host" and "listener " → struct arrived_host, owned */
    struct arrived_host *first_left, *last_left;
    int left_n;
    int64_t next_turn_ms;
    struct watch **watches;
    int watches_n;
};

/* The timer of a Java client's connection. */
struct stay {
    struct timer timer;
    struct arrivals *arrivals;
    uint64_t watch;
};

void destinations_add(struct destinations *d, int32_t broker) {
    int32_t at = 0;
    if (d->n > ARRIVAL_BROKERS) return;
    while (at < d->n && d->ids[at] < broker) at++;
    if (at < d->n && d->ids[at] == broker) return;
    if (d->n++ == ARRIVAL_BROKERS) return;
    memmove(d->ids + at + 1, d->ids + at, (size_t)(d->n - 1 - at) * sizeof *d->ids);
    d->ids[at] = broker;
}

/* ---- hosts that have arrived; with the lock ---- */

static size_t key_of(char key[KEY_TEXT], struct kstr listener, struct kstr host) {
    snprintf(key, KEY_TEXT, "%.*s %.*s",
             listener.len < ARRIVAL_LISTENER ? listener.len : ARRIVAL_LISTENER - 1,
             listener.s ? listener.s : "", host.len, host.s ? host.s : "");
    return strlen(key);
}

/* host "": any. */
static bool has(const struct arrivals *a, struct kstr listener, struct kstr host) {
    char key[KEY_TEXT];
    return hashmap_get(&a->hosts, key, key_of(key, listener, host)) != NULL;
}

/* Has the host shown that it can reach the advertised address? A client that ran before this broker started
 * comes back to the address that it knew, and sends a few requests before it learns the present one. So a
 * brief and early visit counts only while it lasts. */
static bool has_found_address(const struct arrivals *a, struct kstr listener, struct kstr host) {
    char key[KEY_TEXT];
    const struct arrived_host *arrived = hashmap_get(&a->hosts, key, key_of(key, listener, host));
    if (!arrived) return false;

    bool was_early = arrived->first_ms - a->began_ms < RECONNECT_MS;
    bool was_brief = arrived->last_ms - arrived->first_ms < BRIEF_MS;
    return !was_early || !was_brief || clock_mono_ms() - arrived->last_ms < BRIEF_MS;
}

static void unlist_left(struct arrivals *a, struct arrived_host *host) {
    ASSERT(!host->connections && a->left_n > 0);
    *(host->older ? &host->older->newer : &a->first_left) = host->newer;
    *(host->newer ? &host->newer->older : &a->last_left) = host->older;
    a->left_n--;
}

/* Counts the connection for the host. */
static struct arrived_host *remember(struct arrivals *a, const struct connection *c, struct kstr listener,
                                     struct kstr host) {
    char key[KEY_TEXT];
    struct arrived_host *arrived = hashmap_get(&a->hosts, key, key_of(key, listener, host));
    if (arrived && !arrived->connections) unlist_left(a, arrived);

    if (!arrived) {
        struct socket_peer local;
        socket_local(c->stream.fd, &local);

        arrived = xcalloc(1, sizeof *arrived);
        arrived->local_port = local.port;
        arrived->heard_ms = arrived->first_ms = arrived->last_ms = clock_mono_ms();
        hashmap_put(&a->hosts, arrived->key, key_of(arrived->key, listener, host), arrived);
    }
    arrived->connections++;
    return arrived;
}

static void note_departure(struct arrivals *a, struct arrived_host *host) {
    ASSERT(host->connections > 0);
    if (--host->connections) return;

    host->older = a->last_left;
    host->newer = NULL;
    *(a->last_left ? &a->last_left->newer : &a->first_left) = host;
    a->last_left = host;
    if (++a->left_n <= HOSTS_MAX) return;

    struct arrived_host *oldest = a->first_left;
    unlist_left(a, oldest);
    hashmap_del(&a->hosts, oldest->key, strlen(oldest->key));
    free(oldest);
}

bool arrivals_have(struct arrivals *a, struct kstr listener, struct kstr host) {
    if (!a) return true;
    mutex_lock(&a->lock);
    bool is_here = has(a, listener, host);
    mutex_unlock(&a->lock);
    return is_here;
}

/* ---- hosts that have fallen silent ---- */

/* With the lock. */
static void hear_host(struct arrivals *a, const struct connection *c, const char *host) {
    char key[KEY_TEXT];
    size_t len = key_of(key, kstr_of(acceptor_name(c->acceptor)), kstr_of(host));
    struct arrived_host *arrived = hashmap_get(&a->hosts, key, len);
    if (!arrived) return;

    arrived->heard_ms = loop_now(c->net->loop);
    if (c->has_arrived) arrived->last_ms = arrived->heard_ms;
}

void arrivals_hear(const struct connection *c) {
    struct arrivals *a = c->net->node->network->arrivals;
    if (!a || c->listener != API_BROKER) return;

    /* A health check, or a proxy that forwards nothing, only connects. */
    if (!c->has_arrived && !c->is_remembered) return;

    mutex_lock(&a->lock);
    hear_host(a, c, c->peer.host);
    hear_host(a, c, "");
    mutex_unlock(&a->lock);
}

int arrivals_port(struct arrivals *a, struct kstr listener) {
    if (!a) return 0;

    char key[KEY_TEXT];
    mutex_lock(&a->lock);
    const struct arrived_host *arrived = hashmap_get(&a->hosts, key, key_of(key, listener, KSTR("")));
    int port = arrived ? arrived->local_port : 0;
    mutex_unlock(&a->lock);
    return port;
}

int64_t arrivals_silent_ms(struct arrivals *a, struct kstr listener, struct kstr host) {
    if (!a) return -1;

    char key[KEY_TEXT];
    mutex_lock(&a->lock);
    const struct arrived_host *arrived = hashmap_get(&a->hosts, key, key_of(key, listener, host));
    int64_t silent_ms = arrived ? clock_mono_ms() - arrived->heard_ms : -1;
    mutex_unlock(&a->lock);
    return silent_ms;
}

int64_t arrivals_watched_ms(const struct arrivals *a) { return clock_mono_ms() - a->began_ms; }

bool arrivals_take_turn(struct arrivals *a, int64_t now_ms) {
    if (!a) return false;

    mutex_lock(&a->lock);
    bool is_due = now_ms >= a->next_turn_ms;
    if (is_due) a->next_turn_ms = now_ms + TURN_INTERVAL_MS;
    mutex_unlock(&a->lock);
    return is_due;
}

/* ---- reports; with the lock ---- */

static bool is_sent_here(const struct arrivals *a, const struct watch *w) { return w->is.others.n < w->to.n; }

static void add_address(struct strbuf *to, const char *host, int port) {
    strbuf_addf(to, strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, port);
}

/* The broker's line with another address for the listener. Of another broker the address is not known. */
static void write_fix(struct strbuf *to, const struct arrivals *a, const struct watch *w,
                      const struct broker *b) {
    bool is_known = b->id == a->node->id && w->reached.port;
    strbuf_adds(to, "advertised.listeners=");
    for (int32_t i = 0; i < b->endpoints_n; i++) {
        const struct endpoint *e = &b->endpoints[i];
        bool is_wrong = !strcmp(e->listener, w->is.listener);
        strbuf_addf(to, "%s%s://", i ? "," : "", e->listener);
        add_address(to,
                    !is_wrong  ? e->host
                    : is_known ? w->reached.host
                               : "HOST",
                    is_wrong && is_known ? w->reached.port : e->port);
    }
}

static void report(struct arrivals *a, struct watch *w) {
    struct image *image = node_image(a->node);
    const struct broker *b = image_broker(image, is_sent_here(a, w) ? a->node->id : w->to.ids[0]);
    const struct endpoint *e = b && !b->fenced ? broker_endpoint(b, w->is.listener) : NULL;
    struct event event = event_new(EVENTS_ADDRESS, "never-arrived");
    struct strbuf text, fix;
    strbuf_init(&text, TEXT);
    strbuf_init(&fix, TEXT);
    if (e) {
        strbuf_adds(&text, "was sent to ");
        add_address(&text, e->host, e->port);
        strbuf_addf(&text, ", which broker %d advertises for listener %s, and never arrived", b->id,
                    e->listener);
        write_fix(&fix, a, w, b);
        event.resource = kstr_of(w->is.listener);
        event.broker = b->id;
        event.client = kstr_of(w->client);
        event.host = kstr_of(w->is.host);
        event.text = kstr_of(strbuf_str(&text));
        event.detail = kstr_of(strbuf_str(&fix));
        event_log_note(a->node->event_log, &event);
    }
    if (e && !w->is_reported)
        LOG_LIMITED(
            LOG_WARN, "server",
            "client %s at %s %s. Give the broker an address that this client can reach, such as %s (behind a "
            "port mapping: the address in the client's bootstrap.servers)",
            w->client, w->is.host, strbuf_str(&text), strbuf_str(&fix));
    w->is_reported |= e != NULL;
    strbuf_free(&text);
    strbuf_free(&fix);
    image_unref(image);
}

static void settle(struct arrivals *a, struct watch *w, enum absence answer) {
    if (answer == ABSENCE_REAL) report(a, w);
    if (answer == ABSENCE_ARRIVED && w->is_reported) {
        event_log_forget(a->node->event_log, EVENTS_ADDRESS, kstr_of(w->is.host), kstr_of(w->is.listener));
        LOG_LIMITED(LOG_INFO, "server", "a client at %s has arrived at listener %s after all", w->is.host,
                    w->is.listener);
    }
    w->state = answer == ABSENCE_ARRIVED ? OVER : WAITING;
    w->since_ms = w->asked_ms;
    w->retries = 0;
}

/* Moves the watch into the state VISITED, or out of it. */
static void follow_visits(struct arrivals *a, struct watch *w) {
    if (w->state == OVER || !is_sent_here(a, w)) return;

    if (has_found_address(a, kstr_of(w->is.listener), kstr_of(w->is.host))) {
        if (w->state != VISITED) settle(a, w, ABSENCE_ARRIVED);
        w->state = VISITED;
    } else if (w->state == VISITED) {
        settle(a, w, ABSENCE_UNKNOWN);
    }
}

/* ---- watches ---- */

static struct watch *find(const struct arrivals *a, uint64_t id) {
    for (int i = 0; i < a->watches_n; i++)
        if (a->watches[i]->is.id == id) return a->watches[i];
    return NULL;
}

/* Takes the place of the one that was asked for least recently, if there are too many. */
static struct watch *add_watch(struct arrivals *a) {
    if (!a->watches) a->watches = xcalloc(WATCHES_MAX, sizeof(struct watch *));
    if (a->watches_n < WATCHES_MAX) return a->watches[a->watches_n++] = xcalloc(1, sizeof(struct watch));
    struct watch *oldest = a->watches[0];
    for (int i = 1; i < a->watches_n; i++)
        if (a->watches[i]->asked_ms < oldest->asked_ms) oldest = a->watches[i];
    return memset(oldest, 0, sizeof *oldest);
}

void arrivals_settle(struct arrivals *a, uint64_t id, enum absence answer) {
    mutex_lock(&a->lock);
    struct watch *w = find(a, id);
    if (w && w->state == ASKING) settle(a, w, answer);
    mutex_unlock(&a->lock);
}

static bool needs_its_broker(const struct request *r, const void *body) {
    switch (r->handler->key) {
    case API_API_VERSIONS:
    case API_SASL_HANDSHAKE:
    case API_SASL_AUTHENTICATE:
    case API_METADATA:
    case API_FIND_COORDINATOR:
    case API_DESCRIBE_CLUSTER:
    case API_DESCRIBE_TOPIC_PARTITIONS:
    case API_GET_TELEMETRY_SUBSCRIPTIONS:
    case API_PUSH_TELEMETRY:
    case API_CREATE_TOPICS:
    case API_DESCRIBE_CONFIGS:
    case API_DESCRIBE_QUORUM:
    case API_LIST_PARTITION_REASSIGNMENTS:
    case API_DESCRIBE_CAUSES: return false;
    case API_INIT_PRODUCER_ID:
        return ((const struct init_producer_id_request *)body)->transactional_id.len >= 0;
    default: return r->handler->key < API_OWN;
    }
}

void arrivals_see(struct request *r, const void *body) {
    struct arrivals *a = r->node->network->arrivals;
    struct connection *c = r->conn;
    struct kstr listener = kstr_of(acceptor_name(c->acceptor)), host = kstr_of(c->peer.host);
    c->has_arrived = c->listener != API_BROKER || !a;
    if (c->has_arrived || !needs_its_broker(r, body)) return;
    c->has_arrived = true;
    mutex_lock(&a->lock);
    bool is_new = !has_found_address(a, listener, host);
    c->arrived_host = remember(a, c, listener, host);
    if (!has(a, listener, KSTR(""))) remember(a, c, listener, KSTR("")); /* which never leaves */
    hear_host(a, c, "");
    hear_host(a, c, c->peer.host);
    for (int i = 0; is_new && i < a->watches_n; i++) {
        struct watch *w = a->watches[i];
        if (kstr_is(listener, w->is.listener) && kstr_is(host, w->is.host)) follow_visits(a, w);
    }
    mutex_unlock(&a->lock);
}

/* ---- clients that are sent somewhere ---- */

bool arrivals_are_watched(const struct request *r) {
    return r->conn && r->conn->answers_watched < ANSWERS_WATCHED && r->node->network->arrivals;
}

static bool is_java(const struct connection *c) {
    return c->software_name && !strcmp(c->software_name, "apache-kafka-java");
}

static bool is_reached_at(const struct endpoint *e, const struct socket_peer *at) {
    bool is_local = !strcmp(at->host, "127.0.0.1") || !strcmp(at->host, "::1");
    return e->port == at->port && (!strcmp(e->host, at->host) || (is_local && !strcmp(e->host, "localhost")));
}

static uint64_t id_of(struct request *r, const struct destinations *to) {
    char key[KEY_TEXT];
    uint64_t id =
        hash_bytes(key, key_of(key, kstr_of(request_listener(r)), kstr_of(request_host(r))), r->node->seed);
    for (int32_t i = 0; i < to->n; i++) {
        const struct broker *b = image_broker(request_image(r), to->ids[i]);
        const int64_t life[] = {to->ids[i], b ? b->epoch : -1};
        id = hash_bytes(life, sizeof life, id);
    }
    return id;
}

/* With the lock. */
static struct watch *begin(struct arrivals *a, struct request *r, const struct destinations *to,
                           uint64_t id) {
    struct watch *w = add_watch(a);
    const struct broker *self = image_broker(request_image(r), r->node->id);
    const struct endpoint *e = self ? broker_endpoint(self, request_listener(r)) : NULL;
    w->is.id = id;
    w->to = *to;
    w->asked_ms = INT64_MIN / 2;
    snprintf(w->is.listener, sizeof w->is.listener, "%s", request_listener(r));
    snprintf(w->is.host, sizeof w->is.host, "%s", request_host(r));
    for (int32_t i = 0; i < to->n; i++)
        if (to->ids[i] != r->node->id) destinations_add(&w->is.others, to->ids[i]);
    socket_local(r->conn->stream.fd, &w->reached);
    if (is_sent_here(a, w) && e && is_reached_at(e, &w->reached)) w->state = OVER;
    return w;
}

/* With the lock. A program that is started again and again, as a health check is, begins its correlation ids
 * again each time. */
static bool is_overdue(const struct arrivals *a, struct watch *w, const struct request *r) {
    int64_t now = loop_now(r->net->loop);
    if (now - w->asked_ms > SILENT_MS) {
        w->since_ms = now;
        w->retries = 0;
    } else if (w->state == WAITING && r->correlation_id > w->correlation_id && w->retries < RETRIES) {
        w->retries++;
    }
    bool is_retry = r->correlation_id > w->correlation_id;
    w->asked_ms = now;
    w->correlation_id = r->correlation_id;
    if (w->state != WAITING) return false;
    snprintf(w->client, sizeof w->client, "%.*s", r->client_id.len > 0 ? r->client_id.len : 0,
             r->client_id.s ? r->client_id.s : "");
    return is_retry && w->retries >= RETRIES && now - w->since_ms >= a->timeout_ms;
}

static void on_stay(struct timer *t) {
    struct stay *s = (struct stay *)t;
    struct arrivals *a = s->arrivals;
    mutex_lock(&a->lock);
    struct watch *w = find(a, s->watch);
    if (w && w->state == WAITING && !w->is_reported && !has(a, kstr_of(w->is.listener), KSTR("")))
        report(a, w);
    mutex_unlock(&a->lock);
}

static void watch_stay(struct arrivals *a, struct request *r, uint64_t id) {
    struct connection *c = r->conn;
    if (c->stay || !is_java(c) || image_brokers_n(request_image(r)) != 1) return;
    c->stay = xmalloc(sizeof *c->stay);
    *c->stay = (struct stay){.timer.on_due = on_stay, .arrivals = a, .watch = id};
    loop_timer_set(r->net->loop, &c->stay->timer, loop_now(r->net->loop) + a->timeout_ms);
}

void arrivals_sent(struct request *r, const struct destinations *to) {
    struct arrivals *a = r->node->network->arrivals;
    r->conn->answers_watched++;
    if (!to->n || to->n > ARRIVAL_BROKERS) return;
    uint64_t id = id_of(r, to);
    mutex_lock(&a->lock);
    struct watch *w = find(a, id);
    if (!w) w = begin(a, r, to, id);
    follow_visits(a, w);

    /* Java clients drop their bootstrap addresses at once, so this connection went to the advertised one. */
    if (is_java(r->conn) && r->conn->answers_watched > JAVA_FIRST_ANSWERS && is_sent_here(a, w) &&
        w->state != OVER)
        settle(a, w, ABSENCE_ARRIVED);
    bool asks_others = false;
    if (is_overdue(a, w, r)) {
        asks_others = w->is.others.n > 0;
        w->state = ASKING;
        if (!asks_others) settle(a, w, ABSENCE_REAL);
    }
    bool waits = w->state == WAITING;
    struct absentee absentee = w->is;
    mutex_unlock(&a->lock);
    if (waits) watch_stay(a, r, id);
    if (asks_others) r->node->hooks->client_is_absent(r->node, &absentee);
}

bool arrivals_have_timer(const struct connection *c) { return c->stay && heap_has(&c->stay->timer.node); }

void arrivals_end(struct connection *c) {
    if (c->stay) loop_timer_cancel(c->net->loop, &c->stay->timer);
    free(c->stay);
    if (!c->arrived_host) return;

    struct arrivals *a = c->net->node->network->arrivals;
    mutex_lock(&a->lock);
    note_departure(a, c->arrived_host);
    mutex_unlock(&a->lock);
}

/* ---- life ---- */

struct arrivals *arrivals_create(struct node *n) {
    if (!config_arrival_timeout_ms(n->config)) return NULL;
    struct arrivals *a = xcalloc(1, sizeof *a);
    a->node = n;
    a->timeout_ms = config_arrival_timeout_ms(n->config);
    a->began_ms = clock_mono_ms();
    mutex_init(&a->lock);
    hashmap_init(&a->hosts, n->seed);
    return a;
}

void arrivals_free(struct arrivals *a) {
    if (!a) return;
    hashmap_free_with_values(&a->hosts);
    for (int i = 0; i < a->watches_n; i++) free(a->watches[i]);
    free(a->watches);
    mutex_destroy(&a->lock);
    free(a);
}
