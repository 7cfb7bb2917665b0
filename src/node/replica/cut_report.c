#include "node/replica/cut_report.h"

#include <stdio.h>
#include <stdlib.h>

#include "kafka/config/topic_name.h"
#include "kafka/diagnosis/event.h"
#include "kafka/record/batch.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/acl.h"
#include "node/replica/internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log.h"

enum { BATCHES_READ = 16 };

/* An idempotent producer always uses acks=all. */
static bool has_plain_batch(struct log *log, int64_t offset) {
    bool is_plain = false;
    for (int i = 0; i < BATCHES_READ && !is_plain && offset < log_end_offset(log); i++) {
        uint8_t *batch;
        size_t len;
        if (log_read_batch(log, offset, &batch, &len)) return true;

        is_plain = batch_magic(batch) < 2 || batch_producer_id(batch) < 0;
        if (!is_plain) offset = batch_last_offset(batch) + 1;
        free(batch);
    }
    return is_plain;
}

/* Nobody remembers the acks of what was written before a crash. Coordinators and services use acks=all. */
static bool is_tail_of_crash(const struct replica *replica) {
    const struct replica_topic *topic = replica->topic;
    if (topic_name_is_internal(topic->name, (size_t)topic->name_len) ||
        topic_is_guarded(topic->name, topic->name_len))
        return false;

    return !replica->has_led && !replica->watermark_times.n && !logdir_was_clean(log_dir(replica->log));
}

void cut_report(struct replica *replica, int64_t offset) {
    int64_t end = log_end_offset(replica->log), acknowledged_end = replica->acks_1_end;
    if (offset >= end) return;

    bool is_certain = acknowledged_end > offset;
    if (is_certain && acknowledged_end < end) end = acknowledged_end;
    if (!is_certain && !(is_tail_of_crash(replica) && has_plain_batch(replica->log, offset))) return;

    char text[160];
    snprintf(text, sizeof text, "offsets %lld to %lld were cut, because the new leader lacks them; %s",
             (long long)offset, (long long)end - 1,
             is_certain ? "a producer with acks=1 was told that they are stored"
                        : "they are lost unless their producer used acks=all");

    struct event e = event_new(EVENTS_REPLICA, is_certain ? EVENT_RECORDS_CUT : EVENT_TAIL_CUT);
    e.resource_type = ACL_TOPIC;
    e.resource = (struct kstr){replica->topic->name, replica->topic->name_len};
    e.partition = replica->index;
    e.amount = end - offset;
    e.text = kstr_of(text);
    event_note(&replica->all->ops.events, &e);
}
