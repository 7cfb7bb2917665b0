/* A log that has a bookmark's last record also has all before it. Otherwise the check searches for the first
 * record that cannot have been read, because it has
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

enum { ATTEMPTS = 5, FETCH_BYTES_LEAST = 4 << 10, FETCH_BYTES_MOST = 1 << 20 };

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
    struct connect_run *run = search->reader->run;
    struct admin_fetch *fetch = &search->fetch;
    *fetch = (struct admin_fetch){.from = from > search->log_start ? from : search->log_start,
                                  .to = search->unread,
                                  .bytes = FETCH_BYTES_LEAST,
                                  .each = note_record,
                                  .each_batch = note_batch,
                                  .ctx = search,
                                  .passes_holes = true};
    replay_aim(fetch, &search->leader);

    for (; fetch->from < fetch->to; fetch->from = fetch->next) {
        if (connect_run_is_stopping(run)) return KERR_REBALANCE_IN_PROGRESS;

        int16_t code = replay_fetch(&run->admin, fetch);
        if (code) return code;
        if (fetch->unreadable) return KERR_KAFKA_STORAGE_ERROR;
        if (fetch->last_stable <= fetch->from && search->reader->reads_committed)
            return KERR_OFFSET_NOT_AVAILABLE;
        if (fetch->next == fetch->from) break; /* compaction has left no later batch */
        fetch->bytes = FETCH_BYTES_MOST;
    }
    return 0;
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

    struct offset_at newer = {leader->topic, leader->partition, leader->node, bookmark->newest_ms + 1};
    if (offsets_ask(admin, &newer, 1, false)) return KERR_NETWORK_EXCEPTION;
    if (newer.error) return newer.error;

    int64_t from = newer.offset < 0 ? INT64_MAX : newer.offset;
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

    /* A record that was read long ago may be damaged by now, or in a tier that is down. That need not stop
     * the sink. */
    code = scan_log(search, search->last_offset);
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
                            leader_unknown(at->topic, at->topic_id, at->partition),
                            bookmark,
                            .last_offset = bookmark.offset - bookmark.gap - 1,
                            .log_start = finding->log_start,
                            .unread = bookmark.offset < finding->log_end ? bookmark.offset : finding->log_end,
                            .epoch_end = INT64_MAX};
    search.leader.node = at->leader;
    search.leader.epoch = at->leader_epoch;
    int16_t code = search_log(&search);
    if (code) return code;

    finding->verdict = judge_log(&search, shares_epochs);
    bookmark.offset = search.unread;
    bookmark.gap = search.unread > search.last_offset ? search.unread - search.last_offset - 1 : 0;
    if (bookmark.first_offset > search.unread) bookmark.first_offset = search.unread;
    if (finding->verdict != SINK_LOG_AGREES) bookmark.checksum = -1;
    finding->next = bookmark;
    return 0;
}

/* ---- a topic ---- */

static int16_t ask_log_bounds(struct admin *admin, const struct position *positions, int n,
                              bool needs_leaders, struct sink_finding *findings) {
    struct offset_at *starts = xcalloc(2 * (size_t)n, sizeof *starts), *ends = starts + n;
    for (int i = 0; i < n; i++) {
        starts[i] = (struct offset_at){positions[i].topic, i, positions[i].leader, OFFSET_EARLIEST};
        ends[i] = (struct offset_at){positions[i].topic, i, positions[i].leader, OFFSET_LATEST};
    }

    int16_t code = 0;
    if (offsets_ask(admin, starts, n, false) || offsets_ask(admin, ends, n, false))
        code = KERR_NETWORK_EXCEPTION;
    for (int i = 0; !code && i < n; i++) {
        if (positions[i].leader >= 0 || needs_leaders) code = starts[i].error ?: ends[i].error;
        findings[i] = (struct sink_finding){.log_start = starts[i].offset, .log_end = ends[i].offset};
    }
    free(starts);
    return code;
}

static int16_t check_topic(struct connect_sink_reader *reader, const struct sink_topic *topic,
                           bool has_new_id, struct sink_finding *findings) {
    struct admin *admin = &reader->run->admin;
    struct positions *all = &reader->consumer.positions;
    struct position *first = positions_find(all->v, all->n, kstr_of(topic->name), 0);
    int n = topic->partitions_n;
    ASSERT(first && first + n <= all->v + all->n && first[n - 1].partition == n - 1);

    /* These are the leaders that the task will fetch from. If they change, it is assigned the topic again. */
    int16_t code = connect_sink_reader_refresh_leaders(reader, first, n);
    if (!code && !uuid_equal(&first->topic_id, &topic->id)) code = KERR_UNKNOWN_TOPIC_ID;
    if (!code) code = ask_log_bounds(admin, first, n, has_new_id, findings);

    for (int i = 0; !code && i < n; i++) {
        findings[i].next = topic->bookmarks[i];
        if (first[i].leader >= 0)
            code = check_partition(reader, &first[i], topic->bookmarks[i], has_new_id, &findings[i]);
    }
    return code;
}

/* It sits out an election, because a new attempt would cost the sink its caches. */
int connect_bookmarks_check(struct connect_sink_reader *reader, const struct sink_topic *topic,
                            bool has_new_id, struct sink_finding *findings, struct connect_error *error) {
    for (int attempt = 1;; attempt++) {
        int16_t code = check_topic(reader, topic, has_new_id, findings);
        if (!code) return 0;

        int err = connect_run_fail_cluster(reader->run, code, "find where to read in", topic->name, error);
        if (err != OE_AGAIN || attempt == ATTEMPTS) return err;
        if (!connect_run_wait(reader->run, error)) return OE_CLOSED;
    }
}

int connect_bookmarks_start(struct connect_sink_reader *reader, const struct sink_topic *topic, bool at_end,
                            struct connect_error *error) {
    struct sink_finding *findings = xcalloc((size_t)topic->partitions_n, sizeof *findings);
    for (int i = 0; i < topic->partitions_n; i++) topic->bookmarks[i] = sink_bookmark_at(0);

    int err = connect_bookmarks_check(reader, topic, true, findings, error);
    for (int i = 0; !err && i < topic->partitions_n; i++)
        topic->bookmarks[i] = sink_bookmark_at(at_end ? findings[i].log_end : findings[i].log_start);
    free(findings);
    return err;
}
