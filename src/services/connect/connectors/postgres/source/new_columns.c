#include "services/connect/connectors/postgres/source/new_columns.h"

#include <strings.h>

#include "services/connect/connectors/postgres/source/catalog.h"

/* What a pattern matches in the table today. */
enum match {
    MATCHES_NOTHING,
    MATCHES_NEW_COLUMN, /* or an altered one, which may have taken the name from another */
    MATCHES_OLD_COLUMN,
    NAMES_OLD_COLUMN, /* so it has matched no other: two columns never have one name at the same time */
};

static bool matches_today(const struct cdc_new_columns *columns, const struct cdc_hidden_name *pattern,
                          int at) {
    const char *name = columns->attributes->at[at].name;
    return name && cdc_table_matches(columns->table, &pattern->whole, name);
}

static enum match find_match(const struct cdc_new_columns *columns, const struct cdc_hidden_name *pattern) {
    enum match best = MATCHES_NOTHING;
    for (int at = 0; at < columns->attributes->n; at++) {
        const struct cdc_attribute *attribute = &columns->attributes->at[at];
        if (!matches_today(columns, pattern, at)) continue;

        enum match match = MATCHES_NEW_COLUMN;
        if (attribute->is_settled || (at < columns->last_seen && attribute->is_unchanged))
            match = strcasecmp(attribute->name, pattern->column) ? MATCHES_OLD_COLUMN : NAMES_OLD_COLUMN;
        if (match > best) best = match;
    }
    return best;
}

/* Attaching a table alters all its columns. So a new child's parents are judged in its place. */
static bool is_new_child(const struct cdc_new_columns *columns) {
    return columns->table->parents.n && !columns->last_seen && columns->history != CDC_TAKEN_OVER;
}

static bool holds_for_table(const struct cdc_new_columns *columns, const struct cdc_hidden_name *pattern,
                            bool (*holds)(const struct cdc_hidden_name *, const char *, const char *)) {
    const struct cdc_table *table = columns->table;
    for (int i = 0; i < table->parents.n && !is_new_child(columns); i++)
        if (holds(pattern, table->parents.at[i].schema, table->parents.at[i].name)) return true;
    return holds(pattern, table->schema, table->name);
}

/* is_missing: the pattern is meant for this table, and matches no column of the database. */
static bool is_suspect(const struct cdc_new_columns *columns, int at, enum match match, bool is_missing) {
    const struct cdc_attribute *attribute = &columns->attributes->at[at];
    bool is_altered = attribute->past == CDC_ALTERED;
    if (!is_altered && attribute->past != CDC_UNCLEAR) return false;

    /* The former program has been sending it under this name for a while. */
    if (columns->history == CDC_TAKEN_OVER && attribute->is_settled) return is_missing && is_altered;

    if (is_missing) return true;
    if (columns->history == CDC_NOT_HIDDEN_BEFORE) return false;
    if (is_new_child(columns) &&
        (attribute->is_inherited || !attribute->name || !columns->table->parents.at[0].is_current))
        return false;

    bool may_lack_changes =
        columns->history == CDC_TAKEN_OVER || (!columns->last_seen && columns->attributes->is_published_late);
    return is_altered || may_lack_changes || (columns->has_hidden_column && match != MATCHES_OLD_COLUMN);
}

/* A table without attributes proves nothing, so one suspect puts all its columns in doubt, and all those of
 * its children. */
static int find_unknown_suspect(const struct cdc_new_columns *columns, struct postgres *db,
                                const struct cdc_hidden_name *pattern, struct cdc_numbers *suspects,
                                struct connect_error *error) {
    /* A child that shows the pattern's column is judged by its parents. */
    const struct cdc_table *table = columns->table;
    for (int place = 0; table->parents.n && place < table->columns_n; place++)
        if (cdc_table_matches(table, &pattern->whole, table->columns[place].name)) return 0;

    bool is_for_table = cdc_hidden_name_is_for(pattern, table->schema, table->name);
    if (is_for_table && !columns->has_hidden_column) vec_push(suspects, table->columns_n ?: 1);
    if (is_for_table || columns->last_seen || !table->columns_n || !pattern->table.n) return 0;

    /* The pattern's table may have been this one's parent, and have come and gone with it. If the pattern
     * is for several tables, only its column's name says so. */
    bool has_namesake = false, exists;
    for (int place = 0; pattern->has_wildcards && place < table->columns_n; place++) {
        const char *name = table->columns[place].name;
        has_namesake |=
            !strcasecmp(name, pattern->column) && !cdc_table_matches(table, &pattern->whole, name);
    }

    int rc = cdc_find_matching_table(db, &pattern->table, &exists, error);
    if (!rc && (has_namesake || !exists)) vec_push(suspects, table->columns_n);
    return rc;
}

int cdc_new_columns_find_suspects(const struct cdc_new_columns *columns, struct postgres *db,
                                  const struct cdc_hidden_name *pattern, struct cdc_numbers *suspects,
                                  struct connect_error *error) {
    const struct cdc_attributes *attributes = columns->attributes;
    if (attributes->are_unknown) return find_unknown_suspect(columns, db, pattern, suspects, error);

    enum match match = find_match(columns, pattern);
    if (columns->last_seen >= attributes->n || match == NAMES_OLD_COLUMN) return 0;

    /* The pattern may also name this table as it was called before. */
    bool may_be_renamed =
        columns->history != CDC_NOT_HIDDEN_BEFORE && !columns->last_seen && !attributes->is_table_settled;
    int namesake = may_be_renamed ? cdc_attributes_find(attributes, pattern->column) : 0;

    bool is_for_table = holds_for_table(columns, pattern, cdc_hidden_name_is_for), is_used = true;
    if (match == MATCHES_NOTHING && (is_for_table || namesake)) {
        int rc = cdc_find_used_patterns(db, &pattern->whole, &is_used, error);
        if (rc) return rc;
    }
    if (namesake && !is_used) vec_push(suspects, namesake);

    if (!holds_for_table(columns, pattern, cdc_hidden_name_may_cover)) return 0;
    for (int at = columns->last_seen; at < attributes->n; at++)
        if (!matches_today(columns, pattern, at) && is_suspect(columns, at, match, is_for_table && !is_used))
            vec_push(suspects, at + 1);
    return 0;
}
