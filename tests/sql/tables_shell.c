/* Calls what src/services/sql/tables has for queries that go on, for tables_cases.py. Its argument is the
 * cluster's address. Each line of input is answered by one line, which is the SQLSTATE after an error:
 *
 *   offsets TOPIC                           PARTITION:FROM-TO of each partition
 *   read TOPIC PARTITION FROM TO            the values in that range
 *   insert TOPIC VALUE
 *   claim PARTITION                         for the group g
 *   commit TOPIC OFFSET METADATA            the offset is that of partition 0 */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "client/consumer/processor.h"
#include "services/sql/tables/tables.h"

enum { WORDS_MAX = 5, TIMEOUT_MS = 20000, MEMORY_MAX = 64 << 20 };

struct command {
    struct sql_tables *tables;
    struct sql_snapshot *snapshot;
    struct processor *processor;
    const char *words[WORDS_MAX];
    struct sql_context context;
    struct sql_error error;
};

static int64_t number_at(const struct command *c, int word) { return strtoll(c->words[word], NULL, 10); }

/* Returns the index of _value. */
static int find_table(struct command *c, const struct sql_relation **table) {
    int err = sql_snapshot_find(c->snapshot, "public", c->words[1], table, &c->error);
    ASSERT(!err && *table);
    return (*table)->columns_n - 2;
}

static int print_offsets(struct command *c) {
    const struct sql_offset_range *ranges;
    int n;
    if (sql_snapshot_offsets(c->snapshot, c->words[1], &ranges, &n, &c->error)) return OE_INVALID;

    for (int i = 0; i < n; i++)
        printf("%d:%lld-%lld ", ranges[i].partition, (long long)ranges[i].from, (long long)ranges[i].to);
    return 0;
}

static int print_range(struct command *c) {
    struct sql_offset_range range = {(int32_t)number_at(c, 2), number_at(c, 3), number_at(c, 4)};
    if (sql_snapshot_pin(c->snapshot, c->words[1], &range, 1, &c->error)) return OE_INVALID;

    const struct sql_relation *table;
    int column = find_table(c, &table);
    struct sql_scan_request request = {&column, 1, .context = &c->context};
    struct sql_scan *scan;
    if (table->source->open(table, &request, &scan, &c->error)) return OE_INVALID;

    struct arena arena;
    struct sql_value values[SQL_ROWS_MAX], *columns[] = {values};
    int err = 0;
    arena_init(&arena, MEMORY_MAX);
    for (int part = 0; part < scan->parts && !err;) {
        struct sql_rows rows = {columns, 0, &arena};
        err = table->source->read(scan, part, &rows, &c->error);
        for (int i = 0; i < rows.n; i++) printf("%.*s ", values[i].text.len, values[i].text.s);
        if (!rows.n) part++;
    }
    table->source->close(scan);
    arena_free(&arena);
    return err;
}

static int run(struct command *c) {
    if (!strcmp(c->words[0], "offsets")) return print_offsets(c);
    if (!strcmp(c->words[0], "read")) return print_range(c);
    if (!strcmp(c->words[0], "claim"))
        return sql_claim_partition(c->processor, (int32_t)number_at(c, 1), &c->error);

    if (!strcmp(c->words[0], "insert")) {
        const struct sql_relation *table;
        int column = find_table(c, &table);
        struct sql_value value = {.text = kstr_of(c->words[2])};
        return sql_tables_insert(c->tables, table, &column, &value, 1, &c->context, &c->error);
    }

    struct producer_offset offset = {kstr_of(c->words[1]), 0, number_at(c, 2), kstr_of(c->words[3])};
    return sql_tables_commit_progress(c->tables, c->processor, &offset, 1, &c->error);
}

int main(int argc, char **argv) {
    ASSERT(argc == 2);
    struct sql_tables *tables = sql_tables_create(&(struct client_options){argv[1], "shell", TIMEOUT_MS});
    struct processor processor;
    sql_tables_init_processor(tables, &processor, "g");

    for (char line[200]; fgets(line, sizeof line, stdin);) {
        struct command c = {tables, sql_snapshot_take(tables), &processor};
        char *rest = line;
        for (int i = 0; i < WORDS_MAX; i++) c.words[i] = strsep(&rest, " \n") ?: "";

        puts(run(&c) ? c.error.state : "");
        fflush(stdout);
        sql_snapshot_release(c.snapshot);
    }
    processor_free(&processor);
    sql_tables_destroy(tables);
    return 0;
}
