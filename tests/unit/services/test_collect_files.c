/* The parts of the engine for files that do no I/O: the names of rotated files, and the splitter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "base/container_of.h"
#include "base/random.h"
#include "services/collect/files/names.h"
#include "services/collect/files/splitter.h"

static void rotated_names_have_a_base_and_an_age(void **state) {
    static const char *const oldest_first[] = {"app.log.10.gz",
                                               "app.log.9.zst",
                                               "app.log.1.gz",
                                               "app.log.1",
                                               "app.log.2025-12",
                                               "app.log.2026-01-31.9",
                                               "app.log.2026-01-31.10",
                                               "app.log_2026-02-01T00",
                                               "app.log-20260202.gz",
                                               "app.log.20260203-120000",
                                               "app.log.gz",
                                               "app.log"};
    static const char *const bases[] = {"worker-1", "a.1.log", "pid.123456", "order-99990131",
                                        ".1",       ".gz",     "2026"};

    for (size_t i = 0; i < sizeof oldest_first / sizeof *oldest_first; i++) {
        struct rotated_name name = name_parse(oldest_first[i]),
                            before = name_parse(oldest_first[i ? i - 1 : 0]);
        assert_int_equal(name.base_len, strlen("app.log"));
        assert_true(i == 0 || name_compare_age(&before, &name) < 0);
    }
    assert_int_equal(name_parse("app.log-1769990400").base_len, strlen("app.log"));
    for (size_t i = 0; i < sizeof bases / sizeof *bases; i++) {
        struct rotated_name name = name_parse(bases[i]);
        assert_true(name_is_base(&name));
        assert_int_equal(name.base_len, strlen(bases[i]));
    }
}

static void a_stamp_may_stand_before_the_ending(void **state) {
    static const char *const inner[] = {"app.1.log", "app-12.log.gz", "app_2026-01-31.log",
                                        "app-2026-01-31-1.log.gz"};
    static const char *const others[] = {"app.log", "app.log.1", "app.1.log.1", "app1.log",
                                         ".1.log",  "1.log",     "app"};
    struct rotated_name name;
    char base[NAME_BYTES];

    for (size_t i = 0; i < sizeof inner / sizeof *inner; i++) {
        assert_true(name_parse_inner(inner[i], &name, base));
        assert_string_equal(base, "app.log");
        assert_false(name_is_base(&name));
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(name_parse_inner(others[i], &name, base));
}

enum { TEXT_MAX = 1 << 20, VALUE_MAX = 24 };

/* Each stream's records with their parts joined, and a | after each. */
struct joining_batch {
    struct collect_batch batch;
    struct strbuf streams[STREAMS];
    int32_t parts[STREAMS];
    int room;
};

static void join_record(struct collect_batch *batch, const struct collect_record *record) {
    struct joining_batch *b = container_of(batch, struct joining_batch, batch);
    int stream = record->stream && !strcmp(record->stream, "stderr");
    bool is_complete = !record->part || record->is_last_part;

    assert_int_equal(record->part, record->part ? b->parts[stream] + 1 : b->parts[stream]);
    b->parts[stream] = is_complete ? 0 : record->part;
    strbuf_add(&b->streams[stream], record->value.s, (size_t)record->value.len);
    if (is_complete) strbuf_adds(&b->streams[stream], "|");
    batch->is_full = --b->room <= 0;
}

/* Writes a random log, and what its streams' records are. With multiline, a record begins with "E". */
static void make_log(struct random *random, bool is_cri, bool is_multiline, struct strbuf *log,
                     struct strbuf wanted[STREAMS]) {
    bool is_mid_line[STREAMS] = {false, false};

    for (int i = 0; i < 60; i++) {
        int stream = is_cri && random_below(random, 2);
        bool is_first = wanted[stream].len == 0 || random_below(random, 3) == 0;
        bool is_partial = is_cri && random_below(random, 3) == 0;
        int len = 1 + (int)random_below(random, is_cri ? VALUE_MAX - 2 : 3 * VALUE_MAX);

        if (!is_mid_line[stream] && wanted[stream].len > 0)
            strbuf_adds(&wanted[stream], is_multiline && !is_first ? "\n" : "|");
        strbuf_addf(&wanted[stream], "%c%0*d", is_first ? 'E' : '-', len, i % 10);
        is_mid_line[stream] = is_partial;

        if (is_cri)
            strbuf_addf(log, "2026-01-31T12:00:00Z %s %c ", stream ? "stderr" : "stdout",
                        is_partial ? 'P' : 'F');
        strbuf_addf(log, "%c%0*d%s", is_first ? 'E' : '-', len, i % 10,
                    random_below(random, 2) ? "\r\n" : "\n");
    }
    for (int i = 0; i < STREAMS; i++)
        if (wanted[i].len > 0) strbuf_adds(&wanted[i], "|");
}

/* The file grows by random pieces, and batches fill at random. Only position and marks are kept. */
static void split_in_pieces(struct random *random, struct splitter *splitter, const struct strbuf *log,
                            struct joining_batch *b) {
    struct stream_mark marks[STREAMS] = {0};
    size_t position = 0, size = 0;

    while (position < log->len) {
        size += random_below(random, 80);
        if (size > log->len) size = log->len;
        b->room = 1 + (int)random_below(random, 4);
        b->batch.is_full = false;

        struct split split = {.bytes = log->s + position,
                              .n = size - position,
                              .position = (int64_t)position,
                              .follows_fragment = position > 0 && log->s[position - 1] != '\n',
                              .is_at_end = true,
                              .is_final = size == log->len,
                              .value_max = VALUE_MAX,
                              .marks = marks,
                              .batch = &b->batch};
        splitter_run(splitter, &split);
        position = (size_t)split.position;
    }
}

static void records_do_not_depend_on_where_reads_end(void **state) {
    for (uint64_t seed = 0; seed < 400; seed++) {
        bool is_cri = seed & 1, is_multiline = seed & 2;
        struct joining_batch b = {.batch.add = join_record};
        struct strbuf log, wanted[STREAMS];
        struct splitter splitter;
        struct random random;

        random_seed(&random, seed);
        strbuf_init(&log, TEXT_MAX);
        for (int i = 0; i < STREAMS; i++) {
            strbuf_init(&wanted[i], TEXT_MAX);
            strbuf_init(&b.streams[i], TEXT_MAX);
        }
        assert_int_equal(
            splitter_init(&splitter, is_cri ? FILES_CRI : FILES_LINES, is_multiline ? "^E" : NULL, &log), 0);

        make_log(&random, is_cri, is_multiline, &log, wanted);
        split_in_pieces(&random, &splitter, &log, &b);

        for (int i = 0; i < STREAMS; i++) {
            assert_string_equal(strbuf_str(&b.streams[i]), strbuf_str(&wanted[i]));
            strbuf_free(&wanted[i]);
            strbuf_free(&b.streams[i]);
        }
        splitter_free(&splitter);
        strbuf_free(&log);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rotated_names_have_a_base_and_an_age),
        cmocka_unit_test(a_stamp_may_stand_before_the_ending),
        cmocka_unit_test(records_do_not_depend_on_where_reads_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
