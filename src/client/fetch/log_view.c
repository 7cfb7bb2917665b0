#include "client/fetch/log_view.h"

#include "base/sort.h"
#include "kafka/record/control.h"

enum { PLAIN_MAX = 1 << 30 }; /* bytes of one batch, decompressed */

typedef struct fetch_response_aborted_transaction transaction;

static bool is_of_transaction(const uint8_t *batch) {
    return batch_magic(batch) >= 2 && batch_is_transactional(batch);
}

static bool is_control(const uint8_t *batch) { return batch_magic(batch) >= 2 && batch_is_control(batch); }

bool batch_is_abort_marker(const uint8_t *batch) {
    struct control_record marker;
    return is_control(batch) && !control_read(batch, (size_t)batch_size(batch), &marker) &&
           marker.type == CONTROL_ABORT;
}

static void aim_reader(struct log_view *view, int64_t from, int64_t to, bool is_committed) {
    struct batch_reader *reader = &view->reader;
    batch_reader_release(reader);
    reader->next = from > reader->moved_start ? from : reader->moved_start;
    reader->to = to;
    reader->is_committed = is_committed;

    view->passed_aborted = view->aborting.n = 0;
}

/* ---- the tail ---- */

static void find_aborted_in_tail(struct log_view *view, int64_t from) {
    VEC(transaction) open = {0};
    aim_reader(view, from, view->as_of, false);

    for (const uint8_t *batch; (batch = batch_reader_next(&view->reader));) {
        if (!is_of_transaction(batch)) continue;

        int index = 0;
        while (index < open.n && open.at[index].producer_id != batch_producer_id(batch)) index++;
        if (index == open.n && !is_control(batch)) {
            vec_push(&open, (transaction){.producer_id = batch_producer_id(batch),
                                          .first_offset = batch_base_offset(batch)});
        } else if (index < open.n && is_control(batch)) {
            if (batch_is_abort_marker(batch)) vec_push(&view->tail_aborted, open.at[index]);
            vec_swap_remove(&open, index);
        }
    }

    vec_each (undecided, &open) vec_push(&view->tail_aborted, *undecided);
    sort_by(view->tail_aborted.at, view->tail_aborted.n, first_offset);
    vec_free(&open);
}

static void enter_tail(struct log_view *view) {
    /* The last batch before the tail may reach beyond `stable`. */
    int64_t from = view->reader.next;
    view->is_in_tail = true;
    if (from >= view->to) return;

    find_aborted_in_tail(view, from);
    aim_reader(view, from, view->to, false);
}

/* ---- batches ---- */

/* As a consumer does it: from an aborted transaction's first offset to its producer's next marker, that
 * producer's batches do not count. Call it for each batch, in order. */
static bool pass_if_aborted(struct log_view *view, const uint8_t *batch) {
    const struct batch_reader *reader = &view->reader;
    const transaction *aborted = view->is_in_tail ? view->tail_aborted.at : reader->aborted;
    int aborted_n = view->is_in_tail ? view->tail_aborted.n : reader->aborted_n;

    /* Each answer has a list of its own, which includes the transactions that began before it. */
    if (!view->is_in_tail && view->fetches != reader->fetches) view->passed_aborted = view->aborting.n = 0;
    view->fetches = reader->fetches;

    while (view->passed_aborted < aborted_n &&
           aborted[view->passed_aborted].first_offset <= batch_last_offset(batch))
        vec_push(&view->aborting, aborted[view->passed_aborted++].producer_id);
    if (!is_of_transaction(batch)) return false;

    bool is_aborted = false, ends_transaction = batch_is_abort_marker(batch);
    for (int i = view->aborting.n - 1; i >= 0; i--) {
        if (view->aborting.at[i] != batch_producer_id(batch)) continue;

        is_aborted = true;
        if (ends_transaction) vec_swap_remove(&view->aborting, i);
    }
    return is_aborted;
}

/* Makes `batch` a committed one with records. False: there is none left. */
static bool find_batch(struct log_view *view) {
    if (!view->has_begun)
        aim_reader(view, view->from, view->stable < view->to ? view->stable : view->to, true);
    view->has_begun = true;

    while (!view->batch) {
        int64_t next = view->reader.next;
        const uint8_t *batch = batch_reader_next(&view->reader);
        if (batch) {
            if (view->each_batch) view->each_batch(view->ctx, batch);
            if (!pass_if_aborted(view, batch) && !is_control(batch)) view->batch = batch;
            continue;
        }
        if (view->is_in_tail || *view->reader.error) return false;

        /* The reader may have passed a batch that lies behind a gap, and belongs to the tail. */
        view->reader.next = next > view->reader.to ? next : view->reader.to;
        enter_tail(view);
    }
    return true;
}

const uint8_t *log_view_whole_batch(struct log_view *view) {
    if (view->is_open || !find_batch(view)) return NULL;

    const uint8_t *batch = view->batch;
    bool is_wanted = batch_base_offset(batch) >= view->from && batch_last_offset(batch) < view->to;
    return batch_magic(batch) >= 2 && is_wanted ? batch : NULL;
}

void log_view_skip_batch(struct log_view *view) {
    ASSERT(view->batch && !view->is_open);
    view->batch = NULL;
}

/* ---- records ---- */

/* result: 0, or the error of decoding the batch. */
static void close_batch(struct log_view *view, int result) {
    if (result < 0)
        batch_reader_fail(&view->reader, batch_base_offset(view->batch), "its records cannot be decoded");

    record_iter_end(&view->records);
    view->batch = NULL;
    view->is_open = false;
}

void log_view_advance(struct log_view *view) {
    ASSERT(view->is_open);
    int result;
    do result = record_iter_next(&view->records, &view->record);
    while (result == 1 && (view->record.offset < view->from || view->record.offset >= view->to));

    if (result != 1) close_batch(view, result);
}

const struct record *log_view_record(struct log_view *view) {
    while (!view->is_open) {
        if (!find_batch(view)) return NULL;
        if (!view->codec) view->codec = codec_create();

        view->is_open = true;
        int err = record_iter_start(&view->records, view->codec, view->batch, (size_t)batch_size(view->batch),
                                    PLAIN_MAX);
        if (err)
            close_batch(view, err);
        else
            log_view_advance(view);
    }
    return &view->record;
}

void log_view_free(struct log_view *view) {
    if (view->is_open) record_iter_end(&view->records);
    codec_destroy(view->codec);
    batch_reader_release(&view->reader);
    vec_free(&view->tail_aborted);
    vec_free(&view->aborting);
}
