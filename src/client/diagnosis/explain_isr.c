/* Explains topics and nodes: which replicas are out of their ISRs, and why. The metadata says which. The
 * cause is damage to its log or its leader's, or else the newest event of that replica, or else what the
 * metadata shows of its broker. These are details, and count as advice: the verdict says how bad each is. */
#include <stdio.h>

#include "base/id_list.h"
#include "base/io/clock.h"
#include "client/admin/brokers.h"
#include "client/admin/damage.h"
#include "client/admin/read_only.h"
#include "client/diagnosis/explain.h"
#include "client/diagnosis/held_back.h"
#include "client/text/words.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"

#define TOPIC struct metadata_response_metadata_response_topic
#define PARTITION struct metadata_response_metadata_response_partition

enum { NAMED = 5, NAMES_TEXT = 1400, ALL_BROKERS = -1 };

static const struct {
    const char *cause, *text;
} reasons[] = {
    {"not-fetching", "it sent no fetch to the leader for replica.lag.time.max.ms"},
    {"stalled", "it fetched, but made no progress for replica.lag.time.max.ms"},
    {"too-slow", "it fetched, but did not catch up within replica.lag.time.max.ms"},
    {"shut-down", "it was shut down"},
    {"fenced", "it was fenced, because its process ended or it lost contact with the controller"},
    {"restarted", "it was restarted"},
    {"unregistered", "it was unregistered"},
    {"disk-failed", "its log directory failed or hung, or it stepped aside for a repair of its log"},
    {"damaged", "its log is damaged, and waits for a repair"},
    {"leader-damaged", "the leader's log is damaged, and nobody can fetch past that until it is repaired"},
    {"unclean-election", "an unclean election chose another replica"},
    {"down", "it is not running, or has lost contact with the controller"},
};

/* ---- the cause for one replica ---- */

/* An event without a partition is about several; that some have caught up says nothing of this one. */
static void find_cause(const struct events *all, const struct metadata_response *m, const PARTITION *p,
                       struct absent_replica *r) {
    bool up = broker_is_listed(m, r->broker);
    for (const struct node_event *e = all->v + all->n; e != all->v;) {
        const struct describe_causes_response_event *is = &(--e)->is;
        if (is->broker != r->broker) continue;
        bool is_back =
            kstr_is(is->cause, "in-sync") || kstr_is(is->cause, "reassigned") || kstr_is(is->cause, "up");
        bool is_its = is->chapter == EVENTS_REPLICA && (is->partition == r->partition || is->partition < 0) &&
                      kstr_equal(is->resource, r->topic);
        if (is_its && is_back && is->partition >= 0) break;
        if (is_back || !(is_its || (is->chapter == EVENTS_BROKER && !up))) continue;
        r->cause = is->cause;
        r->left_ms = is->last_ms;
        return;
    }
    bool is_offline = id_list_has(p->offline_replicas, p->offline_replicas_n, r->broker);
    r->cause = !up ? KSTR("down") : is_offline ? KSTR("disk-failed") : KSTR("unknown");
}

/* A replica that steps aside for a repair looks as if its directory had failed. False: damage is not the
 * cause. */
static bool blame_damage(const struct cluster_damage *damage, const struct metadata_response *m,
                         const PARTITION *p, struct absent_replica *r) {
    bool can_fetch =
        broker_is_listed(m, r->broker) && !id_list_has(p->offline_replicas, p->offline_replicas_n, r->broker);
    if (damage_unrepaired(damage, r->broker, r->topic, r->partition))
        r->cause = KSTR("damaged");
    else if (can_fetch && damage_unrepaired(damage, p->leader_id, r->topic, r->partition))
        r->cause = KSTR("leader-damaged");
    else
        return false;
    return true;
}

/* Counts them, and writes them if x->absent is set. */
static void list_absent(struct explanation *x, const struct metadata_response *m,
                        const struct cluster_damage *damage, int32_t broker) {
    x->absent_n = 0;
    for (const TOPIC *t = m->topics; t != m->topics + m->topics_n; t++)
        for (const PARTITION *p = t->partitions; p != t->partitions + t->partitions_n; p++)
            for (int32_t i = 0; i < p->replica_nodes_n; i++) {
                int32_t id = p->replica_nodes[i];
                if (id_list_has(p->isr_nodes, p->isr_nodes_n, id) || (broker != ALL_BROKERS && id != broker))
                    continue;
                struct absent_replica r = {
                    .topic = t->name, .partition = p->partition_index, .broker = id, .left_ms = -1};
                if (x->absent && !blame_damage(damage, m, p, &r)) find_cause(&x->events, m, p, &r);
                if (x->absent) x->absent[x->absent_n] = r;
                x->absent_n++;
            }
}

/* ---- findings ---- */

static bool is_alike(const struct absent_replica *a, const struct absent_replica *b) {
    return a->broker == b->broker && kstr_equal(a->cause, b->cause);
}

static const char *reason_of(struct kstr cause) {
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (kstr_is(cause, reasons[i].cause)) return reasons[i].text;
    return "it is new or has fallen behind, and has not caught up yet";
}

static void add_name(char text[NAMES_TEXT], int32_t n, struct kstr topic, int32_t partition) {
    size_t at = strlen(text);
    if (n < NAMED)
        snprintf(text + at, NAMES_TEXT - at, "%s%.*s:%d", n ? ", " : "", topic.len, topic.s, partition);
    if (n == NAMED) snprintf(text + at, NAMES_TEXT - at, ", …");
}

/* One finding for all replicas like the one at `first`; they are marked in `explained`. */
static void tell_alike(struct admin *a, struct explanation *x, const struct metadata_response *m,
                       int32_t first, bool *explained) {
    const struct absent_replica *r = &x->absent[first];
    char names[NAMES_TEXT] = "", count[COUNT_TEXT], time[DURATION_TEXT], ago[DURATION_TEXT + 16] = "";
    int32_t n = 0;
    for (int32_t i = first; i < x->absent_n; i++) {
        if (!is_alike(r, &x->absent[i])) continue;
        explained[i] = true;
        add_name(names, n++, x->absent[i].topic, x->absent[i].partition);
    }
    bool was_absent =
        kstr_is(r->cause, "shut-down") || kstr_is(r->cause, "fenced") || kstr_is(r->cause, "restarted");
    bool up = broker_is_listed(m, r->broker);
    int64_t now = clock_wall_ms();
    if (r->left_ms >= 0)
        snprintf(ago, sizeof ago, " (%s ago)",
                 format_duration(time, now > r->left_ms ? now - r->left_ms : 0));

    /* The verdict knows what helps a broker that is down. */
    const char *fix = up && !was_absent ? event_advice(r->cause, REFUSAL_OTHER) : "";
    struct finding *f =
        explain_find(a, x, HEALTH_ADVICE, fix, "broker %d is out of the ISR of %s (%s): %s%s%s", r->broker,
                     format_count(count, n, "partition"), names, reason_of(r->cause), ago,
                     up && was_absent ? "; it is running again, and catching up" : "");
    f->cause = "UnderReplicated";
    f->node = r->broker;
}

/* Asks only the brokers that have reported their events, because the others would just time out again. */
static int ask_damage(struct admin *a, const struct explanation *x, const struct metadata_response *m,
                      struct cluster_damage *damage) {
    int32_t *ids = arena_calloc(&a->arena, (size_t)m->brokers_n + 1, sizeof *ids), n = 0;
    if (!ids) return admin_fail(a, "too many brokers");
    for (int32_t i = 0; x->events.offered && i < m->brokers_n; i++)
        if (!id_list_has(x->events.silent, x->events.silent_n, m->brokers[i].node_id))
            ids[n++] = m->brokers[i].node_id;
    return damage_ask(a, ids, n, false, damage);
}

static int tell_replicas(struct admin *a, struct explanation *x, const struct metadata_response *m,
                         int32_t broker) {
    struct cluster_damage damage = {0};
    int status = ask_damage(a, x, m, &damage);
    if (status) return status;

    list_absent(x, m, &damage, broker);
    bool *explained = arena_calloc(&a->arena, (size_t)x->absent_n + 1, sizeof *explained);
    x->absent = arena_calloc(&a->arena, (size_t)x->absent_n + 1, sizeof *x->absent);
    if (!explained || !x->absent) return admin_fail(a, "too many partitions");
    list_absent(x, m, &damage, broker);

    for (int32_t i = 0; i < x->absent_n && x->findings_n < FINDINGS_MAX; i++)
        if (!explained[i]) tell_alike(a, x, m, i, explained);
    return 0;
}

/* ---- topics and nodes ---- */

static bool is_of_topic(const struct node_event *e, const void *name) {
    return e->is.resource_type == ACL_TOPIC && kstr_is(e->is.resource, name);
}

/* A topic that refuses writes, or gets no records, can have all its replicas in sync. */
static void tell_mirror(struct admin *a, struct explanation *x) {
    struct read_only_topics topics = read_only_ask(a);
    const struct read_only_topic *t = read_only_find(&topics, kstr_of(x->name));
    if (!t || t->link.len <= 0) return;

    const char *fix = arena_printf(&a->arena, "`ottla link describe %s` shows how far it is behind, and why",
                                   format_shell_word(&a->arena, t->link));
    explain_find(a, x, HEALTH_ADVICE, fix, "the topic is %s", read_only_words(a, t))->cause = "Mirror";
}

static void tell_held_back(struct admin *a, struct explanation *x) {
    const struct held_back *held = held_back_ask(a, x->name, -1);
    if (!held) return;

    /* A producer at work nearly always has a transaction open. */
    const char *fix =
        "consumers with read_committed wait until it ends, which is normal for a new transaction";
    if (held->id.len < 0 || held->open_ms >= CAUSE_STALL_THRESHOLD_MS) fix = held_back_fix(a, held);
    explain_find(a, x, HEALTH_ADVICE, fix, "%s", held_back_sentence(a, held));
}

int explain_topic(struct admin *a, const char *name, struct explanation *x) {
    struct metadata_response m;
    *x = (struct explanation){.about = "topic", .name = name};
    int status = admin_metadata(a, (char *const[]){(char *)name}, 1, &m);
    if (status) return status;
    int16_t code = m.topics_n == 1 ? m.topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
    x->missing = code == KERR_UNKNOWN_TOPIC_OR_PARTITION || code == KERR_INVALID_TOPIC_EXCEPTION;
    if (x->missing) return 0;
    if (code) return admin_reject(a, name, code, KSTR_NULL);
    status =
        explain_events(a, x, 1 << EVENTS_REPLICA | 1 << EVENTS_REFUSAL, name, "the causes of ISR changes");
    explain_filter(x, is_of_topic, name);
    if (!status) tell_mirror(a, x);
    if (!status) tell_held_back(a, x);
    return status ? status : tell_replicas(a, x, &m, ALL_BROKERS);
}

static bool is_of_node(const struct node_event *e, const void *id) {
    return (e->is.broker >= 0 ? e->is.broker : e->node) == *(const int32_t *)id;
}

int explain_node(struct admin *a, int32_t id, struct explanation *x) {
    struct metadata_response m;
    *x = (struct explanation){.about = "node", .name = arena_printf(&a->arena, "%d", id)};
    int status = admin_metadata(a, NULL, 0, &m);
    if (!status)
        status = explain_events(a, x, EVENTS_OF_CLIENTS | 1 << EVENTS_REPLICA | 1 << EVENTS_BROKER, NULL,
                                "the causes of ISR changes and refusals");
    if (status) return status;
    explain_filter(x, is_of_node, &id);
    explain_find_absentees(a, x);
    return tell_replicas(a, x, &m, id);
}
