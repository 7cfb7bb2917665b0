/* A table's key_columns has "<NUMBER=HASH>" for each column that has been in its key. The hash of the name
 * identifies the columns of a dropped table, which have no numbers. */
#include "services/connect/connectors/postgres/source/hidden_keys.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "services/connect/connectors/postgres/source/masks.h"

static bool is_approved(const struct cdc_table *table, const struct cdc_settings *settings,
                        const char *name) {
    return cdc_table_matches(table, &settings->safe_columns, name);
}

static bool is_masked_or_excluded(const struct cdc_table *table, const struct cdc_settings *settings,
                                  const char *name) {
    return cdc_protection_in_table(table, settings, name) == CDC_HIDDEN;
}

const struct cdc_column *cdc_find_hidden_key(const struct cdc_table *table,
                                             const struct cdc_settings *settings) {
    for (int i = 0; i < table->key_n; i++) {
        const struct cdc_column *column = &table->columns[table->key[i]];
        if (is_masked_or_excluded(table, settings, column->name) &&
            !is_approved(table, settings, column->name))
            return column;
    }
    return NULL;
}

const struct cdc_column *cdc_hidden_keys_review(struct cdc_seen_table *seen, const struct cdc_table *table,
                                                const struct cdc_settings *settings,
                                                enum cdc_hidden_purpose purpose, bool has_sent_keys) {
    bool is_first_key = !seen->key_columns;
    if (is_first_key) seen->key_columns = xstrdup("");
    seen->is_unstored |= is_first_key;

    const struct cdc_column *exposed = NULL;
    for (int i = 0; i < table->key_n; i++) {
        const struct cdc_column *column = &table->columns[table->key[i]];
        char number[16], hash[24];
        snprintf(number, sizeof number, "<%d=", column->number);
        snprintf(hash, sizeof hash, "=%" PRIx64 ">", hash_bytes(column->name, strlen(column->name), 0));
        if (strstr(seen->key_columns, column->number ? number : hash)) continue;

        /* It is usual to leave the key out of column.include.list, because Debezium sends it anyway. */
        bool is_hidden = is_masked_or_excluded(table, settings, column->name);
        bool is_omitted = !is_hidden && !cdc_table_includes(table, settings, column->name);
        bool is_accepted = (is_first_key && (has_sent_keys || is_omitted)) ||
                           (is_omitted && table->has_configured_key) ||
                           is_approved(table, settings, column->name);
        if (!is_accepted && (is_hidden || is_omitted)) {
            exposed = column;
            continue;
        }

        /* Until a check has passed, it may still be a hidden column under another name. */
        if (!is_accepted && purpose != CDC_HIDDEN_CHECK) continue;
        char *longer = xasprintf("%s<%d%s", seen->key_columns, column->number, hash);
        free(seen->key_columns);
        seen->key_columns = longer;
        seen->is_unstored = true;
    }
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
