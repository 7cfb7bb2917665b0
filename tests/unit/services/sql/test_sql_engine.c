/* Plans that are written by hand, over a source that makes up its rows and notes what it is asked for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/io/fs/private_dir.h"
#include "base/io/thread.h"
#include "services/sql/engine/engine.h"

enum { PARTS = 4, PART_ROWS = 5000, COLUMNS_MAX = 8, TEXT_MAX = 1 << 20, PATH = 256, MIB = 1 << 20 };

static char folder[] = "/tmp/test-sql-engine-XXXXXX", output[PATH];
static struct sql_engine *engine;
static atomic_bool is_cancelled;
static const struct sql_context context = {.is_cancelled = &is_cancelled, .extra_float_digits = 1};
static struct sql_error error;
static struct strbuf answer, asked;

/* ---- the source: part, place in it, and a text that is null in every tenth row ---- */

static const struct sql_column source_columns[] = {
    {"part", {SQL_INT4, -1}}, {"place", {SQL_INT8, -1}}, {"name", {SQL_TEXT, -1}}};

struct made_scan {
    struct sql_scan scan;
    const struct sql_scan_request *request;
    int next[PARTS];
};

static atomic_int open_scans, reads;
static int failing_place = -1;

static void describe(const struct sql_scan *scan, struct strbuf *out) {
    static const char *const signs[] = {[SQL_EQUAL] = "=", [SQL_AT_LEAST] = ">=", [SQL_AT_MOST] = "<="};
    const struct sql_scan_request *request = ((const struct made_scan *)scan)->request;

    strbuf_addf(out, "%d columns", request->columns_n);
    for (const struct sql_bound *b = request->bounds; b && b < request->bounds + request->bounds_n; b++) {
        strbuf_addf(out, ", %s %s", source_columns[b->column].name, signs[b->comparison]);
        for (int i = 0; i < b->values_n; i++) {
            strbuf_adds(out, " ");
            sql_value_write(source_columns[b->column].type.oid, SQL_FORMAT_TEXT, &b->values[i], &context,
                            out);
        }
    }
}

static int open_scan(const struct sql_relation *relation, const struct sql_scan_request *request,
                     struct sql_scan **out, struct sql_error *failure) {
    struct made_scan *made = calloc(1, sizeof *made);
    *made = (struct made_scan){{PARTS}, request};
    *out = &made->scan;
    if (!atomic_fetch_add(&open_scans, 1)) {
        strbuf_reset(&asked);
        describe(*out, &asked);
    }
    return 0;
}

static int read_scan(struct sql_scan *scan, int part, struct sql_rows *rows, struct sql_error *failure) {
    struct made_scan *made = (struct made_scan *)scan;
    reads++;
    for (rows->n = 0; rows->n < SQL_ROWS_MAX && made->next[part] < PART_ROWS; rows->n++) {
        int place = made->next[part]++;
        if (place == failing_place) {
            sql_fail_at(failure, 7, "08006", "the \"broker\" is gone");
            return sql_add_hint(failure, "Wait for it: é");
        }

        for (int i = 0; i < made->request->columns_n; i++) {
            struct sql_value *value = &rows->columns[i][rows->n];
            int column = made->request->columns[i];
            *value =
                (struct sql_value){.integer = column ? place : part, .is_null = column == 2 && !(place % 10)};
            if (column == 2) value->text = kstr_of(arena_printf(rows->arena, "the name of row %d", place));
        }
    }
    return 0;
}

static void close_scan(struct sql_scan *scan) {
    open_scans--;
    free(scan);
}

static const struct sql_source source = {open_scan, read_scan, close_scan, describe};
static const struct sql_relation relation = {16384, "public", "made", source_columns, 3, 0, &source};
static const struct sql_plan_scan scans[] = {{&relation}, {&relation}};

/* ---- functions ---- */

static int give_argument(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = arguments[0];
    return 0;
}

static int give_twice(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_value *items = arena_calloc(call->arena, 2, sizeof *items);
    items[0] = items[1] = arguments[0];
    result->array.items = items;
    result->array.n = 2;
    return 0;
}

static int refuse(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return sql_fail(call->error, "22P02", "not %d", (int)arguments[0].integer);
}

static int count_calls(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (!call->kept) call->kept = calloc(1, sizeof(int));
    call->free_kept = free;
    result->integer = ++*(int *)call->kept;
    return 0;
}

static const struct sql_function same = {"same", .code = give_argument},
                                 twice = {"twice", .code = give_twice,
                                          .flags = SQL_RETURNS_SET | SQL_TAKES_NULL},
                                 refusing = {"refusing", .code = refuse},
                                 counter = {"counter", .code = count_calls, .flags = SQL_VOLATILE};

/* ---- plans ---- */

/* Calls 0 and 1 take a value of the first column's type, which $1 has, too. */
struct made_plan {
    struct sql_plan plan;
    struct sql_result_column columns[COLUMNS_MAX];
    struct sql_call calls[4];
    struct sql_value parameter;
    struct sql_execution execution;
};

/* types: of the columns, as pg_type names them, with spaces between them. */
static struct sql_execution *make_plan(struct made_plan *made, const char *types, const char *text) {
    static const uint32_t int4 = SQL_INT4;
    static const struct sql_constant constant = {SQL_TEXT, {.text = {"the name of row 7", 17}}};
    static const char *const names[COLUMNS_MAX] = {"a", "b \"b\"", "c", "d", "e", "f", "g", "h"};
    int n = 0;
    for (size_t length; (length = strcspn(types, " ")); types += length + (types[length] == ' '), n++) {
        uint32_t type = sql_type_by_name((struct kstr){types, (int32_t)length})->oid;
        made->columns[n] = (struct sql_result_column){names[n], sql_type_of(type)};
    }

    const struct sql_type *first = &made->columns[0].type;
    made->calls[0] = (struct sql_call){&same, &first->oid, 1, *first};
    made->calls[1] = (struct sql_call){&twice, &first->oid, 1, *first};
    made->calls[2] = (struct sql_call){&refusing, &int4, 1, sql_type_of(SQL_INT4)};
    made->calls[3] = (struct sql_call){&counter, NULL, 0, sql_type_of(SQL_INT4)};
    made->plan = (struct sql_plan){.text = text,
                                   .columns = made->columns,
                                   .columns_n = n,
                                   .parameters = &first->oid,
                                   .parameters_n = 1,
                                   .constants = &constant,
                                   .constants_n = 1,
                                   .scans = scans,
                                   .scans_n = 2,
                                   .calls = made->calls,
                                   .calls_n = 4};
    made->parameter = SQL_NULL;
    made->execution = (struct sql_execution){&made->plan, &made->parameter, &context};
    return &made->execution;
}

/* The rows as "1|a;2|b", or the SQLSTATE. */
static const char *run_plan(const struct sql_execution *execution) {
    struct sql_query *query;
    const struct sql_value *row = NULL;
    strbuf_reset(&answer);
    int err = sql_query_begin(engine, execution, &query, &error);
    for (int n = 0; !err && !(err = sql_query_next(query, &row, &error)) && row; n++) {
        for (int i = 0; i < execution->plan->columns_n; i++) {
            if (i || n) strbuf_adds(&answer, i ? "|" : ";");
            if (row[i].is_null)
                strbuf_adds(&answer, "null");
            else
                sql_value_write(execution->plan->columns[i].type.oid, SQL_FORMAT_TEXT, &row[i], &context,
                                &answer);
        }
    }
    sql_query_end(query);
    assert_int_equal(open_scans, 0);
    return err ? error.state : strbuf_str(&answer);
}

static const char *run(const char *types, const char *text) {
    struct made_plan made;
    return run_plan(make_plan(&made, types, text));
}

/* ---- tests ---- */

static void every_storage_passes_through_parameters_calls_and_results(void **state) {
    static const char *const samples[][2] = {
        {"bool", "t"},
        {"int2", "-32768"},
        {"int4", "2147483647"},
        {"int8", "-9223372036854775808"},
        {"float4", "0.1"},
        {"float8", "NaN"},
        {"text", ""},
        {"text", "twelve bytes"},
        {"text", "thirteen byte"},
        {"bytea", "\\x00ff00"},
        {"date", "-infinity"},
        {"time", "24:00:00"},
        {"timestamp", "infinity"},
        {"interval", "1 year -3 days +00:00:00.000001"},
        {"uuid", "f0112233-4455-6677-8899-aabbccddeeff"},
        {"_int4", "{}"},
        {"_text", "{a,NULL,\"more than twelve bytes\"}"},
    };
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        struct made_plan made;
        struct arena arena;
        char wanted[PATH];
        const char *text = samples[i][1];
        arena_init(&arena, MIB);
        make_plan(&made, samples[i][0], "SELECT unnest(ottla_call(1, ottla_call(0, $1)))");
        assert_string_equal(run_plan(&made.execution), "null;null");

        assert_int_equal(sql_value_read(made.columns[0].type, SQL_FORMAT_TEXT, kstr_of(text), &context,
                                        &arena, &made.parameter, &error),
                         0);
        snprintf(wanted, sizeof wanted, "%s;%s", text, text);
        assert_string_equal(run_plan(&made.execution), wanted);
        arena_free(&arena);
    }

    assert_string_equal(
        run("uuid",
            "SELECT min(ottla_call(0, u)) FROM (VALUES (UUID 'f0000000-0000-0000-0000-000000000000'), "
            "(UUID '10000000-0000-0000-0000-000000000002')) t(u)"),
        "10000000-0000-0000-0000-000000000002");
    assert_string_equal(run("int8", "SELECT 'text'"), "XX000");
}

static void calls_work_on_many_rows(void **state) {
    assert_string_equal(run("text int8 int8",
                            "SELECT max(n), count(n), count(*) FROM "
                            "(SELECT unnest(ottla_call(1, ottla_call(0, c2))) AS n FROM ottla_scan(0))"),
                        "the name of row 999|36000|40000");
    assert_string_equal(run("int4 int8", "SELECT ottla_call(0, c0), count(*) FROM ottla_scan(0) WHERE c0 < 2 "
                                         "GROUP BY ottla_call(0, c0) ORDER BY 1"),
                        "0|5000;1|5000");
    assert_string_equal(run("int4", "SELECT ottla_volatile(3) FROM range(3)"), "1;2;3");
}

static void numerics_are_added_exactly(void **state) {
    assert_string_equal(run("numeric numeric",
                            "SELECT ottla_numeric_sum('99999999999999999999999999999999999999.5'), "
                            "ottla_numeric_sum(c2) FILTER (c1 < 0) FROM ottla_scan(0)"),
                        "1999999999999999999999999999999999999990000.0|null");
    assert_string_equal(
        run("numeric",
            "SELECT ottla_numeric_sum(nullif(c0, 2)::VARCHAR) FROM ottla_scan(0) GROUP BY c0 ORDER BY c0"),
        "0;5000;null;15000");
    assert_string_equal(
        run("numeric",
            "SELECT ottla_numeric_sum(n) OVER (ORDER BY i ROWS 1 PRECEDING) "
            "FROM (VALUES (1, NULL), (2, '1.5'), (3, '2'), (4, NULL), (5, NULL)) t(i, n) ORDER BY i"),
        "null;1.5;3.5;2;null");
}

static void parts_keep_their_order_and_queries_take_turns(void **state) {
    struct made_plan made;
    struct sql_query *queries[2];
    const struct sql_value *row;
    make_plan(&made, "int4 int8", "SELECT c0, c1 FROM ottla_scan(0)");
    for (int i = 0; i < 2; i++)
        assert_int_equal(sql_query_begin(engine, &made.execution, &queries[i], &error), 0);

    for (int n = 0; n < PARTS * PART_ROWS; n++) {
        for (int i = 0; i < 2; i++) {
            assert_int_equal(sql_query_next(queries[i], &row, &error), 0);
            assert_int_equal(row[0].integer * PART_ROWS + row[1].integer, n);
        }
    }
    assert_int_equal(sql_query_next(queries[0], &row, &error), 0);
    assert_null(row);
    assert_true(sql_query_progress(queries[0]) > 0.999);

    for (int i = 0; i < 2; i++) sql_query_end(queries[i]);
    assert_int_equal(open_scans, 0);
}

static void filters_become_bounds_and_still_filter(void **state) {
    static const char *const cases[][3] = {
        {"true", "20000", "0 columns"},
        {"c1 > 4997", "8", "1 columns, place >= 4998"},
        {"10 > c1", "40", "1 columns, place <= 9"},
        {"c1 >= 3 AND c1 < 5", "8", "1 columns, place >= 3, place <= 5"},
        {"c0 IN (1, NULL, 3)", "10000", "1 columns, part = 1 3"},
        {"c1 = 1 OR c1 = 7", "8", "1 columns, place = 1 7"},
        {"list_contains([2, 5]::BIGINT[], c1)", "8", "1 columns, place = 2 5"},
        {"c2 = $2", "4", "1 columns, name = the name of row 7"},
        {"c1 = 1 OR c0 = 1", "5003", "2 columns"},
        {"c1 = 1 OR c1 > 4998", "8", "1 columns"},
        {"c0 NOT IN (1, 2)", "10000", "1 columns"},
        {"c0 IN (1, c1)", "5003", "2 columns"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[PATH];
        snprintf(text, sizeof text, "SELECT count(*) FROM ottla_scan(0) WHERE %s", cases[i][0]);
        assert_string_equal(run("int8", text), cases[i][1]);
        assert_string_equal(strbuf_str(&asked), cases[i][2]);
    }
}

static const char *explain(const char *text) {
    struct made_plan made;
    strbuf_reset(&answer);
    reads = 0;
    assert_int_equal(sql_engine_explain(engine, make_plan(&made, "int8", text), &answer, &error), 0);
    assert_int_equal(reads, 0);
    return strbuf_str(&answer);
}

static void explaining_reads_nothing(void **state) {
    assert_string_equal(explain("SELECT 1 / count(*) FROM ottla_scan(0) WHERE c1 = 5"),
                        "Scan on public.made\n  1 columns, place = 5\n");
    assert_string_equal(explain("SELECT count(*) FROM range(1000000000000000)"), "No table is read\n");

    /* Each copy of the scan has its own bounds. */
    const char *lines = explain("WITH t AS NOT MATERIALIZED (SELECT c1 FROM ottla_scan(0)) "
                                "SELECT c1 FROM t WHERE c1 = 1 UNION ALL SELECT c1 FROM t WHERE c1 = 2");
    assert_non_null(strstr(lines, "place = 1\n"));
    assert_non_null(strstr(lines, "place = 2\n"));
}

static void our_errors_come_back_unchanged(void **state) {
    failing_place = 3000;
    assert_string_equal(run("int8", "SELECT count(*) FROM ottla_scan(0)"), "08006");
    failing_place = -1;
    assert_string_equal(error.message, "the \"broker\" is gone");
    assert_string_equal(error.hint, "Wait for it: é");
    assert_int_equal(error.location, 7);

    /* The first call fails while constants are folded, and is never needed. */
    assert_string_equal(run("int4",
                            "SELECT CASE WHEN c0 < 0 THEN ottla_call(2, 9) ELSE ottla_call(2, c0 * 0) END "
                            "FROM ottla_scan(0)"),
                        "22P02");
    assert_string_equal(error.message, "not 0");

    assert_string_equal(run("int4", "SELECT error('2201E: no logarithm')"), "2201E");
    assert_string_equal(error.message, "no logarithm");
}

static void its_errors_get_their_sqlstates(void **state) {
    unsetenv("OTTLA_SQL_TRACE");
    static const char *const cases[][3] = {
        {"SELECT 1 / 0", "22012", "division by zero"},
        {"SELECT 1 % 0", "22012", "division by zero"},
        {"SELECT 1::DOUBLE / 0", "22012", "division by zero"},
        {"SELECT 2147483647 + 1", "22003", "integer out of range"},
        {"SELECT 9223372036854775807 * 2", "22003", "bigint out of range"},
        {"SELECT 40000::SMALLINT", "22003", "smallint out of range"},
        {"SELECT (SELECT c0 FROM ottla_scan(0))", "21000",
         "more than one row returned by a subquery used as an expression"},
        {"SELECT 1 LIMIT -1", "2201W", "LIMIT must not be negative"},
        {"SELECT c9 FROM ottla_scan(0)", "0A000", "this form of query is not supported"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_string_equal(run("int4", cases[i][0]), cases[i][1]);
        assert_string_equal(error.message, cases[i][2]);
        assert_string_equal(error.detail, "");
    }
    assert_string_equal(
        run("int4 int4",
            "SELECT 7 / 2, min(n) FROM (SELECT n FROM (VALUES (1), (NULL)) t(n) ORDER BY n DESC LIMIT 1)"),
        "3|null");
}

static void *cancel_soon(void *argument) {
    clock_sleep_ms(50);
    is_cancelled = true;
    return NULL;
}

static void a_query_without_callbacks_can_be_cancelled(void **state) {
    struct thread thread;
    assert_int_equal(thread_start(&thread, "cancel", 0, cancel_soon, NULL), 0);
    assert_string_equal(
        run("int8",
            "SELECT count(*) FROM range(1000000000000) a, range(100000) b WHERE a.range + b.range < 0"),
        "57014");
    thread_join(&thread);
    is_cancelled = false;
    assert_string_equal(run("int4", "SELECT 1"), "1");
}

static void files_and_settings_are_out_of_reach(void **state) {
    char text[2 * PATH];
    snprintf(text, sizeof text, "COPY (SELECT 1) TO '%s/other.csv'", folder);
    assert_string_equal(run("int8", text), "42501");
    snprintf(text, sizeof text, "SELECT count(*) FROM glob('%s/*')", folder);
    assert_string_equal(run("int8", text), "42501");

    run("int8", "SET max_memory = '1TB'");
    assert_string_equal(
        run("text bool", "SELECT current_setting('max_memory'), current_setting('enable_external_access')"),
        "64.0 MiB|f");
}

static size_t count_paths(const char *below) {
    char pattern[PATH];
    glob_t found;
    snprintf(pattern, sizeof pattern, "%s/%s", folder, below);
    if (glob(pattern, 0, NULL, &found)) return 0;

    size_t n = found.gl_pathc;
    globfree(&found);
    return n;
}

/* Hashes, since DuckDB compresses what it spills. */
static const char *keep_numbers(int n) {
    char text[PATH];
    snprintf(text, sizeof text,
             "WITH t AS MATERIALIZED (SELECT hash(range) AS n FROM range(%d)) "
             "SELECT count(*) FROM t WHERE n < (SELECT max(n) FROM t)",
             n);
    return run("int8", text);
}

static void it_spills_only_when_needed_and_only_so_much(void **state) {
    assert_int_equal(count_paths("ottla-sql-*/*"), 0);
    assert_string_equal(keep_numbers(9000000), "8999999");
    assert_int_equal(count_paths("ottla-sql-*/*"), 1);

    assert_string_equal(keep_numbers(20000000), "53400");
    assert_string_equal(run("int4", "SELECT 1"), "1");
}

#ifdef __SANITIZE_THREAD__
/* Before a fork, DuckDB's allocator takes more locks than ThreadSanitizer's deadlock detector can follow. */
__attribute__((visibility("default"))) const char *__tsan_default_options(void);
const char *__tsan_default_options(void) { return "detect_deadlocks=0"; }

/* DuckDB is not compiled with the sanitizer, which so misses the atomics that order its threads. */
__attribute__((visibility("default"))) const char *__tsan_default_suppressions(void);
const char *__tsan_default_suppressions(void) { return "race:libduckdb.so\n"; }
#endif

static void a_dead_process_loses_its_folder_and_a_live_one_does_not(void **state) {
    struct private_dir live, next;
    assert_int_equal(private_dir_reserve(&live, "other"), 0);
    assert_int_equal(mkdir(live.path, S_IRWXU), 0);

    pid_t child = fork();
    if (!child) {
        if (!private_dir_reserve(&next, "other")) mkdir(next.path, S_IRWXU);
        raise(SIGKILL);
    }
    waitpid(child, NULL, 0);
    assert_int_equal(count_paths("other-*/*"), 2);

    assert_int_equal(private_dir_reserve(&next, "other"), 0);
    assert_int_equal(count_paths("other-*/*"), 1);
    assert_int_equal(access(live.path, F_OK), 0);
    private_dir_release(&next);

    /* A parent that others can enter is not used. */
    char parent[PRIVATE_DIR_PATH];
    snprintf(parent, sizeof parent, "%s", live.path);
    *strrchr(parent, '/') = 0;
    private_dir_release(&live);
    chmod(parent, S_IRWXU | S_IRWXO);
    assert_int_equal(private_dir_reserve(&next, "other"), OE_IO);
    assert_int_equal(rmdir(parent), 0);
}

static const char *write_and_read(const char *types, const char *text, const char *read_types,
                                  const char *columns) {
    struct made_plan made;
    int64_t rows = 0;
    assert_int_equal(sql_engine_write_parquet(engine, make_plan(&made, types, text), &rows, &error), 0);
    assert_int_equal(rows, 2);

    char reading[4 * PATH];
    snprintf(reading, sizeof reading, "SELECT %s FROM read_parquet($$%s$$) LIMIT 1", columns, output);
    return run(read_types, reading);
}

static void parquet_has_fitting_types(void **state) {
    assert_string_equal(
        write_and_read("timestamptz jsonb interval",
                       "SELECT TIMESTAMP '2024-03-31 01:30:00', '{\"a\": 1}', -INTERVAL 1 MICROSECOND "
                       "FROM ottla_scan(0) LIMIT 2",
                       "text text text text", "typeof(a), a::VARCHAR, typeof(\"b \"\"b\"\"\"), c"),
        "TIMESTAMP WITH TIME ZONE|2024-03-31 01:30:00+00|JSON|-00:00:00.000001");
    assert_string_equal(write_and_read("numeric int4 numeric _numeric",
                                       "VALUES ('-123.5', 1, 'NaN', ['1.25']), ('0.001', 2, '1', NULL)",
                                       "text text text text", "typeof(a), a::VARCHAR, c, typeof(d)"),
                        "DECIMAL(6,3)|-123.500|NaN|DECIMAL(3,2)[]");
    assert_int_equal(unlink(output), 0);
}

static void closing_removes_the_spill_folder(void **state) {
    sql_engine_close(engine);
    assert_int_equal(count_paths("ottla-sql-*/*"), 0);

    char parent[PATH];
    snprintf(parent, sizeof parent, "%s/ottla-sql-%u", folder, geteuid());
    assert_int_equal(rmdir(parent), 0);
    assert_int_equal(rmdir(folder), 0);
}

static int open_engine(void **state) {
    if (!mkdtemp(folder)) return -1;
    setenv("TMPDIR", folder, 1);

    snprintf(output, sizeof output, "%s/it's, a.parquet", folder);
    strbuf_init(&answer, TEXT_MAX);
    strbuf_init(&asked, TEXT_MAX);

    struct sql_engine_limits limits = {INT64_C(64) * MIB, INT64_C(32) * MIB, 2, output};
    if (!sql_engine_open(&limits, &engine, &error)) return 0;
    print_error("%s %s\n", error.message, error.detail);
    return -1;
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_storage_passes_through_parameters_calls_and_results),
        cmocka_unit_test(calls_work_on_many_rows),
        cmocka_unit_test(numerics_are_added_exactly),
        cmocka_unit_test(parts_keep_their_order_and_queries_take_turns),
        cmocka_unit_test(filters_become_bounds_and_still_filter),
        cmocka_unit_test(explaining_reads_nothing),
        cmocka_unit_test(our_errors_come_back_unchanged),
        cmocka_unit_test(its_errors_get_their_sqlstates),
        cmocka_unit_test(a_query_without_callbacks_can_be_cancelled),
        cmocka_unit_test(files_and_settings_are_out_of_reach),
        cmocka_unit_test(it_spills_only_when_needed_and_only_so_much),
        cmocka_unit_test(a_dead_process_loses_its_folder_and_a_live_one_does_not),
        cmocka_unit_test(parquet_has_fitting_types),
        cmocka_unit_test(closing_removes_the_spill_folder),
    };
    return cmocka_run_group_tests(tests, open_engine, NULL);
}
