/* The cut of a log by time, compared with trying every cut, however the batches are spread over objects. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "client/backup/restore/time_cut.h"
#include "kafka/record/batch.h"

enum { BATCHES = 5, UNTIL = 150 };

static const struct cut_question question = {UNTIL, .earliest_ms = 100, .latest_ms = 200,
                                             .is_compacted = true};

/* With the weight of its vote: one of a rank outweighs all of the next. */
static const struct {
    int64_t time_ms;
    int16_t attributes;
    int weight;
} kinds[] = {{120, 0, 10},
             {180, 0, -10},
             {5, 0, 1},
             {900, 0, -1},
             {UNTIL, BATCH_CONTROL, 100},
             {180, BATCH_LOG_APPEND_TIME, -100}};

enum { KINDS = sizeof kinds / sizeof *kinds };

static void add(struct time_cut *cut, int kind, int64_t base, int32_t offsets, int32_t count) {
    uint8_t batch[BATCH_HEADER];
    batch_write_placeholder(batch, base, 0);
    put_i16(batch + BATCH_AT_ATTRIBUTES, kinds[kind].attributes);
    put_i32(batch + 23, offsets - 1);
    put_i64(batch + 35, kinds[kind].time_ms);
    put_i32(batch + 57, count);
    time_cut_add(cut, &question, batch);
}

static void check_log(const int kind[BATCHES]) {
    int best = 0, best_sum = 0;
    for (int i = 0, sum = 0; i < BATCHES; i++) {
        sum += kinds[kind[i]].weight;
        if (sum <= best_sum) continue;
        best = i + 1;
        best_sum = sum;
    }

    for (int split = 0; split <= BATCHES; split++) {
        struct time_cut cut = time_cut_empty(0), rest = time_cut_empty(split);
        for (int i = 0; i < BATCHES; i++) add(i < split ? &cut : &rest, kind[i], i, 1, 1);
        time_cut_join(&cut, &rest);

        assert_int_equal(cut.at, best);
        assert_false(time_cut_has_gap(&cut));
        if (best > 0) assert_int_equal(cut.last_kept_ms, kinds[kind[best - 1]].time_ms);
        if (best < BATCHES) assert_int_equal(cut.first_left_ms, kinds[kind[best]].time_ms);
    }
}

static void every_order_of_clocks(void **state) {
    for (int number = 0; number < KINDS * KINDS * KINDS * KINDS * KINDS; number++) {
        int kind[BATCHES];
        for (int i = 0, rest = number; i < BATCHES; i++, rest /= KINDS) kind[i] = rest % KINDS;
        check_log(kind);
    }
}

/* An early batch with the offsets 0 and 1, and then a late one with two offsets. */
static bool lacks_records(int32_t early_count, int64_t late_base, int32_t late_count) {
    struct time_cut cut = time_cut_empty(0);
    add(&cut, 0, 0, 2, early_count);
    add(&cut, 1, late_base, 2, late_count);
    return time_cut_has_gap(&cut);
}

static void gaps_count_up_to_the_cut(void **state) {
    assert_false(lacks_records(2, 2, 2));
    assert_true(lacks_records(1, 2, 2));
    assert_true(lacks_records(2, 3, 2));
    assert_false(lacks_records(2, 2, 1));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_order_of_clocks),
        cmocka_unit_test(gaps_count_up_to_the_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
