/* Writes a round: the tombstones of its deliveries, those, its letters, and the rest of its changes. With the
 * tombstones first, a task that cannot write the state shows nothing in the target, not even uncommitted.
 *
 *   1. A round is committed only if its records follow `state_end` without a gap. So it was planned with all
 *      that the state topic has, even if another connector runs with another transactional id.
 *   2. A record that the target refuses does not abort the transaction. Otherwise consumers under
 *      read_uncommitted would get its neighbours twice.
 *   3. If nobody knows how a transaction has ended, the attempt ends. The next one fences, and reads the
 *      outcome from the state topic. */
#include "base/io/clock.h"
#include "kafka/config/text.h"
#include "kafka/wire/kerr.h"
#include "services/connect/connectors/scheduler/receipt.h"
#include "services/connect/connectors/scheduler/scheduler.h"
#include "services/connect/store/cluster.h"

enum { RETRY_MS = 10000 }; /* how long one write is retried; the transaction does not last much longer */

static int write_to_topic(struct scheduler *scheduler, enum scheduler_topic topic,
                          const struct scheduler_records *records, struct producer_write write) {
    write.topic = kstr_of(scheduler->settings.topics[topic]);
    write.records = records->at;
    write.records_n = records->n;
    write.arena = &scheduler->admin->arena;
    write.request_timeout_ms = CONNECT_CALL_MS;
    write.retry_ms = RETRY_MS;
    write.compression = scheduler->direct->compression;

    int16_t code = producer_write(scheduler->direct->producer, &write);
    return code ? scheduler_fail(scheduler, code, "write to", topic) : 0;
}

static int write_deliveries(struct scheduler *scheduler, struct scheduler_round *round,
                            const struct metadata_response *target) {
    if (!round->deliveries.n) return 0;

    const char *name = scheduler->settings.topics[SCHEDULER_TARGET];
    int err = write_to_topic(scheduler, SCHEDULER_TARGET, &round->deliveries,
                             (struct producer_write){.metadata = target, .tolerates_refusals = true});
    if (err) return err;

    vec_each (delivery, &round->deliveries) {
        if (!delivery->error) continue;

        struct kstr why =
            delivery->message.len > 0 ? delivery->message : kstr_of(kerr_message(delivery->error));
        if (delivery->error == KERR_MESSAGE_TOO_LARGE)
            why = KSTR("It is larger than max.message.bytes or segment.bytes");
        scheduler_round_refuse(
            round, delivery,
            text_format(&round->arena, "The topic %s refuses the record: %.*s", name, why.len, why.s));
    }
    return 0;
}

static int write_letters(struct scheduler *scheduler, struct scheduler_round *round,
                         const struct metadata_response *target) {
    if (!round->letters.n) return 0;

    /* Only a round of waiting letters has checked their topic already. */
    struct metadata_response checked;
    if (!target || round->deliveries.n) {
        int err = scheduler_topics_prepare_letters(scheduler, &checked);
        if (err) return err;
        target = &checked;
    }

    scheduler_round_fit_letters(round, scheduler->limits.letter_bytes);
    return write_to_topic(scheduler, SCHEDULER_LETTERS, &round->letters,
                          (struct producer_write){.metadata = target, .fails_fast = true});
}

/* Those from the index `first` on. */
static int write_changes(struct scheduler *scheduler, const struct scheduler_round *round, int first) {
    if (first == round->changes.n) return 0;
    struct scheduler_records rest = {round->changes.at + first, round->changes.n - first};

    /* Nobody fetches a single tombstone, so those may have large batches. */
    size_t batch_bytes = round->sources.n ? 0 : SCHEDULER_BATCH_BYTES;
    int err = write_to_topic(scheduler, SCHEDULER_STATE, &rest,
                             (struct producer_write){.batch_bytes = batch_bytes});

    for (int i = first; i < round->changes.n && !err; i++) {
        int64_t offset = round->changes.at[i].offset, expected = scheduler->state_end + i;
        if (offset == expected) continue;

        scheduler->must_restart = offset < expected; /* the log has been cut off */
        err = connect_fail(scheduler->error, OE_AGAIN,
                           "The topic %s has changed meanwhile, so it is read again",
                           scheduler->settings.topics[SCHEDULER_STATE]);
    }
    return err;
}

static int fail_transaction(struct scheduler *scheduler, int16_t code, const char *verb) {
    scheduler->must_restart = true;
    return connect_cluster_fail(scheduler->admin, code, scheduler->error, "Cannot %s a transaction", verb);
}

/* Commits, or aborts after an error. */
static int end_transaction(struct scheduler *scheduler, int err) {
    if (err) {
        scheduler->must_restart |= producer_abort(scheduler->direct->producer) != 0;
        return err;
    }

    int16_t code = producer_commit(scheduler->direct->producer);
    return code ? fail_transaction(scheduler, code, "commit") : 0;
}

int scheduler_transaction_commit(struct scheduler *scheduler, struct scheduler_round *round,
                                 const struct metadata_response *target) {
    if (scheduler_round_is_empty(round)) return 0;
    int16_t code = producer_begin(scheduler->direct->producer);
    if (code) return fail_transaction(scheduler, code, "begin");

    int written_n = round->changes.n;
    int err = write_changes(scheduler, round, 0);
    if (!err) err = write_deliveries(scheduler, round, target);
    if (!err) err = write_letters(scheduler, round, target);
    bool has_receipts =
        !err && target &&
        scheduler_receipts_add(round, scheduler->leaders[SCHEDULER_STATE].topic_id, target->topics->topic_id);

    scheduler_round_finish(round);
    ASSERT(round->changes.n > 0); /* or rule 1 would check nothing */
    if (!err) err = write_changes(scheduler, round, written_n);
    err = end_transaction(scheduler, err);
    if (err) return err;

    vec_each (change, &round->changes) scheduler_state_apply(&scheduler->state, change);
    scheduler->state_end += round->changes.n;
    scheduler->owes_marker = true;
    if (has_receipts)
        scheduler->sent_to[round->deliveries.n ? SCHEDULER_TARGET : SCHEDULER_LETTERS] =
            target->topics->topic_id;

    int delivered = round->deliveries.n - round->refused_n;
    scheduler->direct->count(scheduler->direct, delivered, round->letters.n, 0);
    return 0;
}

int scheduler_transaction_claim(struct scheduler *scheduler, const char *owner) {
    const char *target = scheduler->settings.topics[SCHEDULER_TARGET];
    struct kbytes ends[SCHEDULER_TOPICS];
    memcpy(ends, scheduler->state.ends, sizeof ends);
    if (!kstr_is(kstr_of(scheduler->state.target), target)) ends[SCHEDULER_TARGET] = KBYTES_NULL;
    struct producer_record record = scheduler_state_owner(owner, target, ends, &scheduler->admin->arena);
    record.timestamp = clock_wall_ms();

    int16_t code = producer_begin(scheduler->direct->producer);
    if (code) return fail_transaction(scheduler, code, "begin");
    return end_transaction(scheduler,
                           write_to_topic(scheduler, SCHEDULER_STATE, &(struct scheduler_records){&record, 1},
                                          (struct producer_write){0}));
}
