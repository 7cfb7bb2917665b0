#include "client/admin/damage.h"

#include "base/err.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { TIMEOUT_MS = 3000, CONTROLLERS_MAX = 64, ANSWER_MAX = 256 << 20 };

const char *const damage_state_names[DAMAGE_STATES] = {"damaged", "incomplete", "lost", "unknown", "dropped"};

/* ---- asking ---- */

static enum damage_reply reply_of(int err, int16_t code) {
    if (err == OE_UNSUPPORTED || code == KERR_UNSUPPORTED_VERSION) return DAMAGE_NOT_OFFERED;
    if (code == KERR_CLUSTER_AUTHORIZATION_FAILED) return DAMAGE_DENIED;
    return err || code ? DAMAGE_SILENT : DAMAGE_REPORTED;
}

void damage_ask_node(struct admin *a, struct node_damage *node, bool start) {
    struct scrub_logs_request request = {.controller_id = node->via == node->id ? -1 : node->id,
                                         .start = start};
    struct scrub_logs_response *answer = &node->answer;
    int err = admin_send_node(a, node->via, a->timeout_ms < TIMEOUT_MS ? a->timeout_ms : TIMEOUT_MS,
                              API_SCRUB_LOGS, &request, answer);

    int16_t code = err ? KERR_NONE : answer->error_code;
    node->reply = reply_of(err, code);
    node->why = admin_cstr(a, kstr_of(err ? client_why(a->client) : kerr_name(code)));
    if (code == KERR_BROKER_NOT_AVAILABLE) node->why = "the broker that was asked for it gets no answer";
    if (node->reply != DAMAGE_REPORTED) scrub_logs_response_init(answer);

    /* A later release may know more states. */
    for (int32_t i = 0; i < answer->ranges_n; i++) {
        struct scrub_logs_response_range *range = &answer->ranges[i];
        bool is_range = range->from_offset >= 0 && range->from_offset <= range->to_offset;
        if (!is_range) range->from_offset = range->to_offset = 0;
        if (!is_range || range->state < 0 || range->state >= DAMAGE_STATES) range->state = DAMAGE_UNKNOWN;
    }
}

bool damage_is_withheld(const struct admin *a, int32_t broker) {
    struct admin brief = *a;
    struct node_damage node = {.id = broker, .via = broker};
    arena_init(&brief.arena, ANSWER_MAX);
    damage_ask_node(&brief, &node, false);
    arena_free(&brief.arena);
    return node.reply != DAMAGE_NOT_OFFERED;
}

static void add_node(struct admin *a, struct cluster_damage *d, int32_t id, int32_t via) {
    struct node_damage *node = &d->nodes[d->count++];
    *node = (struct node_damage){.id = id, .via = via};
    damage_ask_node(a, node, false);
}

int damage_ask(struct admin *a, const int32_t *brokers, int32_t n, bool controllers,
               struct cluster_damage *d) {
    *d = (struct cluster_damage){arena_calloc(&a->arena, (size_t)n + CONTROLLERS_MAX, sizeof *d->nodes)};
    if (!d->nodes) return admin_fail(a, "too many brokers");

    const struct node_damage *via = NULL;
    for (int32_t i = 0; i < n; i++) {
        add_node(a, d, brokers[i], brokers[i]);
        if (!via && d->nodes[i].reply == DAMAGE_REPORTED) via = &d->nodes[i];
    }

    for (int32_t i = 0; controllers && via && i < via->answer.controllers_n && i < CONTROLLERS_MAX; i++)
        add_node(a, d, via->answer.controllers[i], via->id);
    return 0;
}

const struct scrub_logs_response_range *damage_unrepaired(const struct cluster_damage *d, int32_t node,
                                                          struct kstr topic, int32_t partition) {
    for (int32_t i = 0; i < d->count; i++) {
        const struct scrub_logs_response *answer = &d->nodes[i].answer;
        for (int32_t k = 0; d->nodes[i].id == node && k < answer->ranges_n; k++) {
            const struct scrub_logs_response_range *range = &answer->ranges[k];
            if (!damage_is_loss(range->state) && range->partition == partition &&
                kstr_equal(range->topic, topic))
                return range;
        }
    }
    return NULL;
}

bool damage_is_lost_tail(const struct scrub_logs_response_range *range) {
    static const char mark[] = "/" LOST_TAIL_PREFIX;
    return range->state == DAMAGE_LOST && range->file.len > 0 &&
           memmem(range->file.s, (size_t)range->file.len, mark, sizeof mark - 1);
}

/* ---- words ---- */

static const char *or_empty(const char *text) { return text ? text : ""; }

const char *damage_node_name(struct admin *a, const struct node_damage *node) {
    return or_empty(
        arena_printf(&a->arena, "%s %d", node->via == node->id ? "broker" : "controller", node->id));
}

static const char *describe_range(struct admin *a, const struct scrub_logs_response_range *range) {
    static const char *const states[DAMAGE_STATES] = {
        [DAMAGE_WAITING] = "damaged, and cannot be read there until a repair",
        [DAMAGE_INCOMPLETE] = "damaged, and that replica is not served until a repair",
        [DAMAGE_LOST] = "lost, because no replica had an intact copy",
        [DAMAGE_DROPPED] = "lost, although committed, because a replica that lacked them was elected"};
    long long first = range->from_offset, last = range->to_offset - 1;

    if (range->state == DAMAGE_UNKNOWN) return "the log is being checked for damage, or repaired";
    if (last < first) return "the log was damaged, and is not served until it has been recovered again";
    if (damage_is_lost_tail(range))
        return or_empty(arena_printf(
            &a->arena,
            "the records that it had from offset %lld on are lost; tiered storage has those before", first));
    if (first == last)
        return or_empty(arena_printf(&a->arena, "offset %lld is %s", first, states[range->state]));
    return or_empty(
        arena_printf(&a->arena, "offsets %lld to %lld are %s", first, last, states[range->state]));
}

const char *damage_sentence(struct admin *a, const struct node_damage *node,
                            const struct scrub_logs_response_range *range) {
    return or_empty(arena_printf(&a->arena, "%s:%d on %s: %s", admin_cstr(a, range->topic), range->partition,
                                 damage_node_name(a, node), describe_range(a, range)));
}

const char *damage_next_step(struct admin *a, const struct scrub_logs_response_range *range) {
    if (range->state == DAMAGE_DROPPED)
        return or_empty(
            arena_printf(&a->arena,
                         "`ottla log dump` reads the records from this file on that node; produce "
                         "them again, and then delete it to acknowledge the loss: %s",
                         admin_cstr(a, range->file)));
    if (damage_is_lost_tail(range))
        return or_empty(arena_printf(
            &a->arena,
            "produce the records again if you can. If this file on that node is not empty, `ottla log dump` "
            "reads earlier records from it that the store lacks; delete it to acknowledge the loss: %s",
            admin_cstr(a, range->file)));
    if (range->state == DAMAGE_LOST)
        return or_empty(
            arena_printf(&a->arena,
                         "produce the records again if you can; to acknowledge the loss, delete the "
                         "file with the damaged bytes on that node: %s",
                         admin_cstr(a, range->file)));
    if (range->from_offset == range->to_offset) return "if this lasts, see that node's log";
    if (kstr_is(range->topic, "__cluster_metadata"))
        return "the next snapshot repairs it; if this lasts, see that node's log";
    return "unless ottla.repair.enable is false, the repair waits for the other replicas: start their "
           "brokers. If one is permanently gone, run `ottla cluster unregister --force ID`; records that "
           "only it had are then lost";
}
