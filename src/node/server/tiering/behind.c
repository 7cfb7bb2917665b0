/* A leader whose log ends before the records in the store do. It has lost its disk, or has
 * come back from a snapshot, perhaps together with __remote_log_metadata and the controller. So it lists the
 * store before it serves anybody (node/replica/store_check.h):
 *
 *   beyond the log end, the store has          the leader
 *   nothing, or only earlier leader epochs     serves
 *   records that continue the log              lists them in the metadata, starts over after them in a new
 *                                              era, and reports that its tail is lost
 *   records of another history                 serves, because clients have seen its own records too. The
 *                                              others stay in the store, and are reported
 *   records that may be either                 serves nobody until the operator has chosen
 *
 * Each manifest has the log's history, so tags tell the first two apart. Without tags, only a segment that
 * has the log's last batch and extends beyond it shows that the log is continued. The store may have several
 * histories, and the log continues one of them: the others' segments are not listed again.
 *
 * A store that is unreachable must not stop every partition after a restart. So a leader waits for it only if
 * there is a sign of a loss: its log is blank, or the metadata lists later records. Otherwise it serves after
 * a moment, and compares when the store is back. It notes where its log ended, so what it has acknowledged by
 * then is kept even if the store has nothing left to compare it with. */
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/memory_file.h"
#include "base/io/objects/store.h"
#include "base/log.h"
#include "base/search.h"
#include "kafka/record/likeness.h"
#include "kafka/record/reader_position.h"
#include "kafka/remote/record.h"
#include "node/replica/remote/cache.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/replica/store_check.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/loss.h"

struct check {
    struct tiering *tiering;
    struct tier *tier;
    struct strbuf *problem;
    struct tier_view view;
    int64_t has_to;         /* the log has the records below this offset, as far as it knows */
    int64_t unchecked_from; /* it has taken records from here on without a check; INT64_MAX: it has not */
    int32_t last_epoch;     /* the epoch of its last record; -1: there is none */
    bool is_suspect;        /* by the log alone, it may have lost records */
    bool was_out_of_sync;   /* when it was elected */
    bool keeps_its_log;     /* whatever the store has */
    bool is_unproven;       /* the store has later records, and nothing to compare the log with */
    struct reader_position position; /* at the log end */

    struct stored_segment_ids stored;
    struct remote_list listed; /* by the metadata, as far as this node has read it */
};

static void check_free(struct check *c) {
    vec_free(&c->view.log);
    vec_free(&c->stored);
    vec_free(&c->listed);
}

/* ---- the log ---- */

/* With the log's lock. Does it wait for the check, or would it if it were elected? */
static bool is_unchecked(struct tier *tier) {
    struct replica *p = tier->replica;
    if (tier->dropped || p->deleted || !log_config(p->log)->remote_storage) return false;

    replica_open(p, clock_wall_ms());
    return p->store.unchecked && log_is_open(p->log) && !log_is_offline(p->log) &&
           !log_may_lack_records(p->log);
}

/* With the log's lock. */
static void look_at_log(struct check *c) {
    const struct replica *p = c->tier->replica;
    tier_fill_view(c->tier, &c->view);

    /* A partition's first leader cannot have lost a disk since, and a cluster's first use of the store has
     * nothing there. */
    bool has_lost_all = log_lost_local_part(p->log);
    bool may_have_had_records = c->tier->is_recovered || (p->leader_epoch > 0 && !c->tiering->is_first_use);
    c->is_suspect = has_lost_all || (may_have_had_records && log_is_blank(p->log));
    c->has_to = has_lost_all ? c->view.log.start : c->view.log.end;
    c->last_epoch = log_epoch_for_offset(p->log, c->view.log.end - 1);
    c->unchecked_from = log_unchecked_from(p->log);

    struct arena arena;
    struct log_history history = {0};
    arena_init(&arena, SIZE_MAX / 2);
    log_get_history(p->log, -1, &arena, &history);
    c->position = reader_position_in(&history, c->view.log.end);
    arena_free(&arena);

    /* As in Apache Kafka: the topic prefers a replica that lags to none, and that needs no store. */
    c->was_out_of_sync = p->store.elected_uncleanly;
    c->keeps_its_log = c->was_out_of_sync && c->view.config.unclean_leader_election && c->last_epoch >= 0;
}

/* false: the replica is not unchecked, or its log cannot be used now. */
static bool begin_check(struct check *c) {
    struct replica *p = c->tier->replica;
    if (replica_recovers(p)) return false;

    log_lock(p->log);
    bool begins = is_unchecked(c->tier);
    if (begins) look_at_log(c);
    log_unlock(p->log);
    return begins;
}

/* With the log's lock. */
static bool is_as_checked(const struct check *c) {
    const struct replica *p = c->tier->replica;
    return is_unchecked(c->tier) && replica_leads(p) && p->leader_epoch == c->view.leader_epoch &&
           log_end_offset(p->log) == c->view.log.end;
}

static void let_it_lead(struct check *c) {
    struct replica *p = c->tier->replica;
    log_lock(p->log);
    if (is_as_checked(c)) replica_end_store_check(p, clock_wall_ms());
    p->store.wants_job = true;
    log_unlock(p->log);
}

/* A mirror needs no note, because its source has its records. A disk that is too full for one still serves
 * readers. */
static void let_it_lead_unchecked(struct check *c) {
    struct log *log = c->tier->replica->log;
    log_lock(log);
    if (is_as_checked(c) && !mirror_state_is_mirror(c->view.mirror)) log_note_unchecked(log, clock_wall_ms());
    log_unlock(log);
    let_it_lead(c);
}

/* ---- the metadata and the store ---- */

/* A segment with an earlier epoch than the log's last record is of a history that an election has ended. */
static bool goes_beyond_log(const struct check *c, const struct remote_found *segment) {
    return segment->state != REMOTE_DELETE_STARTED && segment->end_offset >= c->has_to &&
           segment->last_epoch >= c->last_epoch;
}

static void take_listed(struct check *c) {
    c->listed.n = 0;
    remote_segments_from(c->tiering->segments, &c->view.log.topic_id, c->view.log.partition, 0, &c->listed);
}

static int read_listed(struct check *c) {
    int err =
        metadata_read(c->tiering, &c->view.log.topic_id, c->view.log.partition, clock_mono_ns(), c->problem);
    take_listed(c);
    return err;
}

static bool lists_later_records(struct check *c) {
    vec_each (segment, &c->listed)
        if (segment->state == REMOTE_COPY_FINISHED && goes_beyond_log(c, segment)) return true;
    return false;
}

/* NULL: the metadata does not list it. */
static const struct remote_found *find_listed(const struct check *c, const struct stored_segment_id *id) {
    const struct remote_found *listed = c->listed.at;
    for (int at = lower_bound(i, c->listed.n, listed[i].start_offset < id->start_offset);
         at < c->listed.n && listed[at].start_offset == id->start_offset; at++)
        if (uuid_equal(&listed[at].id, &id->id)) return &listed[at];
    return NULL;
}

/* By the metadata, or else by its manifest. One that has just been deleted is REMOTE_DELETE_STARTED. */
static int describe_stored(struct check *c, int index, struct remote_found *found) {
    const struct remote_found *listed = find_listed(c, &c->stored.at[index]);
    if (listed) {
        *found = *listed;
        return 0;
    }

    struct remote_segment s = stored_segment(&c->tier->stored, &c->stored.at[index]);
    struct arena arena;
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);
    int err = tiering_read_manifest(c->tiering, &s, &arena, c->problem);

    *found = (struct remote_found){.id = s.id,
                                   .start_offset = s.start_offset,
                                   .end_offset = err ? INT64_MAX : s.end_offset,
                                   .size = s.size,
                                   .last_epoch = err ? -1 : s.epochs[s.epochs_n - 1].epoch,
                                   .state = err ? REMOTE_DELETE_STARTED : REMOTE_COPY_FINISHED};
    remote_key(&s, found->key);
    arena_free(&arena);
    return err == OE_NOTFOUND ? 0 : err;
}

static int keep_header(void *header, const uint8_t *batches, size_t len) {
    memcpy(header, batches, len < BATCH_HEADER ? len : BATCH_HEADER);
    return 0;
}

/* Metadata from a snapshot also lists segments that were deleted since. */
static bool is_stored(struct check *c, const struct remote_found *segment) {
    vec_each (stored, &c->stored)
        if (uuid_equal(&stored->id, &segment->id)) return true;
    return false;
}

/* The header of the log's batch at *offset, from the disk or from its copy. *offset moves to the batch's last
 * one. A copy in which no batch ends there leaves the header as it is. OE_NOTFOUND: neither has it. */
static int read_own_header(struct check *c, int64_t *offset, uint8_t header[BATCH_HEADER]) {
    struct log *log = c->tier->replica->log;
    uint8_t *batch = NULL;
    size_t len = 0;

    log_lock(log);
    bool is_local = *offset >= log_local_start_offset(log);
    int err = is_local ? log_read_batch(log, *offset, &batch, &len) : 0;
    log_unlock(log);
    if (err) return err;

    if (is_local) {
        keep_header(header, batch, len);
        *offset = batch_last_offset(batch);
        free(batch);
        return 0;
    }

    struct remote_found copy;
    if (remote_segments_find(c->tiering->segments, &c->view.log, *offset, &copy) || !is_stored(c, &copy))
        return OE_NOTFOUND;
    return tiering_download(c->tiering, &copy, *offset, *offset + 1, keep_header, header, c->problem);
}

/* Epochs cannot tell: a controller that has gone back hands out the same ones again. An offset that the log
 * no longer has counts as the same. */
static int has_same_batch(struct check *c, struct remote_found *segment, int64_t offset, bool *same) {
    uint8_t stored[BATCH_HEADER] = {0}, own[BATCH_HEADER] = {0};
    int err = read_own_header(c, &offset, own);
    *same = err == OE_NOTFOUND;
    if (err) return *same ? 0 : err;

    err = tiering_download(c->tiering, segment, offset, offset + 1, keep_header, stored, c->problem);
    *same = batch_compare(batch_print_of(own), batch_print_of(stored)) == BATCH_IS_SAME;
    return err;
}

enum relation { CONTINUES_LOG, CONTRADICTS_LOG, RELATION_UNKNOWN };

/* A history begins where the log did when its segment was copied. That may be beyond this log's end. */
static enum relation relate_histories(const struct reader_position *own, const struct log_history *stored) {
    struct position_check check = reader_position_compare(own, stored);
    struct epoch_start last = reader_position_last_epoch(own);
    if (check.verdict == POSITION_SAME && check.is_proven) return CONTINUES_LOG;
    if (check.verdict != POSITION_SAME && (check.is_proven || last.tag != NO_TAG)) return CONTRADICTS_LOG;

    uint64_t stored_tag = log_history_tag_of(stored, last.epoch);
    if (last.tag == NO_TAG || stored_tag == NO_TAG) return RELATION_UNKNOWN;
    return last.tag == stored_tag ? CONTINUES_LOG : CONTRADICTS_LOG;
}

static int compare_tags(struct check *c, const struct remote_found *found, const struct reader_position *own,
                        enum relation *relation) {
    struct remote_segment segment =
        stored_segment(&c->tier->stored, &(struct stored_segment_id){found->start_offset, found->id});
    struct log_history stored;
    struct arena arena;
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);

    int err = tiering_read_manifest(c->tiering, &segment, &arena, c->problem);
    *relation =
        log_history_parse(&stored, segment.history) ? relate_histories(own, &stored) : RELATION_UNKNOWN;
    arena_free(&arena);
    return err;
}

/* Has the log records, and so a history to compare? */
static bool has_records(const struct check *c) {
    return c->has_to == c->view.log.end && c->view.log.start < c->view.log.end;
}

/* The position after a segment that the metadata lists. */
static struct reader_position position_after(const struct remote_found *listed) {
    struct reader_position position = reader_position_at(listed->end_offset + 1, listed->last_epoch);
    position.epochs[0].tag = listed->last_tag;
    return position;
}

/* Does the log have the last epoch of a listed segment, but with another tag? */
static bool has_other_tag(const struct lineage *log, const struct remote_found *listed) {
    int at = lower_bound(i, log->n, log->at[i].epoch < listed->last_epoch);
    return at < log->n && log->at[at].epoch == listed->last_epoch &&
           tags_contradict(log->at[at].tag, listed->last_tag);
}

/* Where tags are missing. A segment that ends with the log's last batch may be the log's own copy, and so
 * does not show that later ones continue it. */
static int compare_last_batch(struct check *c, enum relation *relation) {
    int64_t last = c->view.log.end - 1;
    bool has_own_copy = false, listed_differs = false, unlisted_differs = false;
    *relation = CONTINUES_LOG;

    for (int at = lower_bound(i, c->stored.n, c->stored.at[i].start_offset <= last); at-- > 0;) {
        struct remote_found segment;
        bool is_listed = find_listed(c, &c->stored.at[at]), same = false;
        int err = describe_stored(c, at, &segment);
        if (err) return err;
        if (segment.end_offset < last && !is_listed) break;
        if (segment.end_offset < last || segment.state == REMOTE_DELETE_STARTED) continue;

        err = has_same_batch(c, &segment, last, &same);
        if (err || (same && segment.end_offset > last)) return err;

        has_own_copy |= same;
        listed_differs |= !same && is_listed;
        unlisted_differs |= !same && !is_listed;
    }

    bool contradicts = unlisted_differs || (listed_differs && !has_own_copy) || last >= c->unchecked_from;
    *relation = contradicts ? CONTRADICTS_LOG : RELATION_UNKNOWN;
    return 0;
}

/* Are the store's later records of another history than the log? An empty log has nothing to lose, and a
 * mirror's source has its records, so those need no proof. */
static int contradicts_log(struct check *c, const struct remote_found *later, bool *contradicts) {
    enum relation relation;
    int err = compare_tags(c, later, &c->position, &relation);
    bool is_empty = c->view.log.start == c->view.log.end;
    if (!err && (relation == RELATION_UNKNOWN || is_empty)) err = compare_last_batch(c, &relation);

    *contradicts = !err && relation == CONTRADICTS_LOG;
    c->is_unproven =
        !err && relation == RELATION_UNKNOWN && !is_empty && !mirror_state_is_mirror(c->view.mirror);

    /* The topic prefers the log that it has to none. */
    *contradicts |= c->is_unproven && c->view.config.unclean_leader_election;
    c->is_unproven &= !*contradicts;
    return err;
}

/* A dead history may reach further than the log's own, so the store's last segment does not speak for all. */
static int find_continuation(struct check *c, bool *found) {
    enum relation relation = RELATION_UNKNOWN;
    int err = 0;

    for (int i = c->stored.n; !err && relation != CONTINUES_LOG && i-- > 0;) {
        struct remote_found segment;
        err = describe_stored(c, i, &segment);
        if (err || segment.end_offset < c->has_to) break;
        if (goes_beyond_log(c, &segment)) err = compare_tags(c, &segment, &c->position, &relation);
    }
    *found = !err && relation == CONTINUES_LOG;
    return err;
}

/* Lists the store. *behind: the log has to start over after it. */
static int find_later_records(struct check *c, bool *behind) {
    int err = tiering_list_segments(c->tiering, &c->tier->stored, &c->stored, c->problem);
    *behind = false;
    take_listed(c);

    struct remote_found segment;
    for (int i = c->stored.n; !err && !*behind && i-- > 0;) {
        err = describe_stored(c, i, &segment);
        if (!err && segment.end_offset < c->has_to) break;
        *behind = !err && goes_beyond_log(c, &segment);
    }

    bool contradicts = false;
    if (*behind && c->has_to == c->view.log.end) {
        c->tier->is_behind = true; /* it must not lead unchecked while the metadata is read */
        err = read_listed(c);
        if (!err) err = contradicts_log(c, &segment, &contradicts);
    }
    if (contradicts) {
        *behind = false;
        if (has_records(c)) err = find_continuation(c, behind);
        c->keeps_its_log = !*behind;
    }
    if (!err) c->tiering->checked_ms = clock_mono_ms();
    return err;
}

/* ---- starting over after the store ---- */

static int list_all_again(struct check *c, const struct lineage *lineage) {
    int restored = 0, err = 0;

    for (int i = 0; !err && i < c->stored.n; i++) {
        const struct remote_found *listed = find_listed(c, &c->stored.at[i]);
        if (listed && listed->state != REMOTE_COPY_STARTED) continue;

        struct remote_segment segment = stored_segment(&c->tier->stored, &c->stored.at[i]);
        struct arena arena;
        arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);
        err = tiering_read_manifest(c->tiering, &segment, &arena, c->problem);
        if (!err && !stored_contradicts_log(&segment, lineage, lineage->start)) {
            err = tiering_list_again(c->tiering, &segment, c->problem);
            restored += !err;
        }
        if (err == OE_NOTFOUND) err = 0;
        arena_free(&arena);
    }

    if (restored)
        LOG_WARN("tiering",
                 "%s: " REMOTE_METADATA_TOPIC " had lost %d segments; it lists them again, from the store",
                 log_name(c->tier->replica->log), restored);
    take_listed(c);
    return err;
}

/* Moves *last to the latest leader's last segment, among those that the metadata lists, or those that it
 * lacks. Segments that contradict `from` are left out, unless that is NULL. */
static int advance_last_segment(struct check *c, bool among_listed, const struct reader_position *from,
                                struct remote_found *last) {
    for (int i = c->stored.n; i-- > 0;) {
        const struct remote_found *listed = find_listed(c, &c->stored.at[i]);
        if (among_listed != (listed && listed->state == REMOTE_COPY_FINISHED)) continue;

        struct remote_found s;
        int err = describe_stored(c, i, &s);
        if (err) return err;

        bool is_later = s.last_epoch > last->last_epoch ||
                        (s.last_epoch == last->last_epoch && s.end_offset > last->end_offset);
        if (!is_later || !goes_beyond_log(c, &s)) continue;

        enum relation relation = RELATION_UNKNOWN;
        if (from && (err = compare_tags(c, &s, from, &relation))) return err;
        if (relation != CONTRADICTS_LOG) *last = s;
    }
    return 0;
}

/* The segment after which the log continues. It is of the log's own history, and of the one that the metadata
 * lists, as far as those are known. OE_AGAIN: none is left. */
static int find_last_segment(struct check *c, struct remote_found *last) {
    const struct reader_position *from = has_records(c) ? &c->position : NULL;
    struct reader_position listed_to;
    *last = (struct remote_found){.last_epoch = -1};

    int err = advance_last_segment(c, true, from, last);
    if (last->last_tag != NO_TAG) {
        listed_to = position_after(last);
        from = &listed_to;
    }
    if (!err) err = advance_last_segment(c, false, from, last);
    return err || last->last_epoch >= 0 ? err : OE_AGAIN;
}

/* Where the store's records of this lineage begin. Metadata from a snapshot also lists segments that were
 * deleted since. */
static int64_t find_first_offset(struct check *c, const struct lineage *lineage,
                                 const struct remote_found *last) {
    vec_each (id, &c->stored) {
        const struct remote_found *s = find_listed(c, id);
        if (id->start_offset >= last->start_offset) break;
        if (s && s->state == REMOTE_COPY_FINISHED && !has_other_tag(lineage, s)) return s->start_offset;
    }
    return last->start_offset;
}

/* 0: the partition has that epoch, or cannot get it and has at least `least`. OE_AGAIN, without a line: it
 * has it now, so the check begins again. */
static int reach_epoch(struct check *c, int32_t wanted, int32_t least) {
    if (c->view.leader_epoch >= wanted) return 0;

    int err = tiering_raise_epoch(c->tiering, c->tier->replica, wanted, c->problem);
    if (err != OE_UNSUPPORTED || c->view.leader_epoch < least) return err ? err : OE_AGAIN;
    strbuf_reset(c->problem);
    return 0;
}

/* With the log's lock. The log is about to continue at this offset, and was copied up to `stored_to`. */
static int give_up_tail(const struct check *c, int64_t offset, int64_t stored_to, int64_t now_ms) {
    struct log *log = c->tier->replica->log;
    int64_t end = c->view.log.end;

    /* A mirror's source still has it, and a log that knows its end may have lost nothing. */
    bool has_lost = !mirror_state_is_mirror(c->view.mirror) && offset != end;

    /* The operator may have chosen wrongly, so the records stay with the report, whatever their size. */
    bool may_be_new = has_lost && c->is_unproven;
    int64_t lost_to = end > offset ? end : offset + 1;
    int err = has_lost ? log_note_lost_tail(log, offset, lost_to, may_be_new ? stored_to : end, now_ms) : 0;
    if (err) return err;
    if (!may_be_new) log_put_aside(log, stored_to, now_ms, "the log continues after tiered storage");

    LOG_AT(has_lost ? LOG_ERROR : LOG_WARN, "tiering",
           "%s: the log was lost or has gone back in time. It continues with the records that tiered storage "
           "has, "
           "which end before offset %lld%s",
           log_name(log), (long long)offset, has_lost ? "; any that it had from there on are lost" : "");
    return 0;
}

static int replace_log(struct check *c, const struct lineage *lineage, struct file *producers) {
    struct replica *p = c->tier->replica;
    int64_t now_ms = clock_wall_ms();
    int64_t stored_to = tier_copied_to(c->tiering, &c->view.log);
    ASSERT(lineage->local_start > c->has_to && !c->keeps_its_log); /* the store has more than the log */

    log_lock(p->log);
    log_await_flush(p->log); /* */
    int err = is_as_checked(c) ? give_up_tail(c, lineage->local_start, stored_to, now_ms) : OE_NOT_LEADER;
    if (!err)
        err = replica_go_on_after_store(p, lineage, producers ? memory_file_bytes(producers) : NULL,
                                        producers ? (size_t)file_size(producers) : 0, now_ms);
    p->store.wants_job = true;
    log_unlock(p->log);

    if (err && err != OE_NOT_LEADER)
        strbuf_addf(c->problem, "the log cannot continue after the remote records: %s", oerr_text(err));
    return err;
}

static int go_on_after_store(struct check *c) {
    struct tiering *t = c->tiering;
    struct remote_found last;
    int err = tiering_await_controller(t, c->problem);
    if (!err) err = read_listed(c);
    if (!err && remote_segments_held(t->segments, &c->view.log.topic_id, c->view.log.partition))
        err = OE_AGAIN;
    if (!err) err = find_last_segment(c, &last);
    if (err) return err;

    /* A mirror's leader writes no epoch of its own. */
    bool is_mirror = mirror_state_is_mirror(c->view.mirror);
    err = reach_epoch(c, is_mirror ? last.last_epoch : era_next(last.last_epoch), last.last_epoch);
    if (err) return err;

    struct lineage lineage = {.start = c->view.log.start};
    struct file *producers = NULL;
    err = load_beginning(t->store, &last, c->view.leader_epoch, &lineage, &producers, c->problem);
    if (err == OE_CORRUPT) strbuf_addf(c->problem, " (%s)", last.key);
    if (!err) err = list_all_again(c, &lineage);

    if (!err) {
        int64_t first = find_first_offset(c, &lineage, &last);
        if (first > lineage.start) lineage.start = first;
        err = replace_log(c, &lineage, producers);
    }

    file_unref(producers);
    vec_free(&lineage);
    return err;
}

/* A loss was accepted, and the store has nothing to give. */
static int go_on_without_store(struct check *c) {
    struct lineage empty = {.start = c->view.log.end, .local_start = c->view.log.end};
    struct replica *p = c->tier->replica;
    ASSERT(c->has_to == c->view.log.start); /* the log has no record left */

    log_lock(p->log);
    log_await_flush(p->log); /* */
    int err =
        is_as_checked(c) ? replica_go_on_after_store(p, &empty, NULL, 0, clock_wall_ms()) : OE_NOT_LEADER;
    log_unlock(p->log);
    return err;
}

/* ---- the check ---- */

/* A wrong store has nothing either. */
static int confirm_nothing_is_later(struct check *c) {
    int err = read_listed(c);
    if (!err && lists_later_records(c)) {
        strbuf_adds(c->problem,
                    "the store lacks records beyond the end of this log, which were copied to it; check "
                    "ottla.remote.storage.url, or turn tiering off to give them up");
        err = OE_NOTFOUND;
    }
    return err || c->tiering->store_answered ? err : tiering_check_store(c->tiering, c->problem);
}

/* 0: the operator has chosen the store. */
static int await_decision(struct check *c) {
    struct log *log = c->tier->replica->log;
    struct strbuf path;
    strbuf_init(&path, TIER_PROBLEM_MAX);
    log_lock(log);
    bool is_decided = log_yields_to_store(log, &path);
    log_unlock(log);

    if (!is_decided)
        strbuf_addf(
            c->problem,
            "the log ends at offset %lld, and nothing shows whether the store's later records continue it. "
            "To serve the store's, run on broker %d: touch %s  To serve the log's, run: ottla config set "
            "topic %s unclean.leader.election.enable=true",
            (long long)c->view.log.end, c->tiering->node->id, strbuf_str(&path),
            c->tier->replica->topic->name);
    strbuf_free(&path);
    return is_decided ? 0 : OE_INVALID;
}

static int check_leader(struct check *c) {
    const struct lineage *log = &c->view.log;
    bool behind = false;

    /* Records of a lower epoch would make the log forget the higher ones, by which its remote segments
     * are found. */
    int32_t own_epoch = log->n && !mirror_state_is_mirror(c->view.mirror) ? log->at[log->n - 1].epoch : -1;
    int err = own_epoch > c->view.leader_epoch ? reach_epoch(c, own_epoch + 1, -1) : 0;

    if (c->keeps_its_log) c->tier->is_compared = false; /* for the report of what it lacks */
    if (!err && !c->keeps_its_log) err = find_later_records(c, &behind);
    if (!err) c->tier->is_behind = behind;
    if (!err && c->is_unproven) err = await_decision(c);
    c->tier->is_unproven = err && c->is_unproven;
    if (!err && behind) return go_on_after_store(c);

    if (!err && !c->keeps_its_log && (c->is_suspect || lists_later_records(c)))
        err = confirm_nothing_is_later(c);
    if (err) return err;

    if (c->has_to < log->end) return go_on_without_store(c);
    let_it_lead(c);
    return 0;
}

int tier_check_leader(struct tiering *t, struct tier *tier, struct strbuf *problem) {
    struct check c = {t, tier, problem};
    int err = begin_check(&c) && c.view.leads ? check_leader(&c) : 0;
    check_free(&c);

    tier->check_failed = err && problem->len;
    if (!err) tier->is_behind = false;
    return err;
}

/* Otherwise its log would look lost after a restart. */
static void note_if_empty(struct tier *tier) {
    struct replica *p = tier->replica;
    if (tier->is_noted_empty) return;

    log_lock(p->log);
    bool is_checked = !tier->dropped && !p->deleted && !replica_open(p, clock_wall_ms()) &&
                      !p->store.unchecked && !log_may_lack_records(p->log);
    if (is_checked)
        tier->is_noted_empty = !log_is_blank(p->log) || !log_note_no_records(p->log, clock_wall_ms());
    log_unlock(p->log);
}

static void note_remote_part(struct tier *tier) {
    int64_t from, to;
    log_left_to_store(tier->replica->log, &from, &to);
    tier->has_remote_part = from < to;
}

/* This job never waits for the store here, so it can end a wait for one that hangs. */
bool tier_awaits_check(struct tiering *t, struct tier *tier) {
    if (replica_recovers(tier->replica)) return false;
    if (!t->store_answered) note_remote_part(tier);

    struct strbuf ignored; /* the check reports the metadata's trouble if it needs it */
    struct check c = {t, tier, &ignored};
    bool unchecked = begin_check(&c), waits = unchecked && c.view.leads;
    int64_t now_ms = clock_mono_ms();
    strbuf_init(&ignored, TIER_PROBLEM_MAX);

    tier->needs_store = unchecked && (c.is_suspect || tier->is_behind);
    if (!unchecked) note_if_empty(tier);
    if (!waits || !tier->waits_since_ms) tier->waits_since_ms = waits ? now_ms : 0;

    if (waits) {
        bool is_read = !read_listed(&c);
        if (!c.keeps_its_log && lists_later_records(&c)) tier->needs_store = true;

        int64_t since_ms = t->checked_ms > tier->waits_since_ms ? t->checked_ms : tier->waits_since_ms;
        bool is_over = (is_read && tier->check_failed) || now_ms - since_ms >= STORE_WAIT_MS;
        if (is_over && !tier->needs_store && !tier->is_behind) let_it_lead_unchecked(&c);
    }

    strbuf_free(&ignored);
    check_free(&c);
    return waits;
}

/* ---- a leader that serves ---- */

/* Is an unlisted segment a mere duplicate? Those remain when the metadata was lost and the records were still
 * local. *may_download: logs that have parted stay different, so one comparison of bytes is enough. */
static int agrees_with_log(struct check *c, struct remote_found *segment, bool *may_download, bool *agrees) {
    const struct lineage *log = &c->view.log;
    int begun = lower_bound(i, log->n, log->at[i].offset <= segment->end_offset);

    *agrees = segment->end_offset < log->end && !has_other_tag(log, segment) &&
              (!begun || log->at[begun - 1].epoch == segment->last_epoch);
    if (!*agrees || !*may_download) return 0;
    *may_download = false;

    struct reader_position own =
        reader_position_at(segment->end_offset + 1, begun ? segment->last_epoch : -1);
    if (begun) own.epochs[0].tag = log->at[begun - 1].tag;
    enum relation relation;
    int err = compare_tags(c, segment, &own, &relation);
    *agrees = relation == CONTINUES_LOG;
    if (err || relation != RELATION_UNKNOWN) return err;
    return has_same_batch(c, segment, segment->end_offset, agrees);
}

/* The metadata lists them, so they go with the log start, and need nobody's help. */
static void report_unelected_records(struct check *c) {
    for (int i = c->listed.n; i-- > 0;) {
        struct remote_found *segment = &c->listed.at[i];
        bool may_download = false, agrees = true;
        if (segment->state != REMOTE_COPY_FINISHED || segment->last_epoch >= c->view.leader_epoch) continue;
        if (segment->end_offset >= c->view.log.start) agrees_with_log(c, segment, &may_download, &agrees);
        if (agrees) continue;

        LOG_ERROR(
            "tiering",
            "%s: an unclean election has lost records up to offset %lld that the store has, in %s.log and "
            "perhaps earlier objects. They are not served, and stay until the log start passes them",
            log_name(c->tier->replica->log), (long long)segment->end_offset, segment->key);
        return;
    }
}

/* The metadata may have been unavailable too when the leader began to serve unchecked. */
static bool may_be_overwritten(const struct check *c, const struct remote_found *listed) {
    return listed->end_offset >= c->unchecked_from && listed->last_epoch < c->view.leader_epoch &&
           !c->was_out_of_sync;
}

static int find_other_history(struct check *c) {
    bool may_download = true, agrees = true;
    struct remote_found segment;

    /* A copy is listed before its objects are written, so the metadata is read after the store. */
    int err = read_listed(c);
    for (int i = c->stored.n; !err && agrees && i-- > 0;) {
        const struct remote_found *listed = find_listed(c, &c->stored.at[i]);
        if (listed && !may_be_overwritten(c, listed) && !has_other_tag(&c->view.log, listed)) continue;

        bool never = false; /* the epochs and tags of a listed segment are enough */
        err = describe_stored(c, i, &segment);
        if (!err && segment.state == REMOTE_COPY_FINISHED && segment.end_offset >= c->view.log.start)
            err = agrees_with_log(c, &segment, listed ? &never : &may_download, &agrees);
    }
    if (err) return err;
    if (c->was_out_of_sync && !mirror_state_is_mirror(c->view.mirror)) report_unelected_records(c);

    snprintf(c->tier->other_history, REMOTE_KEY_MAX, "%s", agrees ? "" : segment.key);
    if (!agrees)
        LOG_ERROR("tiering",
                  "%s: the store has other records than the log up to offset %lld, in %s.log and perhaps "
                  "earlier objects. They stay, but are not served",
                  log_name(c->tier->replica->log), (long long)segment.end_offset, segment.key);
    return 0;
}

/* A leader that was replaced without knowing it also finds later records. */
static int stop_serving(struct check *c) {
    struct replica *p = c->tier->replica;
    int err = tiering_await_controller(c->tiering, c->problem);
    if (err) return err;

    log_lock(p->log);
    if (tier_is_as_seen(c->tier, &c->view) && log_end_offset(p->log) == c->view.log.end) {
        c->tier->is_behind = true;
        p->store.unchecked = true;
        p->store.wants_job = true;
    }
    log_unlock(p->log);
    return OE_AGAIN;
}

static void forget_unchecked(struct check *c) {
    struct log *log = c->tier->replica->log;
    log_lock(log);
    if (tier_is_as_seen(c->tier, &c->view)) log_forget_unchecked(log);
    log_unlock(log);
}

/* The report ends when the operator has moved the objects away. */
static bool is_worth_comparing(struct tiering *t, struct tier *tier, struct strbuf *problem) {
    char name[REMOTE_NAME_MAX];
    int64_t size;
    if (!tier->is_compared || !*tier->other_history) return !tier->is_compared;

    int err =
        object_store_size(t->store, remote_name(tier->other_history, REMOTE_MANIFEST, name), &size, problem);
    strbuf_reset(problem);
    return err == OE_NOTFOUND;
}

int tier_compare_with_store(struct tiering *t, struct tier *tier, const struct tier_view *view,
                            struct strbuf *problem) {
    struct check c = {t, tier, problem};
    bool compares = is_worth_comparing(t, tier, problem), behind = false;
    int err = 0;

    if (compares) {
        log_lock(tier->replica->log);
        err = tier_is_as_seen(tier, view) ? 0 : OE_NOT_LEADER;
        if (!err) look_at_log(&c);
        log_unlock(tier->replica->log);

        if (!err && !c.keeps_its_log) err = find_later_records(&c, &behind);
        if (!err) err = behind ? stop_serving(&c) : find_other_history(&c);
        if (!err && !*tier->other_history && c.unchecked_from < INT64_MAX) forget_unchecked(&c);
        tier->is_compared = !err;
    }

    tier->has_other_history = *tier->other_history;
    check_free(&c);
    return err;
}
