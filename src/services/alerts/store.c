#include "services/alerts/store.h"

#include "api/create_topics.h"
#include "api/describe_cluster.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "client/fetch/replay.h"
#include "client/producer/append.h"
#include "kafka/wire/kerr.h"

enum { REPLICAS = 3, BATCH_MAX = 1 << 20, PAUSE_MS = 100, KEY_MAX = 200 };

static int call(struct store *s, int16_t key, const void *request, void *response) {
    return client_do(s->admin->client,
                     &(struct client_call){
                         .key = key, .request = request, .response = response, .arena = &s->admin->arena});
}

static struct kstr topic_of(const struct store *s) { return kstr_of(s->topic ? s->topic : ALERTS_TOPIC); }

static bool has_silent_leader(struct store *s) { return s->is_silent && s->is_silent(s, s->leader); }

static int16_t locate(struct store *s) {
    struct metadata_request_metadata_request_topic topic = {.name = topic_of(s)};
    struct metadata_request q = {.topics = &topic, .topics_n = 1};
    struct metadata_response r;
    s->is_located = s->is_located && !has_silent_leader(s);
    if (s->is_located) return 0;
    if (call(s, API_METADATA, &q, &r)) return KERR_NETWORK_EXCEPTION;
    if (r.topics_n != 1) return KERR_UNKNOWN_SERVER_ERROR;
    if (r.topics->error_code) return r.topics->error_code;
    s->leader = -1;
    for (int32_t i = 0; i < r.topics->partitions_n; i++)
        if (r.topics->partitions[i].partition_index == 0) s->leader = r.topics->partitions[i].leader_id;
    if (s->leader < 0 || has_silent_leader(s)) return KERR_LEADER_NOT_AVAILABLE;
    if (!uuid_equal(&s->id, &r.topics->topic_id)) s->next = 0;
    s->id = r.topics->topic_id;
    s->is_located = true;
    return 0;
}

/* After a request to the leader. It may not have heard yet of a topic that exists. */
static int16_t settle(struct store *s, int16_t code) {
    if (code) s->is_located = false;
    return code == KERR_UNKNOWN_TOPIC_OR_PARTITION ? KERR_NOT_LEADER_OR_FOLLOWER : code;
}

/* ---- reading ---- */

struct reading {
    struct arena *arena;
    struct store_record *v;
    int n, cap;
    bool is_full, is_new;
};

static void keep_record(void *ctx, const struct record *r) {
    struct reading *to = ctx;
    if (r->key_len <= 0 || r->key_len > KEY_MAX || to->is_full) return;
    if (to->n == to->cap) {
        to->cap = 2 * to->cap + 16;
        struct store_record *more = arena_calloc(to->arena, (size_t)to->cap, sizeof *more);
        if (more && to->n) memcpy(more, to->v, sizeof *more * (size_t)to->n);
        to->v = more;
    }
    struct store_record one = {
        arena_strndup(to->arena, (const char *)r->key, (size_t)r->key_len),
        r->value ? arena_strndup(to->arena, (const char *)r->value, (size_t)r->value_len) : NULL,
        r->timestamp};
    to->is_full = !to->v || !one.key || (r->value && !one.value);
    if (!to->is_full) to->v[to->n++] = one;
}

static void forget_records(void *ctx, int64_t offset) {
    struct reading *to = ctx;
    to->n = 0;
    to->is_new = true;
}

static bool check_fetch(void *ctx, const struct admin_fetch *f) {
    const struct reading *to = ctx;
    if (f->unreadable)
        LOG_LIMITED(LOG_ERROR, "alerts", ADMIN_DAMAGED ", and is left out", f->topic.s, 0,
                    (long long)f->damaged_offset);
    return !to->is_full;
}

int16_t store_read(struct store *s, struct store_record **v, int *n, bool *is_new) {
    int16_t code = locate(s);
    if (code) return code;

    struct reading to = {.arena = &s->admin->arena, .is_new = s->next == 0};
    struct replay replay = {.fetch = {.topic = topic_of(s),
                                      .leader = s->leader,
                                      .from = s->next,
                                      .each = keep_record,
                                      .ctx = &to},
                            .restart = forget_records,
                            .fetched = check_fetch};
    code = replay_to_end(s->admin, &replay);
    if (!code && to.is_full) code = KERR_MESSAGE_TOO_LARGE;
    if (code) return settle(s, code);

    s->next = replay.fetch.next;
    *v = to.v;
    *n = to.n;
    *is_new = to.is_new;
    return 0;
}

const char *store_read_all(struct store *s, int patience_ms, struct store_record **v, int *n) {
    bool is_new;
    *n = 0;

    for (int64_t end = clock_mono_ms() + patience_ms;; clock_sleep_ms(PAUSE_MS)) {
        int16_t code = store_read(s, v, n, &is_new);
        if (!code || code == KERR_UNKNOWN_TOPIC_OR_PARTITION) return NULL;
        if (!client_retriable(code) || clock_mono_ms() >= end) return store_why(s, code);
    }
}

/* ---- writing ---- */

int16_t store_write(struct store *s, const struct store_record *v, int n) {
    int16_t code = locate(s);
    if (code) return code;

    struct producer_records batch = {0};
    for (int i = 0; i < n; i++) producer_records_add_text(&batch, v[i].key, v[i].value);
    struct producer_append append = {.topic = topic_of(s),
                                     .leader = s->leader,
                                     .options = BATCH_OPTIONS_NONE,
                                     .max_bytes = BATCH_MAX,
                                     .timeout_ms = s->admin->timeout_ms};

    int err = producer_append(s->admin->client, &append, &batch, &s->admin->arena);
    vec_free(&batch);
    return settle(s, err ? KERR_NETWORK_EXCEPTION : append.error);
}

/* One replica in sync is enough, because alerts matter most when brokers are down. Small segments keep the
 * part short that is not compacted yet, and that every start has to read. */
int16_t store_create(struct store *s) {
    struct create_topics_request_creatable_topic_config configs[] = {
        {KSTR("cleanup.policy"), KSTR("compact")},
        {KSTR("min.insync.replicas"), KSTR("1")},
        {KSTR("min.compaction.lag.ms"), KSTR("0")},
        {KSTR("segment.bytes"), KSTR("1048576")}};
    struct create_topics_request_creatable_topic topic = {.name = topic_of(s),
                                                          .num_partitions = 1,
                                                          .configs = configs,
                                                          .configs_n = sizeof configs / sizeof *configs};
    struct create_topics_request q = {.topics = &topic, .topics_n = 1, .timeout_ms = s->admin->timeout_ms};
    struct create_topics_response r;
    struct describe_cluster_request all;
    struct describe_cluster_response cluster;
    describe_cluster_request_init(&all);
    all.include_fenced_brokers = true;
    if (call(s, API_DESCRIBE_CLUSTER, &all, &cluster)) return KERR_NETWORK_EXCEPTION;
    topic.replication_factor = (int16_t)(cluster.brokers_n < REPLICAS ? cluster.brokers_n : REPLICAS);
    if (call(s, API_CREATE_TOPICS, &q, &r)) return KERR_NETWORK_EXCEPTION;
    int16_t code = r.topics_n == 1 ? r.topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
    return code == KERR_TOPIC_ALREADY_EXISTS ? 0 : code;
}

const char *store_why(const struct store *s, int16_t code) {
    return code == KERR_NETWORK_EXCEPTION ? admin_cstr(s->admin, kstr_of(client_why(s->admin->client)))
                                          : kerr_name(code);
}

int16_t store_write_patiently(struct store *s, const struct store_record *v, int n) {
    for (int64_t end = clock_mono_ms() + s->admin->timeout_ms;; clock_sleep_ms(PAUSE_MS)) {
        int16_t code = store_write(s, v, n);
        if (!code || clock_mono_ms() >= end) return code;

        if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION) code = store_create(s);
        if (code && !client_retriable(code)) return code;
    }
}

int store_change(struct admin *a, const struct store_record *v, int n) {
    struct store s = {a};
    const int32_t *ids;
    int brokers, status = admin_done(a, client_nodes(a->client, &ids, &brokers));
    if (status) return status;

    int16_t code = store_write_patiently(&s, v, n);
    if (!code) return 0;
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED)
        return admin_reject(a, ALERTS_TOPIC, code,
                            KSTR("to change rules and silences, or to send a test alert, you need the "
                                 "right to write to this topic, and to create it if it is missing"));
    return admin_reject(a, ALERTS_TOPIC, code,
                        code == KERR_NETWORK_EXCEPTION ? kstr_of(store_why(&s, code)) : KSTR_NULL);
}
