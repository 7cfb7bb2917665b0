/* The ends of several logs cannot be read at one instant, and a transaction's markers are not written at one.
 * So the ends are read in rounds, and between two rounds every commit that is under way gets the time to
 * write its markers. A transaction with a marker below one round's ends then lies wholly below the next
 * one's.
 *
 *     round 0     round 1     round 2     round 3     round 4
 *                    │ the cut
 *
 * The batches between the rounds are fetched. If no commit marker lies between two rounds, the earlier one
 * tears nothing, whatever the protocol and the clocks. Otherwise kafka/link/txn_cut.h completes the
 * transactions that straddle it. __consumer_offsets takes part like any other log, since commits in a
 * transaction are its records.
 *
 * A cluster that has never had a transaction needs one round. */
#include "client/backup/create/ends.h"

#include "api/list_transactions.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/admin/read_only.h"
#include "client/admin/send.h"
#include "client/backup/create/replay.h"
#include "client/backup/create/unseen.h"
#include "client/backup/restore/torn.h"
#include "client/cluster_clock.h"
#include "kafka/link/txn_cut.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

#define COMMITS_TOPIC "__consumer_offsets"
#define TRANSACTIONS_TOPIC "__transaction_state"

enum {
    ROUNDS = 5,
    FIRST_PAUSE_MS = 2, /* also keeps the markers of one millisecond from spanning three rounds */
    LONGEST_PAUSE_MS = 100,
    UNREPORTED_MS = 500,   /* the wait for markers, if no coordinator reports which commits are under way */
    COMMITTING_MS = 10000, /* the wait for the markers of a commit that a coordinator has reported */
    /* records read per log; with a hanging transaction they would grow without limit */
    COMMIT_RECORDS_MAX = 200000,
    FETCH_SIZE = 1 << 20,
};

struct survey {
    struct backup *backup;
    struct ends *ends;
    struct leader_list logs; /* the point's partitions, and then the commit logs */
    int partitions_n;

    int64_t *rounds[ROUNDS]; /* the end of each log */
    int64_t round_ms[ROUNDS];
    int rounds_n;
    bool is_stuck;      /* a commit has not finished its markers */
    bool *is_left_open; /* for each log: a wait for markers has ended while it had an open transaction */

    /* under the backup's lock */
    struct txn_parts parts;
    struct replay replay;
    bool lacks_commits; /* a commit log is hidden from this user */
};

/* ---- asking ---- */

/* *offsets: one for each log; the caller frees it. */
static int ask_ends(struct backup *backup, struct leader_list *logs, bool stable, int64_t **offsets) {
    struct leaders leaders = backup_leaders(&backup->main, logs->at, logs->n);
    struct offset_at *asked = xcalloc((size_t)logs->n + 1, sizeof *asked);
    for (int i = 0; i < logs->n; i++) asked[i].timestamp = OFFSET_LATEST;
    int16_t code = leaders_ask_offsets(&leaders, asked, stable);

    *offsets = xcalloc((size_t)logs->n + 1, sizeof **offsets);
    for (int i = 0; i < logs->n; i++) (*offsets)[i] = asked[i].offset;
    free(asked);
    return code ? backup_fail_at_leader(&leaders, code, "get its offsets", NULL) : 0;
}

/* *topic NULL: the answer does not have it. */
static int ask_topic(struct backup *backup, const char *name,
                     struct metadata_response_metadata_response_topic **topic) {
    char *names[] = {(char *)name};
    struct metadata_response response;
    if (admin_metadata(&backup->main.admin, names, 1, &response)) return BACKUP_FAILED;

    *topic = response.topics_n == 1 ? response.topics : NULL;
    return 0;
}

int ends_begin(struct backup *backup, const struct backup_selection *selection, struct ends *ends) {
    struct metadata_response_metadata_response_topic *topic;
    ends->wants_commits = !(selection->without & BACKUP_GROUPS);
    if (!ends->wants_commits) return 0;
    if (ask_topic(backup, COMMITS_TOPIC, &topic)) return BACKUP_FAILED;
    if (!topic || topic->error_code) return 0;

    for (int i = 0; i < topic->partitions_n; i++)
        vec_push(&ends->commit_logs, leader_described(KSTR(COMMITS_TOPIC), topic, &topic->partitions[i]));
    return ask_ends(backup, &ends->commit_logs, true, &ends->commits_from);
}

void ends_release(struct ends *ends) {
    vec_free(&ends->commit_logs);
    free(ends->commits_from);
}

/* ---- waiting for markers ---- */

struct producer_ids {
    VEC_OF(int64_t);
};

/* Lists the producers that are writing commit markers. Returns how many transactions are under way, or -1 if
 * a broker does not say, as before Apache Kafka 3.0. */
static int list_committing(struct admin *admin, struct producer_ids *committing) {
    struct kstr states[] = {KSTR("Ongoing"), KSTR("PrepareCommit"), KSTR("PrepareAbort")};
    struct list_transactions_request request;
    list_transactions_request_init(&request);
    request.state_filters = states;
    request.state_filters_n = sizeof states / sizeof *states;

    const int32_t *nodes;
    int nodes_n, listed = 0;
    if (admin_try_nodes(admin, &nodes, &nodes_n)) return -1;
    for (int i = 0; i < nodes_n; i++) {
        struct list_transactions_response response;
        int err = admin_send_node(admin, nodes[i], UNREPORTED_MS, API_LIST_TRANSACTIONS, &request, &response);
        if (err || response.error_code) return -1;

        listed += response.transaction_states_n;
        for (int k = 0; k < response.transaction_states_n; k++) {
            typeof(response.transaction_states) state = &response.transaction_states[k];
            if (kstr_is(state->transaction_state, "PrepareCommit")) vec_push(committing, state->producer_id);
        }
    }
    return listed;
}

/* Leaves those in *waiting that are still committing. *is_reported: the coordinators have answered before. */
static void ask_coordinators(struct admin *admin, struct producer_ids *waiting, bool *is_reported) {
    struct producer_ids now = {0};
    int listed = list_committing(admin, &now);

    /* An empty list may only mean that this user may not describe transactional ids. */
    if (listed > 0 || (listed == 0 && *is_reported)) {
        int kept = 0;
        vec_each (id, &now) {
            bool has_waited = !*is_reported;
            vec_each (earlier, waiting) has_waited |= *earlier == *id;
            if (has_waited) now.at[kept++] = *id;
        }

        waiting->n = 0;
        for (int i = 0; i < kept; i++) vec_push(waiting, now.at[i]);
        *is_reported = true;
    }
    vec_free(&now);
}

/* is_open: one for each log. */
static int check_stable(struct survey *survey, const int64_t *written, bool *is_open, bool *is_stable) {
    int64_t *stable;
    int status = ask_ends(survey->backup, &survey->logs, true, &stable);
    *is_stable = true;
    for (int i = 0; i < survey->logs.n; i++) {
        is_open[i] = stable[i] < written[i];
        *is_stable &= !is_open[i];
    }
    free(stable);
    return status;
}

/* Waits until each transaction that is committed by now has all of its markers. That is so when all that are
 * open have ended, or when each coordinator has been seen to finish the commits that it had. */
static int await_markers(struct survey *survey) {
    struct admin *admin = &survey->backup->main.admin;
    struct producer_ids waiting = {0};
    int64_t *written, began_ms = clock_mono_ms();
    int most_ms = admin->timeout_ms < COMMITTING_MS ? admin->timeout_ms : COMMITTING_MS;
    bool is_done = false, is_reported = false;
    bool *is_open = xcalloc((size_t)survey->logs.n + 1, sizeof *is_open);

    clock_sleep_ms(FIRST_PAUSE_MS);
    int status = ask_ends(survey->backup, &survey->logs, false, &written);
    for (int pause = 1; !status; pause = pause < LONGEST_PAUSE_MS / 2 ? 2 * pause : LONGEST_PAUSE_MS) {
        status = check_stable(survey, written, is_open, &is_done);
        if (status || is_done) break;

        arena_reset(&admin->arena);
        ask_coordinators(admin, &waiting, &is_reported);
        int64_t waited_ms = clock_mono_ms() - began_ms;
        if (is_reported ? !waiting.n : waited_ms >= UNREPORTED_MS) break;

        survey->is_stuck = is_reported && waited_ms >= most_ms;
        if (survey->is_stuck) {
            backup_warn(
                survey->backup,
                "producer %lld has committed a transaction whose markers are not all written, so a restore "
                "of this point may lack a part of it. Back up again when `ottla cluster health` passes",
                (long long)waiting.at[0]);
            break;
        }
        clock_sleep_ms(pause);
    }

    for (int i = 0; i < survey->logs.n; i++) survey->is_left_open[i] |= is_open[i];
    free(is_open);
    free(written);
    vec_free(&waiting);
    return status;
}

/* ---- rounds ---- */

static int read_round(struct survey *survey) {
    int round = survey->rounds_n++;
    int status = ask_ends(survey->backup, &survey->logs, false, &survey->rounds[round]);
    survey->round_ms[round] = clock_wall_ms();
    return status;
}

static bool has_moved(const struct survey *survey) {
    int last = survey->rounds_n - 1;
    size_t bytes = (size_t)survey->logs.n * sizeof **survey->rounds;
    return !last || memcmp(survey->rounds[last], survey->rounds[last - 1], bytes) != 0;
}

static int read_further_rounds(struct survey *survey) {
    while (survey->rounds_n < ROUNDS && has_moved(survey) && !survey->is_stuck)
        if (await_markers(survey) || read_round(survey)) return BACKUP_FAILED;
    return 0;
}

/* The first round whose ends are above this offset, counted from 1 as txn_parts.h wants it. */
static int32_t round_of(const struct survey *survey, int32_t log, int64_t offset) {
    int round = 0;
    while (round < survey->rounds_n && survey->rounds[round][log] <= offset) round++;
    return round + 1;
}

/* Prefers a round that no commit follows. Any other needs a round before it and two after it, so that all
 * parts of the transactions around it are in view. */
static int choose_round(const struct survey *survey, bool *is_quiet) {
    int commits_after[ROUNDS] = {0};
    point_each (part, &survey->parts) {
        if (part->outcome == TXN_PART_COMMITTED && part->round > 1) commits_after[part->round - 2]++;
    }

    *is_quiet = true;
    for (int round = survey->rounds_n - 2; round >= 0; round--)
        if (!commits_after[round]) return round;

    *is_quiet = false;
    if (survey->rounds_n < ROUNDS) return survey->rounds_n - 1; /* the point is not atomic anyway */
    return commits_after[2] < commits_after[1] ? 2 : 1;
}

/* ---- the batches between the rounds ---- */

static int64_t first_to_read(const struct survey *survey, int log) {
    int64_t from = survey->rounds[0][log];
    if (log < survey->partitions_n) return from;

    int64_t stable = survey->ends->commits_from[log - survey->partitions_n];
    return stable > from - COMMIT_RECORDS_MAX ? stable : from - COMMIT_RECORDS_MAX;
}

/* Returns 0 or Kafka's error code. */
static int16_t take_batches(struct survey *survey, struct txn_scan *scan, struct krecords records,
                            int64_t *next) {
    int64_t before = *next, end = survey->rounds[survey->rounds_n - 1][scan->log];

    for (int64_t at = 0, size; at < records.len && *next < end; at += size) {
        const uint8_t *batch = records.p + at;
        size = batch_peek(batch, (size_t)(records.len - at));
        if (!size || size > records.len - at) break;
        if (size < 0 || batch_check(batch, (size_t)size)) return KERR_CORRUPT_MESSAGE;
        if (batch_base_offset(batch) > INT64_MAX / 4) return KERR_CORRUPT_MESSAGE;
        if (batch_last_offset(batch) < *next) continue;

        *next = batch_last_offset(batch) + 1;
        if (batch_magic(batch) != 2 || *next > end) continue;
        txn_scan_batch(scan, batch);
        if (scan->log < survey->partitions_n) continue;

        mutex_lock(&survey->backup->lock);
        replay_add_batch(&survey->replay, scan->log, batch);
        mutex_unlock(&survey->backup->lock);
    }
    return *next > before ? 0 : KERR_OFFSET_NOT_AVAILABLE;
}

static void fetch_into_scan(struct backup_worker *worker, struct survey *survey, struct txn_scan *scan) {
    struct leaders leaders = backup_leaders(worker, &survey->logs.at[scan->log], 1);
    int64_t next = first_to_read(survey, scan->log), end = survey->rounds[survey->rounds_n - 1][scan->log];

    while (next < end && !worker->backup->failed) {
        const struct fetch_response_partition_data *answer;
        struct fetch_request_fetch_partition asked;
        fetch_request_fetch_partition_init(&asked);
        asked.fetch_offset = next;
        asked.partition_max_bytes = FETCH_SIZE;
        arena_reset(&worker->admin.arena);

        int16_t code = backup_fetch(worker, leaders.at, NULL, &asked, &worker->admin.arena, &answer);
        if (!code) code = take_batches(survey, scan, answer->records, &next);
        if (!code) leaders.attempts = 0;
        if (!code || code == KERR_THROTTLING_QUOTA_EXCEEDED) continue;

        /* Saving the records notices those that are deleted. */
        if (code == KERR_OFFSET_OUT_OF_RANGE) return;
        if (code == KERR_TOPIC_AUTHORIZATION_FAILED && scan->log >= survey->partitions_n) {
            mutex_lock(&worker->backup->lock);
            survey->lacks_commits = true;
            mutex_unlock(&worker->backup->lock);
            return;
        }
        if (leaders_retry(&leaders, code))
            backup_fail_at_leader(&leaders, code, "read its last records", NULL);
    }
}

static void scan_log(struct backup_worker *worker, void *arg, int index) {
    struct survey *survey = arg;
    struct txn_scan scan = {.log = index, .nearest = INT32_MAX};
    txn_scan_begin(&scan, clock_entropy());
    fetch_into_scan(worker, survey, &scan);

    mutex_lock(&worker->backup->lock);
    txn_scan_end(&scan, &survey->parts);
    mutex_unlock(&worker->backup->lock);
    worker->backup->done++;
}

/* ---- the cut ---- */

static struct point_partition **list_partitions(const struct point *point, int count) {
    struct point_partition **partitions = xcalloc((size_t)count + 1, sizeof *partitions);
    int index = 0;
    point_each (topic, &point->topics)
        point_each (partition, &topic->partitions) partitions[index++] = partition;
    ASSERT(index == count);
    return partitions;
}

static void set_ends(const struct survey *survey, struct point *point, int round) {
    const int64_t *cut = survey->rounds[round];
    struct point_partition **partitions = list_partitions(point, survey->partitions_n);
    point->time_ms = point->taken_ms = survey->round_ms[round];
    point->is_witnessed = cluster_clock_is_known();

    for (int i = 0; i < survey->partitions_n; i++) {
        struct point_partition *partition = partitions[i];
        partition->end = cut[i] > partition->start ? cut[i] : partition->start;
        if (partition->leader_epoch < survey->logs.at[i].epoch)
            partition->leader_epoch = survey->logs.at[i].epoch;
    }

    point_each (part, &survey->parts) {
        if (part->log < survey->partitions_n && txn_part_needs_marker(part, cut))
            vec_push(&partitions[part->log]->markers, part->marker);
    }
    free(partitions);
}

/* A cut that no commit follows is right as it is. To go by the markers' times could only spoil it. */
static void keep_transactions(struct survey *survey, int64_t *cut, bool is_quiet) {
    txn_match(&survey->parts, survey->logs.n);
    if (is_quiet) {
        vec_each (part, &survey->parts)
            part->is_kept = part->outcome == TXN_PART_COMMITTED && part->marker_offset < cut[part->log];
        return;
    }

    txn_cut_raise(&survey->parts, cut);
    torn_name_skews(survey->backup, &survey->parts, survey->logs.n);
}

static int cut_between_transactions(struct survey *survey, struct point *point) {
    struct backup *backup = survey->backup;
    if (read_further_rounds(survey) ||
        backup_run_tasks(backup, "finding the ends", survey->logs.n, scan_log, survey, survey->logs.n))
        return BACKUP_FAILED;

    vec_each (part, &survey->parts) part->round = round_of(survey, part->log, part->marker_offset);
    bool is_quiet;
    int round = choose_round(survey, &is_quiet);
    keep_transactions(survey, survey->rounds[round], is_quiet);
    set_ends(survey, point, round);
    replay_apply(&survey->replay, &survey->parts, survey->rounds[round], point);

    unseen_warn(backup, &survey->logs, survey->is_left_open, &survey->parts);
    bool lacks_commits =
        survey->lacks_commits || (survey->ends->wants_commits && !survey->ends->commit_logs.n);
    if (lacks_commits && survey->parts.n && point->groups.n)
        backup_warn(
            backup,
            "this user may not read " COMMITS_TOPIC ", so offsets that are committed in transactions may be "
            "older than the records of those, and a restored group would process its last input again");
    return 0;
}

/* A mirror's partitions lag by different times, and their coordinators are in another cluster. */
static bool has_mirror(struct backup *backup, const struct point *point) {
    struct read_only_topics read_only = read_only_ask(&backup->main.admin);
    point_each (topic, &point->topics) {
        const struct read_only_topic *found = read_only_find(&read_only, kstr_of(topic->name));
        if (found && mirror_state_is_mirror(found->state)) return true;
    }
    return false;
}

int ends_note(struct backup *backup, struct ends *ends, struct point *point, struct leader_list *leaders) {
    struct survey survey = {.backup = backup, .ends = ends, .partitions_n = leaders->n};
    struct metadata_response_metadata_response_topic *topic = NULL;
    vec_each (leader, leaders) vec_push(&survey.logs, *leader);
    vec_each (leader, &ends->commit_logs) vec_push(&survey.logs, *leader);
    survey.is_left_open = xcalloc((size_t)survey.logs.n + 1, sizeof *survey.is_left_open);
    replay_init(&survey.replay);

    int status = read_round(&survey);
    if (!status) status = ask_topic(backup, TRANSACTIONS_TOPIC, &topic);
    if (!status && topic && topic->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION)
        set_ends(&survey, point, 0);
    else if (!status)
        status = cut_between_transactions(&survey, point);
    point->is_atomic = !status && !survey.is_stuck && !has_mirror(backup, point);

    for (int i = 0; i < leaders->n; i++) leaders->at[i] = survey.logs.at[i];
    for (int i = 0; i < survey.rounds_n; i++) free(survey.rounds[i]);
    free(survey.is_left_open);
    replay_free(&survey.replay);
    vec_free(&survey.parts);
    vec_free(&survey.logs);
    return status;
}
