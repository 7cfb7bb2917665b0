#include "client/consumer/processor.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"

enum { MEMORY_MAX = 512 << 20 };

void processor_init(struct processor *p, const struct client_options *options, const char *group,
                    int transaction_timeout_ms) {
    *p = (struct processor){.admin = {.security = options->security,
                                      .timeout_ms = options->timeout_ms,
                                      .fail = admin_ignore_failure},
                            .transaction_timeout_ms = transaction_timeout_ms};
    consumer_init(&p->consumer, group, MEMORY_MAX, NULL);
    arena_init(&p->admin.arena, MEMORY_MAX);

    int err = client_create(options, &p->admin.client);
    ASSERT(!err);
}

void processor_free(struct processor *p) {
    producer_destroy(p->producer);
    consumer_close(&p->consumer);
    client_destroy(p->admin.client);
    arena_free(&p->admin.arena);
}

/* ---- transactions ---- */

int16_t processor_claim(struct processor *p, int32_t partition) {
    char *id = xasprintf("%s-%d", p->consumer.group, partition);
    producer_destroy(p->producer);
    p->producer = producer_create(
        p->admin.client, &(struct producer_options){id, p->transaction_timeout_ms, .is_durable = true});
    free(id);

    /* The first begin fences. To end a transaction without records takes no request. */
    int16_t code = producer_begin(p->producer);
    if (!code) code = producer_abort(p->producer);
    if (!code) return 0;

    producer_destroy(p->producer);
    p->producer = NULL;
    return code;
}

int16_t processor_commit(struct processor *p, struct producer_transaction *transaction,
                         const struct producer_offset *offsets, int n) {
    /* The commit must name the generation in which the records were read. */
    ASSERT(p->taken_serial == p->consumer.serial);
    struct committer who = consumer_committer(&p->consumer);
    struct producer_offsets of_group = {who.group, who.member, who.generation, offsets, n};

    p->commit_error =
        p->producer ? producer_transact(&p->producer, transaction, &of_group) : KERR_PRODUCER_FENCED;
    return p->commit_error;
}

/* ---- steps ---- */

static int16_t follow_group(struct processor *p) {
    consumer_follow_member(&p->consumer, &p->admin.arena);
    if (p->consumer.may_read || !p->stable_ms) p->stable_ms = clock_mono_ms();
    if (p->consumer.error) return p->consumer.error;

    /* The member would try forever, also with a login that is no longer valid. */
    return clock_mono_ms() - p->stable_ms > p->join_ms ? KERR_COORDINATOR_NOT_AVAILABLE : 0;
}

/* The last claim is that of the first partition, so the processor writes with its id. */
static int16_t claim_assigned(struct processor *p, int32_t partitions_n) {
    const struct positions *assigned = &p->consumer.positions;
    for (int32_t i = assigned->n; i--;) {
        int32_t partition = assigned->v[i].partition;
        /* The group's leader has heard of a new partition earlier than the owner. */
        if (partition < 0 || partition >= partitions_n) return KERR_REBALANCE_IN_PROGRESS;
        if (p->is_indivisible && partition) continue;

        int16_t code = processor_claim(p, partition);
        if (code) return code;
        p->has_partitions = true;
    }
    return 0;
}

static int16_t restore_offsets(struct processor *p, int32_t partitions_n) {
    const struct positions *assigned = &p->consumer.positions;
    int32_t n = p->is_indivisible ? partitions_n : assigned->n;
    struct position *owned = xcalloc((size_t)n, sizeof *owned);
    for (int32_t i = 0; i < n; i++)
        owned[i] = (struct position){p->topic, p->is_indivisible ? i : assigned->v[i].partition};

    p->failed_to = "read the offsets of";
    int16_t code = positions_ask_committed(&p->admin, p->consumer.group, owned, n);
    if (!code) {
        p->failed_to = NULL;
        if (!p->ops->restore(p->owner, owned, n)) code = KERR_UNKNOWN_SERVER_ERROR;
    }
    free(owned);
    return code;
}

static int16_t take_partitions(struct processor *p) {
    int32_t partitions_n;
    p->has_partitions = false;
    p->failed_to = NULL;
    if (!p->ops->reset(p->owner, &partitions_n)) return KERR_UNKNOWN_SERVER_ERROR;

    p->failed_to = "claim the transactional ids of";
    int16_t code = claim_assigned(p, partitions_n);
    if (!code && p->has_partitions) code = restore_offsets(p, partitions_n);
    if (!code) p->taken_serial = p->consumer.serial;
    return code;
}

static int16_t let_owner_step(struct processor *p) {
    p->failed_to = NULL;
    p->commit_error = 0;
    if (p->ops->step(p->owner)) return p->commit_error;
    return p->commit_error ?: KERR_UNKNOWN_SERVER_ERROR;
}

/* Has the processor been replaced, or must it wait for the one that it replaces? */
static bool is_handover(int16_t code) {
    switch (code) {
    case KERR_ILLEGAL_GENERATION:
    case KERR_UNKNOWN_MEMBER_ID:
    case KERR_REBALANCE_IN_PROGRESS:
    case KERR_PRODUCER_FENCED:
    case KERR_INVALID_PRODUCER_EPOCH:
    case KERR_UNSTABLE_OFFSET_COMMIT: return true;
    default: return false;
    }
}

int16_t processor_run_step(struct processor *p) {
    arena_reset(&p->admin.arena);
    p->is_healthy = false;
    p->failed_to = "join";
    int16_t code = follow_group(p);
    if (code || !p->consumer.may_read) return code;

    if (p->taken_serial != p->consumer.serial) code = take_partitions(p);
    if (!code && p->has_partitions) code = let_owner_step(p);
    p->is_healthy = !code;

    /* The owner may have read further than what is stored. The offsets say where to continue. */
    if (code) p->taken_serial = 0;
    return is_handover(code) ? 0 : code;
}
