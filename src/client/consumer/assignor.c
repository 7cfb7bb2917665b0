/* "range" gives each member a run of each topic's partitions; the others deal them out in turn. Under
 * "cooperative-sticky" a partition that another member still owns goes to nobody: its owner gives it up and
 * joins again, and the next round, which deals in the same way, hands it on (KIP-429). */
#include "client/consumer/assignor.h"

#include <stdlib.h>

enum { RANGE, ROUND_ROBIN, COOPERATIVE, NOBODY = -1 };
/* The version of the consumer protocol. With version 0, which lacks the owned partitions, librdkafka's sticky
 * assignor crashes. */
enum { VERSION = 1 };

/* The last is round robin as KafkaJS names it. */
static const char names[ASSIGNORS][20] = {"range", "roundrobin", "cooperative-sticky", "RoundRobinAssigner"};

typedef struct metadata_response_metadata_response_topic topic;

struct candidate {
    struct kstr id;
    struct consumer_protocol_subscription subscription; /* its topics are sorted */
    struct consumer_protocol_assignment gets;
    int32_t count; /* how many partitions of the current topic the member gets */
};

const char *assignor_name(int i) { return names[i]; }

/* Also of structs that begin with their name. */
static int by_text(const void *a, const void *b) {
    return kstr_compare(*(const struct kstr *)a, *(const struct kstr *)b);
}

int32_t topic_names_sort(struct kstr *v, int32_t n) {
    int32_t kept = 0;
    if (n > 0) qsort(v, (size_t)n, sizeof *v, by_text);
    for (int32_t i = 0; i < n; i++)
        if (!kept || !kstr_equal(v[kept - 1], v[i])) v[kept++] = v[i];
    return kept;
}

/* ---- the protocol: a version, then the message ---- */

static struct kbytes encode(struct arena *a, const struct message *m, const void *x) {
    struct writer w;
    writer_init(&w, a->limit);
    write_i16(&w, VERSION);
    const uint8_t *bytes = m->encode(x, &w, VERSION) ? NULL : arena_memdup(a, w.buf, writer_len(&w));
    struct kbytes out = bytes ? (struct kbytes){bytes, (int32_t)writer_len(&w)} : KBYTES_NULL;
    writer_free(&w);
    return out;
}

static bool decode(struct arena *a, const struct message *m, struct kbytes bytes, void *x) {
    struct reader r = reader_of(bytes.p, bytes.len > 0 ? (size_t)bytes.len : 0);
    int16_t version = bytes.len < 2 ? -1 : read_i16(&r);
    if (version >= 0 && !m->decode(x, &r, version < m->last ? version : m->last, a)) return true;
    m->init(x);
    return bytes.len <= 0;
}

struct kbytes subscription_encode(struct arena *a, struct kstr *topics, int32_t n) {
    struct consumer_protocol_subscription s = {.topics = topics, .topics_n = n};
    return encode(a, &consumer_protocol_subscription_message, &s);
}

bool assignment_decode(struct arena *a, struct kbytes bytes, struct consumer_protocol_assignment *out) {
    return decode(a, &consumer_protocol_assignment_message, bytes, out);
}

/* ---- assigning ---- */

bool assigning_begin(struct assigning *s, struct arena *a, const struct join_group_response *joined) {
    size_t names_n = 0, n = (size_t)joined->members_n;
    *s = (struct assigning){a, joined, arena_calloc(a, n + 1, sizeof *s->members)};
    if (!s->members) return false;
    for (size_t i = 0; i < n; i++) {
        struct candidate *c = &s->members[i];
        c->id = joined->members[i].member_id;
        decode(a, &consumer_protocol_subscription_message, joined->members[i].metadata, &c->subscription);
        c->subscription.topics_n = topic_names_sort(c->subscription.topics, c->subscription.topics_n);
        if (c->subscription.owned_partitions_n > 0)
            qsort(c->subscription.owned_partitions, (size_t)c->subscription.owned_partitions_n,
                  sizeof *c->subscription.owned_partitions, by_text);
        c->gets.user_data = KBYTES_NULL;
        c->gets.assigned_partitions =
            arena_calloc(a, (size_t)c->subscription.topics_n + 1, sizeof *c->gets.assigned_partitions);
        if (!c->gets.assigned_partitions) return false;
        names_n += (size_t)c->subscription.topics_n;
    }
    qsort(s->members, n, sizeof *s->members, by_text);
    if (!(s->topics = arena_calloc(a, names_n + 1, sizeof *s->topics))) return false;
    for (size_t i = 0; i < n; i++)
        for (int32_t k = 0; k < s->members[i].subscription.topics_n; k++)
            s->topics[s->topics_n++] = s->members[i].subscription.topics[k];
    s->topics_n = topic_names_sort(s->topics, s->topics_n);
    return true;
}

static void *find(struct kstr name, void *v, int32_t n, size_t size) {
    return n > 0 ? bsearch(&name, v, (size_t)n, size, by_text) : NULL;
}

static void withhold_owned(const struct assigning *s, const topic *t, int32_t *owners) {
    for (int32_t i = 0; i < s->joined->members_n; i++) {
        const struct consumer_protocol_subscription *subscription = &s->members[i].subscription;
        const struct consumer_protocol_subscription_topic_partition *owned =
            find(t->name, subscription->owned_partitions, subscription->owned_partitions_n, sizeof *owned);
        for (int32_t k = 0; owned && k < owned->partitions_n; k++) {
            int32_t p = owned->partitions[k];
            if (p >= 0 && p < t->partitions_n && owners[p] != i) owners[p] = NOBODY;
        }
    }
}

/* Adds the topic to what each owner gets. */
static bool hand_out(struct assigning *s, const topic *t, const int32_t *owners) {
    for (int32_t p = 0; p < t->partitions_n; p++)
        if (owners[p] != NOBODY) s->members[owners[p]].count++;
    for (int32_t p = 0; p < t->partitions_n; p++) {
        if (owners[p] == NOBODY) continue;
        struct candidate *c = &s->members[owners[p]];
        if (c->count) {
            int32_t *room = arena_calloc(s->arena, (size_t)c->count, sizeof *room);
            if (!room) return false;
            c->gets.assigned_partitions[c->gets.assigned_partitions_n++] =
                (struct consumer_protocol_assignment_topic_partition){t->name, room};
            c->count = 0;
        }
        struct consumer_protocol_assignment_topic_partition *last =
            &c->gets.assigned_partitions[c->gets.assigned_partitions_n - 1];
        last->partitions[last->partitions_n++] = p;
    }
    return true;
}

/* readers: room for all members. *turn carries over from topic to topic. */
static bool assign_topic(struct assigning *s, const topic *t, int32_t *readers, int64_t *turn) {
    int32_t n = 0, *owners = arena_calloc(s->arena, (size_t)t->partitions_n + 1, sizeof *owners);
    for (int32_t i = 0; i < s->joined->members_n; i++)
        if (find(t->name, s->members[i].subscription.topics, s->members[i].subscription.topics_n,
                 sizeof(struct kstr)))
            readers[n++] = i;
    if (!owners || !n) return owners != NULL;

    if (kstr_is(s->joined->protocol_name, names[RANGE])) {
        for (int32_t i = 0, p = 0; i < n; i++)
            for (int32_t k = t->partitions_n / n + (i < t->partitions_n % n); k > 0; k--)
                owners[p++] = readers[i];
    } else if (kstr_is(s->joined->protocol_name, ASSIGNOR_WHOLE_TOPICS)) {
        for (int32_t p = 0; p < t->partitions_n; p++) owners[p] = readers[*turn % n];
        *turn += t->partitions_n > 0;
    } else {
        for (int32_t p = 0; p < t->partitions_n; p++) owners[p] = readers[(*turn)++ % n];
    }
    if (kstr_is(s->joined->protocol_name, names[COOPERATIVE])) withhold_owned(s, t, owners);
    return hand_out(s, t, owners);
}

bool assigning_finish(struct assigning *s, const struct metadata_response *topics,
                      struct sync_group_request *to) {
    int32_t n = s->joined->members_n, *readers = arena_calloc(s->arena, (size_t)n + 1, sizeof *readers);
    int64_t turn = 0;
    to->assignments = arena_calloc(s->arena, (size_t)n + 1, sizeof *to->assignments);
    if (!readers || !to->assignments) return false;
    for (int32_t i = 0; i < topics->topics_n; i++) {
        bool is_repeated = i && kstr_equal(topics->topics[i].name, topics->topics[i - 1].name);
        if (!is_repeated && !assign_topic(s, &topics->topics[i], readers, &turn)) return false;
    }
    for (int32_t i = 0; i < n; i++) {
        to->assignments[i].member_id = s->members[i].id;
        to->assignments[i].assignment =
            encode(s->arena, &consumer_protocol_assignment_message, &s->members[i].gets);
        if (to->assignments[i].assignment.len < 0) return false;
    }
    to->assignments_n = n;
    return true;
}
