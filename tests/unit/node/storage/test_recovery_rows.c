/* The decisions of a recovery, for every combination of facts. The tests state promises, and name no row. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "node/storage/recovery/decisions.h"

struct decision {
    uint32_t facts;
    const struct recovery_row *row;
};

#define ANY(mask) ((d.facts & (mask)) != 0)
#define ALL(mask) ((d.facts & (mask)) == (mask))
#define DOES(what) (d.row->action == (what))
#define PROMISE(condition, consequence)                                                                      \
    if ((condition) && !(consequence))                                                                       \
    fail_msg("row %s, facts %#x: %s, but not %s", d.row->name, d.facts, #condition, #consequence)

/* Can a log have these facts together? */
static bool is_possible(struct decision d) {
    return (!ANY(POWER_CUT) || ANY(CRASHED)) && !ALL(POWER_CUT | IN_ORDER) &&
           !ALL(NEXT_OVERLAPS | NEXT_AFTER_GAP) && (!ANY(SUMS_DAMAGED) || ALL(SUMS_LOST | EPOCHS_UNPROVEN));
}

/* Tries all combinations of the facts that the table or the promises depend on. No other fact can change the
 * row. Each combination must have a row, and each row a possible combination. */
static void try_all(const struct recovery_row *rows, uint32_t promised, void (*check)(struct decision)) {
    uint32_t relevant = promised | CRASHED | SUMS_LOST | EPOCHS_UNPROVEN, reached = 0;
    int count = 0;
    for (; rows[count].name; count++) relevant |= rows[count].with | rows[count].without;

    uint32_t facts = 0;
    do {
        struct decision d = {facts, recovery_find_row(rows, facts)};
        assert_in_range(d.row - rows, 0, count - 1);
        assert_ptr_equal(d.row, recovery_find_row(rows, facts | ~relevant));
        PROMISE(DOES(CUT_SEGMENTS), d.row->cut); /* what is cut is put aside and logged with this reason */
        PROMISE(rows != next_segment_rows, !DOES(CUT_SEGMENTS));
        PROMISE(rows != log_end_rows, !DOES(RESET_TO_EMPTY));
        if (is_possible(d)) {
            check(d);
            reached |= 1u << (d.row - rows);
        }
        facts = (facts - relevant) & relevant; /* the next subset */
    } while (facts);

    for (int i = 0; i < count; i++)
        if (!(reached >> i & 1)) fail_msg("no log reaches the row %s", rows[i].name);
}

static void check_reading(struct decision d) {
    PROMISE(ANY(POWER_CUT) || ALL(CRASHED | SUMS_LOST), DOES(READ_UNFLUSHED));
    PROMISE(ANY(WAS_INCOMPLETE), DOES(READ_UNFLUSHED) || DOES(READ_INCOMPLETE) || DOES(READ_ROLLED));
    PROMISE(ALL(CRASHED | ROLL_UNFINISHED), DOES(READ_UNFLUSHED) || DOES(READ_ROLLED));

    /* A start is quick. */
    PROMISE(!ANY(POWER_CUT | SUMS_LOST | WAS_INCOMPLETE | ROLL_UNFINISHED), DOES(READ_TAIL));
    PROMISE(true, !d.row->loss);
}

static void whatever_may_be_wrong_is_read(void **state) {
    try_all(reading_rows, POWER_CUT | WAS_INCOMPLETE | ROLL_UNFINISHED, check_reading);
}

static void check_no_segment(struct decision d) {
    bool are_missing = ANY(HAD_RECORDS) && !ANY(HAS_SEGMENTS);
    PROMISE(are_missing, DOES(ADD_STAND_IN));
    PROMISE(are_missing && ANY(REPLICATED), d.row->loss);
    PROMISE(!are_missing, DOES(KEEP_AS_FOUND) && !d.row->loss);
}

static void a_log_that_had_records_never_passes_for_empty(void **state) {
    try_all(no_segment_rows, HAD_RECORDS | HAS_SEGMENTS | REPLICATED, check_no_segment);
}

static void check_next_segment(struct decision d) {
    /* Two segments cannot have the same offset. Otherwise, what the log is known to have had stays. */
    PROMISE(ANY(NEXT_OVERLAPS), DOES(CUT_SEGMENTS));
    PROMISE(ANY(NEXT_WAS_REACHED | IN_ORDER) && !ANY(NEXT_OVERLAPS), DOES(KEEP_AS_FOUND));
    PROMISE(!ANY(NEXT_OVERLAPS | NEXT_AFTER_GAP | PREVIOUS_TORN), DOES(KEEP_AS_FOUND) && !d.row->loss);
    PROMISE(ANY(NEXT_WAS_CLEANED | LACKS_FILES) && !ANY(NEXT_OVERLAPS | PREVIOUS_TORN), DOES(KEEP_AS_FOUND));

    /* Without checksums, nothing later can tell this loss from compaction. */
    bool has_lost = ALL(NEXT_AFTER_GAP | NEXT_WAS_REACHED) && !ANY(NEXT_WAS_CLEANED | SUMS_LOST);
    PROMISE(has_lost && ALL(NEW_IN_JOURNAL | COMPACTED | REPLICATED), d.row->loss);

    /* Beyond that, no record follows a hole that a crash has made. */
    if (ANY(NEXT_WAS_REACHED | IN_ORDER)) return;
    PROMISE(ANY(PREVIOUS_TORN), DOES(CUT_SEGMENTS));
    if (!ANY(NEXT_AFTER_GAP) || ANY(NEXT_WAS_CLEANED | LACKS_FILES)) return;
    bool is_proven = ANY(PREVIOUS_SUMMED) && !ANY(PREVIOUS_SHORT);
    bool is_refuted = ALL(PREVIOUS_SUMMED | PREVIOUS_SHORT) || (ANY(NEXT_IS_PLAIN) && !is_proven);
    PROMISE(is_refuted || !ANY(COMPACTED | KEEPS_GAPS), DOES(CUT_SEGMENTS));
    PROMISE(!is_proven && ALL(POWER_CUT | REPLICATED) && !ANY(WRITES_KEPT),
            DOES(CUT_SEGMENTS) || d.row->loss);
    PROMISE(is_proven || !ANY(REPLICATED), !d.row->loss);
}

static void only_what_was_not_known_to_be_written_is_cut(void **state) {
    uint32_t of_segments = ~(uint32_t)(NEXT_OVERLAPS - 1) & (2u * PREVIOUS_SHORT - 1);
    uint32_t of_log = IN_ORDER | LACKS_FILES | COMPACTED | KEEPS_GAPS | POWER_CUT | REPLICATED | WRITES_KEPT;
    try_all(next_segment_rows, of_segments | of_log | NEW_IN_JOURNAL, check_next_segment);
}

static void check_log_end(struct decision d) {
    PROMISE(DOES(RESET_TO_EMPTY) && ANY(HAS_SEGMENTS), ALL(ENDS_BELOW_START | POWER_CUT));
    PROMISE(ANY(ENDS_BELOW_START), DOES(RESET_TO_EMPTY) || DOES(RESET_START));

    /* Deleted records stay deleted, also if a power cut has taken the later ones. */
    PROMISE(DOES(RESET_START), ALL(HAS_SEGMENTS | ENDS_BELOW_START) && !ANY(POWER_CUT));
}

static void a_damaged_log_start_deletes_nothing_without_a_power_cut(void **state) {
    try_all(log_end_rows, HAS_SEGMENTS | ENDS_BELOW_START | POWER_CUT, check_log_end);
}

static void check_log_start(struct decision d) {
    PROMISE(!ANY(BEGINS_ABOVE_START), DOES(KEEP_AS_FOUND) && !d.row->loss);
    if (!ANY(BEGINS_ABOVE_START)) return;

    /* A start that is too high would delete remote records. */
    PROMISE(ANY(TIERED), DOES(RAISE_LOCAL_START) && !d.row->loss);
    if (ANY(TIERED)) return;

    PROMISE(true, DOES(RAISE_START));
    PROMISE(ALL(SUMS_LOST | REPLICATED), d.row->loss);
    PROMISE(ANY(NEW_IN_JOURNAL) && !ANY(SUMS_LOST | HAS_DELETIONS), d.row->loss);
    PROMISE(!ANY(SUMS_LOST | NEW_IN_JOURNAL), !d.row->loss); /* retention is no loss */
}

static void a_replica_reports_first_segments_that_nothing_explains(void **state) {
    try_all(log_start_rows, BEGINS_ABOVE_START | TIERED | REPLICATED | NEW_IN_JOURNAL | HAS_DELETIONS,
            check_log_start);
}

static void check_proof(struct decision d) {
    PROMISE(ALL(SUMS_DAMAGED | HAS_TOPIC_DATA), DOES(DISTRUST_FILES) || d.row->loss);
    PROMISE(ALL(EPOCHS_UNPROVEN | EPOCHS_WRONG | REPLICATED), d.row->loss);
    PROMISE(ALL(SUMS_LOST | COMPACTED | IS_INCOMPLETE) && !ANY(WAS_INCOMPLETE), d.row->loss);
    PROMISE(!ANY(SUMS_LOST | EPOCHS_UNPROVEN), DOES(KEEP_AS_FOUND) && !d.row->loss);
    PROMISE(!ANY(EPOCHS_WRONG | IS_INCOMPLETE), !d.row->loss); /* one damaged file is no loss */
}

static void damaged_checksums_never_pass_unnoticed(void **state) {
    uint32_t of_damage = SUMS_DAMAGED | EPOCHS_WRONG | IS_INCOMPLETE | WAS_INCOMPLETE;
    try_all(proof_rows, of_damage | HAS_TOPIC_DATA | REPLICATED | COMPACTED, check_proof);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whatever_may_be_wrong_is_read),
        cmocka_unit_test(a_log_that_had_records_never_passes_for_empty),
        cmocka_unit_test(only_what_was_not_known_to_be_written_is_cut),
        cmocka_unit_test(a_damaged_log_start_deletes_nothing_without_a_power_cut),
        cmocka_unit_test(a_replica_reports_first_segments_that_nothing_explains),
        cmocka_unit_test(damaged_checksums_never_pass_unnoticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
