/* The routes of a consumer instance, except for reading: its subscription or assignment, its positions, and
 * its group's offsets. */
#include "base/hashmap.h"
#include "base/log.h"
#include "client/consumer/assignor.h"
#include "kafka/wire/kerr.h"
#include "services/http/lenient.h"
#include "services/rest/routes.h"
#include "services/rest/v2/v2.h"
#include "services/rest/v2/visit.h"

enum { TOPIC_NAME_MAX = 249, RETRIABLE = 50003 };

static void refuse_state(struct web_request *q, const char *why) {
    web_refuse(q, 409, V2_ILLEGAL_STATE, "Illegal state: %s", why);
}

static void refuse_mixture(struct web_request *q) {
    refuse_state(q, "Subscription to topics, partitions and pattern are mutually exclusive");
}

static bool has_room(struct web_request *q) {
    if (instances_have_room(q->services->instances, q->tenant)) return true;
    web_refuse(q, 429, 0, "the consumer instances have too many topics and partitions; delete some of them");
    return false;
}

static void refuse_size(struct web_request *q) { web_refuse(q, 413, 0, "too many topics or partitions"); }

/* ---- lists of partitions ---- */

static bool is_topic(struct web_request *q, struct kstr name) {
    if (name.len > 0 && name.len <= TOPIC_NAME_MAX && strlen(name.s) == (size_t)name.len) return true;
    web_refuse(q, 422, 0, "a topic's name must have 1 to %d characters", TOPIC_NAME_MAX);
    return false;
}

enum item { PARTITION, WITH_OFFSET, WITH_TIME };

static bool read_time(struct web_request *q, const struct jvalue *x, int64_t *ms) {
    *ms = -1;
    if (web_read_time(q, x, ms) && *ms >= 0) return true;
    web_refuse(q, 422, 0, "%s", lenient_time_refusal(x, &q->admin.arena));
    return false;
}

/* A time goes into `offset`. */
static bool read_item(struct web_request *q, const struct jvalue *item, enum item kind, struct position *to) {
    static const char members[][40] = {"topic partition", "topic partition offset metadata",
                                       "topic partition timestamp metadata"};
    int64_t partition = -1;
    *to = (struct position){.topic = KSTR_NULL, .leader = -1, .offset = -1};
    if (!v2_object(q, item, members[kind]) || !web_member_text(q, item, "topic", &to->topic) ||
        !is_topic(q, to->topic) || !v2_number(q, item, "partition", 0, INT32_MAX, &partition) ||
        !v2_number(q, item, "offset", 0, INT64_MAX - 1, &to->offset) ||
        !web_member_text(q, item, "metadata", &to->metadata))
        return false;
    to->partition = (int32_t)partition;
    if (partition < 0) return v2_missing(q, "partition");
    if (kind == WITH_TIME) return read_time(q, jvalue_get(item, "timestamp"), &to->offset);
    return kind == PARTITION || to->offset >= 0 || v2_missing(q, "offset");
}

/* The body's list of that name, sorted; *n is -1 if there is none. NULL: an error answer is set. */
static struct position *read_list(struct web_request *q, const struct jvalue *body, const char *name,
                                  enum item kind, int32_t *n) {
    const struct jvalue *list = NULL;
    if (!body || !web_member_list(q, body, name, &list)) return NULL;
    struct position *v = arena_calloc(&q->admin.arena, jvalue_count(list) + 1, sizeof *v);
    if (!v) refuse_size(q);
    for (size_t i = 0; v && i < jvalue_count(list); i++)
        if (!read_item(q, jvalue_item(list, i), kind, &v[i])) return NULL;
    *n = v && list ? positions_sort(v, (int32_t)jvalue_count(list)) : -1;
    return v;
}

static struct position *read_partitions(struct web_request *q, int32_t *n) {
    struct position *v = read_list(q, v2_body(q, "partitions", false), "partitions", PARTITION, n);
    return v && (*n >= 0 || v2_missing(q, "partitions")) ? v : NULL;
}

static void open_list(struct web_request *q, const char *name) {
    json_open(&q->json, '{');
    json_open_member(&q->json, name, '[');
}

static void close_list(struct web_request *q) {
    json_close(&q->json, ']');
    json_close(&q->json, '}');
}

static void open_partition(struct web_request *q, const struct position *p) {
    json_open(&q->json, '{');
    json_str(&q->json, "topic", p->topic);
    json_int(&q->json, "partition", p->partition);
}

/* ---- subscription ---- */

/* Clients repeat their subscription; that must not cause a rebalance. */
static void subscribe_to(struct web_request *q, struct instance *in, const struct kstr *names, int32_t n,
                         bool is_pattern) {
    enum reading reads = is_pattern ? READS_PATTERN : READS_TOPICS;
    struct regex *pattern = NULL;
    char why[REGEX_WHY] = "it is too long";
    uint64_t digest = 0;
    for (int32_t i = 0; i < n; i++) digest = hash_bytes(names[i].s, (size_t)names[i].len, digest);
    if (in->reads != READS_NOTHING && in->reads != reads) {
        refuse_mixture(q);
    } else if (in->reads == reads && in->digest == digest) {
        q->status = 204;
    } else if (is_pattern && regex_compile(names->s, (size_t)names->len, &pattern, why)) {
        web_refuse(q, 422, 0, "topic_pattern is not a regular expression: %s", why);
    } else if (instance_subscribe(in, &q->admin, names, is_pattern ? 0 : n, pattern)) {
        in->digest = digest;
        q->status = 204;
    } else {
        refuse_size(q);
    }
}

static void unsubscribe(struct web_request *q, struct instance *in) {
    instance_unsubscribe(in, &q->admin);
    q->status = 204;
}

static void subscribe(struct web_request *q, struct instance *in) {
    const struct jvalue *body = v2_body(q, "topics topic_pattern", false), *list = NULL;
    struct kstr pattern = KSTR_NULL;
    if (!body || !web_member_list(q, body, "topics", &list) ||
        !web_member_text(q, body, "topic_pattern", &pattern) || !has_room(q))
        return;
    int32_t n = (int32_t)jvalue_count(list);
    struct kstr *names = arena_calloc(&q->admin.arena, (size_t)n + 1, sizeof *names);
    for (int32_t i = 0; names && i < n; i++) {
        names[i] = jvalue_kstr(&list->items[i]);
        if (!is_topic(q, names[i])) return;
    }
    if (!names)
        refuse_size(q);
    else if (list && pattern.len >= 0)
        refuse_mixture(q);
    else if (pattern.len > 0)
        subscribe_to(q, in, &pattern, 1, true);
    else if (n)
        subscribe_to(q, in, names, topic_names_sort(names, n), false);
    else if (list)
        unsubscribe(q, in);
    else
        v2_missing(q, "topics or topic_pattern");
}

static void show_subscription(struct web_request *q, struct instance *in) {
    struct kstr *topics = NULL;
    int32_t n = 0;
    int16_t code = in->consumer.member ? member_topics(in->consumer.member, &q->admin, &topics, &n) : 0;
    open_list(q, "topics");
    for (int32_t i = 0; i < n && !code; i++) json_str(&q->json, NULL, topics[i]);
    close_list(q);
    if (code) web_refuse_kafka(q, "topics", code, KSTR_NULL);
}

/* ---- assignment ---- */

static void unassign(struct web_request *q, struct instance *in) {
    if (in->consumer.member)
        refuse_mixture(q);
    else
        unsubscribe(q, in);
}

static void assign(struct web_request *q, struct instance *in) {
    int32_t n;
    struct position *v = read_partitions(q, &n);
    if (!v || !has_room(q)) return;
    if (!n) {
        unsubscribe(q, in);
    } else if (in->consumer.member) {
        refuse_mixture(q);
    } else {
        instance_auto_commit(in, &q->admin);
        q->status = 204;
        if (positions_assign(&in->consumer.positions, v, n, true))
            in->reads = READS_ASSIGNED;
        else
            refuse_size(q);
    }
}

static void show_assignment(struct web_request *q, struct instance *in) {
    open_list(q, "partitions");
    for (int32_t i = 0; i < in->consumer.positions.n; i++) {
        open_partition(q, &in->consumer.positions.v[i]);
        json_close(&q->json, '}');
    }
    close_list(q);
}

/* ---- positions ---- */

static bool are_assigned(struct web_request *q, struct instance *in, const struct position *v, int32_t n) {
    for (int32_t i = 0; i < n; i++) {
        if (positions_find(in->consumer.positions.v, in->consumer.positions.n, v[i].topic, v[i].partition))
            continue;
        if (in->consumer.may_read || in->consumer.error ||
            !visit_again(q, FOR_REBALANCE)) /* a rebalance may still bring it */
            refuse_state(q, arena_printf(&q->admin.arena, "No current assignment for partition %s-%d",
                                         v[i].topic.s, v[i].partition));
        return false;
    }
    return true;
}

/* Does the cluster say that there is no such partition? Waiting for its leader would be in vain. */
static bool is_missing(const struct metadata_response *r, const struct position *p) {
    for (int32_t t = 0; t < r->topics_n; t++) {
        const struct metadata_response_metadata_response_topic *topic = &r->topics[t];
        if (!kstr_equal(topic->name, p->topic)) continue;
        return topic->error_code ? topic->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION
                                 : p->partition >= topic->partitions_n;
    }
    return false;
}

static int16_t ask_offsets(struct admin *a, struct position *v, int32_t n) {
    struct metadata_response r;
    struct offset_at *asked = arena_calloc(&a->arena, (size_t)n, sizeof *asked);
    int16_t code = asked ? positions_ask_leaders(a, v, n, &r) : KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < n && !code; i++)
        asked[i] = (struct offset_at){v[i].topic, v[i].partition, v[i].leader, v[i].offset};
    if (!code && offsets_try(a, asked, n)) code = KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < n && !code; i++) {
        code = asked[i].error && !is_missing(&r, &v[i]) ? asked[i].error : 0;
        v[i].offset = asked[i].offset < 0 ? OFFSET_LATEST : asked[i].offset;
    }
    return code;
}

/* Replaces the times in the list with offsets; after the last record that is the partition's end. */
static bool find_times(struct web_request *q, struct position *v, int32_t n) {
    int16_t code = n > 0 ? ask_offsets(&q->admin, v, n) : 0;
    if (code && !(client_retriable(code) && visit_again(q, FOR_BROKER)))
        web_refuse_kafka(q, "offsets", code, KSTR_NULL);
    return !code;
}

static void move(struct instance *in, const struct position *v, int32_t n) {
    for (int32_t i = 0; i < n; i++)
        positions_seek(
            &in->consumer.positions,
            positions_find(in->consumer.positions.v, in->consumer.positions.n, v[i].topic, v[i].partition),
            v[i].offset);
}

static bool lacks_end(struct positions *p, const struct position *v, int32_t n) {
    for (int32_t i = 0; i < n; i++)
        if (positions_find(p->v, p->n, v[i].topic, v[i].partition)->offset == OFFSET_LATEST) return true;
    return false;
}

/* A partition that does not exist yet ends where it will begin. */
static int16_t find_ends(struct admin *a, struct instance *in) {
    struct positions *p = &in->consumer.positions;
    struct metadata_response r;
    int16_t code = positions_ask_leaders(a, p->v, p->n, &r);
    if (code) return code;

    for (int32_t i = 0; i < p->n; i++)
        if (p->v[i].offset == OFFSET_LATEST && is_missing(&r, &p->v[i]))
            positions_seek(p, &p->v[i], OFFSET_EARLIEST);
    return positions_resolve(p, a, in->group, in->o.reset);
}

/* The ends of the partitions in the list are looked up now if possible, so that what is written after this
 * request is read. The request does not wait for the instance's other partitions. */
static void end_seeking(struct web_request *q, struct instance *in, const struct position *v, int32_t n) {
    int16_t code = lacks_end(&in->consumer.positions, v, n) ? find_ends(&q->admin, in) : 0;
    if (code && !client_retriable(code))
        web_refuse_kafka(q, "offsets", code, KSTR_NULL);
    else if (!lacks_end(&in->consumer.positions, v, n) || !visit_again(q, FOR_BROKER))
        q->status = 204;
}

static void seek(struct web_request *q, struct instance *in) {
    const struct jvalue *body = v2_body(q, "offsets timestamps", false);
    int32_t offsets_n, times_n;
    struct position *offsets = read_list(q, body, "offsets", WITH_OFFSET, &offsets_n);
    struct position *times = offsets ? read_list(q, body, "timestamps", WITH_TIME, &times_n) : NULL;
    if (!times || !are_assigned(q, in, offsets, offsets_n) || !are_assigned(q, in, times, times_n) ||
        !find_times(q, times, times_n))
        return;
    move(in, offsets, offsets_n);
    move(in, times, times_n);
    end_seeking(q, in, times, times_n);
}

/* An empty list stands for all its partitions. */
static void seek_edge(struct web_request *q, struct instance *in, int64_t edge) {
    int32_t n;
    struct position *v = read_partitions(q, &n);
    if (!v || !are_assigned(q, in, v, n)) return;
    if (!n) {
        v = in->consumer.positions.v;
        n = in->consumer.positions.n;
    }

    for (int32_t i = 0; i < n; i++) v[i].offset = edge;
    move(in, v, n);
    end_seeking(q, in, v, n);
}

static void seek_beginning(struct web_request *q, struct instance *in) { seek_edge(q, in, OFFSET_EARLIEST); }
static void seek_end(struct web_request *q, struct instance *in) { seek_edge(q, in, OFFSET_LATEST); }

/* ---- offsets ---- */

static bool is_about_membership(int16_t code) {
    return code == KERR_REBALANCE_IN_PROGRESS || code == KERR_ILLEGAL_GENERATION ||
           code == KERR_UNKNOWN_MEMBER_ID || code == KERR_STALE_MEMBER_EPOCH;
}

/* Without the client's metadata, that place would say from which history of the log the group has read. */
static void warn_of_own_metadata(struct web_request *q, const struct instance *in) {
    static const char warning[] =
        "a commit with metadata of its own cannot say which log was read, so after a "
        "disk is restored a new instance may skip records; commit without metadata";
    web_warn(q, warning);
    LOG_LIMITED(LOG_WARN, "web", "group %s: %s", in->group, warning);
}

/* A list names the last records that the client has dealt with, so the offsets after them are committed. */
static int16_t commit_list(struct web_request *q, struct instance *in, struct position *v, int32_t n) {
    struct committer who = consumer_committer(&in->consumer);
    for (int32_t i = 0; i < n; i++) {
        const struct position *own =
            positions_find(in->consumer.positions.v, in->consumer.positions.n, v[i].topic, v[i].partition);
        if (own) v[i].read = own->read;
        v[i].offset++;
    }

    int16_t code = positions_commit_list(&q->admin, &who, v, n);
    for (int32_t i = 0; i < n && !code; i++) {
        struct position *own =
            positions_find(in->consumer.positions.v, in->consumer.positions.n, v[i].topic, v[i].partition);
        if (own) own->committed = v[i].offset;
        if (v[i].metadata.len > 0) warn_of_own_metadata(q, in);
    }
    return code;
}

static void commit(struct web_request *q, struct instance *in) {
    struct committer who = consumer_committer(&in->consumer);
    int32_t n;
    struct position *v = read_list(q, v2_body(q, "offsets", true), "offsets", WITH_OFFSET, &n);
    if (!v) return;
    int16_t code =
        n < 0 ? positions_commit(&in->consumer.positions, &q->admin, &who) : commit_list(q, in, v, n);
    bool is_passing = code != KERR_UNKNOWN_TOPIC_OR_PARTITION && client_retriable(code);
    if (!code)
        strbuf_adds(&q->json.out, "[]");
    else if ((is_passing || (is_about_membership(code) && in->consumer.member)) &&
             visit_again(q, is_passing ? FOR_BROKER : FOR_REBALANCE))
        return;
    else if (!is_about_membership(code))
        web_refuse_kafka(q, "commit", code, KSTR_NULL);
    else if (in->consumer.member)
        web_refuse(q, 503, RETRIABLE, "the group is rebalancing; commit again");
    else
        refuse_state(q, "the group has members, so only they can commit; subscribe, or use another group");
}

static void show_committed(struct web_request *q, struct instance *in) {
    int32_t n;
    if (!q->body.len) {
        web_refuse(q, 404, 40402, "Partition not found: name the partitions in the body");
        return;
    }
    struct position *v = read_partitions(q, &n);
    if (!v) return;
    int16_t code = n ? positions_ask_committed(&q->admin, in->group, v, n) : 0;
    if (code) {
        if (!client_retriable(code) || !visit_again(q, FOR_BROKER))
            web_refuse_kafka(q, in->group, code, KSTR_NULL);
        return;
    }
    open_list(q, "offsets");
    for (int32_t i = 0; i < n; i++) {
        if (v[i].committed < 0) continue;
        open_partition(q, &v[i]);
        json_int(&q->json, "offset", v[i].committed);
        json_str(&q->json, "metadata", position_user_metadata(v[i].metadata));
        json_close(&q->json, '}');
    }
    close_list(q);
}

static void delete_instance(struct web_request *q, struct instance *in) {
    instance_delete(in, &q->admin);
    q->status = 204;
}

void v2_delete_consumer(struct web_request *q) { visit(q, delete_instance); }
void v2_subscribe(struct web_request *q) { visit(q, subscribe); }
void v2_subscription(struct web_request *q) { visit(q, show_subscription); }
void v2_unsubscribe(struct web_request *q) { visit(q, unsubscribe); }
void v2_assign(struct web_request *q) { visit(q, assign); }
void v2_assignment(struct web_request *q) { visit(q, show_assignment); }
void v2_unassign(struct web_request *q) { visit(q, unassign); }
void v2_seek(struct web_request *q) { visit(q, seek); }
void v2_seek_beginning(struct web_request *q) { visit(q, seek_beginning); }
void v2_seek_end(struct web_request *q) { visit(q, seek_end); }
void v2_commit(struct web_request *q) { visit(q, commit); }
void v2_committed(struct web_request *q) { visit(q, show_committed); }
