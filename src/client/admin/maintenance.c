/* The command only sets a key, and the controller moves the leaderships. So an interrupted command
 * leaves nothing half done. */
#include "client/admin/maintenance.h"

#include "base/id_list.h"
#include "base/io/clock.h"
#include "client/admin/configs.h"
#include "client/admin/leadership.h"
#include "client/admin/quorum.h"
#include "client/admin/send.h"
#include "client/admin/why.h"
#include "client/text/words.h"
#include "kafka/config/leadership.h"
#include "kafka/wire/kerr.h"

enum { PAUSE_MS = 100, ABSENT_MS = 3000 /* a voter fetches several times a second */ };

static const char what[] = "cluster maintenance";

/* ---- the key ---- */

static int ask_leadership(struct admin *a, int32_t broker, struct leadership_answer *answer) {
    /* This reports a cluster that cannot be reached. */
    struct metadata_response brokers;
    if (admin_metadata(a, (char *[]){NULL}, 0, &brokers)) return ADMIN_FAILED;

    if (leadership_try(a, broker, answer)) return 0;
    if (answer->is_denied) return admin_reject(a, what, KERR_CLUSTER_AUTHORIZATION_FAILED, KSTR_NULL);
    return admin_object(a, "no running broker knows maintenance: Apache Kafka and older versions of ottla do "
                           "not. Stop the broker with SIGTERM instead, which hands its partitions over too");
}

/* through: a broker that knows the key. value NULL removes it. */
static int change_key(struct admin *a, int32_t through, int32_t broker, const char *value) {
    char key[MAINTENANCE_KEY_MAX];
    config_change change = {kstr_of(maintenance_key(broker, key)), value ? CONFIG_SET : CONFIG_DELETE,
                            kstr_of(value)};
    config_resource all = {CONFIG_BROKER, KSTR(""), &change, 1};
    struct incremental_alter_configs_request q = {.resources = &all, .resources_n = 1};
    struct incremental_alter_configs_response r = {0};

    if (admin_done(a, admin_send_node(a, through, 0, API_INCREMENTAL_ALTER_CONFIGS, &q, &r)))
        return ADMIN_FAILED;
    if (r.responses_n != 1) return admin_fail(a, "%s: the response has no result", what);
    if (r.responses->error_code)
        return admin_reject(a, what, r.responses->error_code, r.responses->error_message);
    return 0;
}

/* ---- may the broker be stopped? ---- */

static bool is_in_maintenance(const leadership *l, int32_t broker) {
    return leadership_maintenance_ms(l, broker) >= 0;
}

static bool is_needed_for_quorum(const struct quorum_view *q, const leadership *l, int32_t broker) {
    int32_t voters = q->metadata->current_voters_n, others = 0;
    bool it_runs = false; /* as a voter, which a fenced broker may still do */
    for (int32_t i = 0; i < voters; i++) {
        const struct describe_quorum_response_replica_state *v = &q->metadata->current_voters[i];
        if (v->replica_id == broker)
            it_runs = v == q->leader || v->last_fetch_timestamp >= quorum_now(q) - ABSENT_MS;
        else if (!is_in_maintenance(l, v->replica_id))
            others += v == q->leader || v->last_caught_up_timestamp >= quorum_now(q) - ABSENT_MS;
    }
    return it_runs && others <= voters / 2;
}

/* The clause that names another broker in maintenance, or "". */
static const char *name_other_maintenance(struct admin *a, const leadership *l, int32_t broker) {
    for (int32_t i = 0; i < l->maintenance_n; i++)
        if (l->maintenance[i].broker != broker)
            return arena_printf(&a->arena, ", and broker %d is in maintenance too", l->maintenance[i].broker)
                       ?: "";
    return "";
}

/* What would stop with the broker, as a sentence; NULL: nothing, or it has stopped already. */
static const char *find_danger(struct admin *a, const struct quorum_view *q, const leadership *l,
                               int32_t broker) {
    const struct describe_causes_response_handover *h = &l->handover;
    const char *other = name_other_maintenance(a, l, broker), *text = NULL;
    char count[COUNT_TEXT];

    if (is_needed_for_quorum(q, l, broker)) {
        text = arena_printf(&a->arena,
                            "stopping broker %d would stop the quorum: too few other controllers run%s",
                            broker, other);
    } else if (h->needed > 0 && !h->is_fenced) {
        const char *example = h->needed_topic.len > 0 ? admin_cstr(a, h->needed_topic) : "a hidden topic";
        text = arena_printf(&a->arena,
                            "stopping broker %d would stop writes to %s, for example in %s: too few other "
                            "replicas are in sync%s",
                            broker, format_count(count, h->needed, "partition"), example, other);
    } else {
        return NULL;
    }
    return text ?: "the broker is needed";
}

static int refuse_danger(struct admin *a, const char *danger) {
    return admin_object(a, "%s. See `ottla cluster health`, or accept that with --force", danger);
}

/* Refuses if the active controller would ignore the key. Warns of a voter that would. */
static int check_controllers(struct admin *a, const struct quorum_view *q, const leadership *l,
                             const char **warning) {
    static const char cause[] =
        "it is Apache Kafka or an older ottla, or cannot say what it is before metadata.version 3.7";
    int32_t active = q->metadata->leader_id;
    if (!id_list_has(l->ranking_nodes, l->ranking_nodes_n, active))
        return admin_object(a,
                            "the active controller, node %d, ignores maintenance: %s. Stop the broker with "
                            "SIGTERM instead, which hands its partitions over too",
                            active, cause);

    for (int32_t i = 0; i < q->metadata->current_voters_n && !*warning; i++) {
        int32_t voter = q->metadata->current_voters[i].replica_id;
        if (!id_list_has(l->ranking_nodes, l->ranking_nodes_n, voter))
            *warning = arena_printf(
                &a->arena, "node %d would ignore the maintenance as the active controller: %s", voter, cause);
    }
    return 0;
}

/* ---- waiting ---- */

/* Waits until one node has seen the key, and that the broker has handed over what it can. A node that does
 * not tell is not waited for: answer->told.is_known is false then. */
static int await_node(struct admin *a, int32_t node, int32_t broker, struct leadership_answer *answer) {
    int32_t least = INT32_MAX;
    int64_t advanced_ms = clock_mono_ms();

    for (; leadership_try_node(a, node, broker, answer); clock_sleep_ms(PAUSE_MS)) {
        const leadership *l = &answer->told;
        int32_t left = is_in_maintenance(l, broker) ? l->handover.outranked : INT32_MAX;
        if (left == 0) return 0;

        if (left < least) {
            least = left;
            advanced_ms = clock_mono_ms();
        }
        if (clock_mono_ms() - advanced_ms > a->timeout_ms)
            return admin_fail(
                a,
                "broker %d is in maintenance, but according to broker %d it has not handed over "
                "its partitions; see `ottla cluster health`, and run the command again",
                broker, node);
    }
    return 0;
}

/* Any broker may send a client to the old leader until it knows of the new one. *last: the last answer. */
static int await_all_nodes(struct admin *a, int32_t broker, struct leadership_answer *last) {
    const int32_t *nodes;
    int n;
    if (admin_done(a, admin_try_nodes(a, &nodes, &n))) return ADMIN_FAILED;

    bool is_confirmed = false;
    for (int i = 0; i < n; i++) {
        struct leadership_answer answer;
        if (await_node(a, nodes[i], broker, &answer)) return ADMIN_FAILED;
        if (answer.told.is_known) *last = answer;
        is_confirmed |= answer.told.is_known;
    }
    if (is_confirmed) return 0;
    return admin_fail(a,
                      "broker %d is in maintenance, but no broker confirms that it has handed over its "
                      "partitions; run the command again",
                      broker);
}

/* ---- the commands ---- */

int maintenance_start(struct admin *a, int32_t broker, bool force, struct maintenance_start *out) {
    struct leadership_answer before, after;
    struct quorum_view q;
    *out = (struct maintenance_start){0};
    if (ask_leadership(a, broker, &before)) return ADMIN_FAILED;
    if (!before.told.handover.is_registered)
        return admin_object(a, "there is no broker %d; `ottla cluster describe` lists the brokers", broker);

    if (quorum_ask(a, &q) || check_controllers(a, &q, &before.told, &out->warning)) return ADMIN_FAILED;
    out->danger = find_danger(a, &q, &before.told, broker);
    if (out->danger && !force) return refuse_danger(a, out->danger);

    bool is_new = !is_in_maintenance(&before.told, broker);
    const char *now = arena_printf(&a->arena, "%lld", (long long)clock_wall_ms()) ?: "0";
    if (is_new && change_key(a, before.node, broker, now)) return ADMIN_FAILED;
    if (await_all_nodes(a, broker, &after)) return ADMIN_FAILED;

    /* Two operators may have begun at once, each with another broker. At least the later one sees both. */
    out->danger = find_danger(a, &q, &after.told, broker);
    if (out->danger && !force) {
        if (is_new && change_key(a, after.node, broker, NULL)) return ADMIN_FAILED;
        return refuse_danger(a, out->danger);
    }

    out->kept = after.told.handover.leads;
    if (before.told.handover.leads > out->kept) out->moved = before.told.handover.leads - out->kept;
    return 0;
}

int maintenance_stop(struct admin *a, int32_t broker, bool *was_on) {
    struct leadership_answer answer;
    if (ask_leadership(a, broker, &answer)) return ADMIN_FAILED;

    *was_on = is_in_maintenance(&answer.told, broker);
    if (!*was_on && !answer.told.handover.is_registered)
        return admin_object(a, "there is no broker %d; `ottla cluster describe` lists the brokers", broker);

    /* The broker that has answered may lag behind, so the key is removed in any case. */
    if (change_key(a, answer.node, broker, NULL)) return ADMIN_FAILED;

    /* The next `start` may ask any broker, and would refuse while that one counts this maintenance. */
    const int32_t *nodes;
    int n;
    int64_t end_ms = clock_mono_ms() + a->timeout_ms;
    if (admin_try_nodes(a, &nodes, &n)) return 0;
    for (int i = 0; i < n; i++)
        while (leadership_try_node(a, nodes[i], -1, &answer) && is_in_maintenance(&answer.told, broker) &&
               clock_mono_ms() < end_ms)
            clock_sleep_ms(PAUSE_MS);
    return 0;
}
