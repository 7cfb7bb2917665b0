/* Records that are deleted while their windows need them. Retention by size does that to a record whose time
 * lies far ahead, even if the query has kept up. The query continues without them, and counts them.
 *
 * Each commit has the number of records that the windows need. After a deletion, a replay finds those that
 * are left, so the count is the same whether the query was running or not. Records that the query has never
 * read are another matter: nothing is known about them, and it fails. */
#include "base/assert.h"
#include "services/sql/continuous/attempt.h"

static void begin_recount(struct sql_stream *stream, int32_t partition, int64_t start) {
    struct sql_place *place = &stream->places.at[partition];
    if (!place->held.is_outdated) {
        sql_stream_count_problem(stream, SQL_DELETED, partition, place->needed);
        if (place->held.records) place->held.records--;
    }
    place->held.is_outdated = place->has_changed = true;

    int64_t known = place->seen - sql_panes_remove_before(&place->panes, start);
    if (place->next == place->seen || known < place->known) place->known = known;
    place->needed = place->next = start;
    ASSERT(place->next + place->known <= place->seen);

    stream->watermark_us = -SQL_TIMESTAMP_INFINITY; /* so that no window closes in the replay */
}

void sql_attempt_note_deletions(struct sql_attempt *attempt) {
    vec_each (end, &attempt->stream->ends) {
        const struct sql_place *place = &attempt->stream->places.at[end->partition];
        int64_t start = attempt->table->topic->partitions[end->partition].start;
        if (place->needed < start && start <= place->seen)
            begin_recount(attempt->stream, end->partition, start);
    }
}

static struct sql_held count_held(const struct sql_stream *stream, const struct sql_panes *panes) {
    struct sql_held held = {0};
    for (int i = sql_panes_find(panes, stream->kept_us); i < panes->n; i++) {
        held.records += panes->at[i].records;
        if (panes->at[i].span.first_us < stream->open_us) held.in_closed += panes->at[i].records;
    }
    return held;
}

void sql_stream_count_held(struct sql_stream *stream) {
    vec_each (place, &stream->places)
        if (place->next < place->seen) return; /* the panes are incomplete */

    bool closed_have_lost = false;
    vec_each (place, &stream->places) {
        if (!place->held.is_outdated) continue;

        struct sql_held left = count_held(stream, &place->panes);
        if (left.records < place->held.records)
            sql_tally_add(&place->counts.problems[SQL_DELETED],
                          (struct sql_tally){place->held.records - left.records});
        closed_have_lost |= left.in_closed < place->held.in_closed;
    }

    /* A window's complete rows must not be replaced by those of what is left. */
    if (closed_have_lost) {
        stream->kept_us = stream->open_us;
        stream->stale = (struct sql_streaming){0};
    }

    vec_each (place, &stream->places) {
        struct sql_held held = count_held(stream, &place->panes);
        place->has_changed |= place->held.is_outdated || held.records != place->held.records ||
                              held.in_closed != place->held.in_closed;
        place->held = held;
    }
}

bool sql_attempt_was_overtaken(const struct sql_attempt *attempt) {
    const struct sql_table *table = attempt->table;
    struct sql_retry retry = {table->cluster, table->topic, table->cluster->is_cancelled};
    struct sql_error ignored;

    vec_each (end, &attempt->stream->ends) {
        struct offset_at start = {end->topic, end->partition, table->topic->leaders[end->partition].node,
                                  OFFSET_EARLIEST};
        if (sql_topic_ask_offsets(&retry, &start, 1, &ignored)) return false;

        int64_t needed = attempt->stream->places.at[end->partition].needed;
        if (table->topic->partitions[end->partition].start <= needed && needed < start.offset) return true;
    }
    return false;
}
