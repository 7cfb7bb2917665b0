#include "services/sql/tables/guesses.h"

#include "base/assert.h"
#include "services/sql/tables/tables.h"

/* What a statement may read of a topic to check a guess: about a second's work. */
enum { CHECKED_OFFSETS_MAX = 1000000, CHECKED_BYTES_MAX = 256 << 20 };

static const struct sql_table *table_of(const struct sql_guess *guess) {
    ASSERT(guess->relation->source == &sql_topic_source);
    return (const struct sql_table *)guess->relation;
}

/* With the lock. It reads nothing if it cannot hope to finish, since the warning would remain. */
static int sample_the_rest(const struct sql_table *table, struct sql_error *error) {
    struct sql_sample *sample = table->sample;
    int64_t bytes_enough = sample->bytes_read + CHECKED_BYTES_MAX;

    for (int64_t before = -1; sample->offsets_read > before;) {
        int64_t unread = sql_sample_count_unread(sample, table->topic);
        int64_t record_bytes = sample->bytes_read / (sample->offsets_read + 1);
        if (!unread || unread > CHECKED_OFFSETS_MAX) break;
        if (sample->bytes_read + unread * record_bytes > bytes_enough) break;

        before = sample->offsets_read;
        if (sql_sample_search(sample, table->cluster, table->topic, error)) return OE_INVALID;
    }
    return 0;
}

/* With the lock. */
static bool is_wrong(const struct sql_guess *guess) {
    const struct sql_table *table = table_of(guess);
    struct kstr name = guess->column < 0 ? kstr_of(guess->name) : table->layout->fields[guess->column].name;
    const struct sql_field *field = sql_fields_find(&table->sample->fields, name);

    if (guess->column < 0) return field != NULL;
    return field && field->type && field->type != SQL_INT8;
}

int sql_guesses_check(const struct sql_guess *guesses, int n, struct sql_error *error) {
    int err = 0;
    for (int i = 0; i < n && !err; i++) {
        const struct sql_table *table = table_of(&guesses[i]);
        if (!table->topic->may_read) continue;

        mutex_lock(table->sample_lock);
        err = sample_the_rest(table, error);
        if (!err && is_wrong(&guesses[i])) {
            sql_fail(error, SQL_STATE_WIDENED, "column \"%s\" of topic \"%s\" has changed", guesses[i].name,
                     table->topic->name);
            err = sql_add_hint(error, "Run the statement again.");
        }
        mutex_unlock(table->sample_lock);
    }
    return err;
}

/* records: an adjective for those that could prove the guess wrong. */
static void describe_guess(const struct sql_guess *guess, const char *records, struct sql_error *report) {
    const char *topic = table_of(guess)->topic->name;
    if (guess->column < 0)
        sql_fail(report, "01000",
                 "\"%s\" was taken from the outer query, but %s records of topic \"%s\" may have such "
                 "a field; qualify it with its table's name",
                 guess->name, records, topic);
    else
        sql_fail(report, "01000",
                 "column \"%s\" of topic \"%s\" was divided as an integer, but %s records may have "
                 "fractions; cast it to numeric, use div(), or declare the columns",
                 guess->name, topic, records);
}

void sql_guesses_warn(const struct sql_guess *guesses, int n) {
    for (int i = 0; i < n; i++) {
        const struct sql_table *table = table_of(&guesses[i]);
        mutex_lock(table->sample_lock);
        bool is_checked = !sql_sample_count_unread(table->sample, table->topic);
        mutex_unlock(table->sample_lock);
        if (is_checked) continue;

        struct sql_error report;
        describe_guess(&guesses[i], "unsampled", &report);
        sql_warnings_add(table->warnings, &report);
    }
}

void sql_guesses_warn_of_future(const struct sql_guess *guesses, int n) {
    for (int i = 0; i < n; i++) {
        struct sql_error report;
        describe_guess(&guesses[i], "future", &report);
        sql_warnings_add(table_of(&guesses[i])->warnings, &report);
    }
}

const struct sql_relation *sql_guesses_overrule(const struct sql_relation *relation, const int *indexes,
                                                const struct sql_column *written, int n,
                                                struct arena *arena) {
    if (!relation->is_sampled) return relation;

    struct sql_table *table = arena_memdup(arena, relation, sizeof *table);
    struct sql_column *columns =
        arena_memdup(arena, relation->columns, (size_t)relation->columns_n * sizeof *columns);
    if (!table || !columns) return NULL;

    for (int i = 0; i < n; i++)
        if (written[i].is_guessed) columns[indexes[i]].type = written[i].type;
    table->relation.columns = columns;
    return &table->relation;
}

void sql_guesses_confirm(const struct sql_table *table, const int *columns, int n) {
    for (int i = 0; i < n; i++) {
        const struct sql_column *column = &table->relation.columns[columns[i]];
        if (!column->is_guessed || column->type.oid != SQL_INT8) continue;

        struct sql_error report;
        describe_guess(&(struct sql_guess){&table->relation, column->name, columns[i]}, "unsampled", &report);
        sql_warnings_withdraw(table->warnings, &report);
    }
}

const struct sql_relation *sql_guesses_retype(const struct sql_relation *relation, struct sql_column *columns,
                                              struct arena *arena) {
    struct sql_table *table = arena_memdup(arena, relation, sizeof *table);
    struct sql_layout *layout = table ? arena_memdup(arena, table->layout, sizeof *layout) : NULL;
    if (!layout) return NULL;

    table->relation.columns = layout->columns = columns;
    table->layout = layout;
    return &table->relation;
}
