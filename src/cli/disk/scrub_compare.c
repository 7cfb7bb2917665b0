/* See scrub_compare.h.
 *
 *     each broker lists its replicas → for some partitions at a time: choose the committed offsets that all
 *     replicas have → each broker digests them → judge
 *
 * The logs keep changing. So a partition without a clear verdict is tried again, with the offsets of the
 * latest answers. Equal digests are always clear. */
#include "cli/disk/scrub_compare.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/digest_logs.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "cli/admin.h"
#include "cli/output.h"
#include "cli/terminal.h"
#include "client/admin/send.h"
#include "kafka/wire/digest_parts.h"
#include "kafka/wire/kerr.h"

enum {
    ROUND_PARTITIONS = 256,
    ATTEMPTS = 5,
    PAUSE_MS = 600,         /* a follower hears of a high watermark within replica.fetch.wait.max.ms */
    LEAST_WAIT_MS = 120000, /* for an answer; the broker may have to open all its logs */
    LINES = 20              /* the most lines printed for each verdict; JSON has no limit */
};

/* A replica, with its broker's latest answer. */
struct member {
    struct compared_replica result;
    struct digest_logs_response_replica answer; /* its digests live for one round */
};

struct replica_set {
    struct member *members;
    int32_t count;
    bool by_key, is_settled;
    int64_t from, to; /* the offset range of the current attempt; to ≤ from: there is nothing to digest */
};

struct comparing {
    struct admin *admin;
    struct admin round; /* the same, with memory for the answers of one round */
    struct cluster_comparison *result;
    struct member *members;
    int32_t members_n;
    struct replica_set *sets;
    int32_t sets_n;
};

/* ---- listing ---- */

/* Why there is no usable answer; NULL: there is one. */
static const char *failure_of(struct admin *a, int err, const struct digest_logs_response *answer) {
    if (err == OE_UNSUPPORTED) return "it is Apache Kafka, or an older ottla";
    if (err) return arena_printf(&a->arena, "no answer: %s", client_why(a->client)) ?: "no answer";
    if (answer->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED) return "you need Alter on the cluster";
    return answer->error_code ? kerr_name(answer->error_code) : NULL;
}

static int compare_partitions(const struct compared_replica *a, const struct compared_replica *b) {
    int order =
        memcmp(a->topic.s, b->topic.s, (size_t)(a->topic.len < b->topic.len ? a->topic.len : b->topic.len));
    if (!order) order = a->topic.len - b->topic.len;
    if (!order) order = memcmp(a->topic_id.b, b->topic_id.b, sizeof a->topic_id.b);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int by_place(const void *x, const void *y) {
    const struct compared_replica *a = &((const struct member *)x)->result;
    const struct compared_replica *b = &((const struct member *)y)->result;
    int order = compare_partitions(a, b);
    return order ? order : (a->broker > b->broker) - (a->broker < b->broker);
}

/* False: no memory. */
static bool list_members(struct comparing *c) {
    struct admin *a = c->admin;
    struct compared_broker *brokers = c->result->brokers;
    struct digest_logs_response *lists =
        arena_calloc(&a->arena, (size_t)c->result->brokers_n + 1, sizeof *lists);
    size_t count = 0;
    if (!lists) return false;

    for (int32_t i = 0; i < c->result->brokers_n; i++) {
        struct digest_logs_request all = {.partitions_n = -1};
        if (!brokers[i].failure) {
            int err = admin_send_node(a, brokers[i].id, LEAST_WAIT_MS, API_DIGEST_LOGS, &all, &lists[i]);
            brokers[i].failure = failure_of(a, err, &lists[i]);
        }
        if (brokers[i].failure) lists[i].replicas_n = 0;
        count += (size_t)lists[i].replicas_n;
    }

    c->members = arena_calloc(&a->arena, count + 1, sizeof *c->members);
    for (int32_t i = 0; c->members && i < c->result->brokers_n; i++)
        for (int32_t k = 0; k < lists[i].replicas_n; k++) {
            const struct digest_logs_response_replica *r = &lists[i].replicas[k];
            c->members[c->members_n++] =
                (struct member){{brokers[i].id, r->topic, r->topic_id, r->partition_index}, *r};
        }
    return c->members != NULL;
}

/* False: no memory. */
static bool find_sets(struct comparing *c) {
    qsort(c->members, (size_t)c->members_n, sizeof *c->members, by_place);
    c->sets = arena_calloc(&c->admin->arena, (size_t)c->members_n + 1, sizeof *c->sets);

    for (struct member *m = c->members; c->sets && m < c->members + c->members_n; m++) {
        if (m == c->members || compare_partitions(&m[-1].result, &m->result))
            c->sets[c->sets_n++].members = m;
        c->sets[c->sets_n - 1].count++;
    }
    return c->sets != NULL;
}

/* ---- asking ---- */

static bool has_answered(const struct member *m) {
    return !m->answer.error_code && m->answer.start_offset >= 0 && m->answer.high_watermark >= 0;
}

static void choose_offsets(struct replica_set *set) {
    set->from = 0;
    set->to = INT64_MAX;
    for (const struct member *m = set->members; m < set->members + set->count; m++) {
        if (m->answer.start_offset < 0 || m->answer.high_watermark < 0) continue;
        if (m->answer.start_offset > set->from) set->from = m->answer.start_offset;
        if (m->answer.high_watermark < set->to) set->to = m->answer.high_watermark;
        set->by_key |= m->answer.compacted || m->answer.has_gaps;
    }
    if (set->to == INT64_MAX || set->count < 2) set->to = 0;
}

static void ask_broker(struct comparing *c, int32_t broker, struct replica_set *const *sets, int count) {
    struct digest_logs_request_partition asked[ROUND_PARTITIONS];
    struct member *members[ROUND_PARTITIONS];
    struct digest_logs_request request = {.partitions = asked};
    double wait_ms = LEAST_WAIT_MS;

    for (int i = 0; i < count; i++) {
        const struct replica_set *set = sets[i];
        struct member *m = set->members;
        while (m < set->members + set->count && m->result.broker != broker) m++;
        if (m == set->members + set->count) continue;

        members[request.partitions_n] = m;
        asked[request.partitions_n++] = (struct digest_logs_request_partition){
            m->result.topic_id, m->result.partition, set->from, set->to, set->by_key};
        if (m->answer.bytes > 0) wait_ms += (double)m->answer.bytes / DIGEST_SLOWEST_BYTES_PER_MS;
    }
    if (!request.partitions_n) return;

    struct digest_logs_response answer;
    int err = admin_send_node(&c->round, broker, wait_ms < INT32_MAX ? (int)wait_ms : INT32_MAX,
                              API_DIGEST_LOGS, &request, &answer);
    bool is_usable = !err && !answer.error_code && answer.replicas_n == request.partitions_n;
    for (int32_t i = 0; i < request.partitions_n; i++) {
        if (is_usable)
            members[i]->answer = answer.replicas[i];
        else
            members[i]->answer.error_code = KERR_BROKER_NOT_AVAILABLE;
    }
}

/* ---- judging ---- */

static bool has_digests(const struct member *m) {
    return has_answered(m) && m->answer.digests_n == DIGEST_PARTS;
}

static const char *describe_error(int16_t code) {
    switch (code) {
    case KERR_BROKER_NOT_AVAILABLE: return "its broker does not respond";
    case KERR_CORRUPT_MESSAGE: return "it is damaged";
    case KERR_KAFKA_STORAGE_ERROR: return "its log directory is offline";
    case KERR_OFFSET_OUT_OF_RANGE: return "it is being truncated";
    case KERR_REPLICA_NOT_AVAILABLE: return "it is being recovered, moved or deleted";
    case KERR_NONE: return "its broker's response is invalid";
    default: return kerr_name(code);
    }
}

static void set_verdict(struct member *m, enum replica_verdict verdict, const char *why) {
    m->result.verdict = verdict;
    m->result.why = why;
}

/* Marks the replicas that have no majority in this part, unless they differ earlier. */
static void judge_part(struct replica_set *set, int part, int32_t voters) {
    for (struct member *m = set->members; m < set->members + set->count; m++) {
        if (m->result.verdict != REPLICA_AGREES) continue;

        int32_t same = 0;
        for (const struct member *other = set->members; other < set->members + set->count; other++)
            same += has_digests(other) && other->answer.digests[part] == m->answer.digests[part];
        if (2 * same > voters) continue;

        set_verdict(m, REPLICA_DIFFERS, NULL);
        m->result.from = digest_part_start(set->from, set->to, part);
        m->result.to = digest_part_start(set->from, set->to, part + 1);
    }
}

/* Gives each replica that has answered a verdict by the digests. Returns why there can be none, or NULL. */
static const char *judge_digests(struct replica_set *set, int32_t voters) {
    int64_t start = set->from;
    bool overtaken = false, has_gaps = false, differs = false;
    for (struct member *m = set->members; m < set->members + set->count; m++) {
        if (!has_answered(m)) continue;
        if (!has_digests(m)) return describe_error(KERR_NONE);
        if (m->answer.start_offset > start) start = m->answer.start_offset;
        overtaken |= m->answer.overtaken;
        has_gaps |= m->answer.has_gaps;
    }

    int first = digest_first_whole_part(set->from, set->to, start);
    if (digest_part_start(set->from, set->to, first) == set->to)
        return "its records are deleted before all replicas have read them";

    for (int part = first; part < DIGEST_PARTS; part++) judge_part(set, part, voters);
    for (int32_t i = 0; i < set->count; i++) differs |= set->members[i].result.verdict == REPLICA_DIFFERS;
    return differs && (overtaken || has_gaps) ? "it is being compacted while it is read" : NULL;
}

/* Replicas without any committed record on their disks are equal, if they end at the same offset. */
static const char *judge_without_offsets(const struct replica_set *set) {
    for (const struct member *m = set->members; m < set->members + set->count; m++)
        if (has_answered(m) && m->answer.high_watermark != set->to)
            return "its replicas have no committed offsets in common; one may be catching up";
    return NULL;
}

static void judge_set(struct replica_set *set) {
    int32_t voters = 0;
    for (struct member *m = set->members; m < set->members + set->count; m++) {
        voters += has_answered(m);
        if (has_answered(m))
            set_verdict(m, REPLICA_AGREES, NULL);
        else
            set_verdict(m, REPLICA_NOT_COMPARED, describe_error(m->answer.error_code));
    }

    const char *obstacle = "no other replica has answered";
    if (voters > 1) obstacle = set->from < set->to ? judge_digests(set, voters) : judge_without_offsets(set);
    for (struct member *m = set->members; obstacle && m < set->members + set->count; m++)
        if (has_answered(m)) set_verdict(m, REPLICA_NOT_COMPARED, obstacle);

    /* A broker that has not listed a replica will not do so in another attempt. */
    set->is_settled = set->count < 2 || (!obstacle && voters == set->count);
}

/* ---- the whole ---- */

/* One attempt for each partition that is not settled. Returns how many are left. */
static int32_t attempt_all(struct comparing *c, struct progress *progress) {
    int32_t left = 0;

    for (int32_t next = 0; next < c->sets_n;) {
        struct replica_set *sets[ROUND_PARTITIONS];
        int count = 0;
        progress_show(progress, "comparing replicas: %d of %d partitions", next, c->sets_n);
        for (; next < c->sets_n && count < ROUND_PARTITIONS; next++)
            if (!c->sets[next].is_settled) sets[count++] = &c->sets[next];

        arena_reset(&c->round.arena);
        for (int i = 0; i < count; i++) choose_offsets(sets[i]);
        for (int32_t i = 0; i < c->result->brokers_n; i++)
            ask_broker(c, c->result->brokers[i].id, sets, count);
        for (int i = 0; i < count; i++) {
            judge_set(sets[i]);
            left += !sets[i]->is_settled;
        }
    }
    return left;
}

int compare_replicas(struct admin *a, struct cluster_comparison *result) {
    struct comparing c = {.admin = a, .round = *a, .result = result};
    if (!list_members(&c) || !find_sets(&c)) return cli_fail("too many replicas to compare");

    struct progress progress;
    progress_init(&progress);
    arena_init(&c.round.arena, a->arena.limit);
    for (int attempt = 1; attempt_all(&c, &progress) && attempt < ATTEMPTS; attempt++)
        clock_sleep_ms(PAUSE_MS);
    arena_free(&c.round.arena);
    progress_end(&progress);

    result->replicas = arena_calloc(&a->arena, (size_t)c.members_n + 1, sizeof *result->replicas);
    if (!result->replicas) return cli_fail("too many replicas to compare");
    for (int32_t i = 0; i < c.members_n; i++) result->replicas[result->replicas_n++] = c.members[i].result;
    return 0;
}

/* ---- the report ---- */

/* broker -1: of all. */
static int32_t count_verdicts(const struct cluster_comparison *c, int32_t broker,
                              enum replica_verdict verdict) {
    int32_t count = 0;
    for (const struct compared_replica *r = c->replicas; r < c->replicas + c->replicas_n; r++)
        count += r->verdict == verdict && (broker < 0 || r->broker == broker);
    return count;
}

bool replicas_all_agree(const struct cluster_comparison *c) {
    for (int32_t i = 0; i < c->brokers_n; i++)
        if (c->brokers[i].failure) return false;
    return count_verdicts(c, -1, REPLICA_AGREES) == c->replicas_n;
}

static void print_replicas(struct admin *a, const struct cluster_comparison *c,
                           enum replica_verdict verdict) {
    int32_t count = 0;
    for (const struct compared_replica *r = c->replicas; r < c->replicas + c->replicas_n; r++) {
        if (r->verdict != verdict || ++count > LINES) continue;

        print_escaped("  %s:%d on broker %d ", admin_cstr(a, r->topic), r->partition, r->broker);
        if (verdict == REPLICA_DIFFERS)
            printf("differs from other replicas, first within offsets %lld to %lld\n", (long long)r->from,
                   (long long)r->to - 1);
        else
            print_escaped("was not compared: %s\n", r->why);
    }
    if (count > LINES) printf("  and %d more; --json has all\n", count - LINES);
}

void print_comparison(struct admin *a, const struct cluster_comparison *c) {
    if (!c->replicas_n && replicas_all_agree(c)) return;

    int32_t differing = count_verdicts(c, -1, REPLICA_DIFFERS);
    printf("replicas: %d equal, %d different, %d not compared\n", count_verdicts(c, -1, REPLICA_AGREES),
           differing, count_verdicts(c, -1, REPLICA_NOT_COMPARED));
    for (const struct compared_broker *b = c->brokers; b < c->brokers + c->brokers_n; b++)
        if (b->failure) print_escaped("  those of broker %d were not compared: %s\n", b->id, b->failure);
    print_replicas(a, c, REPLICA_NOT_COMPARED);

    print_replicas(a, c, REPLICA_DIFFERS);
    if (differing)
        puts("  → nothing was changed. Use `ottla log dump` to find out which replica is wrong. Stop its "
             "broker, move the partition's directory out of the log directory, and start the broker: the "
             "replica is fetched again");
}

static void write_replicas(struct json *j, const char *name, const struct cluster_comparison *c,
                           int32_t broker, enum replica_verdict verdict) {
    json_open_member(j, name, '[');
    for (const struct compared_replica *r = c->replicas; r < c->replicas + c->replicas_n; r++) {
        if (r->broker != broker || r->verdict != verdict) continue;

        json_open(j, '{');
        json_str(j, "topic", r->topic);
        json_int(j, "partition", r->partition);
        if (verdict == REPLICA_DIFFERS) {
            json_int(j, "first_offset", r->from);
            json_int(j, "last_offset", r->to - 1);
        } else {
            json_text(j, "why", r->why);
        }
        json_close(j, '}');
    }
    json_close(j, ']');
}

void write_comparison(struct json *j, const struct cluster_comparison *c, int32_t broker) {
    for (const struct compared_broker *b = c->brokers; b < c->brokers + c->brokers_n; b++) {
        if (b->id != broker) continue;

        json_open_member(j, "comparison", '{');
        json_text(j, "error", b->failure);
        json_int(j, "equal", count_verdicts(c, broker, REPLICA_AGREES));
        write_replicas(j, "different", c, broker, REPLICA_DIFFERS);
        write_replicas(j, "not_compared", c, broker, REPLICA_NOT_COMPARED);
        json_close(j, '}');
    }
}
