/* A *gap* is a range below the local start that no known segment has. The store tells why it is there:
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
 *   nothing                 | elsewhere    | the records are gone    | an error; the rest goes on
 *   other epochs' segments  | anywhere     | not known               | the same
 *
 * A manifest is written last and deleted first, so it proves that its segment is whole. The start never moves
 * past one, whatever the cache says, unless the segment's deletion has begun.
 *
 * Only segments that begin below the local start are listed again. A later one may be a copy that is under
 * way, which its writer may yet delete; and the leader can copy those records again. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/log.h"
#include "kafka/remote/record.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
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

    int64_t first_stored; /* where the first whole segment begins that reaches into the span */
    int restored;         /* segments that the metadata lists again */
};

/* false: it is not known. */
static bool look_up(const struct search *search, const struct remote_segment *s, enum remote_state *state) {
    return !remote_segments_state(search->tiering->segments, &s->topic_id, s->partition, &s->id, state);
}

static int read_manifest(struct search *search, const char *name, struct arena *arena,
                         struct remote_segment *segment) {
    struct strbuf text;
    strbuf_init(&text, REMOTE_MANIFEST_MAX);

    int err = object_store_get_all(search->tiering->store, name, &text, search->problem);
    if (!err && (err = remote_manifest_read_segment(strbuf_str(&text), text.len, arena, segment)))
        strbuf_addf(search->problem,
                    "records below offset %lld may be in a segment that " REMOTE_METADATA_TOPIC
                    " does not list, and whose manifest cannot be read. Nothing is copied or deleted until "
                    "you restore or remove %s",
                    (long long)search->span.to, name);
    strbuf_free(&text);
    return err;
}

static int list_again(struct search *search, struct remote_segment *segment) {
    struct tiering *t = search->tiering;
    enum remote_state state;

    /* The other replicas are doing the same. */
    int err = metadata_read(t, &segment->topic_id, segment->partition, clock_mono_ns(), search->problem);
    if (err) return err;
    bool is_known = look_up(search, segment, &state);

    segment->broker_id = t->node->id;
    segment->event_ms = clock_wall_ms();
    segment->state = REMOTE_COPY_STARTED;
    if (!is_known) err = metadata_write(t, segment, search->problem);

    segment->state = REMOTE_COPY_FINISHED;
    if (!err && (!is_known || state == REMOTE_COPY_STARTED))
        err = metadata_write(t, segment, search->problem);
    search->restored += !err;
    return err;
}

static int look_at_object(void *arg, const struct object_entry *entry) {
    struct search *search = arg;
    struct remote_segment segment = {.topic = search->tier->replica->topic->name,
                                     .topic_id = search->log->topic_id,
                                     .partition = search->log->partition};
    if (search->tier->dropped) return OE_OFFLINE;
    if (!remote_name_parse(entry->name, REMOTE_MANIFEST, &segment.start_offset, &segment.id)) return 0;
    if (segment.start_offset >= search->span.to) return 0;

    /* Segments that are listed matter only if the log start is about to move past them. */
    enum remote_state state = REMOTE_COPY_STARTED;
    look_up(search, &segment, &state);
    bool is_listed = state == REMOTE_COPY_FINISHED;
    bool is_first = search->span.from == search->log->start && segment.start_offset < search->first_stored;
    if (state == REMOTE_DELETE_STARTED || (is_listed && !is_first)) return 0;

    /* A name does not say where its segment ends. Records that were given up must not count again. */
    struct arena arena;
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);
    int err = read_manifest(search, entry->name, &arena, &segment);
    if (err == OE_NOTFOUND) {
        strbuf_reset(search->problem); /* it has just been deleted */
        err = 0;
    } else if (!err && segment.end_offset >= search->span.from) {
        if (segment.start_offset < search->first_stored) search->first_stored = segment.start_offset;
        if (!is_listed) err = list_again(search, &segment);
    }
    arena_free(&arena);
    return err;
}

static int search_store(struct search *search) {
    struct tiering *t = search->tiering;
    struct replica *replica = search->tier->replica;
    char folder[REMOTE_KEY_MAX];
    remote_folder(replica->topic->name, &search->log->topic_id, search->log->partition, folder);

    int err = object_store_list(t->store, folder, OBJECT_LIST_ALL, look_at_object, search, search->problem);
    if (search->restored)
        LOG_WARN("tiering",
                 "%s: " REMOTE_METADATA_TOPIC " had lost %d segments; it lists them again, from the store",
                 log_name(replica->log), search->restored);
    return err;
}

int tier_check_gaps(struct tiering *t, struct tier *tier, const struct lineage *log, int64_t *start,
                    struct strbuf *problem) {
    struct gap first, last, next;
    *start = log->start;
    if (!find_gap(t, log, log->start, &first)) return 0;
    for (last = first; find_gap(t, log, last.to, &next);) last = next;

    struct search search = {t, tier, log, {first.from, last.to}, problem, .first_stored = INT64_MAX};
    bool start_may_move = first.from == log->start && !misses_records(t, tier, log, first);

    /* A wrong store would have nothing in any gap. */
    int err = start_may_move ? tiering_check_store(t, problem) : 0;
    if (!err) err = search_store(&search);
    if (err) return err;
    strbuf_reset(problem);
    if (search.restored) return OE_AGAIN; /* the gaps are others now */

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
