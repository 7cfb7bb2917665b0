/* DescribeShareGroupOffsets: where each share group starts in its partitions, and how much is left.
 * KafkaApis.handleDescribeShareGroupOffsetsRequest, GroupCoordinatorService.describeShareGroupOffsets. The
 * offsets come from the share coordinator; the lag is the distance to the partition's end. */
#include "base/sort.h"
#include "node/server/handlers/handlers.h"

#include "api/describe_share_group_offsets.h"
#include "base/hashmap.h"
#include "kafka/record/reader_position.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/share/share_answer.h"
#include "node/server/coordination/partition_ends.h"
#include "node/server/coordination/share_retry.h"
#include "node/server/network/security/access.h"
#include "node/server/share_fetch/share_settings.h"
#include "node/server/share_fetch/share_state_call.h"

enum { UNKNOWN = -1 };

/* Names that the generator makes long. */
#define ASKED_GROUP struct describe_share_group_offsets_request_describe_share_group_offsets_request_group
#define ASKED_TOPIC struct describe_share_group_offsets_request_describe_share_group_offsets_request_topic
#define GROUP struct describe_share_group_offsets_response_describe_share_group_offsets_response_group
#define TOPIC struct describe_share_group_offsets_response_describe_share_group_offsets_response_topic
#define PARTITION struct describe_share_group_offsets_response_describe_share_group_offsets_response_partition
#define INIT_GROUP describe_share_group_offsets_response_describe_share_group_offsets_response_group_init
#define INIT_TOPIC describe_share_group_offsets_response_describe_share_group_offsets_response_topic_init
#define INIT_PARTITION                                                                                       \
    describe_share_group_offsets_response_describe_share_group_offsets_response_partition_init

/* Where each answer belongs. */
struct describing {
    const struct describe_share_group_offsets_request *in;
    struct describe_share_group_offsets_response *out;
    PARTITION **answers; /* one for each requested share partition */
    int32_t n;
    struct partition_end *ends; /* the ends of those with a lag; their answers and delivered records follow */
    PARTITION **ended;
    int32_t *delivered, ends_n;
};

static void on_ends(struct request *r) {
    struct describing *d = ((struct coord_call *)r->state)->context;
    for (int32_t i = 0; i < d->ends_n; i++) {
        PARTITION *o = d->ended[i];
        if (d->ends[i].error) {
            o->error_code = d->ends[i].error;
            o->error_message = kstr_of(kerr_message(o->error_code));
            o->start_offset = 0;
            o->leader_epoch = 0;
            continue;
        }
        o->lag = d->ends[i].offset - o->start_offset - d->delivered[i];
    }
    request_finish(r, d->out);
}

/* A group that begins at the log's end has no start offset until it acknowledges a record, but it keeps its
 * place (share_fetch/share_history.h). A copy of the group needs that place. */
static int64_t find_beginning(struct request *r, struct kstr group, const struct share_state_response *s) {
    struct reader_position begun;
    if (s->start_offset != UNKNOWN || !reader_position_parse(&begun, s->log_position)) return UNKNOWN;

    struct share_settings settings;
    share_settings_get(r->node, request_image(r), group, &settings);
    return settings.start == SHARE_START_LATEST ? begun.offset : UNKNOWN;
}

/* What the share coordinator says. The lag needs the partition's end, too. */
static void read_share_state(struct request *r, struct describing *d, const struct share_state_request *asked,
                             const struct share_state_response *s, PARTITION *o) {
    const struct topic *t = image_topic_by_id(request_image(r), &asked->topic);
    o->start_offset = UNKNOWN;
    o->lag = UNKNOWN;

    /* Apache Kafka hides every error here. A backup would then take the group for one without a position. */
    if (share_retry_helps(s->error)) {
        o->error_code = KERR_COORDINATOR_NOT_AVAILABLE;
        o->error_message = kstr_of(kerr_message(o->error_code));
    }
    if (s->error) return;

    o->start_offset = s->start_offset;
    o->leader_epoch = s->leader_epoch;
    o->begun_at = find_beginning(r, asked->group, s);
    if (s->start_offset == UNKNOWN || s->delivery_complete == UNKNOWN) return;
    d->ended[d->ends_n] = o;
    d->delivered[d->ends_n] = s->delivery_complete;
    d->ends[d->ends_n++] = (struct partition_end){.topic = t ? (struct kstr){t->name, t->name_len} : KSTR(""),
                                                  .id = asked->topic,
                                                  .partition = asked->partition};
}

static void finish(struct request *r) {
    struct coord_call *call = r->state;
    struct describing *d = call->context;
    d->ends = request_array(r, (size_t)d->n, sizeof *d->ends);
    d->ended = request_array(r, (size_t)d->n, sizeof(PARTITION *));
    d->delivered = request_array(r, (size_t)d->n, sizeof *d->delivered);
    bool ok = d->ends && d->ended && d->delivered;
    for (int32_t i = 0; ok && i < d->n; i++) {
        const struct share_state_response *s = share_state_call_response(call, i);
        ok = s;
        if (s) read_share_state(r, d, share_state_call_at(call, i), s, d->answers[i]);
    }
    if (ok)
        partition_ends_find(r, d->ends, d->ends_n, on_ends);
    else
        request_fail(r, "out of memory");
}

/* A topic of the answer; its partitions are still to be filled in. false: no memory. */
static bool add_topic(struct request *r, const ASKED_TOPIC *asked, TOPIC *o) {
    const struct topic *t = image_topic_by_name(
        request_image(r), asked->topic_name.s, asked->topic_name.len > 0 ? (size_t)asked->topic_name.len : 0);
    INIT_TOPIC(o);
    o->topic_name = asked->topic_name;
    if (t) o->topic_id = t->id;
    o->partitions = request_array(r, (size_t)asked->partitions_n, sizeof *o->partitions);
    if (!o->partitions) return false;
    for (int32_t i = 0; i < asked->partitions_n; i++) {
        INIT_PARTITION(&o->partitions[i]);
        o->partitions[i].partition_index = asked->partitions[i];
        o->partitions[i].start_offset = UNKNOWN;
    }
    o->partitions_n = asked->partitions_n;
    return true;
}

/* What the share coordinator cannot be asked is refused for the whole group. */
static void check_group(GROUP *o) {
    bool known = false, empty = o->group_id.len <= 0;
    for (int32_t t = 0; t < o->topics_n; t++) {
        if (uuid_is_zero(&o->topics[t].topic_id)) continue;
        known = true;
        empty |= !o->topics[t].partitions_n;
    }
    if (!known || !empty) return;
    o->topics_n = 0;
    o->error_code = KERR_UNKNOWN_SERVER_ERROR;
    o->error_message = kstr_of(kerr_message(o->error_code));
}

/* A share partition that is there twice counts once. */
static void sort_partitions(ASKED_TOPIC *t) {
    int32_t n = t->partitions_n;
    sort_values(t->partitions, n);
    t->partitions_n = 0;
    for (int32_t i = 0; i < n; i++)
        if (!i || t->partitions[i] != t->partitions[i - 1])
            t->partitions[t->partitions_n++] = t->partitions[i];
}

/* The topics that are asked for, n of them; of one that exists and is there more than once, all at its first
 * place (first[t]). NULL: no memory. */
static ASKED_TOPIC *places(struct request *r, const ASKED_GROUP *asked, ASKED_TOPIC **first, int32_t *n) {
    ASKED_TOPIC *topics = request_array(r, (size_t)asked->topics_n, sizeof *topics);
    struct hashmap seen;
    hashmap_init(&seen, r->node->seed);
    for (int32_t t = 0; topics && t < asked->topics_n; t++) {
        struct kstr name = asked->topics[t].topic_name;
        const struct topic *exists =
            image_topic_by_name(request_image(r), name.s, name.len > 0 ? (size_t)name.len : 0);
        first[t] = exists ? hashmap_get(&seen, &exists->id, sizeof exists->id) : NULL;
        if (!first[t]) {
            first[t] = &topics[(*n)++];
            first[t]->topic_name = name;
            if (exists) hashmap_put(&seen, &exists->id, sizeof exists->id, first[t]);
        }
        first[t]->partitions_n += asked->topics[t].partitions_n;
    }
    hashmap_free(&seen);
    return topics;
}

static bool merge_topics(struct request *r, const ASKED_GROUP *asked, ASKED_TOPIC **topics, int32_t *n) {
    size_t all = 0;
    *n = 0;
    if (asked->topics_n <= 0) return true;
    for (int32_t t = 0; t < asked->topics_n; t++) all += (size_t)asked->topics[t].partitions_n;
    int32_t *partitions = request_array(r, all, sizeof *partitions);
    ASKED_TOPIC **first = request_array(r, (size_t)asked->topics_n, sizeof *first);
    *topics = first ? places(r, asked, first, n) : NULL;
    if (!*topics || !partitions) return false;
    for (int32_t t = 0; t < *n; partitions += (*topics)[t++].partitions_n)
        (*topics)[t].partitions = partitions;
    for (int32_t t = 0; t < *n; t++) (*topics)[t].partitions_n = 0;
    for (int32_t t = 0; t < asked->topics_n; t++)
        for (int32_t i = 0; i < asked->topics[t].partitions_n; i++)
            first[t]->partitions[first[t]->partitions_n++] = asked->topics[t].partitions[i];
    for (int32_t t = 0; t < *n; t++) sort_partitions(&(*topics)[t]);
    return true;
}

/* A topic that the client may not see: nothing is asked about it. */
static void hide_topic(TOPIC *o) {
    o->topic_id = (struct uuid){0};
    for (int32_t i = 0; i < o->partitions_n; i++) {
        o->partitions[i].lag = UNKNOWN;
        o->partitions[i].error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
        o->partitions[i].error_message = kstr_of(kerr_message(KERR_TOPIC_AUTHORIZATION_FAILED));
    }
}

static bool add_group(struct request *r, const ASKED_GROUP *asked, GROUP *o) {
    ASKED_TOPIC *topics;
    int32_t n;
    INIT_GROUP(o);
    o->group_id = asked->group_id;
    if (!share_groups_enabled(request_image(r))) {
        o->error_code = KERR_UNSUPPORTED_VERSION;
        return true;
    }
    if (!access_allowed(r, ACL_DESCRIBE, ACL_GROUP, asked->group_id)) {
        o->error_code = KERR_GROUP_AUTHORIZATION_FAILED;
        return true;
    }
    o->topics = request_array(r, asked->topics_n > 0 ? (size_t)asked->topics_n : 0, sizeof *o->topics);
    if (!o->topics || !merge_topics(r, asked, &topics, &n)) return false;
    for (int32_t t = 0; t < n; t++) {
        TOPIC *topic = &o->topics[o->topics_n++];
        if (!add_topic(r, &topics[t], topic)) return false;
        if (!access_allowed(r, ACL_DESCRIBE, ACL_TOPIC, topic->topic_name)) hide_topic(topic);
    }
    check_group(o);
    return true;
}

/* All topics of a group, as the group coordinator knows them. */
static bool add_known(struct request *r, const struct group_share_offsets *k, GROUP *o) {
    const struct group_share_states *s = &k->states;
    o->error_code = k->error;
    if (k->error) {
        o->error_message = kstr_of(kerr_message(k->error));
        return true;
    }
    o->topics = request_array(r, (size_t)s->topics_n, sizeof *o->topics);
    for (int32_t i = 0; o->topics && i < s->topics_n; i++) {
        const struct topic *t = image_topic_by_id(request_image(r), &s->topics[i].id);
        struct kstr name = t ? (struct kstr){t->name, t->name_len} : KSTR_NULL;
        if (!t || !access_allowed_found(r, ACL_DESCRIBE, ACL_TOPIC, name)) continue;
        ASKED_TOPIC asked = {.topic_name = name,
                             .partitions = s->topics[i].partitions,
                             .partitions_n = s->topics[i].partitions_n};
        if (!add_topic(r, &asked, &o->topics[o->topics_n++])) return false;
    }
    return o->topics;
}

static int32_t count(const struct describe_share_group_offsets_response *out) {
    int32_t n = 0;
    for (int32_t g = 0; g < out->groups_n; g++)
        for (int32_t t = 0; t < out->groups[g].topics_n; t++)
            if (!uuid_is_zero(&out->groups[g].topics[t].topic_id)) n += out->groups[g].topics[t].partitions_n;
    return n;
}

static void request_summaries(struct request *r, struct describing *d, int32_t n) {
    struct coord_call *call = share_state_call_begin(r, SHARE_STATE_SUMMARY, n);
    if (!call) return;
    call->context = d;
    for (int32_t g = 0; g < d->out->groups_n; g++)
        for (int32_t t = 0; t < d->out->groups[g].topics_n; t++) {
            TOPIC *topic = &d->out->groups[g].topics[t];
            if (uuid_is_zero(&topic->topic_id)) continue;
            for (int32_t i = 0; i < topic->partitions_n; i++) {
                struct share_state_request *s = share_state_call_at(call, d->n);
                s->group = d->out->groups[g].group_id;
                s->topic = topic->topic_id;
                s->partition = topic->partitions[i].partition_index;
                d->answers[d->n++] = &topic->partitions[i];
            }
        }
    share_state_call_send_with_retries(call, finish);
}

static void ask_states(struct request *r, struct describing *d) {
    int32_t n = count(d->out);
    d->answers = request_array(r, (size_t)n, sizeof(PARTITION *));
    if (!d->answers)
        request_fail(r, "out of memory");
    else if (n)
        request_summaries(r, d, n);
    else
        request_finish(r, d->out);
}

/* All topics of the group are asked for, and it was not refused. */
static bool wants_all(const struct describing *d, int32_t g) {
    return d->in->groups[g].topics_n < 0 && !d->out->groups[g].error_code;
}

static void on_known(struct request *r) {
    struct coord_call *call = r->state;
    struct describing *d = call->context;
    int32_t at = 0;
    for (int32_t g = 0; g < d->in->groups_n; g++) {
        if (!wants_all(d, g)) continue;
        const struct group_share_offsets *k = call->ops[at++].response;
        if (!k || !add_known(r, k, &d->out->groups[g])) {
            request_fail(r, "out of memory");
            return;
        }
    }
    ask_states(r, d);
}

static void ask_known(struct request *r, struct describing *d, int32_t n) {
    struct coord_call *call = coord_call_begin(r, COORDINATOR_GROUP, n);
    struct group_share_states *q = request_array(r, (size_t)n, sizeof *q);
    int32_t at = 0;
    if (!call || !q) {
        request_fail(r, "out of memory");
        return;
    }
    call->context = d;
    for (int32_t g = 0; g < d->in->groups_n; g++) {
        if (!wants_all(d, g)) continue;
        q[at].group = d->in->groups[g].group_id;
        call->ops[at].api = GROUP_API_SHARE_OFFSETS;
        call->ops[at].request = &q[at];
        at++;
    }
    coord_call_send(call, on_known);
}

void handle_describe_share_group_offsets(struct request *r,
                                         const struct describe_share_group_offsets_request *in) {
    struct describing *d = request_alloc(r, sizeof *d);
    int32_t known = 0;
    d->in = in;
    d->out = request_alloc(r, sizeof *d->out);
    describe_share_group_offsets_response_init(d->out);
    d->out->groups = request_array(r, (size_t)in->groups_n, sizeof *d->out->groups);
    bool ok = d->out->groups;
    for (int32_t g = 0; ok && g < in->groups_n; g++) {
        ok = add_group(r, &in->groups[g], &d->out->groups[d->out->groups_n++]);
        known += ok && wants_all(d, g);
    }
    if (!ok)
        request_fail(r, "out of memory");
    else if (known)
        ask_known(r, d, known);
    else
        ask_states(r, d);
}
