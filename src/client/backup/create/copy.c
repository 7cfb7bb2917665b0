#include "client/backup/create/copy.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "client/admin/damage.h"
#include "client/admin/offsets.h"
#include "client/fetch/divergence.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"

/* How often a doubt may make a copy start over. That costs little if it fits into one object. */
enum { RESTARTS_MAX = 2, SMALL_RESTARTS_MAX = 20 };

/* ---- asking the source ---- */

/* After an answer without records, error or throttling. Older versions of Apache Kafka may compact the last
 * batches of a log away. A compacted topic has no remote records that could be late. */
static bool is_rest_compacted_away(struct backup_worker *worker, const struct copy *copy,
                                   const struct fetch_response_partition_data *answer) {
    const char *policy = point_topic_config(copy->topic, "cleanup.policy");
    return policy && strstr(policy, "compact") && answer->records.len <= 0 &&
           answer->high_watermark >= copy->log.end && !damage_is_withheld(&worker->admin, copy->leader.node);
}

/* Stands for the rest of the log, which compaction has removed. */
static void put_placeholder(const struct copy *copy, struct fetched *fetched) {
    int32_t epoch = copy->log.last.epoch;
    batch_write_placeholder(fetched->placeholder, copy->log.end - 1, epoch > 0 ? epoch : 0);
    fetched->bytes = fetched->placeholder;
    fetched->len = BATCH_HEADER;
}

struct log_history copy_history(const struct copy *copy, struct arena *arena) {
    const struct epoch_start *epochs = copy->epochs.at;
    int n = copy->epochs.n;
    while (n && epochs[n - 1].offset >= copy->next) n--;
    for (; n > 1 && epochs[1].offset <= copy->log.start; n--) epochs++;

    bool has_tag = copy->first_tag != NO_TAG;
    for (int i = 0; i < n; i++) has_tag |= epochs[i].tag != NO_TAG;
    if (!has_tag || !n) return (struct log_history){0};

    uint8_t *bytes = arena_alloc(arena, log_history_size(n));
    ASSERT(bytes);
    int64_t start = epochs->offset < copy->log.start ? epochs->offset : copy->log.start;
    return log_history_write(bytes, copy->first_tag, start, copy->next, epochs, n);
}

static struct reader_position saved_position(const struct copy *copy, bool of_base) {
    if (of_base) return reader_position_in(&copy->base->history, copy->base->end);

    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    struct log_history history = copy_history(copy, &arena);
    struct reader_position position = reader_position_in(&history, copy->next);
    arena_free(&arena);
    return position;
}

/* Only to continue a log that the leader has begun to send. Each replica compacts by itself, and what is
 * found out about deleted keys holds for one of them. */
static bool may_read_follower(const struct copy *copy, int64_t offset) {
    bool is_anchored = copy->fetched_epoch >= 0 || copy->continues_base;
    return offset == copy->next && is_anchored && !copy->is_compacted && near_is_wanted(&copy->near);
}

static bool proves_position(const struct fetch_response_partition_data *answer,
                            const struct reader_position *saved) {
    struct log_history history;
    if (!log_history_parse(&history, answer->history)) return false;

    struct position_check check = reader_position_compare(saved, &history);
    return check.verdict == POSITION_SAME && check.is_proven;
}

int copy_fetch(struct backup_worker *worker, struct copy *copy, int64_t offset, int32_t size, bool of_base,
               struct fetched *fetched) {
    struct reader_position saved = saved_position(copy, of_base);
    bool has_tag = reader_position_last_epoch(&saved).tag != NO_TAG;
    arena_init_with(&fetched->arena, backup_buffer(worker, 0), BACKUP_BUFFER_SIZE,
                    2 * (size_t)POINT_OBJECT_MAX);
    fetched->len = 0;
    fetched->check = (struct position_check){POSITION_SAME};

    for (struct leaders leaders = backup_leaders(worker, &copy->leader, 1);;) {
        if (leaders.lookup_error == KERR_UNKNOWN_TOPIC_OR_PARTITION) *copy->is_deleted = true;
        if (*copy->is_deleted) return 0;

        /* A fetch that names no epoch gets the whole history. Without tags, a new leader is asked instead
         * whether it has what the old one has sent. */
        struct fetch_request_fetch_partition asked;
        fetch_request_fetch_partition_init(&asked);
        asked.fetch_offset = offset;
        asked.partition_max_bytes = size;
        asked.wants_history = HISTORY_IF_NEW;
        bool may_be_new = leaders.attempts || copy->is_resumed;
        bool may_be_near = !of_base && !leaders.attempts && may_read_follower(copy, offset);
        if ((may_be_new || may_be_near) && !has_tag && offset == copy->next)
            asked.last_fetched_epoch = copy->fetched_epoch;

        const struct fetch_response_partition_data *answer = NULL;
        arena_reset(&fetched->arena);
        int16_t code = backup_fetch(worker, &copy->leader, may_be_near ? &copy->near : NULL, &asked,
                                    &fetched->arena, &answer);
        if (!code && may_be_near && copy->near.until_ms && has_tag && !proves_position(answer, &saved)) {
            near_drop(&copy->near);
            continue;
        }
        if (code == KERR_OFFSET_OUT_OF_RANGE || (!code && answer->diverging_epoch.epoch >= 0)) return 0;
        if (code == KERR_THROTTLING_QUOTA_EXCEEDED && !worker->backup->failed) continue;

        struct position_check check = {POSITION_SAME};
        if (!code && has_tag) code = divergence_check(&worker->admin, &copy->leader, &saved, answer, &check);
        if (!code) fetched->check = check;
        if (fetched->check.verdict != POSITION_SAME) return 0;
        saved.is_checked = false; /* another leader may answer the next attempt */
        if (!code) log_history_parse(&fetched->history, answer->history);

        for (int64_t left = code ? 0 : answer->records.len; left > 0;) {
            int64_t batch = batch_peek(answer->records.p + fetched->len, (size_t)left);
            if (batch < 0 && !fetched->len) code = KERR_CORRUPT_MESSAGE;
            if (batch <= 0 || batch > left) break;
            fetched->bytes = answer->records.p;
            fetched->len += batch;
            left -= batch;
        }
        if (fetched->len) return 0;

        if (!code && is_rest_compacted_away(worker, copy, answer)) {
            put_placeholder(copy, fetched);
            return 0;
        }

        /* Any other empty answer must not pass for the end of the log. */
        const char *why = NULL;
        if (!code) {
            code = KERR_OFFSET_NOT_AVAILABLE;
            why = "the leader sends no records there: a batch is damaged, or its remote store is slow";
        }
        if (!leaders_retry(&leaders, code)) continue;

        char what[64];
        snprintf(what, sizeof what, "read offset %lld", (long long)offset);
        return backup_fail_at_leader(&leaders, code, what, why);
    }
}

/* Leaves *offset as it is if the topic turns out to be deleted. */
static int ask_offset(struct backup_worker *worker, struct copy *copy, int64_t which, int64_t *offset) {
    struct leaders leaders = backup_leaders(worker, &copy->leader, 1);
    struct offset_at asked = {.timestamp = which};
    int16_t code = leaders_ask_offsets(&leaders, &asked, false);

    if (leaders.lookup_error == KERR_UNKNOWN_TOPIC_OR_PARTITION)
        *copy->is_deleted = true;
    else if (code)
        return backup_fail_at_leader(&leaders, code, "get its offsets", NULL);
    else
        *offset = asked.offset;
    return 0;
}

/* ---- the log's start and end ---- */

static int fail_copy(struct backup *backup, const struct copy *copy, const char *problem) {
    return backup_fail(backup, "topic '%s', partition %d, offset %lld: %s", copy->topic->name,
                       copy->leader.partition, (long long)copy->next, problem);
}

static int fail_lost_tail(struct backup *backup, const struct copy *copy) {
    return fail_copy(backup, copy, "the cluster has lost these records during the backup; run it again");
}

static void start_over(struct backup *backup, struct copy *copy, int64_t start) {
    struct point_partition *log = &copy->log;
    mutex_lock(&backup->lock);
    log->objects.n = 0;
    mutex_unlock(&backup->lock);

    log->start = start;
    if (log->end < start) log->end = start;
    log->last = (struct point_batch){-1, -1};
    log->exact_from = 0;
    log->may_have_deleted_keys = false;

    backup->total += copy->next - start;
    copy->next = start;
    copy->fetched_epoch = -1;
    copy->epochs.n = 0;
    copy->first_tag = NO_TAG;
    copy->is_from_start = true;
    copy->has_gap = false;
    copy->records = copy->doubt.end = 0;
}

static void warn_of_deleted_records(struct backup *backup, const struct copy *copy, int64_t start) {
    backup_warn(backup,
                "topic '%s', partition %d: the records before offset %lld were deleted during the backup",
                copy->topic->name, copy->leader.partition, (long long)start);
}

/* Retention has overtaken the backup, or the log has been cut. */
static int follow_start(struct backup_worker *worker, struct copy *copy) {
    int64_t start = 0;
    if (ask_offset(worker, copy, OFFSET_EARLIEST, &start)) return BACKUP_FAILED;
    if (*copy->is_deleted) return 0;
    if (start <= copy->next) return fail_lost_tail(worker->backup, copy);

    warn_of_deleted_records(worker->backup, copy, start);
    start_over(worker->backup, copy, start);
    copy->was_overtaken = true;
    return 0;
}

int copy_resume(struct backup *backup, struct copy *copy, const struct point_partition *surveyed) {
    struct point_partition *log = &copy->log;
    if (surveyed->end < copy->next) return fail_lost_tail(backup, copy);

    log->end = surveyed->end;
    if (log->leader_epoch < surveyed->leader_epoch) log->leader_epoch = surveyed->leader_epoch;
    copy->is_resumed = true;
    copy->was_overtaken = false;
    if (surveyed->start <= log->start) return 0;

    if (surveyed->start > copy->next) warn_of_deleted_records(backup, copy, surveyed->start);
    log->start = surveyed->start;
    while (log->objects.n && log->objects.at[0].end <= log->start) vec_remove(&log->objects, 0);
    if (!log->objects.n) start_over(backup, copy, log->start);
    return 0;
}

int copy_note_high_watermark(struct backup_worker *worker, struct copy *copy) {
    int64_t offset = copy->log.end;
    if (ask_offset(worker, copy, OFFSET_LATEST, &offset)) return BACKUP_FAILED;

    /* Offsets are asked by name, so this may be a new topic's. The next survey will show that. */
    if (offset < copy->log.end) {
        copy->was_overtaken = true;
        offset = copy->log.end;
    }
    copy->needed_end = offset;
    if (copy->has_gap) copy->log.exact_from = offset;
    copy->has_gap = false;
    return 0;
}

/* ---- reading ---- */

/* An epoch that has begun without a tag gets none: its earlier records may be of another log. */
static void note_epoch(struct copy *copy, int32_t epoch, const struct log_history *source) {
    if (source->first_tag != NO_TAG) copy->first_tag = source->first_tag;

    const struct epoch_start *last = copy->epochs.n ? &copy->epochs.at[copy->epochs.n - 1] : NULL;
    bool begins = last ? epoch > last->epoch && copy->next > last->offset : epoch > copy->log.last.epoch;
    if (begins)
        vec_push(&copy->epochs, (struct epoch_start){copy->next, epoch, log_history_tag_of(source, epoch)});
}

/* *gap_end: the end of the last batch that lacks records, or that has a gap before it; or 0. */
static int take_batches(struct backup *backup, struct copy *copy, const struct fetched *fetched,
                        struct point_object *object, int64_t *gap_end) {
    struct point_partition *log = &copy->log;
    object->base = batch_base_offset(fetched->bytes);

    while (object->size < fetched->len && copy->next < log->end) {
        const uint8_t *batch = fetched->bytes + object->size;
        if (batch_magic(batch) != 2)
            return fail_copy(backup, copy,
                             "these records use a format from before Kafka 0.11, which cannot be restored; "
                             "exclude the topic with --topics");
        if (batch_check(batch, (size_t)batch_size(batch)) || batch_last_offset_delta(batch) < 0)
            return fail_copy(backup, copy, "the batch is damaged");

        /* Only the start of a log may lie within a batch. The CRC does not cover the base offset. */
        int64_t base = batch_base_offset(batch);
        bool is_first = copy->next == log->start && !object->size;
        if (base < (is_first ? 0 : copy->next) || base > INT64_MAX / 4 ||
            batch_last_offset(batch) < copy->next)
            return fail_copy(backup, copy,
                             "the batch does not follow the one before it; run the backup again");
        if (base >= log->end) break;

        int64_t end = batch_last_offset(batch) + 1;
        if (base > copy->next || (batch_count(batch) < end - base && !batch_is_hole(batch))) *gap_end = end;

        note_epoch(copy, batch_leader_epoch(batch), &fetched->history);
        log->last =
            (struct point_batch){base, batch_leader_epoch(batch), batch_count(batch), batch_crc(batch)};
        copy->fetched_epoch = batch == fetched->placeholder ? -1 : log->last.epoch;
        if (log->leader_epoch < log->last.epoch) log->leader_epoch = log->last.epoch;
        backup->done += end - copy->next;
        copy->records += batch_count(batch);
        copy->has_moved_past_transaction |= copy->moves && batch_is_transactional(batch);
        copy->next = object->end = end;
        object->size += batch_size(batch);
    }

    /* A leader with other records than the surveyed one may have a batch across the end. */
    if (log->end < copy->next) log->end = copy->next;
    return 0;
}

int copy_read_object(struct backup_worker *worker, struct copy *copy, struct fetched *fetched,
                     struct point_object *object) {
    struct backup *backup = worker->backup;
    int64_t offset = copy->next, records = copy->records, gap_end = 0;
    if (!records) copy->first_read_ms = clock_mono_ms();

    if (copy_fetch(worker, copy, offset, BACKUP_OBJECT_SIZE, false, fetched)) return BACKUP_FAILED;
    if (*copy->is_deleted) return 0;
    if (!fetched->len) return follow_start(worker, copy);
    copy->is_resumed = false;

    if (take_batches(backup, copy, fetched, object, &gap_end)) return BACKUP_FAILED;
    if (!object->size) {
        /* The first batch lies beyond the end. Taking it could tear a transaction. */
        put_placeholder(copy, fetched);
        if (take_batches(backup, copy, fetched, object, &gap_end)) return BACKUP_FAILED;
    }
    ASSERT(object->size > 0);
    if (!gap_end) return 0;

    copy->has_gap = true;
    if (copy->continues_base && gap_end > copy->base->end) copy->continues_base = false;

    if (!copy->is_from_start && !copy->continues_base) {
        start_over(backup, copy, copy->log.start);
        object->size = 0;
    } else if (copy->is_from_start && records &&
               clock_mono_ms() - copy->first_read_ms >= copy->tombstone_ms) {
        copy->doubt.end = offset;
        copy->doubt.records = records;
    }
    return 0;
}

/* ---- doubts ---- */

static int count_records_in_doubt(struct backup_worker *worker, struct copy *copy, int64_t *records) {
    int status = 0;
    for (int64_t offset = copy->log.start; offset < copy->doubt.end && !status;) {
        struct fetched fetched;
        int64_t before = offset;
        status = copy_fetch(worker, copy, offset, BACKUP_OBJECT_SIZE, false, &fetched);

        for (int64_t at = 0; at < fetched.len; at += batch_size(fetched.bytes + at)) {
            const uint8_t *batch = fetched.bytes + at;
            if (batch_magic(batch) != 2 || batch_base_offset(batch) > INT64_MAX / 4) break;
            if (batch_base_offset(batch) < copy->doubt.end) *records += batch_count(batch);
            offset = batch_last_offset(batch) + 1;
        }
        arena_free(&fetched.arena);
        if (offset <= before) break;
    }
    return status;
}

/* The cleaner removes a record before it removes the tombstone or marker that cancels it. It never adds
 * records, so the same number of them are the same records. */
int copy_resolve_doubt(struct backup_worker *worker, struct copy *copy) {
    int64_t records = 0;
    if (count_records_in_doubt(worker, copy, &records)) return BACKUP_FAILED;
    copy->doubt.end = 0;
    if (records == copy->doubt.records || *copy->is_deleted) return 0;

    bool is_small = point_partition_bytes(&copy->log) <= BACKUP_OBJECT_SIZE;
    if (copy->restarts++ < (is_small ? SMALL_RESTARTS_MAX : RESTARTS_MAX))
        start_over(worker->backup, copy, copy->log.start);
    else
        copy->log.may_have_deleted_keys = true;
    return 0;
}
