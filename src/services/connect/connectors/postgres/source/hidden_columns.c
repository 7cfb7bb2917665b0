/* While a table exists, a name proves nothing by itself: a column counts as every attribute that it may be.
 *
 * A dropped table leaves no attributes, so that rule would stop the task at every DROP TABLE that overtakes a
 * change. There we make one assumption: a column is the one that we last saw in its place, if it and all
 * columns before it still have the same names. */
#include "services/connect/connectors/postgres/source/hidden_columns.h"

#include <strings.h>

#include "base/mem.h"
#include "services/connect/connectors/postgres/source/attributes.h"
#include "services/connect/connectors/postgres/source/catalog.h"

/* ---- the settings ---- */

enum protection { UNPROTECTED, SHORTENED, HIDDEN };

static bool is_excluded(const struct cdc_settings *settings, const char *schema, const char *table,
                        const char *column) {
    return cdc_patterns_find(&settings->columns.exclude, schema, table, column) >= 0;
}

/* The name of a missing column is the last part of its pattern. Returns that pattern, or NULL. */
static const struct cdc_hidden_name *find_pattern(const struct cdc_settings *settings, const char *schema,
                                                  const char *table, const char *column) {
    for (int i = 0; i < settings->hidden_names.n; i++) {
        const struct cdc_hidden_name *name = &settings->hidden_names.at[i];
        if (!strcasecmp(name->column, column) && cdc_hidden_name_is_for(name, schema, table)) return name;
    }
    return NULL;
}

/* What masks and column.exclude.list do to a column of exactly this name. */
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

static bool has_pattern(const struct cdc_settings *settings, const char *text) {
    for (int i = 0; i < settings->hidden_names.n; i++)
        if (!strcmp(settings->hidden_names.at[i].text, text)) return true;
    return false;
}

/* The other entries have their names from patterns. */
static bool has_real_name(const struct cdc_hidden_column *known) {
    return known->evidence < CDC_NAME_MISSING;
}

static enum protection protection_of_entry(const struct cdc_settings *settings,
                                           const struct cdc_hidden_column *known) {
    if (known->evidence == CDC_NAME_UNSEEN) return has_pattern(settings, known->name) ? HIDDEN : UNPROTECTED;
    if (known->evidence == CDC_NAME_MISSING &&
        find_pattern(settings, known->schema, known->table, known->name))
        return HIDDEN;
    return find_protection(settings, known->schema, known->table, known->name);
}

static bool is_omitted(const struct cdc_settings *settings, const struct cdc_hidden_column *known) {
    return !known->is_inherited && has_real_name(known) &&
           cdc_settings_omits_column(settings, known->schema, known->table, known->name);
}

/* ---- one table ---- */

struct review {
    struct cdc_hidden_columns *hidden;
    struct postgres *db;
    struct cdc_table *table;
    const struct cdc_settings *settings;
    struct cdc_attributes attributes;
    VEC(int) own;                 /* the table's entries, as indexes of hidden->all */
    int learned_from, learned_to; /* the part of `own` that this change has added */
    int64_t last_seen;            /* see find_last_seen */
    bool is_change, is_first_sight;
    bool has_included; /* column.include.list has one of its columns, so it hides the others on purpose */
};

static struct cdc_hidden_column *own_entry(const struct review *review, int i) {
    return &review->hidden->all.at[review->own.at[i]];
}

static void mark_changed(const struct review *review, struct cdc_hidden_column *known) {
    known->is_unstored = review->hidden->has_unstored = true;
}

static enum protection protection_of(const struct review *review, const char *name) {
    const struct cdc_table *table = review->table;
    if (!cdc_table_includes(table, review->settings, name)) return HIDDEN;

    enum protection most = find_protection(review->settings, table->schema, table->name, name);
    vec_each (parent, &review->table->parents) {
        enum protection inherited = find_protection(review->settings, parent->schema, parent->name, name);
        if (inherited > most) most = inherited;
    }
    return most;
}

static bool has_included_column(const struct review *review) {
    const struct cdc_table *table = review->table;
    if (!review->settings->columns.include.n) return false;

    for (int place = 0; place < table->columns_n; place++)
        if (cdc_table_includes(table, review->settings, table->columns[place].name)) return true;
    for (int at = 0; at < review->attributes.n; at++) {
        const char *name = review->attributes.at[at].name;
        if (name && cdc_table_includes(table, review->settings, name)) return true;
    }
    return false;
}

/* Every reader of JSON keeps 53 bits. */
static int64_t extend_layout(int64_t layout, const char *name) {
    return (int64_t)(hash_bytes(name, strlen(name), (uint64_t)layout) >> 11);
}

/* The place at which the table's columns have this layout, or -1. */
static int find_layout(const struct cdc_table *table, int64_t wanted) {
    int64_t layout = 0;
    for (int place = 0; place < table->columns_n; place++) {
        layout = extend_layout(layout, table->columns[place].name);
        if (layout == wanted) return place;
    }
    return -1;
}

/* Matches a change with the attributes, and makes the assumption about dropped tables. */
static void match_change(struct review *review) {
    int highest = 0;
    for (int i = 0; i < review->own.n; i++)
        if (own_entry(review, i)->number > highest) highest = (int)own_entry(review, i)->number;
    cdc_attributes_match(&review->attributes, review->table, highest);

    for (int i = 0; review->attributes.are_unknown && i < review->own.n; i++) {
        const struct cdc_hidden_column *known = own_entry(review, i);
        int place = known->dropped_lsn ? -1 : find_layout(review->table, known->layout);
        if (place >= 0) cdc_attributes_assume(&review->attributes, review->table, place, (int)known->number);
    }
}

static bool may_be(const struct review *review, int place, int64_t number) {
    return review->is_change ? cdc_attributes_may_be(&review->attributes, place, number)
                             : review->table->columns[place].number == number;
}

static int count_possible_numbers(const struct review *review, int place) {
    int count = 0;
    for (int number = 1; number <= review->attributes.n; number++) count += may_be(review, place, number);
    return count;
}

/* ---- remembering ---- */

/* Adds a copy of the entry if the settings hide it, or improves the one that exists. */
static void keep_entry(struct review *review, struct cdc_hidden_column entry) {
    for (int i = 0; i < review->own.n; i++) {
        struct cdc_hidden_column *known = own_entry(review, i);
        bool is_same = known->number == entry.number && !strcmp(known->name, entry.name) &&
                       !strcmp(known->table, entry.table) && !strcmp(known->schema, entry.schema);
        if (!is_same) continue;
        if (entry.evidence < known->evidence || entry.known_lsn < known->known_lsn)
            mark_changed(review, known);
        if (entry.evidence < known->evidence) known->evidence = entry.evidence;
        if (entry.known_lsn < known->known_lsn) known->known_lsn = entry.known_lsn;
        return;
    }

    /* Migrations add a column to replace one that is sent. Nobody has left such a column out on purpose. */
    bool was_there = review->is_first_sight || review->attributes.at[entry.number - 1].is_original;
    bool is_left_out = was_there && review->has_included && is_omitted(review->settings, &entry);
    if (!is_left_out && protection_of_entry(review->settings, &entry) == UNPROTECTED) return;

    entry.schema = xstrdup(entry.schema);
    entry.table = xstrdup(entry.table);
    entry.name = xstrdup(entry.name);
    mark_changed(review, &entry);
    vec_push(&review->own, review->hidden->all.n);
    vec_push(&review->hidden->all, entry);
}

/* Does nothing unless the settings hide that name, in the table or in one of its parents. */
static void remember(struct review *review, int number, const char *name, enum cdc_evidence evidence,
                     int64_t lsn) {
    struct cdc_table *table = review->table;
    ASSERT(number > 0 && number <= review->attributes.n);

    struct cdc_hidden_column entry = {.table_id = table->id,
                                      .number = number,
                                      .schema = (char *)table->schema,
                                      .table = (char *)table->name,
                                      .name = (char *)name,
                                      .evidence = evidence,
                                      .known_lsn = lsn};
    keep_entry(review, entry);

    entry.is_inherited = true;
    vec_each (parent, &table->parents) {
        entry.schema = parent->schema;
        entry.table = parent->name;
        keep_entry(review, entry);
    }
}

/* Remembers every attribute that the column in this place may be. */
static void remember_place(struct review *review, int place, const char *name, enum cdc_evidence evidence,
                           int64_t lsn) {
    if (evidence == CDC_NAME_SEEN && count_possible_numbers(review, place) > 1) evidence = CDC_NAME_POSSIBLE;

    for (int number = 1; number <= review->attributes.n; number++)
        if (may_be(review, place, number)) remember(review, number, name, evidence, lsn);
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
        if (number && !other.is_of_parent && kstr_is(kstr_of(attributes->at[number - 1].name), other.name))
            continue; /* a sibling adds nothing to today's name, and there may be thousands */
        if (number) remember(review, number, other.name, other.evidence, other.known_lsn);
        if (number || !review->is_first_sight) continue;

        /* The column is dropped, so no name connects it with this table's attribute. */
        enum cdc_evidence evidence = other.evidence == CDC_NAME_UNSEEN ? CDC_NAME_UNSEEN : CDC_NAME_POSSIBLE;
        for (int at = 0; at < attributes->n; at++)
            if (!attributes->at[at].name) remember(review, at + 1, other.name, evidence, other.known_lsn);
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
        mark_changed(review, known);
    }
}

static void remember_roots(struct review *review) {
    const struct cdc_attributes *attributes = &review->attributes;

    for (int i = 0; i < review->own.n; i++) {
        struct cdc_hidden_column *known = own_entry(review, i);
        int number = known->number <= attributes->n ? attributes->at[known->number - 1].root_number : 0;
        bool is_current =
            known->root_id == attributes->root && known->is_of_parent == attributes->is_partitioned;
        if (!number || is_current) continue;

        known->root_id = attributes->root;
        known->root_number = number;
        known->is_of_parent = attributes->is_partitioned;
        mark_changed(review, known);
    }
}

static void remember_layouts(struct review *review) {
    int64_t layout = 0;

    for (int place = 0; review->own.n && place < review->table->columns_n; place++) {
        layout = extend_layout(layout, review->table->columns[place].name);
        if (count_possible_numbers(review, place) != 1) continue;

        for (int i = 0; i < review->own.n; i++) {
            struct cdc_hidden_column *known = own_entry(review, i);
            if (known->layout == layout || !may_be(review, place, known->number)) continue;

            known->layout = layout;
            mark_changed(review, known);
        }
    }
}

static void remember_from_change(struct review *review) {
    const struct cdc_table *table = review->table;

    review->learned_from = review->own.n;
    for (int place = 0; place < table->columns_n; place++)
        if (protection_of(review, table->columns[place].name) != UNPROTECTED)
            remember_place(review, place, table->columns[place].name, CDC_NAME_SEEN, table->change_lsn);
    review->learned_to = review->own.n;
}

/* ---- patterns that match nothing ---- */

static bool matches_entry(const struct cdc_hidden_name *pattern, const struct cdc_hidden_column *known) {
    return !strcasecmp(known->name, pattern->column) ||
           cdc_patterns_find(&pattern->whole, known->schema, known->table, known->name) >= 0;
}

static bool has_ever_matched(const struct review *review, const struct cdc_hidden_name *pattern) {
    for (int i = 0; i < review->own.n; i++)
        if (has_real_name(own_entry(review, i)) && matches_entry(pattern, own_entry(review, i))) return true;
    return false;
}

struct seen_columns {
    int64_t table_id, last_column;
};

void cdc_hidden_note_seen(struct cdc_hidden_columns *hidden, int64_t table_id, int64_t last_column) {
    struct seen_columns *seen = hashmap_get(&hidden->seen_columns, &table_id, sizeof table_id);
    if (!seen) {
        seen = xcalloc(1, sizeof *seen);
        seen->table_id = table_id;
        hashmap_put(&hidden->seen_columns, &seen->table_id, sizeof seen->table_id, seen);
    }
    if (last_column > seen->last_column) seen->last_column = last_column;
}

/* The number of the last column that an earlier review has seen, or 0. */
static int64_t find_last_seen(const struct review *review) {
    if (review->is_first_sight) return 0;

    int64_t id = review->table->id;
    const struct seen_columns *seen = hashmap_get(&review->hidden->seen_columns, &id, sizeof id);
    if (seen && seen->last_column) return seen->last_column;

    /* The offsets lack a parent that is not captured, but its partitions have the same columns. */
    return review->attributes.is_partitioned ? review->attributes.n : 0;
}

/* Might the attribute have had a name that no review has seen, before it got the first one that we know? */
static bool may_be_renamed_unseen(const struct review *review, int at) {
    const struct cdc_attribute *attribute = &review->attributes.at[at];
    if (at < review->last_seen || attribute->is_original) return false;
    if (review->is_first_sight) return true;

    bool is_spare = review->attributes.are_unknown && at >= review->table->columns_n;
    return !attribute->is_as_added && !is_spare;
}

/* A parent's patterns count only for added columns, because ATTACH PARTITION alters all the others. */
static bool is_listed_for_table(const struct review *review, const struct cdc_hidden_name *pattern) {
    vec_each (parent, &review->table->parents)
        if (review->last_seen && cdc_hidden_name_is_for(pattern, parent->schema, parent->name)) return true;
    return cdc_hidden_name_is_for(pattern, review->table->schema, review->table->name);
}

/* A listed column that the table lacks may have been renamed before we saw it. */
static int remember_if_missing(struct review *review, const struct cdc_hidden_name *pattern,
                               struct connect_error *error) {
    bool has_altered = false, is_used = false;
    for (int at = 0; at < review->attributes.n; at++) has_altered |= may_be_renamed_unseen(review, at);
    if (!has_altered || !is_listed_for_table(review, pattern) || has_ever_matched(review, pattern)) return 0;

    /* A pattern for several tables does not say that each of them has such a column. */
    int rc =
        pattern->has_wildcards ? cdc_find_used_patterns(review->db, &pattern->whole, &is_used, error) : 0;
    if (rc || is_used) return rc;

    for (int at = 0; at < review->attributes.n; at++)
        if (may_be_renamed_unseen(review, at))
            remember(review, at + 1, pattern->column, CDC_NAME_MISSING, review->attributes.lsn);
    return 0;
}

/* Has a change shown which column had the missing name? A column that has it today may be a new one. */
static bool is_missing_name_found(const struct review *review, const struct cdc_hidden_column *missing) {
    const struct cdc_hidden_name *pattern =
        find_pattern(review->settings, missing->schema, missing->table, missing->name);

    for (int i = 0; i < review->own.n; i++) {
        const struct cdc_hidden_column *known = own_entry(review, i);
        bool has_name = pattern ? matches_entry(pattern, known) : !strcasecmp(known->name, missing->name);
        if (has_real_name(known) && has_name &&
            cdc_attributes_find(&review->attributes, known->name) != known->number)
            return true;
    }
    return false;
}

/* ---- names that came and went between two reviews ---- */

/* What a column needs to pass when we first see it. The catalog often cannot prove that it was never renamed,
 * not even after two plain ADD COLUMN. So we demand that only if there is a reason. Without one, a row that
 * was written under a hidden name still gives the column away, because its change has that name. */
enum scrutiny { NEEDS_NOTHING, NEEDS_NO_SIGN, NEEDS_PROOF };

static bool is_taking_over(const struct review *review) {
    return review->hidden->newest_table == CDC_INHERITED_CONNECTOR;
}

/* Nothing was hidden before the connector existed, or before it captured the table. */
static bool was_protected_before(const struct review *review) {
    if (review->last_seen || is_taking_over(review)) return true;
    return review->is_first_sight && review->hidden->newest_table != CDC_NEW_CONNECTOR;
}

static bool may_cover_table(const struct review *review, const struct cdc_hidden_name *pattern) {
    vec_each (parent, &review->table->parents)
        if (cdc_hidden_name_may_cover(pattern, parent->schema, parent->name)) return true;
    return cdc_hidden_name_may_cover(pattern, review->table->schema, review->table->name);
}

static bool matches_today(const struct review *review, const struct cdc_hidden_name *pattern, int at) {
    const char *name = review->attributes.at[at].name;
    return name && cdc_table_matches(review->table, &pattern->whole, name);
}

/* The name of a column that has matched the pattern all the time, or NULL. */
static const char *find_steady_match(const struct review *review, const struct cdc_hidden_name *pattern) {
    for (int at = 0; at < review->attributes.n; at++) {
        const struct cdc_attribute *attribute = &review->attributes.at[at];
        if ((attribute->is_original || attribute->is_settled) && matches_today(review, pattern, at))
            return attribute->name;
    }
    return NULL;
}

/* Is there a reason to think that this very table has got such a column? */
static bool expects_match(const struct review *review, const struct cdc_hidden_name *pattern) {
    for (int at = 0; at < review->attributes.n; at++)
        if (matches_today(review, pattern, at)) return true;

    if (!is_listed_for_table(review, pattern)) return false;
    return has_ever_matched(review, pattern) || (!pattern->has_wildcards && !review->is_first_sight);
}

static enum scrutiny choose_scrutiny(const struct review *review, const struct cdc_hidden_name *pattern) {
    if (!may_cover_table(review, pattern)) return NEEDS_NOTHING;

    /* Two columns never have one name at the same time. */
    const char *steady = find_steady_match(review, pattern);
    if (steady && !strcasecmp(steady, pattern->column)) return NEEDS_NOTHING;

    /* Attaching or detaching a partition alters all its columns. Its parent has a review of its own. */
    if (review->table->parents.n && review->is_first_sight) return NEEDS_NO_SIGN;

    bool lacks_changes =
        is_taking_over(review) || (review->is_first_sight && review->attributes.is_published_late);
    return lacks_changes || (!steady && expects_match(review, pattern)) ? NEEDS_PROOF : NEEDS_NO_SIGN;
}

static bool may_have_matched(const struct review *review, const struct cdc_hidden_name *pattern, int at) {
    const struct cdc_attribute *attribute = &review->attributes.at[at];
    if (attribute->is_original || attribute->is_as_added || matches_today(review, pattern, at)) return false;

    /* The former program has been sending it under this name, which is a leak if it is the listed column. */
    if (is_taking_over(review) && attribute->is_settled)
        return attribute->looks_renamed && is_listed_for_table(review, pattern) &&
               !has_ever_matched(review, pattern);

    enum scrutiny scrutiny = choose_scrutiny(review, pattern);
    return scrutiny == NEEDS_PROOF || (scrutiny == NEEDS_NO_SIGN && attribute->looks_renamed);
}

/* A pattern that matches nothing any more may name this table as it was called before. */
static int remember_if_table_renamed(struct review *review, const struct cdc_hidden_name *pattern,
                                     struct connect_error *error) {
    int number = cdc_attributes_find(&review->attributes, pattern->column);
    if (!number || review->last_seen || review->attributes.is_table_settled) return 0;
    if (matches_today(review, pattern, number - 1)) return 0;

    bool is_used = false;
    int rc = cdc_find_used_patterns(review->db, &pattern->whole, &is_used, error);
    if (!rc && !is_used) remember(review, number, pattern->text, CDC_NAME_UNSEEN, review->attributes.lsn);
    return rc;
}

static int remember_unseen_matches(struct review *review, const struct cdc_hidden_name *pattern,
                                   struct connect_error *error) {
    if (review->attributes.are_unknown || !was_protected_before(review)) return 0;

    for (int64_t at = review->last_seen; at < review->attributes.n; at++)
        if (may_have_matched(review, pattern, (int)at))
            remember(review, (int)at + 1, pattern->text, CDC_NAME_UNSEEN, review->attributes.lsn);
    return remember_if_table_renamed(review, pattern, error);
}

/* ---- parents ---- */

static int read_attributes(const struct review *review, uint32_t table_id, struct cdc_attributes *attributes,
                           struct connect_error *error) {
    int rc = cdc_attributes_read(review->db, review->settings->slot, table_id, attributes, error);
    if (!rc)
        cdc_attributes_settle(attributes, table_id, &review->hidden->seen_versions,
                              review->table->change_lsn);
    return rc;
}

/* A column stays hidden if its partition is detached or dropped, or if the parent is renamed. */
static void add_former_parents(struct review *review) {
    struct cdc_table *table = review->table;

    vec_each (known, &review->hidden->all) {
        bool names_parent = known->table_id == table->id && known->is_inherited;
        vec_each (parent, &table->parents) names_parent |= known->table_id == parent->id;
        if (names_parent) cdc_table_add_parent(table, 0, known->schema, known->table);
    }
}

/* `known` is a hidden column of a partitioned table, which has these attributes. */
static void inherit_if_possible(struct review *review, struct cdc_hidden_column known,
                                const struct cdc_attributes *parent) {
    struct cdc_table *table = review->table;
    if (parent->n && !cdc_attributes_fit_partition(parent, table)) return;
    if (known.evidence == CDC_NAME_SEEN) known.evidence = CDC_NAME_POSSIBLE;

    int unmoved = find_layout(table, known.layout);
    for (int place = 0; place < table->columns_n; place++) {
        bool may_be_same =
            parent->n ? cdc_attributes_may_have_had_name(parent, known.number, table->columns[place].name)
                      : place == unmoved;
        if (!may_be_same) continue;

        cdc_table_add_parent(table, 0, known.schema, known.table);
        remember_place(review, place, known.name, known.evidence, known.known_lsn);
    }
}

/* The catalog does not say where a dropped or detached table has belonged. So one that we never saw before
 * counts as a partition of every table whose columns it has. */
static int inherit_from_possible_parents(struct review *review, struct connect_error *error) {
    struct cdc_attributes parent = {0};
    int64_t parent_id = 0;
    int rc = 0;

    for (int i = 0, n = review->hidden->all.n; i < n && !rc; i++) {
        const struct cdc_hidden_column known = review->hidden->all.at[i];
        if (!known.is_of_parent || known.table_id == review->table->id) continue;

        if (known.table_id != parent_id) {
            parent_id = known.table_id;
            cdc_attributes_free(&parent);
            rc = read_attributes(review, (uint32_t)parent_id, &parent, error);
        }
        if (!rc) inherit_if_possible(review, known, &parent);
    }
    cdc_attributes_free(&parent);
    return rc;
}

/* ---- checking ---- */

static bool would_expose(const struct review *review, const struct cdc_hidden_column *known,
                         const char *name) {
    const struct cdc_settings *settings = review->settings;
    enum protection needed = protection_of_entry(settings, known);

    /* Any rename takes a column out of column.include.list. That does not make its earlier changes secret. */
    bool was_known = !review->is_change || known->known_lsn <= review->table->change_lsn;
    if (was_known && is_omitted(settings, known)) needed = HIDDEN;

    return protection_of(review, name) < needed &&
           !cdc_table_matches(review->table, &settings->safe_columns, name);
}

static int fail_exposed(const struct review *review, const struct cdc_hidden_column *known, int place,
                        struct connect_error *error) {
    const struct cdc_table *table = review->table;
    const struct cdc_column *column = &table->columns[place];
    const struct cdc_settings *settings = review->settings;

    const char *remedy = "Add that name to its mask.";
    bool is_masked = !is_excluded(settings, known->schema, known->table, known->name) &&
                     find_protection(settings, known->schema, known->table, known->name) != UNPROTECTED;
    if (!is_masked || column->type.kind != CDC_TEXT || is_omitted(settings, known))
        remedy = settings->columns.include.n ? "Take that name out of column.include.list."
                                             : "Add that name to column.exclude.list.";

    if (known->evidence == CDC_NAME_UNSEEN)
        return connect_fail(error, OE_INVALID,
                            "A column that the pattern %s hides may have been renamed before the connector "
                            "saw it, and may appear under the name %s.%s.%s. %s If it never had a hidden "
                            "name, add it to column.safe.list instead.",
                            known->name, table->schema, table->name, column->name, remedy);

    const char *finding = "appears",
               *otherwise = "To send the column's values, add it to column.safe.list instead.";
    if (known->evidence == CDC_NAME_MISSING) {
        finding = "was not found, and may appear";
        otherwise = "If it is another column, add it to column.safe.list instead, or remove the first name "
                    "if that is obsolete.";
    } else if (known->evidence == CDC_NAME_POSSIBLE || count_possible_numbers(review, place) > 1) {
        finding = "cannot be traced through the table's migrations, and may appear";
        otherwise = "If the hidden column never had that name, add it to column.safe.list instead.";
    }

    return connect_fail(error, OE_INVALID, "The hidden column %s.%s.%s %s under the name %s.%s.%s. %s %s",
                        known->schema, known->table, known->name, finding, table->schema, table->name,
                        column->name, remedy, otherwise);
}

/* A database that was restored to an earlier time may have the column again. */
static bool was_dropped_before_change(const struct review *review, const struct cdc_hidden_column *known) {
    bool exists = known->number <= review->attributes.n && review->attributes.at[known->number - 1].name;
    return !exists && known->dropped_lsn && known->dropped_lsn < review->table->change_lsn;
}

static int check_entry(const struct review *review, const struct cdc_hidden_column *known,
                       struct connect_error *error) {
    if (known->evidence == CDC_NAME_MISSING && is_missing_name_found(review, known)) return 0;
    if (was_dropped_before_change(review, known)) return 0;

    /* The last possible place needs the fewest dropped columns, so it is the likeliest. */
    for (int place = review->table->columns_n - 1; place >= 0; place--)
        if (may_be(review, place, known->number) &&
            would_expose(review, known, review->table->columns[place].name))
            return fail_exposed(review, known, place, error);
    return 0;
}

/* ---- the review ---- */

static int remember_table(struct review *review, struct connect_error *error) {
    const struct cdc_hidden_columns *hidden = review->hidden;
    struct cdc_table *table = review->table;
    for (int i = 0; i < hidden->all.n; i++)
        if (hidden->all.at[i].table_id == table->id) vec_push(&review->own, i);

    int rc = read_attributes(review, table->id, &review->attributes, error);
    if (rc) return rc;

    /* A table may have been created and dropped between two reads of the catalog. */
    review->is_first_sight = table->id > hidden->newest_table || (!review->attributes.n && !review->own.n);
    bool may_have_left_tree = review->is_first_sight && hidden->newest_table && !table->parents.n &&
                              !review->attributes.has_untouched;
    review->has_included = has_included_column(review);
    review->last_seen = find_last_seen(review);

    add_former_parents(review);
    remember_from_catalog(review);
    remember_from_tree(review);
    remember_drops(review);
    if (review->is_change) match_change(review);
    if (may_have_left_tree) rc = inherit_from_possible_parents(review, error);
    if (review->is_change) remember_from_change(review);

    bool allows_missing_names = hidden->allows_missing_names && was_protected_before(review);
    for (int i = 0; !rc && i < review->settings->hidden_names.n; i++) {
        const struct cdc_hidden_name *pattern = &review->settings->hidden_names.at[i];
        if (!allows_missing_names) rc = remember_if_missing(review, pattern, error);
        if (!rc) rc = remember_unseen_matches(review, pattern, error);
    }
    if (!rc && !review->attributes.are_unknown)
        cdc_hidden_note_seen(review->hidden, table->id, review->attributes.n);
    remember_roots(review);
    remember_layouts(review);
    return rc;
}

int cdc_hidden_review(struct cdc_hidden_columns *hidden, struct postgres *db, struct cdc_table *table,
                      const struct cdc_settings *settings, enum cdc_hidden_purpose purpose,
                      struct connect_error *error) {
    if (!cdc_settings_hides_columns(settings)) return 0;
    struct review review = {hidden, db, table, settings, .is_change = table->change_lsn != 0};
    int rc = 0;

    /* A change in a new tree may come before the next read of the catalog. */
    vec_each (parent, &table->parents)
        if (!rc && review.is_change && parent->id > hidden->newest_table)
            rc = cdc_hidden_remember_parent(hidden, db, parent->id, parent->schema, parent->name, settings,
                                            error);
    if (!rc) rc = remember_table(&review, error);

    /* Two columns of one change are never the same attribute, so a change does not count against itself. */
    for (int i = 0; purpose == CDC_HIDDEN_CHECK && i < review.own.n && !rc; i++)
        if (i < review.learned_from || i >= review.learned_to)
            rc = check_entry(&review, own_entry(&review, i), error);
    cdc_attributes_free(&review.attributes);
    vec_free(&review.own);
    return rc;
}

int cdc_hidden_remember_parent(struct cdc_hidden_columns *hidden, struct postgres *db, uint32_t id,
                               const char *schema, const char *name, const struct cdc_settings *settings,
                               struct connect_error *error) {
    if (!cdc_settings_hides_columns(settings)) return 0;

    struct cdc_table *table = cdc_table_create(id, schema, name, 'd');
    int rc = cdc_describe_listed(db, settings, &(struct cdc_listed){.id = id, .root = id, .columns = ""},
                                 table, error);
    if (!rc) rc = cdc_hidden_review(hidden, db, table, settings, CDC_HIDDEN_REMEMBER, error);
    cdc_table_destroy(table);
    return rc;
}
