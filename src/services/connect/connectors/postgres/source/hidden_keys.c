/* A table's key_columns has "<NUMBER=HASH>" for each column that has been in its key, with the hash of its
 * name. The number is 0 if it was not proven. A parent also has the hidden columns of its children's keys,
 * with the number 0, so that a new partition is treated like the others. */
#include "services/connect/connectors/postgres/source/hidden_keys.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "services/connect/connectors/postgres/source/masks.h"

static bool is_masked_or_excluded(const struct cdc_table *table, const struct cdc_settings *settings,
                                  const char *name) {
    return cdc_protection_in_table(table, settings, name) == CDC_HIDDEN;
}

const struct cdc_column *cdc_find_hidden_key(const struct cdc_table *table,
                                             const struct cdc_settings *settings) {
    for (int i = 0; i < table->key_n; i++) {
        const struct cdc_column *column = &table->columns[table->key[i]];
        if (is_masked_or_excluded(table, settings, column->name) &&
            !cdc_table_approves(table, settings, column->name))
            return column;
    }
    return NULL;
}

static uint64_t hash_name(const char *name) { return hash_bytes(name, strlen(name), 0); }

/* number -1: any. name NULL: any. */
static bool has_been_in_key(const struct cdc_seen_table *seen, int number, const char *name) {
    char note[48] = "=";
    if (number >= 0) snprintf(note, sizeof note, "<%d=", number);
    if (name) snprintf(note + strlen(note), sizeof note - strlen(note), "%" PRIx64 ">", hash_name(name));
    return seen->key_columns && strstr(seen->key_columns, note);
}

static void note_key_column(struct cdc_hidden_columns *hidden, int64_t table_id, int number,
                            const char *name) {
    struct cdc_seen_table *seen = cdc_hidden_find_table(hidden, table_id);
    if (has_been_in_key(seen, number, name)) return;

    char *longer = xasprintf("%s<%d=%" PRIx64 ">", seen->key_columns ?: "", number, hash_name(name));
    free(seen->key_columns);
    seen->key_columns = longer;
    seen->is_unstored = hidden->has_unstored = true;
}

/* Is it proven that keys have had this very column? Older notes may have a guessed number, so both the number
 * and the name must match. */
static bool was_sent(struct cdc_hidden_columns *hidden, struct cdc_table *table,
                     const struct cdc_column *column) {
    vec_each (parent, &table->parents)
        if (!column->may_be_renamed_hidden && parent->is_current &&
            has_been_in_key(cdc_hidden_find_table(hidden, parent->id), 0, column->name))
            return true;

    const struct cdc_seen_table *seen = cdc_hidden_find_table(hidden, table->id);
    return column->number && has_been_in_key(seen, column->number, column->name);
}

/* It is usual to leave the key out of column.include.list, because Debezium sends it anyway. */
static bool is_usual_omitted_key(const struct cdc_seen_table *seen, const struct cdc_table *table,
                                 const struct cdc_column *column) {
    if (column->number && has_been_in_key(seen, column->number, NULL)) return true;
    return !column->may_be_renamed_hidden &&
           (!seen->is_key_reviewed || table->has_configured_key || has_been_in_key(seen, -1, column->name));
}

const struct cdc_column *cdc_hidden_keys_review(struct cdc_hidden_columns *hidden, struct cdc_table *table,
                                                const struct cdc_settings *settings,
                                                enum cdc_hidden_purpose purpose) {
    struct cdc_seen_table *seen = cdc_hidden_find_table(hidden, table->id);
    const struct cdc_column *exposed = NULL;

    /* The connector may have been sending the table before it kept these notes. */
    bool has_sent_keys = seen->was_sent || hidden->newest_table == CDC_INHERITED_CONNECTOR;

    for (int i = 0; i < table->key_n; i++) {
        const struct cdc_column *column = &table->columns[table->key[i]];
        bool is_hidden = is_masked_or_excluded(table, settings, column->name);
        bool is_omitted = !is_hidden && !cdc_table_includes(table, settings, column->name);
        bool is_old_key = (has_sent_keys && !seen->is_key_reviewed) || was_sent(hidden, table, column);
        bool is_accepted = is_old_key || cdc_table_approves(table, settings, column->name) ||
                           (is_omitted && is_usual_omitted_key(seen, table, column));
        if (!is_accepted && (is_hidden || is_omitted)) exposed = column;

        /* Until a check has passed, any other column may still be a hidden one under a new name. */
        if (is_accepted || (purpose == CDC_HIDDEN_CHECK && exposed != column))
            note_key_column(hidden, table->id, column->number, column->name);
        vec_each (parent, &table->parents)
            if (parent->is_current && is_hidden && is_old_key)
                note_key_column(hidden, parent->id, 0, column->name);
    }

    if (!seen->is_key_reviewed) seen->is_key_reviewed = seen->is_unstored = hidden->has_unstored = true;
    return exposed;
}

int cdc_fail_hidden_key(const struct cdc_table *table, const struct cdc_column *column,
                        struct connect_error *error) {
    return connect_fail(
        error, OE_INVALID,
        "The column %s of %s.%s is hidden, but it is a part of the key, and the records' keys "
        "have the real values. Choose another key with message.key.columns, or add the "
        "column to column.safe.list if keys may have it.",
        column->name, table->schema, table->name);
}
