/* A *gap* is a range below the local start that no known segment has. The store shows why it is there:
 *
 *   the store has there       the gap is     cause                     done
 *   ------------------------+--------------+-------------------------+------------------------------------
 *   whole segments that are | anywhere     | the metadata has lost   | their records are written again,
 *   unknown, or unfinished  |              | records                 | from their manifests
 *   nothing                 | at the start | a crash has set the log | the start moves past it
 *                           |              | start back              |
 *   nothing, though records | at the start | the metadata is lost,   | an error. If no segment of the log
 *   were left to it, and    |              | and the store is the    | is known, nothing is copied or
 *   never deleted           |              | wrong one or lacks them | deleted
 *   nothing                 | elsewhere    | the records are gone    | an error; the rest continues
 *   other epochs' segments  | anywhere     | not known               | the same
 *
 * The start never moves past a whole segment (listing.c), whatever the cache says, unless its deletion has
 * begun.
 *
 * Only segments that begin below the local start are listed again. A later one may be a copy that is under
 * way, which its writer may yet delete; and the leader can copy those records again.
 *
 * After a restore, the store may have segments of a dead history with the same epochs. Brokers that compare
 * no tags would take them for copies of their records. So only the leader lists a segment again, and only if
 * no tag contradicts its log. A follower's log may itself be of the dead history, or end too early to show
 * the difference. */
#include "base/err.h"
#include "base/log.h"
#include "kafka/remote/record.h"
#include "node/replica/replica.h"
#include "node/server/tiering/internal.h"

struct gap {
    int64_t from, to;
};

/* The first one at or after the offset. false: there is none. */
static bool find_gap(struct tiering *t, const struct lineage *log, int64_t offset, struct gap *gap) {
    struct remote_found next;
    if (offset >= log->local_start) return false;

    gap->from = remote_segments_reach(t->segments, log, offset);
    if (remote_segments_next(t->segments, log, gap->from, &gap->to, &next) || gap->to > log->local_start)
        gap->to = log->local_start;
    return gap->from < gap->to;
}

/* Does a segment of whatever epochs have offsets of the gap? */
static bool has_other_history(struct tiering *t, const struct lineage *log, struct gap gap) {
    struct lineage any = {.topic_id = log->topic_id, .partition = log->partition, .end = INT64_MAX};
    struct remote_found found;
    int64_t first;
    return !remote_segments_next(t->segments, &any, gap.from, &first, &found) && first < gap.to;
}

/* Has this replica left records of the gap to the store, of whose deletion the metadata knows nothing? */
static bool misses_records(struct tiering *t, struct tier *tier, const struct lineage *log, struct gap gap) {
    struct gap left;
    int64_t deleted_to = remote_segments_deleted_to(t->segments, &log->topic_id, log->partition);
    log_left_to_store(tier->replica->log, &left.from, &left.to);

    if (gap.from < left.from) gap.from = left.from;
    if (gap.from < deleted_to) gap.from = deleted_to;
    return gap.from < gap.to && gap.from < left.to;
}

/* ---- the store ---- */

struct search {
    struct tiering *tiering;
    struct tier *tier;
    const struct lineage *log;
    struct gap span; /* from the first gap to the last */
    struct strbuf *problem;
    bool may_list;

    bool awaits_leader;   /* a follower has found a segment that the metadata lacks */
    int64_t first_stored; /* where the first whole segment begins that reaches into the span */
    int restored;         /* segments that the metadata lists again */
};

static int look_at_segment(struct search *search, const struct stored_segment_id *id) {
    struct tiering *t = search->tiering;
    struct remote_segment segment = stored_segment(&search->tier->stored, id);
    if (search->tier->dropped) return OE_OFFLINE;

    /* Segments that are listed matter only if the log start is about to move past them. */
    enum remote_state state = REMOTE_COPY_STARTED;
    remote_segments_state(t->segments, &segment.topic_id, segment.partition, &segment.id, &state);
    bool is_listed = state == REMOTE_COPY_FINISHED;
    bool is_first = search->span.from == search->log->start && segment.start_offset < search->first_stored;
    if (state == REMOTE_DELETE_STARTED || (is_listed && !is_first)) return 0;

    /* A name does not say where its segment ends. Records that were given up must not count again. */
    struct arena arena;
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);
    int err = tiering_read_manifest(t, &segment, &arena, search->problem);
    if (err == OE_NOTFOUND) {
        err = 0;
    } else if (!err && segment.end_offset >= search->span.from) {
        if (segment.start_offset < search->first_stored) search->first_stored = segment.start_offset;

        bool is_missing = !is_listed && !stored_contradicts_log(&segment, search->log, search->span.from);
        search->awaits_leader |= is_missing && !search->may_list;
        if (is_missing && search->may_list) {
            err = tiering_list_again(t, &segment, search->problem);
            search->restored += !err;
        }
    }
    arena_free(&arena);
    return err;
}

static int search_store(struct search *search) {
    struct stored_segment_ids stored = {0};
    int err = tiering_list_segments(search->tiering, &search->tier->stored, &stored, search->problem);
    for (int i = 0; !err && i < stored.n && stored.at[i].start_offset < search->span.to; i++)
        err = look_at_segment(search, &stored.at[i]);
    vec_free(&stored);

    if (search->restored)
        LOG_WARN("tiering",
                 "%s: " REMOTE_METADATA_TOPIC " had lost %d segments; it lists them again, from the store",
                 log_name(search->tier->replica->log), search->restored);
    return err;
}

int tier_check_gaps(struct tiering *t, struct tier *tier, const struct lineage *log, bool may_list,
                    int64_t *start, struct strbuf *problem) {
    struct gap first, last, next;
    *start = log->start;
    if (!find_gap(t, log, log->start, &first)) return 0;
    for (last = first; find_gap(t, log, last.to, &next);) last = next;

    struct search search = {
        t, tier, log, {first.from, last.to}, problem, may_list, .first_stored = INT64_MAX};
    bool start_may_move = first.from == log->start && !misses_records(t, tier, log, first);

    /* A wrong store would have nothing in any gap. */
    int err = start_may_move ? tiering_check_store(t, problem) : 0;
    if (!err) err = search_store(&search);
    if (err) return err;
    strbuf_reset(problem);
    if (search.awaits_leader)
        strbuf_addf(problem,
                    REMOTE_METADATA_TOPIC
                    " has lost segments from offset %lld on. This replica keeps its local segments until the "
                    "leader has listed or copied those again",
                    (long long)first.from);
    if (search.restored || search.awaits_leader) return OE_AGAIN; /* the gaps are others now, or will be */

    if (start_may_move && first.to <= search.first_stored && !has_other_history(t, log, first))
        *start = first.to;
    if (last.to <= *start) return 0;

    strbuf_addf(problem,
                "offsets %lld to %lld of this log are neither here nor in remote storage; check "
                "ottla.remote.storage.url, or delete the records before offset %lld",
                (long long)last.from, (long long)last.to - 1, (long long)last.to);

    /* Without any segment, nothing shows that a copy would go to the right store. */
    int64_t copied;
    return start_may_move ? 0 : remote_segments_last_copied(t->segments, log, &copied);
}
