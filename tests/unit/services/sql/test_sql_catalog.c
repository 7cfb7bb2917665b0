/* How much a query on the catalog asks of the cluster. This file stands in for tables/, with a thousand
 * topics, and counts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include <stdio.h>

#include "services/sql/catalog/catalog.h"
#include "services/sql/engine/engine.h"
#include "services/sql/tables/object_store.h"

enum { TOPICS = 1000, FIRST_OID = 20000, NAME = 16, MIB = 1 << 20 };

static char topic_names[TOPICS][NAME];
static struct sql_table_name topics[TOPICS];
static atomic_int lists, samples;
static struct sql_engine *engine;

struct sql_snapshot *sql_snapshot_take(struct sql_tables *tables) {
    return NULL;
}

void sql_snapshot_release(struct sql_snapshot *snapshot) {}

int sql_snapshot_list(struct sql_snapshot *snapshot, const struct sql_table_name **names, int *n,
                      struct sql_error *error) {
    lists++;
    *names = topics;
    *n = TOPICS;
    return 0;
}

int sql_snapshot_objects(struct sql_snapshot *snapshot, const struct sql_objects **out,
                         struct sql_error *error) {
    static const struct sql_objects none;
    *out = &none;
    return 0;
}

/* The user may not read t13. */
int sql_snapshot_find(struct sql_snapshot *snapshot, const char *schema, const char *name,
                      const struct sql_relation **out, struct sql_error *error) {
    static const struct sql_column columns[] = {
        {"a", {SQL_INT8, -1}}, {"b", {SQL_TEXT, -1}}, {"c", {SQL_BOOL, -1}}};
    static const struct sql_relation relation = {.columns = columns, .columns_n = 3};
    samples++;
    *out = &relation;
    return strcmp(name, "t13") != 0 ? 0 : sql_fail(error, "42501", "permission denied");
}

/* Runs a query whose one row is a count, and returns the count. */
static int64_t count(const char *text) {
    static const char *const path[] = {"public", NULL};
    struct sql_context context = {.user = "ann", .database = "shop", .search_path = path};
    struct sql_environment environment;
    struct sql_catalog *catalog = sql_catalog_open(NULL, &context, &environment);
    lists = samples = 0;

    struct arena arena;
    struct sql_error error;
    struct sql_statement *statements;
    struct sql_plan plan;
    struct sql_query *query = NULL;
    const struct sql_value *row = NULL;
    int n;
    arena_init(&arena, (size_t)64 * MIB);
    if (sql_parse(text, &arena, &statements, &n, &error) ||
        sql_compile(&(struct sql_compilation){&environment, .arena = &arena}, statements[0].node, &plan,
                    &error) ||
        sql_query_begin(engine, &(struct sql_execution){&plan, NULL, &context}, &query, &error) ||
        sql_query_next(query, &row, &error))
        fail_msg("%s: %s", text, error.message);

    int64_t result = row ? row[0].integer : -1;
    sql_query_end(query);
    sql_catalog_close(catalog);
    arena_free(&arena);
    return result;
}

static void only_the_topics_that_are_asked_about_are_sampled(void **state) {
    static const struct {
        const char *from;
        int rows, lists, samples;
    } cases[] = {
        {"pg_type where oid = 23 and pg_type_is_visible(oid)", 1, 0, 0},
        {"pg_class where relname ~ '^(t7)$' and pg_table_is_visible(oid)", 1, 1, 0},
        {"information_schema.tables where table_schema = 'public'", TOPICS, 1, 0},
        {"pg_class where oid = '20007' and relnatts = 3", 1, 1, 1},
        {"pg_attribute where attrelid = '20007'", 3, 1, 1},
        {"pg_attribute where attrelid in ('t7'::regclass, 't8'::regclass)", 6, 1, 2},
        {"pg_attribute a join pg_class c on c.oid = a.attrelid where c.oid = 20007", 3, 1, 1},
        {"information_schema.columns where table_name = 't7'", 3, 1, 1},
        {"information_schema.columns where table_name = any (array['t7', 't8'])", 6, 1, 2},
        {"pg_class where relnamespace = 2200 and has_table_privilege(oid, 'select')", TOPICS - 1, 1, 0},
        {"information_schema.columns where table_schema = 'latest'", 0, 1, 0},
        {"information_schema.columns where table_schema = 'public'", 3 * (TOPICS - 1), 1, TOPICS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[256];
        snprintf(text, sizeof text, "select count(*) from %s", cases[i].from);
        int64_t rows = count(text);
        if (rows != cases[i].rows || lists != cases[i].lists || samples != cases[i].samples)
            fail_msg("%s: %d rows, %d lists, %d samples", text, (int)rows, lists, samples);
    }
}

/* A fill function that disagrees with its definition fails an assertion. */
static void each_relation_can_be_read(void **state) {
    int64_t n = count("select count(*) from pg_class where oid < 16384");
    assert_true(n > 50);
    for (int i = 0; i < n; i++) {
        char text[256];
        snprintf(text, sizeof text, "select oid::int8 from pg_class order by oid offset %d limit 1", i);
        int64_t oid = count(text);

        struct sql_context context = {.user = "ann", .database = "shop"};
        struct sql_environment environment;
        struct sql_catalog *catalog = sql_catalog_open(NULL, &context, &environment);
        snprintf(text, sizeof text, "select count(*) from %s",
                 context.names->name(&context, SQL_REGCLASS, (uint32_t)oid));
        sql_catalog_close(catalog);
        assert_true(count(text) >= 0);
    }
}

int main(void) {
    for (int i = 0; i < TOPICS; i++) {
        snprintf(topic_names[i], NAME, "t%d", i);
        topics[i] =
            (struct sql_table_name){FIRST_OID + (uint32_t)i, "public", topic_names[i], .lacks_read = i == 13};
    }

    struct sql_error error;
    /* One thread, because ThreadSanitizer cannot see the atomics that synchronize DuckDB's threads. */
    if (sql_engine_open(&(struct sql_engine_limits){INT64_C(256) * MIB, .threads = 1}, &engine, &error)) {
        print_error("%s\n", error.message);
        return 1;
    }

    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_topics_that_are_asked_about_are_sampled),
        cmocka_unit_test(each_relation_can_be_read),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    sql_engine_close(engine);
    return failed;
}
