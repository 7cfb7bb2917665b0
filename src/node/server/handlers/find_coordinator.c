/* FindCoordinator: the broker that leads the partition of the internal topic to which the key belongs. The
 * first request creates the topic. Apache Kafka then answers COORDINATOR_NOT_AVAILABLE, and librdkafka asks
 * again after a second; here the answer waits for the topic and its coordinators, which takes some
 * milliseconds. KafkaApis.handleFindCoordinatorRequest. */
#include "node/server/handlers/handlers.h"

#include <string.h>

#include "api/find_coordinator.h"
#include "base/container_of.h"
#include "base/io/loop.h"
#include "base/uuid.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/runtime/coord.h"
#include "node/server/control/auto_create.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/network/net.h"
#include "node/server/network/security/access.h"
#include "node/server/observe/clients/arrivals.h"
#include "node/server/observe/clients/complaints.h"
#include "node/server/observe/clients/lost_route.h"

enum {
    FIRST_VERSION_WITH_BATCHES = 4,
    FIRST_VERSION_WITH_SHARE = 6,
    UUID_LETTERS_MAX = 24,
    POLL_MS = 2,  /* between checks for the new topic */
    WAIT_MS = 500 /* for it, at most */
};

/* A request whose topic is being created. */
struct waiting {
    struct timer timer;
    struct request *request;
    const struct find_coordinator_request *in;
    int64_t until;
};

struct found {
    int16_t error;
    bool no_topic; /* that the coordinator needs */
    int32_t node;
    struct kstr host;
    int32_t port;
};

static struct found none(int16_t error) {
    return (struct found){.error = error, .node = -1, .host = KSTR(""), .port = -1};
}

/* Where the last colon before `end` is; −1: nowhere. */
static int32_t colon_before(struct kstr s, int32_t end) {
    while (--end >= 0 && s.s[end] != ':') continue;
    return end;
}

/* Parses "group:topicId:partition", where the group may contain colons; false: it is not such a key. *key is
 * then in the form whose hash chooses the partition (SharePartitionKey). */
static bool read_share_key(struct request *r, struct kstr *key) {
    struct kstr k = *key;
    char id[UUID_LETTERS_MAX + 1], text[UUID_TEXT];
    struct uuid topic;
    int64_t partition = 0;
    while (k.len > 0 && k.s[k.len - 1] == ':') k.len--;
    int32_t second = colon_before(k, k.len), first = colon_before(k, second), group = 0;
    if (first <= 0 || second - first - 1 > UUID_LETTERS_MAX) return false;
    while (group < first && (unsigned char)k.s[group] <= ' ') group++;
    memcpy(id, k.s + first + 1, (size_t)(second - first - 1));
    id[second - first - 1] = 0;
    if (group == first || uuid_parse(id, &topic)) return false;
    int32_t at = second + 1, sign = at < k.len && (k.s[at] == '-' || k.s[at] == '+') ? at++ : -1;
    if (at == k.len) return false;
    for (; at < k.len && partition <= INT32_MAX; at++) {
        if (k.s[at] < '0' || k.s[at] > '9') return false;
        partition = partition * 10 + k.s[at] - '0';
    }
    if (sign >= 0 && k.s[sign] == '-') partition = -partition;
    if (partition > INT32_MAX || partition < INT32_MIN) return false;
    *key = kstr_of(
        arena_printf(&r->arena, "%.*s:%s:%lld", first, k.s, uuid_format(&topic, text), (long long)partition));
    return key->len >= 0;
}

static struct found find_partition(struct request *r, enum coordinator_kind kind, struct kstr key) {
    const struct image *image = request_image(r);
    struct kstr name = coordinators_topic(r->node->coordinators, kind);
    const struct topic *t = image_topic_by_name(image, name.s, (size_t)name.len);
    if (!t) {
        struct found f = none(KERR_COORDINATOR_NOT_AVAILABLE);
        f.no_topic = true;
        return f;
    }
    int32_t index = coord_partition_of(coordinators_get(r->node->coordinators, kind), key);
    const struct partition *p = topic_partition(t, index);
    const struct broker *b = p && p->leader != NO_LEADER ? image_broker(image, p->leader) : NULL;
    const struct endpoint *e = b && !b->fenced ? broker_endpoint(b, request_listener(r)) : NULL;
    if (!e) return none(KERR_COORDINATOR_NOT_AVAILABLE);
    return (struct found){.node = b->id, .host = kstr_of(e->host), .port = e->port};
}

static struct found find(struct request *r, int8_t type, struct kstr key) {
    if (type < 0 || type >= COORDINATORS) return none(KERR_INVALID_REQUEST);
    if (type == COORDINATOR_GROUP && !access_allowed(r, ACL_DESCRIBE, ACL_GROUP, key))
        return none(KERR_GROUP_AUTHORIZATION_FAILED);
    if (type == COORDINATOR_TXN && !access_allowed(r, ACL_DESCRIBE, ACL_TRANSACTIONAL_ID, key))
        return none(KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    if (type == COORDINATOR_SHARE && r->version >= FIRST_VERSION_WITH_SHARE &&
        !access_cluster(r, ACL_CLUSTER_ACTION))
        return none(KERR_CLUSTER_AUTHORIZATION_FAILED);
    if (type == COORDINATOR_SHARE && (r->version < FIRST_VERSION_WITH_SHARE || !read_share_key(r, &key)))
        return none(KERR_INVALID_REQUEST);
    return find_partition(r, (enum coordinator_kind)type, key);
}

static void check_replication_factor(struct request *r, enum coordinator_kind kind) {
    static const struct {
        enum cfg_id id;
        const char *name;
    } settings[COORDINATORS] = {
        [COORDINATOR_GROUP] = {CFG_OFFSETS_TOPIC_REPLICATION_FACTOR, "offsets.topic.replication.factor"},
        [COORDINATOR_TXN] = {CFG_TRANSACTION_STATE_LOG_REPLICATION_FACTOR,
                             "transaction.state.log.replication.factor"},
        [COORDINATOR_SHARE] = {CFG_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR,
                               "share.coordinator.state.topic.replication.factor"},
    };

    int64_t replicas = config_int(r->node->config, settings[kind].id);
    int32_t brokers = image_brokers_n(request_image(r));
    if (replicas > brokers)
        complain_of_replication_factor(r, coordinators_topic(r->node->coordinators, kind),
                                       settings[kind].name, replicas, brokers);
}

/* Once for a request, however many keys it has: they are all of one type. */
static void create_topic(struct request *r, int8_t type) {
    struct auto_create *c = auto_create_begin(r);
    auto_create_add(c, coordinators_topic(r->node->coordinators, (enum coordinator_kind)type));
    auto_create_submit(c);
}

static struct kstr message_of(int16_t error) { return error ? kstr_of(kerr_message(error)) : KSTR("NONE"); }

/* Does a key that may have a coordinator wait for its topic? */
static bool lacks_topic(struct request *r, const struct find_coordinator_request *in) {
    bool one = r->version < FIRST_VERSION_WITH_BATCHES, lacks = false;
    if (in->key_type < 0 || in->key_type >= COORDINATORS) return false;
    struct kstr topic = coordinators_topic(r->node->coordinators, (enum coordinator_kind)in->key_type);
    if (image_topic_by_name(request_image(r), topic.s, (size_t)topic.len)) return false;
    int32_t n = one ? 1 : in->coordinator_keys_n;
    for (int32_t i = 0; i < n && !lacks; i++)
        lacks = find(r, in->key_type, one ? in->key : in->coordinator_keys[i]).no_topic;
    return lacks;
}

static void stop_waiting(struct request *r) {
    struct waiting *w = r->state;
    loop_timer_cancel(r->net->loop, &w->timer);
    request_finish_silent(r);
}

static void watch_arrival(struct request *r, struct found f) {
    if (f.error) return;

    struct destinations to = {.ids = {f.node}, .n = 1};
    if (arrivals_are_watched(r)) arrivals_sent(r, &to);
    lost_route_note_lookup(r, &to);
}

/* False: nothing was answered, because the topic is missing, and `waits` allows to wait for it. */
static bool answer(struct request *r, const struct find_coordinator_request *in, bool waits) {
    struct find_coordinator_response *out = request_alloc(r, sizeof *out);
    find_coordinator_response_init(out);
    if (r->version < FIRST_VERSION_WITH_BATCHES) {
        struct found f = find(r, in->key_type, in->key);
        if (f.error == KERR_COORDINATOR_NOT_AVAILABLE && waits) return false;
        out->error_code = f.error;
        out->error_message = message_of(f.error);
        out->node_id = f.node;
        out->host = f.host;
        out->port = f.port;
        watch_arrival(r, f);
        request_finish(r, out);
        return true;
    }
    out->coordinators = request_array(r, (size_t)in->coordinator_keys_n, sizeof *out->coordinators);
    for (int32_t i = 0; out->coordinators && i < in->coordinator_keys_n; i++) {
        struct found f = find(r, in->key_type, in->coordinator_keys[i]);
        if (f.error == KERR_COORDINATOR_NOT_AVAILABLE && waits) return false;
        if (in->coordinator_keys_n == 1) watch_arrival(r, f);
        bool whole = in->key_type < 0 || in->key_type >= COORDINATORS ||
                     f.error == KERR_CLUSTER_AUTHORIZATION_FAILED; /* refused as a whole, with its message */
        out->coordinators[out->coordinators_n++] = (struct find_coordinator_response_coordinator){
            .key = in->coordinator_keys[i],
            .node_id = f.node,
            .host = f.host,
            .port = f.port,
            .error_code = f.error,
            .error_message = whole ? message_of(f.error) : KSTR(""),
        };
    }
    if (out->coordinators)
        request_finish(r, out);
    else
        request_fail(r, "out of memory");
    return true;
}

/* The new topic is there, but this node does not serve all its partitions yet. librdkafka would pause for
 * three seconds after a JoinGroup that came too early. */
static bool is_loading(struct request *r, enum coordinator_kind kind) {
    struct kstr name = coordinators_topic(r->node->coordinators, kind);
    const struct topic *topic = image_topic_by_name(request_image(r), name.s, (size_t)name.len);

    int32_t led = 0;
    for (int32_t i = 0; topic && i < topic->partitions_n; i++) led += topic_leader(topic, i) == r->node->id;
    return coord_count_active(coordinators_get(r->node->coordinators, kind)) < led;
}

static void on_retry_timer(struct timer *t) {
    struct waiting *w = container_of(t, struct waiting, timer);
    struct request *r = w->request;
    int64_t now = loop_now(r->net->loop);
    request_image_again(r);
    r->cancel = NULL;

    bool may_wait = now < w->until;
    bool is_early = may_wait && is_loading(r, (enum coordinator_kind)w->in->key_type);
    if (!is_early && answer(r, w->in, may_wait)) return;

    r->cancel = stop_waiting;
    loop_timer_set(r->net->loop, t, now + POLL_MS);
}

void handle_find_coordinator(struct request *r, const struct find_coordinator_request *in) {
    if (!lacks_topic(r, in)) {
        answer(r, in, false);
        return;
    }
    struct waiting *w = request_alloc(r, sizeof *w);
    check_replication_factor(r, (enum coordinator_kind)in->key_type);
    create_topic(r, in->key_type);
    *w = (struct waiting){.timer.on_due = on_retry_timer, .request = r, .in = in};
    w->until = loop_now(r->net->loop) + WAIT_MS;
    r->state = w;
    r->cancel = stop_waiting;
    loop_timer_set(r->net->loop, &w->timer, loop_now(r->net->loop) + POLL_MS);
}
