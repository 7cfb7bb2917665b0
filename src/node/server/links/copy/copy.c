/* One partition of a mirror that this broker leads. The promise: the mirror is a prefix of its source, and a
 * loss at the source is never repeated here.
 *
 *     IDLE, WAITS ──► ASKS ──► COMPARES ──► FETCHES ◄──► CATCHES_UP
 *
 * Records are appended only in the last two states, which last as long as one connection to one leader in one
 * epoch. Whatever ends that leads back to ASKS, once new metadata has come. There the source reports where
 * its log starts, and where the mirror's last epoch ends in it. COMPARES then reads the mirror's last batches
 * from the source, with its history. The batches show what no history does: holes, and a source without tags
 * that has lost its tail and written other records in the same epoch.
 *
 *     what the source says                        what it means
 *     its log starts beyond the mirror's end      records were deleted first: count them, and start over
 *     the epoch ends below the mirror's end       it has lost its tail
 *     an offset above its start is out of range   the same
 *     a hole where the mirror has records         the same: ottla keeps the offsets of what it has lost
 *     another tag for the mirror's last epoch     it was restored, and has handed out that epoch again
 *     another batch at the same offsets           it has lost its tail, and was written again
 *     a gap at the end of a mirror that rewinds   perhaps the same, and then compacted, unless tags agree
 *     a gap at the end of one that follows        a loss only if a fetch says that the epoch ends earlier
 *     a high watermark below the mirror's end     nothing: a new leader does not know yet what is committed
 *
 * A loss stops the whole topic. Only a mirror that rewinds is cut back instead, and then checked again. It
 * appends nothing before it follows. So its end is the cut, whoever leads it, and the driver can bring the
 * commits back to that end (links/commits.c). */
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/fetch/near_replica.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/replica/mirror.h"
#include "node/replica/replica.h"
#include "node/server/links/copy/copying.h"
#include "node/storage/log.h"

enum { FIRST_BACKOFF_MS = 20, LONGEST_BACKOFF_MS = 1000, FIRST_REACH = 64 };

#define NOT_COMMITTED "the source's high watermark is below the mirror's end"

static struct mutex *report_lock(const struct copy *c) { return &c->topic->upstream->copier->lock; }
static int64_t wall_ms(const struct copy *c) { return loop_wall(copy_loop(c)); }
static bool rewinds(const struct copy *c) { return c->topic->mirror.state == MIRROR_REWINDING; }

/* ---- the report ---- */

static void report_problem(struct copy *c, const char *problem) {
    mutex_lock(report_lock(c));
    snprintf(c->report.problem, sizeof c->report.problem, "%s", problem);
    mutex_unlock(report_lock(c));
}

/* The source has answered, and the mirror has taken what it sent. */
static void report_progress(struct copy *c, int64_t bytes) {
    struct copy_report *r = &c->report;
    bool hears_leader = !copy_reads_follower(c);
    int64_t seen_ms = hears_leader ? wall_ms(c) : c->near.confirmed_ms;
    lag_clock_note(&c->lag, c->end, c->source_end, seen_ms);

    mutex_lock(report_lock(c));
    r->turn = c->turn;
    r->continues = true;
    r->heard_ms = c->state == COPY_FETCHES && hears_leader ? &c->session->heard_ms : NULL;
    r->end = c->end;
    r->source_end = c->source_end;
    r->seen_ms = seen_ms;
    r->complete_ms = c->lag.complete_ms;
    r->bytes += bytes;
    r->problem[0] = 0;
    mutex_unlock(report_lock(c));
}

/* What its session hears from now on says nothing about it. */
static void report_interruption(struct copy *c) {
    struct copy_report *r = &c->report;
    if (!r->continues) return;

    mutex_lock(report_lock(c));
    int64_t heard_ms = r->heard_ms ? atomic_load(r->heard_ms) : -1;
    if (heard_ms > r->seen_ms) r->seen_ms = heard_ms;
    if (r->end >= r->source_end) r->complete_ms = c->lag.complete_ms = r->seen_ms;
    r->continues = false;
    r->heard_ms = NULL;
    mutex_unlock(report_lock(c));

    c->in_touch_ms = r->seen_ms;
}

/* ---- states ---- */

static void leave(struct copy *c, enum copy_state state) {
    report_interruption(c);
    near_note_leaving(c);
    loop_timer_cancel(copy_loop(c), &c->timer);
    session_place(NULL, c, state);
}

/* The questions of COPY_ASKS name the topic, so they cannot tell that it has become another. */
static void await_metadata(struct copy *c) { c->must_locate_by = c->topic->upstream->requests + 1; }

void copy_explain(struct copy *c, const char *problem) {
    if (c->state == COPY_IDLE) report_problem(c, problem);
}

void copy_retry(struct copy *c, const char *format, ...) {
    char problem[COPY_PROBLEM_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(problem, sizeof problem, format, args);
    va_end(args);

    leave(c, COPY_WAITS);
    await_metadata(c);
    report_problem(c, problem);
    LOG_LIMITED(LOG_INFO, "link", "%s: %s", log_name(c->replica->log), problem);

    c->backoff_ms = c->backoff_ms ? 2 * c->backoff_ms : FIRST_BACKOFF_MS;
    if (c->backoff_ms > LONGEST_BACKOFF_MS) c->backoff_ms = LONGEST_BACKOFF_MS;
    loop_timer_set(copy_loop(c), &c->timer, loop_now(copy_loop(c)) + c->backoff_ms);
    upstream_refresh(c->topic->upstream);
}

static void retry_after_refusal(struct copy *c, int16_t error) {
    copy_retry(c, "broker %d of the source answers %s", c->leader, kerr_name(error));
}

static void retry_after_log_error(struct copy *c, int err) {
    if (err == OE_UNVERIFIED)
        c->backoff_ms = 0; /* a longer pause could outlast the trust in what was verified */

    if (err == OE_NOT_LEADER)
        copy_retry(c, "the mirror's log is not ready on this broker");
    else if (err == OE_UNVERIFIED)
        copy_retry(c, "waits for the mirror's last batches to be verified");
    else if (err == OE_AGAIN)
        copy_retry(c, "waits for the mirror to be truncated in tiered storage; see `ottla topic describe`");
    else
        copy_retry(c, "the mirror's log cannot be used: %s", oerr_text(err));
}

/* With the log's lock held. */
static int read_position(struct copy *c) {
    struct mirror_position position;
    int err = mirror_position(c->replica, wall_ms(c), &position);
    if (err) return err;
    if (position.awaits_store) return OE_AGAIN;

    /* An empty log has no epoch. The one it had still shows whether the source has gone back. */
    bool same_end = position.turn == c->turn && position.end == c->end;
    if (!same_end || position.start < position.end) c->last_epoch = position.last_epoch;

    if (!same_end) c->diverging_end = -1;
    c->turn = position.turn;
    c->start = position.start;
    c->end = position.end;
    c->last_tag = log_find_epoch(c->replica->log, c->last_epoch).tag;
    c->compacted = log_config(c->replica->log)->cleanup_compact;
    return 0;
}

/* Takes the log's lock, and returns 0, only if the log is still as the copy knows it. */
static int lock_log(struct copy *c) {
    struct mirror_position position;
    if (replica_recovers(c->replica)) return OE_NOT_LEADER;

    log_lock(c->replica->log);
    int err = mirror_position(c->replica, wall_ms(c), &position);
    if (!err && (position.turn != c->turn || position.end != c->end)) err = OE_NOT_LEADER;
    if (err) log_unlock(c->replica->log);
    return err;
}

void copy_begin(struct copy *c) {
    leave(c, COPY_IDLE);
    if (!topic_is_copied(c->topic)) {
        await_metadata(c);
        report_problem(c, mirror_reason_text(c->topic->stop_reason));
        return;
    }

    int err = OE_NOT_LEADER;
    if (!replica_recovers(c->replica)) {
        log_lock(c->replica->log);
        err = read_position(c);
        log_unlock(c->replica->log);
    }
    if (err) {
        retry_after_log_error(c, err);
        return;
    }

    bool located = c->leader >= 0 && c->located_by >= c->must_locate_by;
    struct session *s = located ? upstream_session(c->topic->upstream, c->leader) : NULL;
    if (!s) {
        upstream_refresh(c->topic->upstream);
        return;
    }

    /* Also if no batch has that epoch yet: the mirror must end in an era that the source has not used. */
    if (c->leader_epoch > c->epoch) controller_request_epoch(c, c->leader_epoch);
    if (!topic_is_copied(c->topic)) return;

    c->ask_error = KERR_NONE;
    c->source_start = c->source_epoch_end = -1;
    c->source_epoch = -1;
    session_place(s, c, COPY_ASKS);
}

/* Is this leader epoch lower than one that the source has had? A broker that was cut off may say so, and
 * believe that it leads. So may a topic that was recreated, but then every broker keeps saying it. */
static bool is_stale(struct copy *c, int32_t leader_epoch) {
    int64_t now = loop_now(copy_loop(c));
    if (leader_epoch < 0 || (leader_epoch >= c->leader_epoch && leader_epoch >= c->last_epoch)) {
        c->older_since_ms = 0;
        return false;
    }

    if (!c->older_since_ms) c->older_since_ms = now;
    return now - c->older_since_ms < DOUBT_MS && !rewinds(c);
}

void copy_locate(struct copy *c, int32_t leader, int32_t leader_epoch) {
    if ((leader >= 0 || leader_epoch >= 0) && is_stale(c, leader_epoch)) {
        c->topic->upstream->failed = true;
        copy_explain(c, "the source names a leader of an earlier epoch");
        return;
    }

    bool same = leader == c->leader && (leader < 0 || leader_epoch == c->leader_epoch);
    c->located_by = c->topic->upstream->requests;
    if (same && c->state != COPY_IDLE) return;

    if (!same) {
        c->leader = leader;
        if (leader >= 0) c->leader_epoch = leader_epoch;
        c->refused_offset = c->diverging_end = -1;
        c->backoff_ms = 0;
    }
    copy_begin(c);

    bool leaderless = leader < 0 || !upstream_session(c->topic->upstream, leader);
    if (leaderless && topic_is_copied(c->topic)) copy_explain(c, "the partition has no leader at the source");
}

static void fetch_from(struct copy *c, int64_t offset, enum copy_state state) {
    c->offset = c->joined_at = offset;
    c->probes_end = false;
    session_place(c->session, c, state);
}

void copy_follow(struct copy *c) { fetch_from(c, c->end, COPY_FETCHES); }

/* ---- a source that has lost records ---- */

static void cut_back(struct copy *c, int64_t offset, const char *why) {
    ASSERT(rewinds(c)); /* the user has agreed to lose records */

    int err = lock_log(c);
    if (!err) {
        struct log *log = c->replica->log;
        err = mirror_cut(c->replica, c->turn, offset, why, wall_ms(c));
        c->requested_refill = !err && c->compacted && log_start_offset(log) < log_end_offset(log);
        c->refill_end = 0;
        log_unlock(log);
    }
    if (err) {
        retry_after_log_error(c, err);
        return;
    }

    c->must_start_over = false;
    copy_begin(c);
}

static void start_over(struct copy *c, enum mirror_reason reason) {
    int64_t offset = c->source_start < c->start ? c->source_start : c->start;

    /* Its other keys are still right. One cut makes all its replicas fetch a replacement (links/refill.c). */
    if (reason == MIRROR_MISSED_TOMBSTONES && c->compacted && c->start < c->end) offset = c->end - 1;
    c->watch = (struct tombstone_watch){0};
    cut_back(c, offset, mirror_reason_text(reason));
}

/* The source does not have what the mirror has from this offset on. */
static void diverge(struct copy *c, enum mirror_reason reason, int64_t offset) {
    if (!rewinds(c))
        controller_request_stop(c->topic, reason, c->index, offset);
    else if (offset <= c->start || offset >= c->end)
        start_over(c, reason);
    else
        cut_back(c, offset, mirror_reason_text(reason));
}

/* ---- appending ---- */

/* No checksum covers a batch's base offset or epoch, and Apache Kafka serves what its disk returns. One that
 * is too high would make the mirror skip the records that follow. Returns the number of bytes before the
 * first batch that jumps ahead of its successor, or of the high watermark. */
static int32_t credible_bytes(const struct copy *c, const struct fetch_response_partition_data *answer) {
    const struct krecords *records = &answer->records;
    int64_t next = answer->log_start_offset > c->end ? answer->log_start_offset : c->end;
    int32_t epoch = c->last_epoch;

    for (int64_t at = 0, size; records->len - at >= BATCH_HEADER; at += size) {
        const uint8_t *batch = records->p + at;
        int64_t base = batch_base_offset(batch);
        size = batch_peek(batch, (size_t)(records->len - at));
        if (size < BATCH_HEADER || size > records->len - at || batch_magic(batch) != 2) break;
        if (base > INT64_MAX / 2 || base < 0) break;
        if (batch_last_offset(batch) < next) continue;

        const uint8_t *successor = records->len - at - size >= BATCH_HEADER ? batch + size : NULL;
        if (successor && batch_magic(successor) != 2) successor = NULL;
        int64_t limit = successor ? batch_base_offset(successor) : answer->high_watermark;
        bool offset_jumps = base > next && batch_last_offset(batch) >= limit;
        bool epoch_jumps = batch_leader_epoch(batch) > epoch && successor &&
                           batch_leader_epoch(successor) >= epoch &&
                           batch_leader_epoch(successor) < batch_leader_epoch(batch);
        if (offset_jumps || epoch_jumps) return (int32_t)at;

        next = batch_last_offset(batch) + 1;
        epoch = batch_leader_epoch(batch);
    }
    return records->len;
}

/* With the log's lock held. */
static int feed(struct copy *c, int64_t source_start, const struct fetch_response_partition_data *answer,
                struct mirror_fed *fed) {
    /* A mirror that follows skips offsets only after the controller has counted the loss. */
    ASSERT(source_start <= c->end || c->end == 0 || rewinds(c) || c->counted_to > c->end);

    struct mirror_feed feed = {.turn = c->turn, .from = c->end, .log_start = source_start};
    if (answer && answer->records.len > 0 && !rewinds(c)) {
        feed.bytes = answer->records.p;
        feed.len = (size_t)answer->records.len;
        feed.history = answer->history;
    }

    int err = mirror_append(c->replica, &feed, wall_ms(c), fed);
    return err ? err : read_position(c);
}

/* A start beyond the mirror's end is a loss, which is counted first. False: it has left its state. */
static bool may_follow_start(struct copy *c, int64_t source_start) {
    bool is_new = c->end == 0 && c->report.seen_ms < 0; /* it begins wherever its source does */
    if (source_start <= c->end || is_new || rewinds(c) || controller_request_loss(c, source_start))
        return true;

    copy_retry(c, "waits for the controller to count records that the source has deleted first");
    return false;
}

static void halt(struct copy *c, const struct mirror_fed *fed) {
    if (copy_reads_follower(c)) {
        copy_begin(c);
        return;
    }

    switch (fed->halt) {
    case MIRROR_HALT_EPOCH:
        copy_retry(c, "waits for the controller to raise the mirror's leader epoch to %d", fed->wanted_epoch);
        controller_request_epoch(c, fed->wanted_epoch);
        return;
    case MIRROR_HALT_DIVERGED: diverge(c, MIRROR_SOURCE_DIFFERS, c->end - 1); return;
    case MIRROR_HALT_OLD_FORMAT:
        controller_request_stop(c->topic, MIRROR_OLD_FORMAT, c->index, c->end);
        return;
    case MIRROR_HALT_CORRUPT:
        /* The line may have damaged it, or another replica may have it whole. */
        if (c->backoff_ms == LONGEST_BACKOFF_MS && c->damaged_offset == c->end) {
            controller_request_stop(c->topic, MIRROR_BAD_BATCH, c->index, c->end);
            return;
        }
        c->damaged_offset = c->end;
        break;
    default: break;
    }
    copy_retry(c, "at offset %lld: %s", (long long)c->end, mirror_halt_text(fed->halt));
}

bool copy_append(struct copy *c, const struct fetch_response_partition_data *answer) {
    struct mirror_fed fed = {0};
    bool missed = false;

    /* Each replica deletes old records at its own time. */
    int64_t source_start = copy_reads_follower(c) ? c->source_start : answer->log_start_offset;
    if (!may_follow_start(c, source_start)) return false;

    struct fetch_response_partition_data credible = *answer;
    credible.records.len = credible_bytes(c, answer);

    int err = lock_log(c);
    if (!err) {
        missed = tombstones_missed(c, &credible, wall_ms(c));
        if (!missed) err = feed(c, source_start, &credible, &fed);
        log_unlock(c->replica->log);
    }
    if (!fed.halt && credible.records.len < answer->records.len) fed.halt = MIRROR_HALT_CORRUPT;

    if (err) {
        retry_after_log_error(c, err);
        return false;
    }
    if (missed) {
        diverge(c, MIRROR_MISSED_TOMBSTONES, c->end);
        return false;
    }

    /* Answers of several connections may overtake each other. */
    if (answer->high_watermark > c->source_end) c->source_end = answer->high_watermark;
    if (source_start > c->source_start) c->source_start = source_start;
    if (fed.bytes) c->source_epoch = c->last_epoch;

    /* It would get the same records again and again. The change of its state makes it begin again. */
    bool is_held = rewinds(c) && c->end < c->source_end;
    if (is_held) leave(c, COPY_WAITS);
    report_progress(c, (int64_t)fed.bytes);
    if (is_held) return false;

    if (fed.halt) {
        halt(c, &fed);
        return false;
    }

    /* An answer without records does not show that the last trouble is over, unless there are none. */
    if (fed.bytes || c->end >= c->source_end) c->backoff_ms = 0;
    return true;
}

static void take_records(struct copy *c, const struct fetch_response_partition_data *answer) {
    int64_t old_end = c->end;
    if (!copy_append(c, answer) || c->offset == c->end) return;

    c->offset = c->end;
    session_changed(c);
    catch_up_consider(c, answer->records.len, c->end - old_end);
}

/* ---- checking the source ---- */

/* With the log's lock held. */
static void end_check(struct copy *c) {
    c->reach = 0;
    c->source_end = -1;
    tombstones_resume(c, wall_ms(c));
}

/* With the log's lock held. */
static int64_t compare_from(const struct copy *c) {
    int64_t from = mirror_compare_from(c->replica);
    if (c->reach && c->end - c->reach < from) from = c->end - c->reach;
    if (from < c->start) from = c->start;
    return from > c->source_start ? from : c->source_start;
}

/* The source starts below an empty mirror. If it has other records there, they would never be copied. Only
 * the mirror's last epoch can show that it has not, and a restart or a new leader forgets that. */
static bool may_have_gone_back(const struct copy *c) {
    return c->source_epoch < 0 || c->source_epoch < c->last_epoch || c->source_epoch_end < c->end;
}

/* With the log's lock held. The first offset that the source lacks, as far as epochs show; else the end. */
static int find_divergence(struct copy *c, int64_t *lacks_from) {
    *lacks_from = c->end;
    if (c->start == c->end) {
        if (may_have_gone_back(c) || rewinds(c)) *lacks_from = c->source_start;
        return 0;
    }
    if (c->source_epoch < 0) return 0;

    int64_t offset = mirror_divergence(c->replica, c->source_epoch, c->source_epoch_end);
    if (offset >= c->end) return 0;

    bool only_placeholders;
    int err = tail_has_only_placeholders(c, offset, &only_placeholders);
    if (only_placeholders)
        c->source_epoch = -1; /* a placeholder's epoch is a guess */
    else
        *lacks_from = offset;
    return err;
}

void copy_answered(struct copy *c) {
    int64_t refused = c->refused_offset, lacks_from = c->end, from = c->end;
    struct mirror_fed fed;
    if (c->ask_error || c->source_start < 0) {
        retry_after_refusal(c, c->ask_error ? c->ask_error : KERR_UNKNOWN_TOPIC_OR_PARTITION);
        return;
    }
    if (c->must_start_over) {
        start_over(c, c->topic->mirror.reason);
        return;
    }

    /* ottla tells consumers that an epoch ends after the gap behind it. Only a fetch gets the real end. */
    if (c->diverging_end >= 0 && c->diverging_end < c->source_epoch_end)
        c->source_epoch_end = c->diverging_end;

    /* A start never goes back under one leader, so that offset was not below it: it was beyond the end. */
    c->refused_offset = -1;
    if (refused > c->source_start) {
        diverge(c, MIRROR_SOURCE_TRUNCATED, c->probes_end ? c->source_end : refused);
        return;
    }
    if (!may_follow_start(c, c->source_start)) return;

    int err = lock_log(c);
    if (err) {
        retry_after_log_error(c, err);
        return;
    }

    if (c->source_start >= c->end) { /* the two logs have no record in common */
        c->source_epoch = -1;
        err = feed(c, c->source_start, NULL, &fed);
        lacks_from = from = c->end;
    } else {
        err = find_divergence(c, &lacks_from);
        from = compare_from(c);
    }
    if (!err && lacks_from >= c->end && from >= c->end) end_check(c);
    log_unlock(c->replica->log);

    c->has_common = false;
    if (!err) c->diverging_end = -1; /* otherwise the next attempt needs it */
    if (err)
        retry_after_log_error(c, err);
    else if (lacks_from < c->end)
        diverge(c, MIRROR_SOURCE_TRUNCATED, lacks_from);
    else if (from < c->end)
        fetch_from(c, from, COPY_COMPARES);
    else
        copy_follow(c);
}

/* False: it has left its state. */
static bool compare(struct copy *c, const struct krecords *records, struct mirror_match *match) {
    *match = (struct mirror_match){.agreed = -1, .differs = -1, .lost = -1, .next = -1};
    if (records->len <= 0) return true;

    int err = lock_log(c);
    if (!err) {
        err = mirror_compare(c->replica, records->p, (size_t)records->len, wall_ms(c), match);
        bool agrees = !err && match->differs < 0 && match->lost < 0;
        if (agrees && c->state == COPY_COMPARES && match->next >= c->end) end_check(c);
        log_unlock(c->replica->log);
    }

    if (err == OE_MALFORMED)
        copy_retry(c, "the source sends bytes that are not batches");
    else if (err)
        retry_after_log_error(c, err);
    return !err;
}

bool copy_agrees(struct copy *c, const struct fetch_response_partition_data *answer) {
    struct mirror_match match;
    if (!compare(c, &answer->records, &match)) return false;

    if (match.differs >= 0)
        copy_retry(c, "the source has other records at offset %lld", (long long)match.differs);
    return match.differs < 0;
}

/* A fetch that compares names no epoch, so it gets the whole history. *is_proven: the tags show that the
 * mirror is a prefix of its source. False: it has left its state. */
static bool compare_tags(struct copy *c, const struct fetch_response_partition_data *answer,
                         bool *is_proven) {
    struct log_history source;
    if (!log_history_parse(&source, answer->history)) return true;

    int err = lock_log(c);
    if (err) {
        retry_after_log_error(c, err);
        return false;
    }
    struct position_check check = mirror_check_history(c->replica, &source);
    log_unlock(c->replica->log);

    *is_proven = check.is_proven;
    if (check.verdict != POSITION_SAME) diverge(c, MIRROR_SOURCE_DIFFERS, check.offset);
    return check.verdict == POSITION_SAME;
}

static void take_comparison(struct copy *c, const struct fetch_response_partition_data *answer) {
    struct mirror_match match;
    bool is_proven = false;
    if (!compare_tags(c, answer, &is_proven) || !compare(c, &answer->records, &match)) return;
    c->has_common |= match.agreed >= 0;

    if (match.lost >= 0) {
        diverge(c, MIRROR_SOURCE_TRUNCATED, match.lost);
        return;
    }
    if (match.differs >= 0) {
        /* If the first batch differs, so may earlier ones: each round looks further back. */
        if (!c->has_common && rewinds(c) && c->reach < c->end) c->reach = 4 * c->reach + FIRST_REACH;
        diverge(c, MIRROR_SOURCE_DIFFERS, match.differs);
        return;
    }

    /* The source's cleaner has left a gap where the mirror ends. It may have removed other records than the
     * mirror has there, and epochs without tags do not show that. Either way the mirror's are not
     * needed. A compacted one keeps them for now: one cut makes all its replicas fetch replacements. */
    bool ends_in_gap = rewinds(c) && match.next >= c->end && match.agreed < c->end && !match.damaged;
    if (ends_in_gap && !is_proven && !c->requested_refill) {
        int64_t unconfirmed = match.agreed > c->offset ? match.agreed : c->offset;
        diverge(c, MIRROR_SOURCE_TRUNCATED, c->compacted ? c->end - 1 : unconfirmed);
        return;
    }
    if (match.next >= c->end) {
        copy_follow(c);

        /* If no batch confirms the mirror's end, the epoch must, which the next fetch names. */
        if (match.agreed >= c->end) take_records(c, answer);
        return;
    }

    if (match.next > c->offset) {
        c->offset = match.next;
        session_changed(c);
    }
    if (answer->high_watermark >= c->end) return;

    report_problem(c, NOT_COMMITTED);
    if (c->source_epoch >= 0 || c->offset < answer->high_watermark) return;

    /* Without epochs, a tail that is lost looks like one that is not committed yet. Only a fetch at the
     * mirror's end can tell them apart. */
    c->source_end = answer->high_watermark;
    fetch_from(c, c->end, COPY_COMPARES);
    c->probes_end = true;
}

void copy_pass_tail(struct copy *c, const struct fetch_response_partition_data *answer) {
    if (c->state == COPY_COMPARES) {
        int err = lock_log(c);
        if (err) {
            retry_after_log_error(c, err);
            return;
        }
        end_check(c);
        log_unlock(c->replica->log);
        copy_follow(c);
    }

    uint8_t placeholder[BATCH_HEADER];
    struct fetch_response_partition_data filled = *answer;
    batch_write_placeholder(placeholder, answer->high_watermark - 1, c->last_epoch);
    filled.records = (struct krecords){.p = placeholder, .len = BATCH_HEADER};
    take_records(c, &filled);
    c->source_epoch = -1; /* a placeholder's epoch is a guess */
}

void copy_take(struct copy *c, const struct fetch_response_partition_data *answer) {
    if (copy_reads_follower(c) &&
        (!near_is_plain(answer) || answer->log_start_offset > c->end || c->compacted)) {
        copy_begin(c);
        return;
    }

    /* Once the offset has moved, the error may be about an earlier one that is still in flight. */
    if (answer->error_code == KERR_OFFSET_OUT_OF_RANGE && c->offset == c->joined_at)
        c->refused_offset = c->offset;
    if (!answer->error_code && answer->diverging_epoch.epoch >= 0 && c->offset == c->joined_at)
        c->diverging_end = answer->diverging_epoch.end_offset;

    if (answer->error_code)
        retry_after_refusal(c, answer->error_code);
    else if (answer->diverging_epoch.epoch >= 0)
        copy_retry(c, "the source's log diverges from the mirror's");
    else if (c->probes_end)
        copy_retry(c, NOT_COMMITTED);
    else if (c->state == COPY_COMPARES)
        take_comparison(c, answer);
    else
        take_records(c, answer);
}

/* ---- life ---- */

static void on_due(struct timer *timer) { copy_begin(container_of(timer, struct copy, timer)); }

struct copy *copy_create(struct copied_topic *t, struct replica *replica) {
    struct copy *c = xcalloc(1, sizeof *c);
    *c = (struct copy){.topic = t,
                       .index = replica->index,
                       .replica = replica,
                       .timer.on_due = on_due,
                       .last_epoch = -1,
                       .leader = -1,
                       .leader_epoch = -1,
                       .source_end = -1,
                       .wanted_epoch = -1,
                       .changed_at = -1,
                       .refused_offset = -1,
                       .diverging_end = -1,
                       .damaged_offset = -1,
                       .in_touch_ms = -1,
                       .lag.complete_ms = -1,
                       .report = {.source_end = -1, .seen_ms = -1, .complete_ms = -1}};
    return c;
}

void copy_destroy(struct copy *c) {
    leave(c, COPY_IDLE);
    replica_unref(c->replica);
    free(c);
}
