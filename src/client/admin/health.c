#include "client/admin/health.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/describe_cluster.h"
#include "api/describe_log_dirs.h"
#include "api/describe_topic_partitions.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "client/admin/brokers.h"
#include "client/admin/configs.h"
#include "client/admin/damage.h"
#include "client/admin/links.h"
#include "client/admin/moves.h"
#include "client/admin/quorum.h"
#include "client/admin/read_only.h"
#include "client/admin/redundancy.h"
#include "client/admin/send.h"
#include "client/admin/stalled.h"
#include "client/admin/words.h"
#include "kafka/security/authority.h"
#include "kafka/wire/kerr.h"

#define PARTITION struct metadata_response_metadata_response_partition
#define LEADERLESS struct describe_topic_partitions_response_describe_topic_partitions_response_partition

enum {
    NAMED = 5 /* at most this many partition names in one line */,
    SLOW_MS = 10000,
    LINE = 2000,
    PATIENCE_MS = 3000,
    PAUSE_MS = 500,
    RANGES_NAMED = 10, /* of damaged records */
    WAITING = 8,
    WAITING_TEXT = 64,
    LINK_BEHIND_MS = 60000,
    ENDS_SOON = 30, /* days */
    ENDS_NOW = 7
};

const char *const health_severities[] = {"error", "warning", "advice"};

struct broker {
    int32_t id;
    bool up;
    int32_t missing; /* partitions of which it has a replica that is not in sync */
    bool answers;
};

/* The first few names of some partitions or topics, and how many there are. */
struct names {
    char text[LINE / 2];
    size_t len;
    int32_t n;
};

/* Partitions without a leader that wait for the same brokers, which were the last in sync. */
struct waiting {
    char brokers[WAITING_TEXT];
    bool up; /* the brokers are running, but do not have the records */
    struct names names;
};

struct health {
    struct admin *a;
    struct health_watch *watch;
    health_say *tell;
    void *ctx;
    struct metadata_response meta;
    struct broker *brokers;
    int32_t brokers_n;
    struct waiting waiting[WAITING];
    int32_t waiting_n;
    /* refusing: partitions that refuse writes; astray: those with a replica on an unknown broker */
    struct names refusing, astray;
    struct names unrepaired; /* without a leader, and a replica waits for a repair */
    struct cluster_damage damage;
    bool quorum; /* the quorum answers */
};

/* ---- telling ---- */

static void say(struct health *h, enum health_severity severity, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
static void say(struct health *h, enum health_severity severity, const char *format, ...) {
    char line[LINE];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    h->tell(h->ctx, severity, line);
}

/* partition -1: the whole topic. */
static void names_add(struct names *v, struct kstr topic, int32_t partition) {
    char suffix[16] = "";
    if (partition >= 0) snprintf(suffix, sizeof suffix, ":%d", partition);

    if (v->n++ < NAMED && v->len < sizeof v->text)
        v->len += (size_t)snprintf(v->text + v->len, sizeof v->text - v->len, "%s%.*s%s", v->len ? ", " : "",
                                   topic.len, topic.s, suffix);
    else if (v->n == NAMED + 1 && v->len < sizeof v->text)
        snprintf(v->text + v->len, sizeof v->text - v->len, ", …");
}

static struct broker *broker_of(struct health *h, int32_t id) {
    for (int32_t i = 0; i < h->brokers_n; i++)
        if (h->brokers[i].id == id) return &h->brokers[i];
    return NULL;
}

/* ---- brokers ---- */

/* With --wait a failure is not an error: the user may be waiting for this very node. */
static int ask_brokers(struct health *h) {
    struct describe_cluster_request q;
    struct describe_cluster_response r = {0};
    const struct client_call call = {
        .key = API_DESCRIBE_CLUSTER, .request = &q, .response = &r, .arena = &h->a->arena};
    int err;
    describe_cluster_request_init(&q);
    q.include_fenced_brokers = true;
    for (bool said = false; (err = client_do(h->a->client, &call)) && clock_mono_ms() < h->watch->end;
         said = true) {
        if (!said) h->watch->again(client_why(h->a->client));
        clock_sleep_ms(PAUSE_MS);
    }
    int status = admin_done(h->a, err);
    if (!status && r.error_code) status = admin_reject(h->a, "health", r.error_code, r.error_message);
    if (status) return status;
    h->brokers = arena_calloc(&h->a->arena, (size_t)r.brokers_n + 1, sizeof *h->brokers);
    if (!h->brokers) return admin_fail(h->a, "too many brokers");
    for (int32_t i = 0; i < r.brokers_n; i++)
        h->brokers[h->brokers_n++] = (struct broker){r.brokers[i].broker_id, !r.brokers[i].is_fenced, 0};
    return 0;
}

/* Log directories that have failed. */
static void check_directories(struct health *h) {
    for (int32_t i = 0; i < h->brokers_n; i++) {
        struct describe_log_dirs_response r;
        if (!h->brokers[i].up) continue;
        if (broker_try_logs(h->a, h->brokers[i].id, NULL, 0, PATIENCE_MS, &r)) {
            say(h, HEALTH_WARNING, "broker %d does not answer: %s", h->brokers[i].id,
                client_why(h->a->client));
            continue;
        }
        h->brokers[i].answers = true;
        for (int32_t d = 0; d < r.results_n; d++) {
            const struct describe_log_dirs_response_describe_log_dirs_result *dir = &r.results[d];
            if (dir->error_code)
                say(h, HEALTH_ERROR, "broker %d: log directory %.*s has failed (%s)", h->brokers[i].id,
                    dir->log_dir.len, dir->log_dir.s, kerr_name(dir->error_code));
            else if (dir->total_bytes > 0 && dir->usable_bytes < dir->total_bytes / 20)
                say(h, HEALTH_ADVICE, "broker %d: less than 5 %% of the disk of %.*s is free",
                    h->brokers[i].id, dir->log_dir.len, dir->log_dir.s);
        }
    }
}

/* ---- damaged records ---- */

/* A controller that does not answer is left to check_quorum, and so is the lack of the right to ask. */
static int check_damage(struct health *h) {
    int32_t *ids = arena_calloc(&h->a->arena, (size_t)h->brokers_n + 1, sizeof *ids), n = 0;
    if (!ids) return admin_fail(h->a, "too many brokers");
    for (int32_t i = 0; i < h->brokers_n; i++)
        if (h->brokers[i].answers) ids[n++] = h->brokers[i].id;
    int status = damage_ask(h->a, ids, n, true, &h->damage);

    int64_t ranges = 0, unnamed = 0;
    for (int32_t i = 0; i < h->damage.count; i++) {
        const struct node_damage *node = &h->damage.nodes[i];
        if (node->reply == DAMAGE_SILENT && node->via == node->id)
            say(h, HEALTH_WARNING, "broker %d does not say whether its logs are damaged: %s", node->id,
                node->why);

        unnamed += node->answer.ranges_left_out;
        for (int32_t k = 0; k < node->answer.ranges_n; k++) {
            const struct scrub_logs_response_range *range = &node->answer.ranges[k];
            if (ranges++ < RANGES_NAMED)
                say(h, damage_severity(range), "%s; %s", damage_sentence(h->a, node, range),
                    damage_next_step(h->a, range));
            else
                unnamed++;
        }
    }

    char count[COUNT_TEXT];
    if (unnamed > 0)
        say(h, HEALTH_ERROR, "%s of damaged or lost records: ottla log scrub --status",
            format_count(count, unnamed, "more range"));
    return status;
}

static bool has_unrepaired(const struct health *h, struct kstr topic, int32_t partition,
                           const int32_t *brokers, int32_t n) {
    for (int32_t i = 0; i < n; i++)
        if (damage_unrepaired(&h->damage, brokers[i], topic, partition)) return true;
    return false;
}

/* ---- the quorum ---- */

/* Each voter must have caught up after this time, by the leader's clock. */
static int64_t caught_up_since(struct health *h, const struct quorum_view *q) {
    int64_t now = quorum_now(q);
    if (!h->watch->waits) return now - SLOW_MS;
    if (h->watch->since && h->watch->epoch == q->metadata->leader_epoch) return h->watch->since;
    h->watch->epoch = q->metadata->leader_epoch;
    return h->watch->since = now;
}

static void say_no_quorum(struct health *h) {
    h->quorum = false;
    say(h, HEALTH_ERROR, "the controller quorum does not answer: nothing can be changed");
}

static void check_quorum(struct health *h) {
    struct quorum_view q;
    int32_t late = 0, n = 0;
    char ids[256] = "";
    h->quorum = quorum_try(h->a, &q);
    if (!h->quorum && q.answer.error_code == KERR_CLUSTER_AUTHORIZATION_FAILED) {
        say(h, HEALTH_ADVICE,
            "only the brokers and your topics were checked; the quorum and the disks need the right to "
            "describe the cluster");
        return;
    }
    if (!h->quorum) {
        say_no_quorum(h);
        return;
    }
    n = q.metadata->current_voters_n;
    int64_t since = caught_up_since(h, &q);
    for (int32_t i = 0; i < n; i++) {
        const struct describe_quorum_response_replica_state *v = &q.metadata->current_voters[i];
        if (v == q.leader || v->last_caught_up_timestamp >= since) continue;
        size_t len = strlen(ids);
        snprintf(ids + len, sizeof ids - len, "%s%d", late++ ? ", " : "", v->replica_id);
    }
    if (late)
        say(h, HEALTH_WARNING, "%d of %d controllers are lagging (%s)%s", late, n, ids,
            n - late <= n / 2 + 1 ? ": if one more fails, nothing can be changed" : "");
    if (n % 2 == 0)
        say(h, HEALTH_ADVICE,
            "the quorum has %d voters and survives no more losses than with %d; add one, or remove one", n,
            n - 1);
}

/* ---- partitions ---- */

static void add_waiting(struct health *h, struct kstr topic, const LEADERLESS *p) {
    char text[WAITING_TEXT];
    const int32_t *wanted = p->isr_nodes_n > 0                  ? p->isr_nodes
                            : p->eligible_leader_replicas_n > 0 ? p->eligible_leader_replicas
                                                                : p->last_known_elr;
    int32_t n = p->isr_nodes_n > 0                  ? p->isr_nodes_n
                : p->eligible_leader_replicas_n > 0 ? p->eligible_leader_replicas_n
                                                    : p->last_known_elr_n,
            i = 0;
    if (has_unrepaired(h, topic, p->partition_index, wanted, n)) {
        names_add(&h->unrepaired, topic, p->partition_index);
        return;
    }

    bool up = n > 0;
    for (int32_t k = 0; k < n; k++) {
        const struct broker *b = broker_of(h, wanted[k]);
        up &= b && b->up;
    }
    format_ints(text, sizeof text, wanted, n > 0 ? n : 0);
    while (i < h->waiting_n && strcmp(h->waiting[i].brokers, text)) i++;
    if (i == WAITING) i--; /* no room for more: the last entry also counts the rest */
    if (i == h->waiting_n) snprintf(h->waiting[h->waiting_n++].brokers, WAITING_TEXT, "%s", text);
    h->waiting[i].up = up;
    names_add(&h->waiting[i].names, topic, p->partition_index);
}

static void ask_leaderless(struct health *h, struct kstr topic) {
    struct describe_topic_partitions_request q;
    struct describe_topic_partitions_request_topic_request one = {topic};
    struct describe_topic_partitions_request_cursor from;
    describe_topic_partitions_request_init(&q);
    q.topics = &one;
    q.topics_n = 1;
    for (bool more = true; more;) {
        struct describe_topic_partitions_response r = {0};
        if (admin_send(h->a, API_DESCRIBE_TOPIC_PARTITIONS, &q, &r) || r.topics_n != 1) return;
        for (int32_t i = 0; i < r.topics[0].partitions_n; i++)
            if (r.topics[0].partitions[i].leader_id < 0) add_waiting(h, topic, &r.topics[0].partitions[i]);
        more = r.next_cursor && r.topics[0].partitions_n > 0;
        if (more)
            from = (struct describe_topic_partitions_request_cursor){topic, r.next_cursor->partition_index};
        q.cursor = &from;
    }
}

static void say_leaderless(struct health *h) {
    char text[COUNT_TEXT];
    if (h->unrepaired.n)
        say(h, HEALTH_ERROR, "%s without a leader until damaged records are repaired or given up: %s",
            format_count(text, h->unrepaired.n, "partition"), h->unrepaired.text);

    for (int32_t i = 0; i < h->waiting_n; i++) {
        const struct waiting *w = &h->waiting[i];
        format_count(text, w->names.n, "partition");
        if (w->up)
            say(h, HEALTH_ERROR,
                "%s without a leader: broker %s had all the records, but has lost them; repair its disk, or "
                "let another broker lead with the records it has (ottla cluster elect --unclean): %s",
                text, w->brokers, w->names.text);
        else if (*w->brokers)
            say(h, HEALTH_ERROR,
                "%s without a leader until broker %s, which has all the records, is back: %s", text,
                w->brokers, w->names.text);
        else
            say(h, HEALTH_ERROR,
                "%s without a leader, and no broker is known to have all the records (ottla cluster elect "
                "--unclean): %s",
                text, w->names.text);
    }
}

/* The topic's min.insync.replicas; 1 if unknown. */
static int32_t min_isr(struct health *h, struct kstr topic) {
    struct describe_configs_response r = {0};
    if (config_try(h->a, CONFIG_TOPIC, &topic, 1, false, &r) || r.results_n != 1) return 1;
    for (int32_t i = 0; i < r.results[0].configs_n; i++)
        if (kstr_is(r.results[0].configs[i].name, "min.insync.replicas"))
            return (int32_t)strtol(admin_cstr(h->a, r.results[0].configs[i].value), NULL, 10);
    return 1;
}

static void check_topic(struct health *h, const struct metadata_response_metadata_response_topic *t) {
    int32_t least = 0, leaderless = 0;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const PARTITION *p = &t->partitions[i];
        bool astray = false;
        leaderless += p->leader_id < 0;
        for (int32_t k = 0; k < p->replica_nodes_n; k++) {
            struct broker *b = broker_of(h, p->replica_nodes[k]);
            astray |= !b;
            if (!b || id_list_has(p->isr_nodes, p->isr_nodes_n, b->id)) continue;

            /* It is not behind for a reason of its own, and check_damage has named the cause. */
            bool waits_for_repair =
                b->up && has_unrepaired(h, t->name, p->partition_index, (int32_t[]){b->id, p->leader_id}, 2);
            b->missing += !waits_for_repair;
        }
        if (astray) names_add(&h->astray, t->name, p->partition_index);
        if (p->leader_id < 0 || p->isr_nodes_n >= p->replica_nodes_n) continue;
        if (!least) least = min_isr(h, t->name);
        int32_t enough = least < p->replica_nodes_n ? least : p->replica_nodes_n;
        if (p->isr_nodes_n < enough) names_add(&h->refusing, t->name, p->partition_index);
    }
    if (leaderless) ask_leaderless(h, t->name);
}

/* Is replication limited on all brokers, as `ottla reassign throttle` does it? */
static bool is_throttled(struct health *h) {
    struct describe_configs_response r = {0};
    if (config_try(h->a, CONFIG_BROKER, &KSTR(""), 1, false, &r) || r.results_n != 1) return false;
    for (int32_t i = 0; i < r.results[0].configs_n; i++)
        if (kstr_is(r.results[0].configs[i].name, "leader.replication.throttled.rate")) return true;
    return false;
}

static void count_missing(void *arg, int32_t id) {
    struct broker *b = broker_of(arg, id);
    if (b) b->missing++;
}

/* Of the brokers' listener that this command uses; they have all been asked for their directories. A wait for
 * a restart must not also wait for a new certificate. */
static void check_certificates(struct health *h) {
    for (int32_t i = 0; i < h->brokers_n; i++) {
        const struct x509_st *x = client_node_certificate(h->a->client, h->brokers[i].id);
        char end[AUTHORITY_DATE];
        int days = x ? authority_days_left(x) : ENDS_SOON;
        if (days >= ENDS_SOON) continue;
        authority_end(x, end);
        say(h, days < ENDS_NOW && !h->watch->waits ? HEALTH_WARNING : HEALTH_ADVICE,
            "the certificate of broker %d expires on %s, and clients will then reject it: renew it (ottla "
            "secure)",
            h->brokers[i].id, end);
    }
}

static void check_partitions(struct health *h) {
    struct list_partition_reassignments_response going = {0};
    int32_t moving = 0;
    char text[COUNT_TEXT];
    for (int32_t t = 0; t < h->meta.topics_n; t++) check_topic(h, &h->meta.topics[t]);
    stalled_find(h->a, &h->meta, count_missing, h);
    say_leaderless(h);
    if (h->refusing.n)
        say(h, HEALTH_ERROR,
            "%s with fewer replicas in sync than min.insync.replicas, which refuse writes with acks=all: %s",
            format_count(text, h->refusing.n, "partition"), h->refusing.text);
    if (h->astray.n)
        say(h, HEALTH_WARNING,
            "%s with a replica on a broker that is not registered; ottla reassign propose finds another: %s",
            format_count(text, h->astray.n, "partition"), h->astray.text);
    if (h->quorum && !moves_try(h->a, &going, PATIENCE_MS)) say_no_quorum(h); /* it has just stopped */
    for (int32_t t = 0; t < going.topics_n; t++) moving += going.topics[t].partitions_n;
    if (h->quorum && !moving && is_throttled(h))
        say(h, HEALTH_ADVICE,
            "no replicas are moving, but replication is still throttled: ottla reassign throttle off");
    for (int32_t i = 0; i < h->brokers_n; i++) {
        const struct broker *b = &h->brokers[i];
        format_count(text, b->missing, "partition");
        if (!b->up && b->missing)
            say(h, HEALTH_WARNING, "broker %d is down: one replica is missing in %s", b->id, text);
        else if (!b->up)
            say(h, HEALTH_WARNING,
                "broker %d is down and has no replicas; if it is gone for good: ottla cluster unregister %d",
                b->id, b->id);
        else if (b->missing)
            say(h, HEALTH_WARNING, "broker %d has not caught up in %s%s", b->id, text,
                moving ? "; replicas are moving: ottla reassign watch" : "");
    }
}

/* ---- redundancy ---- */

static void add_fragile_topic(void *arg, enum redundancy_gap gap, struct kstr topic) {
    struct names *by_gap = arg;
    names_add(&by_gap[gap], topic, -1);
}

/* A single broker is somebody's choice, and has no better layout. No amount of waiting adds a replica, so a
 * wait for a restart gets advice instead of a warning. */
static void check_redundancy(struct health *h) {
    enum health_severity severity = h->watch->waits ? HEALTH_ADVICE : HEALTH_WARNING;
    struct names by_gap[REDUNDANCY_GAPS] = {0};
    const struct names *alone = &by_gap[REDUNDANCY_ONE_REPLICA], *no_spare = &by_gap[REDUNDANCY_NO_SPARE];
    char count[COUNT_TEXT];

    if (h->brokers_n < 2) return;
    redundancy_check(h->a, &h->meta, add_fragile_topic, by_gap);

    if (alone->n)
        say(h, severity,
            "%s with only one replica would not survive the loss of a broker (ottla reassign propose -r %d "
            "TOPIC plans more): %s",
            format_count(count, alone->n, "topic"), h->brokers_n < 3 ? 2 : 3, alone->text);
    if (no_spare->n)
        say(h, severity,
            "%s with no more replicas than min.insync.replicas would refuse writes with acks=all after the "
            "loss of a broker (add a replica, or lower the setting): %s",
            format_count(count, no_spare->n, "topic"), no_spare->text);
}

/* ---- links and restores ---- */

/* The cause is outside this cluster, or waits for a decision, so a wait for a restart gets advice. */
static enum health_severity link_severity(const struct health *h) {
    return h->watch->waits ? HEALTH_ADVICE : HEALTH_WARNING;
}

static void check_link(struct health *h, const struct describe_links_response_link *link) {
    const char *name = admin_cstr(h->a, link->name);
    struct names stopped = {0}, idle = {0}, late = {0};
    char count[COUNT_TEXT];

    for (int32_t i = 0; i < link->topics_n; i++) {
        const struct describe_links_response_topic *t = &link->topics[i];
        if (kstr_is(t->state, mirror_state_name(MIRROR_STOPPED))) names_add(&stopped, t->name, -1);
        if (!kstr_is(t->state, mirror_state_name(MIRROR_FOLLOWING))) continue;

        if (t->lag_records < 0)
            names_add(&idle, t->name, -1);
        else if (t->lag_ms < 0 || t->lag_ms > LINK_BEHIND_MS)
            names_add(&late, t->name, -1);
    }

    if (stopped.n)
        say(h, link_severity(h),
            "link %s has %s, which may be the only copy of some records (ottla link describe %s): %s", name,
            format_count(count, stopped.n, "stopped mirror"), name, stopped.text);
    if (kstr_is(link->state, link_state_name(LINK_PAUSED)))
        say(h, link_severity(h), "link %s is paused, and copies nothing: ottla link resume %s", name, name);
    if (!kstr_is(link->state, link_state_name(LINK_RUNNING))) return;

    if (link->error.len > 0)
        say(h, link_severity(h), "link %s is failing (ottla link describe %s): %s", name, name,
            admin_cstr(h->a, link->error));
    else if (idle.n)
        say(h, link_severity(h), "link %s is not copying %s (ottla link describe %s): %s", name,
            format_count(count, idle.n, "mirror"), name, idle.text);
    if (late.n)
        say(h, link_severity(h), "link %s has not caught up in %s (ottla link describe %s): %s", name,
            format_count(count, late.n, "mirror"), name, late.text);
}

/* Apache Kafka has no links, and the lack of the right to ask is left to check_quorum. */
static void check_links(struct health *h) {
    struct describe_links_response answer;
    if (links_ask(h->a, NULL, false, &answer)) return;
    for (int32_t i = 0; i < answer.links_n; i++) check_link(h, &answer.links[i]);
}

/* Nothing ends these states if their command was interrupted. */
static void check_read_only(struct health *h) {
    struct read_only_topics topics = read_only_ask(h->a);
    struct names restoring = {0}, held = {0};
    char count[COUNT_TEXT];

    for (int32_t i = 0; i < topics.n; i++) {
        if (topics.at[i].state == MIRROR_RESTORING) names_add(&restoring, topics.at[i].name, -1);
        if (topics.at[i].state == MIRROR_READ_ONLY) names_add(&held, topics.at[i].name, -1);
    }

    if (restoring.n)
        say(h, link_severity(h),
            "a restore keeps %s read-only (if it was interrupted, run ottla backup restore again): %s",
            format_count(count, restoring.n, "topic"), restoring.text);
    if (held.n)
        say(h, link_severity(h),
            "the reversal of a link keeps %s read-only (if it was interrupted, run ottla link reverse on the "
            "other cluster again): %s",
            format_count(count, held.n, "topic"), held.text);
}

int health_look(struct admin *a, struct health_watch *watch, health_say *tell, void *ctx) {
    struct health_watch once = {0};
    struct health h = {.a = a, .watch = watch ? watch : &once, .tell = tell, .ctx = ctx};
    int status = ask_brokers(&h);
    if (!status) status = admin_metadata(a, NULL, 0, &h.meta);
    if (status) return status;
    check_quorum(&h);
    check_directories(&h);
    status = check_damage(&h);
    if (status) return status;
    check_certificates(&h);
    check_partitions(&h);
    check_redundancy(&h);
    check_links(&h);
    check_read_only(&h);
    return 0;
}
