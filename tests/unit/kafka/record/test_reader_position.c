/* A reader's position against a log's history: the verdicts, the stored text, and random cuts against a
 * model. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "base/random.h"
#include "kafka/record/reader_position.h"

enum { EPOCHS_MAX = 64, OFFSETS_MAX = 256 };

struct test_log {
    struct epoch_start epochs[EPOCHS_MAX];
    int32_t n;
    int64_t start, end;
    uint64_t first_tag;
    uint8_t bytes[24 + 20 * EPOCHS_MAX];
};

static void append(struct test_log *log, int32_t epoch, uint64_t tag, int64_t records) {
    if (!log->end) log->first_tag = tag;
    log->epochs[log->n++] = (struct epoch_start){log->end, epoch, tag};
    log->end += records;
}

static void cut(struct test_log *log, int64_t offset) {
    while (log->n && log->epochs[log->n - 1].offset >= offset) log->n--;
    if (!offset) log->first_tag = NO_TAG;
    log->end = offset;
}

static struct log_history history_of(struct test_log *log) {
    struct log_history history;
    struct log_history written =
        log_history_write(log->bytes, log->first_tag, log->start, log->end, log->epochs, log->n);
    assert_true(log_history_parse(&history, written.bytes));
    return history;
}

static struct reader_position read_to(struct test_log *log, int64_t offset) {
    struct log_history history = history_of(log);
    return reader_position_in(&history, offset);
}

static void expect(struct reader_position position, struct test_log *log, enum position_verdict verdict,
                   int64_t offset) {
    struct log_history history = history_of(log);
    struct position_check check = reader_position_compare(&position, &history);
    assert_int_equal(check.verdict, verdict);
    assert_int_equal(check.offset, offset);
}

static void an_epoch_that_is_used_again_forks(void **state) {
    struct test_log log = {0};
    append(&log, 0, 0xa, 50);
    append(&log, 1, 0xb, 100);
    struct reader_position position = read_to(&log, 150);
    expect(position, &log, POSITION_SAME, 150);

    cut(&log, 50);
    expect(position, &log, POSITION_FORKED, 50);
    append(&log, 1, 0xc, 150);
    expect(position, &log, POSITION_FORKED, 50);

    log.start = log.epochs[0].offset = 20;
    expect(position, &log, POSITION_FORKED, 50);
    log.epochs[0] = (struct epoch_start){80, 1, 0xc};
    log.n = 1;
    log.start = 80;
    expect(position, &log, POSITION_FORKED, 80);
    log.start = log.epochs[0].offset = 160;
    expect(position, &log, POSITION_SAME, 150);
}

static void what_is_missing_contradicts_nothing(void **state) {
    struct test_log log = {0}, untagged = {0};
    append(&log, 0, 0xa, 50);
    append(&log, 2, 0xb, 50);
    append(&untagged, 0, NO_TAG, 50);
    append(&untagged, 2, NO_TAG, 50);

    expect(read_to(&log, 100), &untagged, POSITION_SAME, 100);
    expect(read_to(&untagged, 100), &log, POSITION_SAME, 100);
    expect(reader_position_at(100, -1), &log, POSITION_SAME, 100);
    expect(reader_position_at(101, -1), &log, POSITION_UNKNOWN, 100);
    expect(reader_position_at(70, 1), &log, POSITION_FORKED, 50);
    expect(reader_position_at(70, 3), &log, POSITION_UNKNOWN, 69);
}

static void a_fork_does_not_rest_on_an_epoch_whose_tag_was_lost(void **state) {
    struct test_log read = {0}, log = {0};
    append(&read, 0, 0xa, 10);
    append(&read, 1, NO_TAG, 10);
    append(&read, 2, 0xc, 10);
    append(&log, 0, 0xa, 10);
    append(&log, 1, 0xb, 10);
    expect(read_to(&read, 30), &log, POSITION_FORKED, 10);

    struct reader_position upgraded = reader_position_at(15, 1);
    reader_position_enter(&upgraded, read.epochs[2]);
    reader_position_move(&upgraded, 30);
    expect(upgraded, &log, POSITION_FORKED, 20);

    /* Without a fork, the later tag vouches for it. */
    append(&log, 2, 0xc, 10);
    expect(read_to(&read, 30), &log, POSITION_SAME, 30);

    /* An epoch of Apache Kafka has no tag on either side. */
    cut(&log, 20);
    log.epochs[1].tag = NO_TAG;
    expect(read_to(&read, 30), &log, POSITION_FORKED, 20);
}

static void a_fork_does_not_rest_on_an_epoch_whose_tag_the_log_has_lost(void **state) {
    struct test_log read = {0}, log = {0};
    append(&read, 0, 0xa, 10);
    append(&read, 1, 0xb, 10);
    append(&read, 2, 0xc, 10);
    append(&log, 0, 0xa, 10);
    append(&log, 2, NO_TAG, 8);
    append(&log, 3, 0xd, 20);
    expect(read_to(&read, 30), &log, POSITION_FORKED, 10);

    /* The same, if both uses of the epoch begin at one offset. */
    log.epochs[1].epoch = 1;
    expect(read_to(&read, 20), &log, POSITION_FORKED, 10);
    expect(read_to(&read, 18), &log, POSITION_SAME, 18);

    /* Retention has taken the earlier epoch, but the log's first tag stays. */
    struct test_log retained = log;
    retained.start = 12;
    retained.epochs[0] = (struct epoch_start){12, 1, NO_TAG};
    retained.epochs[1] = log.epochs[2];
    retained.n = 2;
    expect(read_to(&read, 20), &retained, POSITION_FORKED, 12);

    /* A replica that was filled by Apache Kafka has lost no tag: it never had one. */
    log.first_tag = log.epochs[0].tag = NO_TAG;
    expect(read_to(&read, 20), &log, POSITION_FORKED, 18);
}

static void an_emptied_log_may_give_its_epoch_another_tag(void **state) {
    struct test_log log = {0};
    append(&log, 3, 0xa, 50);
    struct reader_position position = read_to(&log, 50);
    log.start = 50;
    log.n = 0;
    append(&log, 3, 0xb, 10);
    expect(position, &log, POSITION_SAME, 50);

    reader_position_enter(&position, log.epochs[0]);
    reader_position_move(&position, 60);
    expect(position, &log, POSITION_SAME, 60);
}

static void another_first_tag_is_unrelated(void **state) {
    struct test_log log = {0}, other = {0};
    append(&log, 0, 0xa, 10);
    append(&other, 0, 0xb, 10);
    expect(read_to(&log, 10), &other, POSITION_UNRELATED, 0);
}

/* The model notes which write has filled each offset. */
static void random_cuts_hide_no_record(void **state) {
    int verdicts[POSITION_UNKNOWN + 1] = {0};
    for (uint64_t seed = 1; seed <= 20000; seed++) {
        struct random random;
        struct test_log log = {0};
        struct reader_position position = {0};
        uint64_t in_log[OFFSETS_MAX], was_read[OFFSETS_MAX];
        random_seed(&random, seed);

        for (int step = 0, steps = 2 + (int)random_below(&random, 30); step < steps; step++) {
            if (log.end && !random_below(&random, 12))
                cut(&log, (int64_t)random_below(&random, (uint64_t)log.end));

            /* After a restore, the next epoch is one that has been used before. */
            int64_t from = log.end;
            append(&log, log.n ? log.epochs[log.n - 1].epoch + 1 : 0, random_u64(&random) | 1,
                   1 + (int64_t)random_below(&random, 5));
            for (int64_t i = from; i < log.end; i++) in_log[i] = log.epochs[log.n - 1].tag;
            if (step != steps / 2) continue;

            position = read_to(&log, 1 + (int64_t)random_below(&random, (uint64_t)log.end));
            memcpy(was_read, in_log, (size_t)log.end * sizeof *in_log);
        }

        int64_t fork = 0;
        while (fork < position.offset && fork < log.end && in_log[fork] == was_read[fork]) fork++;
        struct log_history history = history_of(&log);
        struct position_check check = reader_position_compare(&position, &history);
        verdicts[check.verdict]++;

        assert_int_equal(check.verdict == POSITION_SAME, fork == position.offset);
        if (check.verdict == POSITION_UNKNOWN)
            assert_true(fork <= check.offset && fork <= position.epochs[0].offset);
        else
            assert_int_equal(check.offset, fork);
    }
    for (int i = 0; i <= POSITION_UNKNOWN; i++) assert_true(verdicts[i] > 0);
}

static void the_text_is_read_back(void **state) {
    struct reader_position position = {INT64_MAX, UINT64_MAX, .has_checksum = true, .checksum = UINT32_MAX,
                                       .checksum_offset = INT64_MAX - 1},
                           parsed;
    for (int i = POSITION_EPOCHS + 2; i > 0; i--)
        reader_position_enter(&position, (struct epoch_start){INT64_MAX - i, INT32_MAX - i, UINT64_MAX});

    char text[POSITION_TEXT_MAX], again[POSITION_TEXT_MAX];
    assert_true(reader_position_parse(&parsed, reader_position_format(&position, text)));
    assert_int_equal(parsed.epochs_n, POSITION_EPOCHS);
    assert_string_equal(reader_position_format(&parsed, again).s, text);

    static const char *const wrong[] = {"",
                                        "at:",
                                        "at:-1",
                                        "at:5:",
                                        "at:5:1.5.a",
                                        "at:5:1.2.a:1.3.b",
                                        "at:5:sum:5.1",
                                        "at:5:first:",
                                        "at:5 ",
                                        "at:5:1.2.A",
                                        "at:9223372036854775808"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(reader_position_parse(&parsed, kstr_of(wrong[i])));
}

static void a_commit_may_have_been_moved(void **state) {
    struct kstr metadata = KSTR("seen=9 at:9:first:a:0.0.a:1.5.b");
    struct reader_position back = reader_position_of_commit(4, -1, metadata),
                           forward = reader_position_of_commit(12, 3, metadata);
    char text[POSITION_TEXT_MAX];
    assert_string_equal(reader_position_format(&back, text).s, "at:4:first:a:0.0.a");
    assert_string_equal(reader_position_format(&forward, text).s, "at:12:3.11.0");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_epoch_that_is_used_again_forks),
        cmocka_unit_test(what_is_missing_contradicts_nothing),
        cmocka_unit_test(a_fork_does_not_rest_on_an_epoch_whose_tag_was_lost),
        cmocka_unit_test(a_fork_does_not_rest_on_an_epoch_whose_tag_the_log_has_lost),
        cmocka_unit_test(an_emptied_log_may_give_its_epoch_another_tag),
        cmocka_unit_test(another_first_tag_is_unrelated),
        cmocka_unit_test(random_cuts_hide_no_record),
        cmocka_unit_test(the_text_is_read_back),
        cmocka_unit_test(a_commit_may_have_been_moved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
