/* A log that has a bookmark's last record has not been cut before it. Otherwise the check searches for the
 * first record that cannot have been read, because it has
 *
 *   - a higher offset than the last record,
 *   - a higher leader epoch, or
 *   - a later timestamp than any that was read.
 *
 * Going back to such a record repeats nothing. Epochs find the very first after an election or a failover.
 * Timestamps are for a restored disk, which uses its epochs again, and for copies that other tools have
 * made. */
#include "services/connect/runtime/bookmarks.h"

#include "base/mem.h"
#include "client/fetch/divergence.h"
#include "client/fetch/replay.h"
#include "kafka/link/state.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"

enum { ATTEMPTS = 5, THROTTLED_MS = 500, FETCH_BYTES_LEAST = 4 << 10, FETCH_BYTES_MOST = 1 << 20 };

/* Leaves room to ask for a later one. */
static int64_t timestamp_of(const struct record *record) {
    return record->timestamp < INT64_MAX ? record->timestamp : INT64_MAX - 1;
}

void connect_bookmark_move(struct sink_bookmark *bookmark, const struct connect_input *input) {
    const struct record *record = &input->record;
    ASSERT(record->offset >= bookmark->offset);

    bookmark->offset = record->offset + 1;
    bookmark->gap = 0;
    bookmark->epoch = input->leader_epoch >= 0 ? input->leader_epoch : -1;
    bookmark->checksum = divergence_checksum(record);
    if (timestamp_of(record) > bookmark->newest_ms) bookmark->newest_ms = timestamp_of(record);
}

/* ---- reading a log ---- */

static struct leader leader_of(const struct position *at) {
    struct leader leader = leader_unknown(at->topic, at->topic_id, at->partition);
    leader.node = at->leader;
    leader.epoch = at->leader_epoch;
    return leader;
}

static int16_t fetch_range(struct connect_run *run, const struct leader *leader, struct admin_fetch *fetch) {
    replay_aim(fetch, leader);

    for (; fetch->from < fetch->to; fetch->from = fetch->next) {
        if (connect_run_is_stopping(run)) return KERR_REBALANCE_IN_PROGRESS;

        int16_t code = replay_fetch(&run->admin, fetch);
        if (code == KERR_THROTTLING_QUOTA_EXCEEDED && connect_run_sleep(run, THROTTLED_MS)) continue;
        if (code) return code;
        if (fetch->unreadable) return KERR_KAFKA_STORAGE_ERROR;
        if (fetch->last_stable <= fetch->from) return KERR_OFFSET_NOT_AVAILABLE;
        if (fetch->next == fetch->from) break; /* compaction has left no later batch */
        fetch->bytes = FETCH_BYTES_MOST;
    }
    return 0;
}

int connect_bookmarks_read_log(struct connect_sink_reader *reader, const struct sink_log_range *range,
                               void (*each)(void *context, const struct record *record), void *context,
                               struct connect_error *error) {
    struct positions *all = &reader->consumer.positions;
    struct position *at = positions_find(all->v, all->n, kstr_of(range->topic), range->partition);
    ASSERT(at);

    struct leader leader = leader_of(at);
    struct admin_fetch fetch = {.from = range->from,
                                .to = range->to,
                                .bytes = FETCH_BYTES_MOST,
                                .each = each,
                                .ctx = context,
                                .passes_holes = true};
    int16_t code = fetch_range(reader->run, &leader, &fetch);
    if (!code) return 0;

    int err = connect_run_fail_cluster(reader->run, code, "read earlier records of", range->topic, error);
    if (err == OE_INVALID || code == KERR_KAFKA_STORAGE_ERROR) return OE_INVALID;

    at->leader = -1;
    reader->pause_cause = *error;
    return OE_UNVERIFIED;
}

/* ---- one partition ---- */

struct search {
    struct connect_sink_reader *reader;
    struct leader leader;
    struct sink_bookmark bookmark; /* without its epoch, if that says nothing about this log */
    int64_t last_offset;           /* of its last record */
    int64_t log_start;

    struct admin_fetch fetch;
    int32_t batch_epoch;

    /* What it has found so far. */
    enum { LAST_IS_ABSENT, LAST_IS_SAME, LAST_IS_OTHER } last;
    int64_t unread;    /* the offset from which all must be read */
    int64_t epoch_end; /* where a higher epoch than the bookmark's begins; INT64_MAX: not known */
    bool has_old_records;
};

static void note_batch(void *context, const uint8_t *batch) {
    struct search *search = context;
    search->batch_epoch = batch_magic(batch) >= 2 ? batch_leader_epoch(batch) : NO_LEADER_EPOCH;

    bool is_marker = batch_magic(batch) >= 2 && batch_is_control(batch) && !batch_is_hole(batch);
    if (is_marker && batch_base_offset(batch) == search->last_offset && search->bookmark.checksum >= 0)
        search->last = LAST_IS_OTHER;
}

static void note_record(void *context, const struct record *record) {
    struct search *search = context;
    const struct sink_bookmark *bookmark = &search->bookmark;
    bool has_higher_epoch = bookmark->epoch >= 0 && search->batch_epoch > bookmark->epoch;
    bool is_newer = record->offset >= bookmark->first_offset && timestamp_of(record) > bookmark->newest_ms;

    if (record->offset > search->last_offset || has_higher_epoch || is_newer)
        search->unread = search->fetch.to = record->offset;
    else if (record->offset == search->last_offset && bookmark->checksum >= 0)
        search->last = divergence_checksum(record) == bookmark->checksum ? LAST_IS_SAME : LAST_IS_OTHER;
}

/* Reads from this offset up to `unread`, and lowers that. */
static int16_t scan_log(struct search *search, int64_t from) {
    struct admin_fetch *fetch = &search->fetch;
    *fetch = (struct admin_fetch){.from = from > search->log_start ? from : search->log_start,
                                  .to = search->unread,
                                  .bytes = FETCH_BYTES_LEAST,
                                  .each = note_record,
                                  .each_batch = note_batch,
                                  .ctx = search,
                                  .passes_holes = true};
    return fetch_range(search->reader->run, &search->leader, fetch);
}

/* The leader's answers only say where to begin, because they may point to a marker or an aborted record. */
static int16_t search_earlier_records(struct search *search) {
    struct admin *admin = &search->reader->run->admin;
    const struct sink_bookmark *bookmark = &search->bookmark;
    const struct leader *leader = &search->leader;

    if (bookmark->epoch >= 0 && bookmark->epoch < leader->epoch) {
        int64_t end;
        int16_t code = divergence_ask_epoch_end(admin, leader, (int32_t)bookmark->epoch, &end);
        if (code) return code;
        if (end >= 0) search->epoch_end = end;
    }

    if (bookmark->newest_ms < 0) return scan_log(search, search->epoch_end);

    struct offset_at newer = {leader->topic, leader->partition, leader->node, bookmark->newest_ms + 1};
    if (offsets_ask(admin, &newer, 1, false)) return KERR_NETWORK_EXCEPTION;
    if (newer.error) return newer.error;

    int64_t from = newer.offset < 0 ? INT64_MAX : newer.offset;
    search->has_old_records = from > search->log_start && search->unread > search->log_start;
    if (from < bookmark->first_offset) from = bookmark->first_offset;
    return scan_log(search, from < search->epoch_end ? from : search->epoch_end);
}

/* A leader that has been replaced may still answer, and its log ends too early. */
static int16_t confirm_leader(const struct search *search) {
    struct leader found =
        leader_unknown(search->leader.topic, search->leader.topic_id, search->leader.partition);
    int16_t code = leaders_find(&(struct leaders){&search->reader->run->admin, &found, 1});
    if (code) return code;
    return found.is_unconfirmed || found.epoch != search->leader.epoch ? KERR_NOT_LEADER_OR_FOLLOWER : 0;
}

static int16_t search_log(struct search *search) {
    int16_t code = search->unread < search->bookmark.offset ? confirm_leader(search) : 0;
    if (code) return code;

    /* A record that was read long ago may be damaged by now, or in a tier that is down. The epochs and
     * timestamps then decide. */
    code = scan_log(search, search->last_offset + (search->bookmark.checksum < 0));
    if (code && code != KERR_KAFKA_STORAGE_ERROR && code != KERR_REQUEST_TIMED_OUT) return code;

    bool has_expired = search->bookmark.offset <= search->log_start;
    return search->last == LAST_IS_SAME || has_expired ? 0 : search_earlier_records(search);
}

static enum sink_verdict judge_log(const struct search *search, bool shares_epochs) {
    if (search->last == LAST_IS_SAME) return SINK_LOG_AGREES;

    if (search->unread <= search->last_offset)
        return search->epoch_end <= search->unread ? SINK_LOG_WAS_CUT : SINK_LOG_SEEMS_CUT;
    if (search->last == LAST_IS_OTHER)
        return search->epoch_end <= search->last_offset ? SINK_LOG_WAS_CUT : SINK_LOG_IS_DIFFERENT;
    return shares_epochs || search->unread <= search->log_start ? SINK_LOG_AGREES : SINK_LOG_IS_UNKNOWN;
}

/* The finding has the log's start and end already. */
static int16_t check_partition(struct connect_sink_reader *reader, const struct position *at,
                               struct sink_bookmark bookmark, bool has_new_id, struct sink_finding *finding) {
    /* A link or a restore keeps the epochs, and ends with a new era. Any other topic counts its own. */
    bool shares_epochs = !has_new_id || era_of(at->leader_epoch) > era_of((int32_t)bookmark.epoch);
    if (!shares_epochs) bookmark.epoch = -1;

    struct search search = {reader,
                            leader_of(at),
                            bookmark,
                            .last_offset = bookmark.offset - bookmark.gap - 1,
                            .log_start = finding->log_start,
                            .unread = bookmark.offset < finding->log_end ? bookmark.offset : finding->log_end,
                            .epoch_end = INT64_MAX};
    int16_t code = search_log(&search);
    if (code) return code;

    finding->verdict = judge_log(&search, shares_epochs);
    bookmark.offset = search.unread;
    bookmark.gap = search.unread > search.last_offset ? search.unread - search.last_offset - 1 : 0;
    if (bookmark.first_offset > search.unread) bookmark.first_offset = search.unread;
    if (finding->verdict != SINK_LOG_AGREES) bookmark.checksum = -1;
    finding->next = bookmark;
    finding->leader_epoch = at->leader_epoch;
    finding->has_old_records = search.has_old_records || search.last == LAST_IS_SAME;
    return 0;
}

/* ---- a topic ---- */

struct topic_check {
    struct connect_sink_reader *reader;
    const struct sink_topic *topic;
    bool has_new_id;

    /* By partition. The task fetches from the same leaders, and is assigned the topic again if they
     * change. */
    struct position *positions;
    struct offset_at *starts, *ends;
    struct sink_finding *findings;
};

static bool is_due(const struct topic_check *check, int partition) {
    return check->findings[partition].verdict == SINK_LOG_UNCHECKED &&
           (check->has_new_id || check->topic->needs_check[partition]);
}

static bool ask_offsets(const struct topic_check *check, int64_t which, struct offset_at *out) {
    const struct position *positions = check->positions;
    int n = check->topic->partitions_n;
    for (int i = 0; i < n; i++)
        out[i] =
            (struct offset_at){positions[i].topic, i, is_due(check, i) ? positions[i].leader : -1, which};
    return !offsets_try(&check->reader->run->admin, out, n);
}

static int16_t check_topic(const struct topic_check *check) {
    struct connect_sink_reader *reader = check->reader;
    const struct sink_topic *topic = check->topic;
    if (!ask_offsets(check, OFFSET_EARLIEST, check->starts) ||
        !ask_offsets(check, OFFSET_LATEST, check->ends))
        return KERR_NETWORK_EXCEPTION;

    for (int i = 0; i < topic->partitions_n; i++) {
        if (!is_due(check, i)) continue;

        struct sink_finding *finding = &check->findings[i];
        finding->log_start = check->starts[i].offset;
        finding->log_end = check->ends[i].offset;
        int16_t code = check->starts[i].error ?: check->ends[i].error;
        if (!uuid_equal(&check->positions[i].topic_id, &topic->id)) code = KERR_UNKNOWN_TOPIC_ID;
        if (!code)
            code = check_partition(reader, &check->positions[i], topic->bookmarks[i], check->has_new_id,
                                   finding);
        if (!code) continue;
        if (check->has_new_id || connect_cluster_is_refusal(code)) return code;

        /* One partition must not hold up the others. */
        check->positions[i].leader = -1;
        connect_cluster_fail(&reader->run->admin, code, &reader->pause_cause,
                             "Cannot find where to read in partition %d of %s", i, topic->name);
    }
    return 0;
}

/* It sits out an election, because a new attempt would cost the sink its caches. */
static int check_with_retries(const struct topic_check *check, struct connect_error *error) {
    struct connect_run *run = check->reader->run;
    int16_t code = check_topic(check);

    for (int attempt = 1; code; attempt++) {
        int err = connect_run_fail_cluster(run, code, "find where to read in", check->topic->name, error);
        if (err != OE_AGAIN || attempt == ATTEMPTS) return err;
        if (!connect_run_wait(run, error)) return OE_CLOSED;

        code =
            connect_sink_reader_refresh_leaders(check->reader, check->positions, check->topic->partitions_n);
        if (!code) code = check_topic(check);
    }
    return 0;
}

int connect_bookmarks_check(struct connect_sink_reader *reader, const struct sink_topic *topic,
                            bool has_new_id, struct sink_finding *findings, struct connect_error *error) {
    struct positions *all = &reader->consumer.positions;
    struct position *first = positions_find(all->v, all->n, kstr_of(topic->name), 0);
    int n = topic->partitions_n;
    ASSERT(first && first + n <= all->v + all->n && first[n - 1].partition == n - 1);

    struct offset_at *offsets = xcalloc(2 * (size_t)n, sizeof *offsets);
    for (int i = 0; i < n; i++) findings[i] = (struct sink_finding){SINK_LOG_UNCHECKED};
    int err = check_with_retries(
        &(struct topic_check){reader, topic, has_new_id, first, offsets, offsets + n, findings}, error);
    free(offsets);
    return err;
}

int connect_bookmarks_start(struct connect_sink_reader *reader, const struct sink_topic *topic, bool at_end,
                            struct connect_error *error) {
    struct sink_finding *findings = xcalloc((size_t)topic->partitions_n, sizeof *findings);
    for (int i = 0; i < topic->partitions_n; i++) topic->bookmarks[i] = sink_bookmark_at(0, -1);

    int err = connect_bookmarks_check(reader, topic, true, findings, error);
    for (int i = 0; !err && i < topic->partitions_n; i++)
        topic->bookmarks[i] =
            sink_bookmark_at(at_end ? findings[i].log_end : findings[i].log_start, findings[i].leader_epoch);
    free(findings);
    return err;
}
