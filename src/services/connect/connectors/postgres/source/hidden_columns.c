/* PostgreSQL does not keep enough to prove everything. Two assumptions keep ordinary migrations from stopping
 * the task. Each can err only if an earlier column is dropped and a name moves twice before we read a change.
 *
 * 1. A column that has a hidden attribute's name, in a place where that can be, is that attribute.
 * 2. An attribute that we first saw after a change, and that still has its hidden name, was added after the
 *    change if that is possible. */
#include "services/connect/connectors/postgres/source/hidden_columns.h"

#include <inttypes.h>
#include <strings.h>

#include "base/hashmap.h"
#include "base/json/value.h"
#include "base/json/json.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/attributes.h"
#include "services/connect/connectors/postgres/source/events.h"

#define PARTITION SOURCE_PRIVATE_PARTITION "\"hidden_column %" PRId64 ".%" PRId64 " %" PRIx64 "\"}"

enum { JSON_MEMORY = 1 << 20, NUMBER_MAX = 1600 /* PostgreSQL's limit */ };

/* ---- storing ---- */

static void free_names(struct cdc_hidden_column *column) {
    free(column->schema);
    free(column->table);
    free(column->name);
}

/* Any other offset is ignored. */
static void load_column(struct cdc_hidden_columns *hidden, struct kstr offset, struct arena *arena) {
    char why[JVALUE_WHY];
    const struct jvalue *json =
        jvalue_load(offset.s, (size_t)offset.len, (struct jvalue_rules){.c_strings = true}, arena, why);
    const char *schema = jvalue_text(jvalue_get(json, "schema"));
    const char *table = jvalue_text(jvalue_get(json, "table"));
    const char *name = jvalue_text(jvalue_get(json, "hidden_column"));
    int64_t number, evidence = CDC_NAME_SEEN;
    if (!schema || !table || !name || !jvalue_integer(jvalue_get(json, "number"), 1, NUMBER_MAX, &number))
        return;

    jvalue_integer(jvalue_get(json, "evidence"), 0, CDC_NAME_MISSING, &evidence);
    struct cdc_hidden_column column = {.number = number,
                                       .schema = xstrdup(schema),
                                       .table = xstrdup(table),
                                       .name = xstrdup(name),
                                       .evidence = (enum cdc_evidence)evidence};
    jvalue_integer(jvalue_get(json, "oid"), 0, INT64_MAX, &column.table_id);
    jvalue_integer(jvalue_get(json, "root"), 0, INT64_MAX, &column.root_id);
    jvalue_integer(jvalue_get(json, "root_number"), 0, NUMBER_MAX, &column.root_number);
    jvalue_integer(jvalue_get(json, "known_lsn"), 0, INT64_MAX, &column.known_lsn);
    jvalue_integer(jvalue_get(json, "dropped_lsn"), 0, INT64_MAX, &column.dropped_lsn);
    vec_push(&hidden->all, column);
}

void cdc_hidden_load(struct cdc_hidden_columns *hidden, const struct source_offset *offsets, int offsets_n) {
    struct arena arena;
    arena_init(&arena, JSON_MEMORY);
    for (int i = 0; i < offsets_n; i++) {
        if (offsets[i].offset.len > 0) load_column(hidden, offsets[i].offset, &arena);
        arena_reset(&arena);
    }
    arena_free(&arena);
}

void cdc_hidden_free(struct cdc_hidden_columns *hidden) {
    vec_each (column, &hidden->all) free_names(column);
    vec_free(&hidden->all);
}

/* NULL: the arena is full. */
static const char *write_offset(const struct cdc_hidden_column *column, struct arena *arena) {
    struct json json = {0};
    strbuf_init(&json.out, JSON_MEMORY);
    json_open(&json, '{');
    json_int(&json, "oid", column->table_id);
    json_int(&json, "number", column->number);
    json_int(&json, "root", column->root_id);
    json_int(&json, "root_number", column->root_number);
    json_int(&json, "evidence", column->evidence);
    json_int(&json, "known_lsn", column->known_lsn);
    json_int(&json, "dropped_lsn", column->dropped_lsn);
    json_text(&json, "schema", column->schema);
    json_text(&json, "table", column->table);
    json_text(&json, "hidden_column", column->name);
    json_close(&json, '}');

    const char *offset = arena_strndup(arena, strbuf_str(&json.out), json.out.len);
    strbuf_free(&json.out);
    return offset;
}

static uint64_t hash_names(const struct cdc_hidden_column *column) {
    uint64_t hash = hash_bytes(column->schema, strlen(column->schema), 0);
    hash = hash_bytes(column->table, strlen(column->table), hash);
    return hash_bytes(column->name, strlen(column->name), hash);
}

int cdc_hidden_store(struct cdc_hidden_columns *hidden, struct source_batch *batch,
                     struct connect_error *error) {
    if (!hidden->has_unstored) return 0;
    hidden->has_unstored = false;

    vec_each (column, &hidden->all) {
        if (!column->is_unstored) continue;
        column->is_unstored = false;

        const char *partition =
            arena_printf(batch->arena, PARTITION, column->table_id, column->number, hash_names(column));
        const char *offset = write_offset(column, batch->arena);
        if (!partition || !offset) return cdc_fail_size(NULL, error);
        vec_push(&batch->offsets, (struct source_offset){kstr_of(partition), kstr_of(offset)});
    }
    return 0;
}

/* ---- the settings ---- */

enum protection { UNPROTECTED, SHORTENED, HIDDEN };

static bool is_excluded(const struct cdc_settings *settings, const char *schema, const char *table,
                        const char *column) {
    return cdc_patterns_find(&settings->columns.exclude, schema, table, column) >= 0;
}

static enum protection find_protection(const struct cdc_settings *settings, const char *schema,
                                       const char *table, const char *column) {
    enum protection protection = is_excluded(settings, schema, table, column) ? HIDDEN : UNPROTECTED;
    for (int i = 0; i < settings->masks.n && protection != HIDDEN; i++) {
        const struct cdc_mask *mask = &settings->masks.at[i];
        if (cdc_patterns_find(&mask->columns, schema, table, column) >= 0)
            protection = mask->kind == CDC_MASK_TRUNCATE ? SHORTENED : HIDDEN;
    }
    return protection;
}

/* ---- one table ---- */

struct review {
    struct cdc_hidden_columns *hidden;
    const struct cdc_table *table;
    const struct cdc_settings *settings;
    struct cdc_attributes attributes;
    VEC(int) own; /* the table's entries, as indexes of hidden->all */
    bool is_change, is_first_sight;
};

static struct cdc_hidden_column *own_entry(const struct review *review, int i) {
    return &review->hidden->all.at[review->own.at[i]];
}

static enum protection protection_of(const struct review *review, const char *name) {
    return find_protection(review->settings, review->table->schema, review->table->name, name);
}

/* Might the column in this place and another one have exchanged their names since the change? */
static bool shows_swap(const struct review *review, int64_t number, int place) {
    for (int i = 0; i < review->table->columns_n; i++) {
        if (i == place || !cdc_attributes_may_be(&review->attributes, i, number)) continue;

        int today = cdc_attributes_find(&review->attributes, review->table->columns[i].name);
        if (today && (i < place) != (today < number) &&
            cdc_attributes_may_be(&review->attributes, place, today))
            return true;
    }
    return false;
}

/* Has the attribute this name today? If none has: was it known by that name? */
static bool owns_name(const struct review *review, int64_t number, const char *name) {
    int owner = cdc_attributes_find(&review->attributes, name);
    if (owner) return owner == number;

    for (int i = 0; i < review->own.n; i++) {
        const struct cdc_hidden_column *known = own_entry(review, i);
        if (known->number == number && known->evidence != CDC_NAME_MISSING && !strcmp(known->name, name))
            return true;
    }
    return false;
}

/* The one column of the change that has the attribute's own name, in a place where the attribute can be; or
 * -1. See assumption 1. */
static int find_by_own_name(const struct review *review, int64_t number) {
    int found = -1;
    for (int place = 0; place < review->table->columns_n; place++) {
        if (!cdc_attributes_may_be(&review->attributes, place, number) ||
            !owns_name(review, number, review->table->columns[place].name))
            continue;
        if (found >= 0) return -1;
        found = place;
    }
    return found >= 0 && !shows_swap(review, number, found) ? found : -1;
}

static int count_possible_numbers(const struct review *review, int place) {
    int count = 0;
    for (int number = 1; number <= review->attributes.n; number++)
        count += cdc_attributes_may_be(&review->attributes, place, number);
    return count;
}

/* ---- remembering ---- */

/* Does nothing unless the settings protect that name. */
static void remember(struct review *review, int number, const char *name, enum cdc_evidence evidence,
                     int64_t lsn) {
    const struct cdc_table *table = review->table;
    struct cdc_hidden_columns *hidden = review->hidden;
    ASSERT(number > 0 && number <= review->attributes.n);

    for (int i = 0; i < review->own.n; i++) {
        struct cdc_hidden_column *known = own_entry(review, i);
        bool is_same = known->number == number && !strcmp(known->name, name) &&
                       !strcmp(known->table, table->name) && !strcmp(known->schema, table->schema);
        if (!is_same) continue;
        if (evidence < known->evidence || lsn < known->known_lsn)
            known->is_unstored = hidden->has_unstored = true;
        if (evidence < known->evidence) known->evidence = evidence;
        if (lsn < known->known_lsn) known->known_lsn = lsn;
        return;
    }
    if (protection_of(review, name) == UNPROTECTED) return;

    struct cdc_hidden_column column = {.table_id = table->id,
                                       .number = number,
                                       .schema = xstrdup(table->schema),
                                       .table = xstrdup(table->name),
                                       .name = xstrdup(name),
                                       .evidence = evidence,
                                       .known_lsn = lsn,
                                       .is_unstored = true};
    vec_push(&review->own, hidden->all.n);
    vec_push(&hidden->all, column);
    hidden->has_unstored = true;
}

static void remember_from_catalog(struct review *review) {
    for (int i = 0; i < review->attributes.n; i++)
        if (review->attributes.at[i].name)
            remember(review, i + 1, review->attributes.at[i].name, CDC_NAME_SEEN, review->attributes.lsn);
}

/* A new partition never had its columns' former names, but the other tables of its tree did. */
static void remember_from_tree(struct review *review) {
    const struct cdc_attributes *attributes = &review->attributes;

    for (int i = 0, n = review->hidden->all.n; attributes->root && i < n; i++) {
        const struct cdc_hidden_column other = review->hidden->all.at[i];
        if (other.root_id != attributes->root || other.table_id == review->table->id) continue;

        int number = attributes->n;
        while (number && attributes->at[number - 1].root_number != other.root_number) number--;
        if (number) remember(review, number, other.name, other.evidence, other.known_lsn);
        if (number || !review->is_first_sight) continue;

        /* The column is dropped, so no name connects it with this table's attribute. */
        for (int at = 0; at < attributes->n; at++)
            if (!attributes->at[at].name)
                remember(review, at + 1, other.name, CDC_NAME_POSSIBLE, other.known_lsn);
    }
}

/* DROP COLUMN waits for the table's writers, so no change that commits after we saw it has the column. */
static void remember_drops(struct review *review) {
    const struct cdc_attributes *attributes = &review->attributes;
    ASSERT(!attributes->matches); /* matching may replace them by unknown ones */

    for (int i = 0; i < review->own.n; i++) {
        struct cdc_hidden_column *known = own_entry(review, i);
        if (known->dropped_lsn || known->number > attributes->n || attributes->at[known->number - 1].name)
            continue;

        known->dropped_lsn = attributes->lsn;
        known->is_unstored = review->hidden->has_unstored = true;
    }
}

static void remember_roots(struct review *review) {
    const struct cdc_attributes *attributes = &review->attributes;

    for (int i = 0; i < review->own.n; i++) {
        struct cdc_hidden_column *known = own_entry(review, i);
        int number = known->number <= attributes->n ? attributes->at[known->number - 1].root_number : 0;
        if (!number || known->root_id == attributes->root) continue;

        known->root_id = attributes->root;
        known->root_number = number;
        known->is_unstored = review->hidden->has_unstored = true;
    }
}

static void remember_column_of_change(struct review *review, int place) {
    const char *name = review->table->columns[place].name;
    if (protection_of(review, name) == UNPROTECTED) return;

    bool is_certain = count_possible_numbers(review, place) == 1;
    for (int i = 0; i < review->own.n && !is_certain; i++)
        if (find_by_own_name(review, own_entry(review, i)->number) == place) return;

    for (int number = 1; number <= review->attributes.n; number++)
        if (cdc_attributes_may_be(&review->attributes, place, number))
            remember(review, number, name, is_certain ? CDC_NAME_SEEN : CDC_NAME_POSSIBLE,
                     review->table->change_lsn);
}

static void remember_from_change(struct review *review) {
    int highest = 0;
    for (int i = 0; i < review->own.n; i++)
        if (own_entry(review, i)->number > highest) highest = (int)own_entry(review, i)->number;

    cdc_attributes_match(&review->attributes, review->table, highest);
    for (int place = 0; place < review->table->columns_n; place++) remember_column_of_change(review, place);
}

static bool is_name_known(const struct review *review, const char *name) {
    for (int i = 0; i < review->own.n; i++)
        if (!strcasecmp(own_entry(review, i)->name, name)) return true;
    return false;
}

/* A listed column that the table lacks may have been renamed before we saw the table. */
static void remember_missing_names(struct review *review) {
    for (int i = 0; i < review->settings->hidden_names.n; i++) {
        const char *name = cdc_column_of_name(review->settings->hidden_names.at[i], review->table->schema,
                                              review->table->name);
        if (!name || is_name_known(review, name)) continue;

        for (int at = 0; at < review->attributes.n; at++)
            if (!review->attributes.at[at].is_original)
                remember(review, at + 1, name, CDC_NAME_MISSING, review->attributes.lsn);
    }
}

/* ---- checking ---- */

/* Has a change shown which column had the missing name? A column that has it today may be a new one. */
static bool is_missing_name_found(const struct review *review, const char *name) {
    for (int i = 0; i < review->own.n; i++) {
        const struct cdc_hidden_column *known = own_entry(review, i);
        if (known->evidence != CDC_NAME_MISSING && !strcasecmp(known->name, name) &&
            cdc_attributes_find(&review->attributes, known->name) != known->number)
            return true;
    }
    return false;
}

static bool would_expose(const struct review *review, const struct cdc_hidden_column *known,
                         const char *name) {
    const struct cdc_settings *settings = review->settings;
    const struct cdc_table *table = review->table;

    return protection_of(review, name) <
               find_protection(settings, known->schema, known->table, known->name) &&
           cdc_settings_has_column(settings, table->schema, table->name, name) &&
           cdc_patterns_find(&settings->safe_columns, table->schema, table->name, name) < 0;
}

static int fail_exposed(const struct review *review, const struct cdc_hidden_column *known, int place,
                        struct connect_error *error) {
    const struct cdc_table *table = review->table;
    const struct cdc_column *column = &table->columns[place];
    bool needs_exclusion = column->type.kind != CDC_TEXT ||
                           is_excluded(review->settings, known->schema, known->table, known->name);

    const char *finding = "appears",
               *otherwise = "To send the column's values, add it to column.safe.list instead.";
    if (known->evidence == CDC_NAME_MISSING) {
        finding = "was not found, and may appear";
        otherwise = "If it is another column, add it to column.safe.list instead, or remove the first name "
                    "if that is obsolete.";
    } else if (known->evidence == CDC_NAME_POSSIBLE ||
               (review->is_change && count_possible_numbers(review, place) > 1)) {
        finding = "cannot be traced through the table's migrations, and may appear";
        otherwise = "If the hidden column never had that name, add it to column.safe.list instead.";
    }

    return connect_fail(error, OE_INVALID,
                        "The hidden column %s.%s.%s %s under the name %s.%s.%s. Add that name to %s. %s",
                        known->schema, known->table, known->name, finding, table->schema, table->name,
                        column->name, needs_exclusion ? "column.exclude.list" : "its mask", otherwise);
}

/* See assumption 2. */
static bool was_added_after_change(const struct review *review, const struct cdc_hidden_column *known) {
    const struct cdc_table *table = review->table;
    if (known->known_lsn <= table->change_lsn ||
        cdc_attributes_find(&review->attributes, known->name) != known->number)
        return false;

    for (int number = 1; table->columns_n && number < known->number; number++)
        if (cdc_attributes_may_be(&review->attributes, table->columns_n - 1, number)) return true;
    return false;
}

/* A database that was restored to an earlier time may have the column again. */
static bool was_dropped_before_change(const struct review *review, const struct cdc_hidden_column *known) {
    bool exists = known->number <= review->attributes.n && review->attributes.at[known->number - 1].name;
    return !exists && known->dropped_lsn && known->dropped_lsn < review->table->change_lsn;
}

static int check_entry(const struct review *review, const struct cdc_hidden_column *known,
                       struct connect_error *error) {
    if (known->evidence == CDC_NAME_MISSING && is_missing_name_found(review, known->name)) return 0;
    if (was_dropped_before_change(review, known)) return 0;

    int named_place = review->is_change ? find_by_own_name(review, known->number) : -1;
    if (review->is_change && named_place < 0 && was_added_after_change(review, known)) return 0;

    /* The last possible place needs the fewest dropped columns, so it is the likeliest. */
    for (int place = review->table->columns_n - 1; place >= 0; place--) {
        const struct cdc_column *column = &review->table->columns[place];
        bool may_be_same = review->is_change
                               ? cdc_attributes_may_be(&review->attributes, place, known->number)
                               : column->number == known->number;
        if (!may_be_same || (named_place >= 0 && place != named_place)) continue;
        if (would_expose(review, known, column->name)) return fail_exposed(review, known, place, error);
    }
    return 0;
}

int cdc_hidden_review(struct cdc_hidden_columns *hidden, struct postgres *db, const struct cdc_table *table,
                      const struct cdc_settings *settings, enum cdc_hidden_purpose purpose,
                      struct connect_error *error) {
    if (!settings->masks.n && !settings->columns.exclude.n) return 0;

    struct review review = {hidden, table, settings, .is_change = table->change_lsn != 0,
                            .is_first_sight = table->id > hidden->newest_table};
    for (int i = 0; i < hidden->all.n; i++)
        if (hidden->all.at[i].table_id == table->id) vec_push(&review.own, i);

    int rc = cdc_attributes_read(db, settings->slot, table->id, &review.attributes, error);
    if (rc) goto out;

    /* A table may have been created and dropped between two looks at the catalog. */
    review.is_first_sight |= !review.attributes.n && !review.own.n;
    remember_from_catalog(&review);
    remember_from_tree(&review);
    remember_drops(&review);
    if (review.is_change) remember_from_change(&review);
    if (review.is_first_sight && !hidden->allows_missing_names) remember_missing_names(&review);
    remember_roots(&review);

    for (int i = 0; purpose == CDC_HIDDEN_CHECK && i < review.own.n && !rc; i++)
        rc = check_entry(&review, own_entry(&review, i), error);
out:
    cdc_attributes_free(&review.attributes);
    vec_free(&review.own);
    return rc;
}
