#include "client/backup/restore/time_cut.h"

#include "base/assert.h"
#include "kafka/record/batch.h"

static struct cut_votes add_votes(struct cut_votes sum, const struct cut_votes *more) {
    for (int rank = 0; rank < CLOCK_RANKS; rank++) sum.margin[rank] += more->margin[rank];
    sum.early += more->early;
    sum.late += more->late;
    if (sum.largest < more->largest) sum.largest = more->largest;
    return sum;
}

static bool is_better(const struct cut_votes *one, const struct cut_votes *other) {
    for (int rank = 0; rank < CLOCK_RANKS; rank++)
        if (one->margin[rank] != other->margin[rank]) return one->margin[rank] > other->margin[rank];
    return false;
}

struct time_cut time_cut_empty(int64_t from) {
    return (struct time_cut){.from = from, .end = from, .at = from, .gap = INT64_MAX};
}

void time_cut_join(struct time_cut *cut, const struct time_cut *next) {
    ASSERT(next->from == cut->end);
    if (next->end == next->from) return;

    if (cut->end == cut->from) cut->first_ms = next->first_ms;
    if (cut->at == cut->end) cut->first_left_ms = next->first_ms;

    struct cut_votes kept = add_votes(cut->all, &next->kept);
    if (is_better(&kept, &cut->kept)) {
        cut->at = next->at;
        cut->kept = kept;
        cut->last_kept_ms = next->last_kept_ms;
        cut->first_left_ms = next->first_left_ms;
    }

    cut->all = add_votes(cut->all, &next->all);
    cut->end = next->end;
    if (next->gap < cut->gap) cut->gap = next->gap;
}

static enum clock_rank rank_of(const struct cut_question *question, const uint8_t *batch) {
    int64_t time_ms = batch_max_timestamp_v2(batch);
    if (time_ms < question->earliest_ms || time_ms > question->latest_ms) return CLOCK_WRONG;
    return batch_attrs(batch) & (BATCH_CONTROL | BATCH_LOG_APPEND_TIME) ? CLOCK_OF_BROKER : CLOCK_OF_PRODUCER;
}

/* A batch is written at once, so records that it has lost matter only if it is kept. Those that are missing
 * before it have no known time, and may belong to a cut that ends just before them. */
static int64_t gap_of(int64_t from, const uint8_t *batch, bool has_time) {
    if (batch_base_offset(batch) > from || !has_time) return from;
    bool is_thinned = batch_count(batch) <= batch_last_offset_delta(batch);
    return is_thinned ? batch_last_offset(batch) + 1 : INT64_MAX;
}

void time_cut_add(struct time_cut *cut, const struct cut_question *question, const uint8_t *batch) {
    int64_t time_ms = batch_max_timestamp_v2(batch);
    int64_t records = batch_is_control(batch) ? 0 : batch_count(batch);
    bool has_time = time_ms != NO_TIMESTAMP || batch_count(batch) > 0;

    struct time_cut one = time_cut_empty(cut->end);
    one.end = batch_last_offset(batch) + 1;
    one.first_ms = one.last_kept_ms = one.first_left_ms = time_ms;
    one.all.largest = batch_size(batch);
    ASSERT(one.end > one.from);
    if (question->is_compacted) one.gap = gap_of(one.from, batch, has_time);

    if (time_ms > question->until_ms) {
        one.all.margin[rank_of(question, batch)] = -1;
        one.all.late = records;
    } else if (has_time) {
        one.all.margin[rank_of(question, batch)] = 1;
        one.all.early = records;
        one.kept = one.all;
        one.at = one.end;
    }
    time_cut_join(cut, &one);
}
