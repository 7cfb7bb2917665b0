/* An *entry* is one struct cdc_hidden_column. A review of a table has these steps:
 *
 * 1. The table and its parents get entries for what the catalog shows.
 * 2. Each column of the table is in doubt if it may be an entry of one of them.
 * 3. They get entries for the hidden names among those columns, and share their entries.
 *
 * The parents include those that the table has left, or may have left. The two have shared their columns
 * until then, so either may be the only one that still shows a column's hidden name.
 *
 * Leaving alters all inherited columns in one command. So a new table whose first column is altered is a
 * *stray*, until the slot has passed that command: it may have left any parent, also a dropped one. */
#include "services/connect/connectors/postgres/source/hidden_columns.h"

#include <strings.h>

#include "base/mem.h"
#include "services/connect/connectors/postgres/source/catalog.h"
#include "services/connect/connectors/postgres/source/hidden_keys.h"
#include "services/connect/connectors/postgres/source/masks.h"
#include "services/connect/connectors/postgres/source/new_columns.h"

enum { NAMES_TEXT = 500 };

struct review {
    struct cdc_hidden_columns *hidden;
    struct postgres *db;
    const struct cdc_settings *settings;
    struct cdc_table *table;
    bool is_parent;   /* it is reviewed for the sake of its children, and `table` has no columns */
    bool is_current;  /* the catalog lists it as a parent of that child */
    bool is_former;   /* it does not, and that child still exists */
    bool is_unnamed;  /* it is not among the child's `parents`, so its patterns do not cover the child */
    bool is_recalled; /* it is from the offsets, so it may have another name today */

    struct cdc_attributes attributes;
    const struct review *model; /* for a dropped table, a parent that has all its columns; or NULL */
    VEC(int) own;               /* the table's entries, as indexes of hidden->all */
    bool is_new_table, is_stray;
    bool has_moved_ancestor; /* a current parent may have left its own parent lately */
    bool has_included; /* column.include.list has one of its columns, so it hides the others on purpose */
};

struct reviews {
    VEC_OF(struct review);
};

static struct cdc_hidden_column *own_entry(const struct review *review, int i) {
    return &review->hidden->all.at[review->own.at[i]];
}

static void mark_changed(const struct review *review, struct cdc_hidden_column *entry) {
    entry->is_unstored = review->hidden->has_unstored = true;
}

/* What the settings would do to the column under its former name. An entry of a parent is judged by the names
 * of `heir`, which is otherwise NULL. */
static enum cdc_protection former_protection(const struct cdc_settings *settings,
                                             const struct cdc_hidden_column *entry,
                                             const struct cdc_table *heir) {
    if (entry->is_suspected) {
        /* Format 4 has some suspicions under the last part of their pattern. */
        for (int i = 0; i < settings->hidden_names.n; i++) {
            const struct cdc_hidden_name *pattern = &settings->hidden_names.at[i];
            if (!strcmp(pattern->text, entry->name) || !strcasecmp(pattern->column, entry->name))
                return CDC_HIDDEN;
        }
        return CDC_UNPROTECTED;
    }

    if (heir && !cdc_table_includes(heir, settings, entry->name)) return CDC_HIDDEN;
    if (heir) return cdc_protection_in_table(heir, settings, entry->name);
    if (!entry->is_inherited && cdc_settings_omits_column(settings, entry->schema, entry->table, entry->name))
        return CDC_HIDDEN;
    return cdc_protection_of_name(settings, entry->schema, entry->table, entry->name);
}

/* ---- remembering ---- */

static void keep_named_entry(struct review *review, int number, const char *schema, const char *table,
                             const char *name, bool is_suspected, bool is_inherited) {
    ASSERT(number > 0);

    struct cdc_hidden_column *entry = NULL;
    for (int i = 0; i < review->own.n && !entry; i++) {
        struct cdc_hidden_column *known = own_entry(review, i);
        if (known->number == number && !strcmp(known->name, name) && !strcmp(known->table, table) &&
            !strcmp(known->schema, schema))
            entry = known;
    }

    if (!entry) {
        vec_push(&review->own, review->hidden->all.n);
        vec_push(&review->hidden->all,
                 (struct cdc_hidden_column){review->table->id, number, xstrdup(schema), xstrdup(table),
                                            xstrdup(name), .is_suspected = is_suspected,
                                            .is_inherited = is_inherited});
        entry = own_entry(review, review->own.n - 1);
        mark_changed(review, entry);

        if (review->attributes.is_dropped) entry->dropped_lsn = review->attributes.lsn;
        review->hidden->has_unshared |= review->attributes.is_dropped;
    }
    if (review->attributes.has_children && !entry->is_of_parent) mark_changed(review, entry);
    entry->is_of_parent |= review->attributes.has_children;
}

/* `owner` is the parent in which the name is hidden; NULL: the table itself. */
static void keep_entry(struct review *review, int number, const struct cdc_parent *owner, const char *name,
                       bool is_suspected) {
    const char *schema = owner ? owner->schema : review->table->schema;
    const char *table = owner ? owner->name : review->table->name;
    keep_named_entry(review, number, schema, table, name, is_suspected, owner != NULL);
}

/* Does nothing unless the settings hide that name, in the table or in one of its parents. */
static void remember(struct review *review, int number, const char *name) {
    const struct cdc_settings *settings = review->settings;
    struct cdc_table *table = review->table;

    /* Migrations add a column to replace one that is sent. Nobody has left such a column out on purpose. */
    bool was_there = review->is_new_table || (number <= review->attributes.n &&
                                              review->attributes.at[number - 1].past == CDC_AS_CREATED);
    bool is_left_out = was_there && review->has_included &&
                       cdc_settings_omits_column(settings, table->schema, table->name, name);
    if (is_left_out || cdc_protection_of_name(settings, table->schema, table->name, name) != CDC_UNPROTECTED)
        keep_entry(review, number, NULL, name, false);

    vec_each (parent, &table->parents)
        if (cdc_protection_of_name(settings, parent->schema, parent->name, name) != CDC_UNPROTECTED)
            keep_entry(review, number, parent, name, false);
}

static int remember_suspects(struct review *review, struct connect_error *error) {
    struct cdc_attributes *attributes = &review->attributes;
    struct cdc_seen_table *seen = cdc_hidden_find_table(review->hidden, review->table->id);
    int64_t newest_table = review->hidden->newest_table, last_column = seen->last_column;

    /* Older offsets lack a parent that is not captured, but its children have had the same columns. */
    if (review->is_parent && !review->is_new_table && !seen->last_column) seen->last_column = attributes->n;

    struct cdc_new_columns columns = {review->table, attributes, .history = CDC_NOT_HIDDEN_BEFORE};
    for (int i = 0; i < review->own.n; i++) {
        const struct cdc_hidden_column *entry = own_entry(review, i);
        columns.has_hidden_column |=
            cdc_protection_of_name(review->settings, entry->schema, entry->table, entry->name) == CDC_HIDDEN;
    }
    if (!review->is_new_table) columns.last_seen = (int)seen->last_column;
    if (newest_table == CDC_INHERITED_CONNECTOR)
        columns.history = CDC_TAKEN_OVER;
    else if (columns.last_seen || (review->is_new_table && newest_table != CDC_NEW_CONNECTOR))
        columns.history = CDC_WATCHED;

    int rc = 0;
    bool has_new_columns = columns.last_seen < attributes->n && columns.history != CDC_NOT_HIDDEN_BEFORE;
    if (has_new_columns && attributes->is_partitioned)
        rc = cdc_attributes_consult_partitions(review->db, review->table->id, attributes, error);

    for (int i = 0; !rc && i < review->settings->hidden_names.n; i++) {
        const struct cdc_hidden_name *pattern = &review->settings->hidden_names.at[i];
        struct cdc_numbers suspects = {0};
        rc = cdc_new_columns_find_suspects(&columns, review->db, pattern, &suspects, error);
        vec_each (number, &suspects) keep_entry(review, *number, NULL, pattern->text, true);
        vec_free(&suspects);
    }

    if (rc || attributes->are_unknown) return rc;

    /* The fingerprints store this too, but only for captured tables. */
    if (review->is_parent && last_column != attributes->n)
        seen->is_unstored = review->hidden->has_unstored = true;
    seen->last_column = attributes->n;
    return 0;
}

/* A column stays hidden if its table leaves a parent, or if the parent is renamed. The catalog does not say
 * where a dropped or detached table has belonged, so a new one counts as a child of each possible parent. */
static int add_former_parents(struct review *review, struct connect_error *error) {
    struct cdc_table *table = review->table;
    struct cdc_seen_table *seen = cdc_hidden_find_table(review->hidden, table->id);

    /* A parent that has no hidden column yet may get one, and lose this child, before our next review. */
    vec_each (parent, &table->parents)
        if (cdc_settings_may_hide_in(review->settings, parent->schema, parent->name) &&
            cdc_seen_table_add_parent(seen, parent->id, parent->schema, parent->name))
            seen->is_unstored = review->hidden->has_unstored = true;

    const struct cdc_attributes *attributes = &review->attributes;
    bool is_unknown = attributes->are_unknown;
    bool may_have_left = review->is_new_table && review->hidden->newest_table != CDC_NEW_CONNECTOR &&
                         !review->is_parent && !table->parents.n &&
                         (!attributes->n || attributes->at[0].past != CDC_AS_CREATED);
    int rc = 0;
    if (may_have_left)
        rc = cdc_attributes_guess_parents(review->db, review->settings, attributes, table, CDC_ALL_TABLES,
                                          false, &table->parents, error);

    /* If the table still exists, begin_former_parents reviews these. */
    vec_each (parent, &seen->parents)
        cdc_parents_add(&table->parents, is_unknown ? parent->id : 0, parent->schema, parent->name)
            ->was_seen = true;

    /* Its parent may be dropped too, and then only the other children remember it. */
    if (may_have_left && is_unknown) {
        hashmap_each (struct cdc_seen_table, other, &review->hidden->tables)
            vec_each (parent, &other->parents)
                cdc_parents_add(&table->parents, parent->id, parent->schema, parent->name);
    }

    vec_each (entry, &review->hidden->all) {
        bool names_parent = entry->table_id == table->id && entry->is_inherited;
        vec_each (parent, &table->parents) names_parent |= entry->table_id == parent->id;

        if (names_parent)
            cdc_parents_add(&table->parents, 0, entry->schema, entry->table);
        else if (may_have_left && is_unknown && entry->is_of_parent) /* it may be dropped too */
            cdc_parents_add(&table->parents, (uint32_t)entry->table_id, entry->schema, entry->table);
    }
    return rc;
}

/* ---- dropped relatives ---- */

/* From a parent that the table has left. A dropped attribute stays marked as inherited after that. */
static bool may_have_been_inherited(const struct cdc_attribute *attribute) {
    if (!attribute->name) return true;
    return !attribute->is_inherited && attribute->past != CDC_AS_CREATED && attribute->past != CDC_AS_ADDED;
}

/* The first attribute that leaving a parent would have altered, or NULL. Leaving skips those that are dropped
 * by then. */
static const struct cdc_attribute *find_first_column(const struct cdc_attributes *attributes) {
    for (int at = 0; at < attributes->n; at++) {
        const struct cdc_attribute *attribute = &attributes->at[at];
        if (attribute->name || (!attribute->is_inherited && !attribute->is_old)) return attribute;
    }
    return NULL;
}

/* Does the table begin with two attributes that may be from a parent that it has left? One alone does not
 * count, because ordinary migrations alter the key of a new table. */
static bool has_left_columns(const struct cdc_attributes *attributes) {
    const struct cdc_attribute *first = find_first_column(attributes);
    if (!first || !may_have_been_inherited(first)) return false;
    return attributes->n > 1 && may_have_been_inherited(&attributes->at[1]);
}

/* Such an attribute may have any number, because a column that the parent adds follows the child's own. */
static bool may_be_left_column(const struct cdc_attributes *attributes, int64_t number) {
    if (number < 1 || number > attributes->n) return false;
    return has_left_columns(attributes) && may_have_been_inherited(&attributes->at[number - 1]);
}

/* The number of the attribute that may have had this name when its table left a parent, or 0. It counts as
 * proof only if the attribute cannot have got the name later. */
static int find_left_column(const struct cdc_attributes *attributes, const char *name, bool *is_proven) {
    int number = name ? cdc_attributes_find(attributes, name) : 0;
    if (number && attributes->at[number - 1].past == CDC_AS_CREATED) number = 0;

    *is_proven = number && may_have_been_inherited(&attributes->at[number - 1]) &&
                 !attributes->at[number - 1].may_be_renamed;
    return number;
}

static void note_stray(struct review *review) {
    const struct cdc_attributes *attributes = &review->attributes;
    struct cdc_seen_table *seen = cdc_hidden_find_table(review->hidden, review->table->id);
    const struct cdc_attribute *first = find_first_column(attributes);
    if (!first) return;

    bool is_unseen = review->is_new_table && review->hidden->newest_table != CDC_NEW_CONNECTOR;
    bool stays_stray = seen->is_stray && !first->is_old;
    review->is_stray = (is_unseen || stays_stray) && may_have_been_inherited(first);
    if (review->is_stray != seen->is_stray) seen->is_unstored = review->hidden->has_unstored = true;
    seen->is_stray = review->is_stray;
}

/* Sets `dropped_lsn` to the end of the WAL if the table is dropped, and otherwise to 0. */
static int find_dropped(struct postgres *db, int64_t table_id, int64_t *dropped_lsn,
                        struct connect_error *error) {
    struct pg_result *result;
    int rc = cdc_query(db, &result, error,
                       "SELECT " CDC_WAL_END_SQL " WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = %u)",
                       (uint32_t)table_id);
    if (rc) return rc;

    *dropped_lsn = db->pq.ntuples(result) ? postgres_number(db, result, 0, 0) : 0;
    db->pq.clear(result);
    return 0;
}

/* May this entry of another table be a column that the table has shared with it, and does not know of? */
static bool may_be_of_relative(const struct review *review, const struct cdc_hidden_column *entry) {
    if (entry->table_id == review->table->id) return false;
    if (entry->dropped_lsn && entry->dropped_lsn < review->attributes.slot_lsn) return false;
    if (former_protection(review->settings, entry, NULL) == CDC_UNPROTECTED) return false;

    for (int i = 0; !review->is_stray && i < review->own.n; i++)
        if (!strcmp(own_entry(review, i)->name, entry->name)) return false;

    /* A sibling reveals a name by its unread changes, so it is known to be dropped. */
    return entry->is_of_parent || (entry->dropped_lsn && !entry->is_suspected);
}

/* The entry goes to the column that has kept its name, or else to each column that may be inherited. */
static void inherit_entry(struct review *review, struct cdc_hidden_column entry) {
    bool is_proven;
    int namesake = find_left_column(&review->attributes, entry.name, &is_proven);

    /* A child's numbers are at most its parent's, so a higher one has taken the name from another column. */
    if (entry.is_of_parent && namesake > entry.number) is_proven = false;

    for (int number = 1; number <= review->attributes.n; number++) {
        if (number != namesake && (is_proven || !may_be_left_column(&review->attributes, number))) continue;

        if (entry.is_suspected) {
            keep_entry(review, number, NULL, entry.name, true);
        } else if (entry.is_of_parent || entry.is_inherited) {
            cdc_parents_add(&review->table->parents, 0, entry.schema, entry.table);
            keep_named_entry(review, number, entry.schema, entry.table, entry.name, false, true);
        } else {
            remember(review, number, entry.name);
        }
    }
}

/* A pattern whose tables are all missing may be for a parent that was dropped before we saw its column. */
static int inherit_pattern(struct review *review, const struct cdc_hidden_name *pattern,
                           struct connect_error *error) {
    const struct cdc_attributes *attributes = &review->attributes;
    bool exists, is_proven;
    int namesake = find_left_column(attributes, pattern->column, &is_proven);
    if (!pattern->table.n || (!namesake && !has_left_columns(attributes))) return 0;

    int rc = cdc_find_matching_table(review->db, &pattern->table, &exists, error);
    if (rc || exists) return rc;

    for (int number = 1; number <= attributes->n; number++)
        if (number == namesake || (!is_proven && may_be_left_column(attributes, number)))
            keep_entry(review, number, NULL, pattern->text, true);
    return 0;
}

/* The catalog has nothing of a dropped parent or sibling. So a stray, and a table whose parent is dropped,
 * count as relatives of each dropped table. */
static int inherit_from_dropped(struct review *review, struct connect_error *error) {
    struct cdc_hidden_columns *hidden = review->hidden;
    const struct cdc_attributes *attributes = &review->attributes;
    bool has_left_lately = has_left_columns(attributes) && !find_first_column(attributes)->is_old;
    int64_t parent_dropped_lsn = 0;
    int rc = 0;
    vec_each (parent, &cdc_hidden_find_table(hidden, review->table->id)->parents)
        if (!rc && !review->is_stray && !parent_dropped_lsn && has_left_lately)
            rc = find_dropped(review->db, parent->id, &parent_dropped_lsn, error);

    bool may_be_orphan = review->is_stray || parent_dropped_lsn;
    for (int i = 0, known = hidden->all.n; !rc && may_be_orphan && i < known; i++) {
        int64_t dropped_lsn = 0;
        if (may_be_of_relative(review, &hidden->all.at[i]))
            rc = find_dropped(review->db, hidden->all.at[i].table_id, &dropped_lsn, error);
        if (dropped_lsn) inherit_entry(review, hidden->all.at[i]);
    }

    for (int i = 0; !rc && review->is_stray && i < review->settings->hidden_names.n; i++)
        rc = inherit_pattern(review, &review->settings->hidden_names.at[i], error);
    return rc;
}

/* ---- step 1 ---- */

/* Call end_review after an error too. */
static int begin_review(struct review *review, struct connect_error *error) {
    struct cdc_hidden_columns *hidden = review->hidden;
    struct cdc_attributes *attributes = &review->attributes;
    struct cdc_table *table = review->table;
    for (int i = 0; i < hidden->all.n; i++)
        if (hidden->all.at[i].table_id == table->id) vec_push(&review->own, i);

    /* A review that seeks no suspects must not hide from the next one that an attribute has changed. */
    bool seeks_suspects = !review->is_recalled && !review->is_unnamed;
    struct hashmap unkept = {0};
    int rc = cdc_attributes_read(review->db, review->settings->slot, table,
                                 seeks_suspects ? &hidden->seen_versions : &unkept, attributes, error);
    hashmap_free_with_values(&unkept);
    if (rc) return rc;

    /* A table may have been created and dropped between two reads of the catalog. */
    bool was_seen = cdc_hidden_find_table(hidden, table->id)->last_column;
    review->is_new_table = table->id > hidden->newest_table || (attributes->are_unknown && !was_seen);
    note_stray(review);
    rc = add_former_parents(review, error);
    if (rc) return rc;

    vec_each (attribute, attributes)
        if (attribute->name && review->settings->columns.include.n)
            review->has_included |= cdc_table_includes(table, review->settings, attribute->name);
    for (int at = 0; at < attributes->n; at++)
        if (attributes->at[at].name) remember(review, at + 1, attributes->at[at].name);

    /* DROP waits for the table's writers, so no change that commits after we saw it has the column. */
    for (int i = 0; i < review->own.n; i++) {
        struct cdc_hidden_column *entry = own_entry(review, i);
        bool is_gone = attributes->is_dropped ||
                       (entry->number <= attributes->n && !attributes->at[entry->number - 1].name);
        if (entry->dropped_lsn || !is_gone) continue;
        entry->dropped_lsn = attributes->lsn;
        mark_changed(review, entry);
    }

    /* Suspects are sought only once, so that is left to a review that has the table's name and parents. */
    if (!seeks_suspects) return 0;
    rc = remember_suspects(review, error);
    return rc ? rc : inherit_from_dropped(review, error);
}

static void end_review(struct review *review) {
    cdc_attributes_free(&review->attributes);
    vec_free(&review->own);
    if (review->is_parent) cdc_table_destroy(review->table);
}

/* ---- the rule ---- */

/* Was the first attribute altered lately by a command that altered another one too? */
static bool shows_leaving(const struct review *child) {
    const struct cdc_attribute *first = find_first_column(&child->attributes);
    if (!first) return false;

    return (child->is_stray || !first->is_old) && may_have_been_inherited(first) && !first->may_be_renamed;
}

/* A guess needs only fitting columns, so it also finds tables that show no sign of having been a parent.
 * Any migration looks like the ANALYZE that clears that sign, so then the child must show one. */
static bool has_had_children(const struct review *parent, const struct review *child) {
    return parent->attributes.has_children || parent->is_recalled ||
           (parent->attributes.may_have_had_children && shows_leaving(child));
}

/* A child that we never saw attached has not shared its entries, so it may have renamed the parent's column
 * after it left. That is only a doubt about the child, so nothing passes to the parent by it. */
static bool may_be_renamed_since(const struct review *child, int64_t number, const struct review *parent,
                                 int64_t original) {
    const struct cdc_attributes *attributes = &child->attributes;
    if (!parent->is_former || !has_had_children(parent, child)) return false;
    if (!may_be_left_column(attributes, number) || attributes->at[number - 1].is_inherited) return false;

    bool was_attached = cdc_hidden_find_table(child->hidden, child->table->id)->parents.n;
    bool has_left_unseen = !was_attached && shows_leaving(child) && !attributes->at[number - 1].is_old;
    if (!child->is_stray && !has_left_unseen) return false;

    bool is_proven;
    find_left_column(attributes, cdc_attributes_name(&parent->attributes, original), &is_proven);
    return !is_proven && attributes->at[number - 1].may_be_renamed;
}

/* May the child's attribute `number`, which a change calls `name`, be the parent's attribute `original`? */
static bool may_be_inherited(const struct review *child, int64_t number, const char *name,
                             const struct review *parent, int64_t original) {
    /* A child has its parent's names, but not its numbers. */
    const char *today = cdc_attributes_name(&child->attributes, number);
    int namesake = today ? cdc_attributes_find(&parent->attributes, today) : 0;
    if (namesake && namesake == original) return true;

    /* While the child is attached, each column of the parent has its namesake there. */
    bool is_attached = parent->is_current && !child->attributes.are_unknown;
    if (is_attached && (namesake || cdc_attributes_name(&parent->attributes, original))) return false;

    /* Leaving alters each inherited attribute. If that was long ago, the two have shared their entries. */
    if (parent->is_former && number >= 1 && number <= child->attributes.n) {
        const struct cdc_attribute *attribute = &child->attributes.at[number - 1];
        if (attribute->is_old && !(attribute->is_inherited && child->has_moved_ancestor)) return false;
    }
    return cdc_attributes_may_have_had_name(&parent->attributes, original, name);
}

/* May the table's column be the attribute `original` of `owner`, which is the same review or a parent's? */
static bool may_be(const struct review *review, int place, const struct review *owner, int64_t original) {
    const struct cdc_attributes *attributes = &review->attributes;
    const struct cdc_table *table = review->table;
    if (owner == review) return cdc_attributes_may_be(attributes, table, place, original);

    const char *name = table->columns[place].name;
    if (attributes->are_unknown) return may_be_inherited(review, 0, name, owner, original);
    for (int number = place + 1; number <= attributes->n; number++)
        if (cdc_attributes_may_be(attributes, table, place, number) &&
            (may_be_inherited(review, number, name, owner, original) ||
             may_be_renamed_since(review, number, owner, original)))
            return true;
    return false;
}

/* A dropped table proves nothing by itself. But while it is attached, only its parent can rename its columns.
 * So if a change has the parent's columns, with the hidden one in its place, the parent's entry decides. */
static bool is_left_to_parent(const struct review *review, const struct cdc_hidden_column *entry) {
    const struct review *parent = review->model;
    for (int i = 0; parent && !entry->is_suspected && i < parent->own.n; i++) {
        const struct cdc_hidden_column *original = own_entry(parent, i);
        const char *today = cdc_attributes_name(&parent->attributes, original->number);
        if (!today || strcmp(original->name, entry->name) != 0) continue;

        for (int place = 0; place < review->table->columns_n; place++)
            if (!strcmp(review->table->columns[place].name, today)) return true;
    }
    return false;
}

/* The columns that would expose an entry. */
struct doubts {
    bool *has_place;
    const struct cdc_hidden_column *entry; /* the first such entry, or NULL */
    int likeliest;                         /* its place, if the fewest columns were dropped */
};

/* Step 2, for the entries of one owner. */
static void find_doubts(const struct review *review, const struct review *owner, struct doubts *doubts) {
    const struct cdc_settings *settings = review->settings;
    const struct cdc_table *table = review->table;

    for (int i = 0; i < owner->own.n; i++) {
        /* A database that was restored to an earlier time may have a dropped column again. */
        const struct cdc_hidden_column *entry = own_entry(owner, i);
        bool was_dropped = entry->dropped_lsn && !owner->is_former &&
                           !cdc_attributes_name(&owner->attributes, entry->number) &&
                           (!table->change_lsn || entry->dropped_lsn < table->change_lsn);
        const struct cdc_table *heir = owner == review || owner->is_unnamed ? NULL : table;
        enum cdc_protection needed = former_protection(settings, entry, heir);
        if (was_dropped || needed == CDC_UNPROTECTED || is_left_to_parent(owner, entry)) continue;

        for (int place = 0; place < table->columns_n; place++) {
            struct cdc_column *column = &table->columns[place];
            if (!may_be(review, place, owner, entry->number)) continue;

            column->may_be_renamed_hidden |= needed == CDC_HIDDEN && strcmp(column->name, entry->name) != 0;
            if (!cdc_table_includes(table, settings, column->name) ||
                cdc_protection_in_table(table, settings, column->name) >= needed ||
                cdc_table_approves(table, settings, column->name))
                continue;

            doubts->has_place[place] = true;
            if (!doubts->entry || (doubts->entry == entry && place < entry->number))
                *doubts = (struct doubts){doubts->has_place, entry, place};
        }
    }
}

static const char *choose_remedy(const struct cdc_settings *settings, const struct cdc_hidden_column *entry,
                                 const struct cdc_column *column) {
    bool is_masked =
        cdc_protection_of_name(settings, entry->schema, entry->table, entry->name) != CDC_UNPROTECTED &&
        cdc_patterns_find(&settings->columns.exclude, entry->schema, entry->table, entry->name) < 0;

    if (is_masked && column->type.kind == CDC_TEXT) return "Add that name to its mask.";
    if (settings->columns.include.n) return "Take that name out of column.include.list.";
    return "Add that name to column.exclude.list.";
}

static int fail_doubts(const struct review *review, const struct doubts *doubts,
                       struct connect_error *error) {
    const struct cdc_table *table = review->table;

    struct strbuf others;
    strbuf_init(&others, 2 * NAMES_TEXT);
    for (int place = 0; place < table->columns_n && others.len < NAMES_TEXT; place++)
        if (doubts->has_place[place] && place != doubts->likeliest)
            strbuf_addf(&others, "%s%s", others.len ? ", " : " Decide in the same way about its columns ",
                        table->columns[place].name);
    if (others.len) strbuf_adds(&others, ".");
    if (review->attributes.is_dropped) strbuf_adds(&others, " The table is dropped, so nothing is proven.");

    const struct cdc_hidden_column *entry = doubts->entry;
    const struct cdc_column *column = &table->columns[doubts->likeliest];
    const char *remedy = choose_remedy(review->settings, entry, column);
    if (entry->is_suspected)
        connect_fail(error, OE_INVALID,
                     "A column that the pattern %s hides may have been renamed before the connector saw it, "
                     "and may appear under the name %s.%s.%s. %s If it never had a hidden name, add it to "
                     "column.safe.list instead, or remove an obsolete pattern.%s",
                     entry->name, table->schema, table->name, column->name, remedy, strbuf_str(&others));
    else
        connect_fail(error, OE_INVALID,
                     "The hidden column %s.%s.%s may appear under the name %s.%s.%s. %s If that column's "
                     "values may be sent, add it to column.safe.list instead.%s",
                     entry->schema, entry->table, entry->name, table->schema, table->name, column->name,
                     remedy, strbuf_str(&others));
    strbuf_free(&others);
    return OE_INVALID;
}

/* A change's columns have the defaults of today's columns that they are guessed to be. A schema must not show
 * the default of a hidden column by such a guess. */
static void keep_proven_numbers(const struct review *review) {
    struct cdc_table *table = review->table;

    for (int place = 0; place < table->columns_n; place++) {
        struct cdc_column *column = &table->columns[place];
        int proven = cdc_attributes_prove_number(&review->attributes, table, place);
        for (int i = 0; column->number != proven && i < review->own.n; i++)
            if (own_entry(review, i)->number == column->number && !own_entry(review, i)->is_suspected)
                column->default_expression = column->initial_value = NULL;
        column->number = proven;
    }
}

/* ---- learning from a change, and from relatives ---- */

/* Step 3: a change may show a name that the catalog never had while we looked. This comes after step 2,
 * because two columns of one change are never the same. */
static void remember_columns(struct review *review) {
    const struct cdc_attributes *attributes = &review->attributes;
    const struct cdc_table *table = review->table;

    for (int place = 0; place < table->columns_n; place++) {
        const char *name = table->columns[place].name;
        if (attributes->are_unknown) remember(review, place + 1, name);
        for (int number = place + 1; number <= attributes->n; number++)
            if (cdc_attributes_may_be(attributes, table, place, number)) remember(review, number, name);
    }
}

/* May the two attributes be one column? While both exist and the child is attached, they have one name. */
static bool may_share(const struct review *child, int64_t number, const char *name,
                      const struct review *parent, int64_t original) {
    const char *today = cdc_attributes_name(&child->attributes, number);
    bool may_differ = parent->is_former && has_had_children(parent, child);
    if (today && !may_differ) return cdc_attributes_find(&parent->attributes, today) == original;
    return may_be_inherited(child, number, name, parent, original);
}

/* A former child may have an entry only because it may be a column of the parent. Handing that back would
 * spread the doubt. A parent that knows the name suspects its own new columns (new_columns.h). */
static bool is_known_to_parent(const struct review *child, const struct cdc_hidden_column *entry,
                               const struct review *parent) {
    for (int i = 0; parent->is_former && i < parent->own.n; i++) {
        const struct cdc_hidden_column *original = own_entry(parent, i);
        if (!strcmp(original->name, entry->name) &&
            (may_share(child, entry->number, entry->name, parent, original->number) ||
             may_be_renamed_since(child, entry->number, parent, original->number)))
            return true;
    }
    return false;
}

/* One child may reveal a hidden name, and the parent keeps it for the others. */
static void share_with_parent(const struct review *child, struct review *parent) {
    if (!has_had_children(parent, child)) return;

    int entries_before = parent->own.n;
    for (int i = 0; i < child->own.n; i++) {
        struct cdc_hidden_column entry = *own_entry(child, i);
        if (former_protection(child->settings, &entry, child->table) == CDC_UNPROTECTED) continue;
        if (is_known_to_parent(child, &entry, parent)) continue;

        for (int original = 1; original <= parent->attributes.n; original++) {
            /* A name that the child got after it had left says nothing about the parent. */
            if (parent->is_former &&
                !cdc_attributes_may_have_had_name(&parent->attributes, original, entry.name))
                continue;
            if (may_share(child, entry.number, entry.name, parent, original))
                keep_entry(parent, original, NULL, entry.name, entry.is_suspected);
        }
    }
    child->hidden->has_unshared |= parent->own.n > entries_before;
}

/* A child keeps the parent's entries too, because it may have left by the time that its changes are read. */
static void share_with_child(struct review *child, const struct review *parent) {
    for (int i = 0; i < parent->own.n; i++) {
        struct cdc_hidden_column entry = *own_entry(parent, i);

        for (int number = 1; number <= child->attributes.n; number++) {
            const char *today = cdc_attributes_name(&child->attributes, number);
            if (!today) continue;
            if (!may_share(child, number, today, parent, entry.number) &&
                !may_be_renamed_since(child, number, parent, entry.number))
                continue;

            if (entry.is_suspected)
                keep_entry(child, number, NULL, entry.name, true);
            else if (parent->is_unnamed)
                keep_named_entry(child, number, entry.schema, entry.table, entry.name, false, false);
            else
                remember(child, number, entry.name);
        }
    }
}

/* ---- the review ---- */

enum parent_origin { PARENT_LISTED, PARENT_GUESSED, PARENT_RECALLED };

/* Step 1 for a parent. It joins `parents`, unless it is there already or can show nothing about the child. */
static int begin_parent(const struct review *child, const struct cdc_parent *about, enum parent_origin origin,
                        struct reviews *parents, struct connect_error *error) {
    if (!about->id) return 0;
    vec_each (known, parents)
        if (origin != PARENT_LISTED && known->table->id == about->id) return 0;

    struct review parent = {child->hidden,
                            child->db,
                            child->settings,
                            cdc_table_create(about->id, about->schema, about->name, 'd'),
                            .is_parent = true,
                            .is_current = about->is_current,
                            .is_former = !about->is_current && !child->attributes.are_unknown,
                            .is_unnamed = origin == PARENT_GUESSED,
                            .is_recalled = origin == PARENT_RECALLED};

    /* A former child has the names from when it left, which may have been before the change. */
    if (!parent.is_former) parent.table->change_lsn = child->table->change_lsn;
    parent.table->is_catalog_behind = child->table->is_catalog_behind;
    int rc = begin_review(&parent, error);

    if (parent.is_former && parent.attributes.is_dropped)
        end_review(&parent);
    else
        vec_push(parents, parent);
    return rc;
}

/* Leaving a parent alters the inherited columns, which come first in a table that was created as a child. */
static bool may_have_left_lately(const struct cdc_attributes *attributes) {
    const struct cdc_attribute *first = find_first_column(attributes);
    return first ? !first->is_old : attributes->are_unknown;
}

/* The same for all parents that an existing table has left or may have left, alone or with an ancestor. */
static int begin_former_parents(struct review *review, struct reviews *parents, struct connect_error *error) {
    struct cdc_parents guessed = {0};
    enum cdc_candidates candidates = shows_leaving(review) ? CDC_DESPITE_ANALYZE : CDC_TABLES_WITH_CHILDREN;
    bool may_have_renamed = review->is_stray && has_left_columns(&review->attributes);

    int rc = 0;
    if (review->is_stray || may_have_left_lately(&review->attributes))
        rc = cdc_attributes_guess_parents(review->db, review->settings, &review->attributes, review->table,
                                          candidates, may_have_renamed, &guessed, error);

    vec_each (parent, parents) {
        if (rc || !parent->is_current || !may_have_left_lately(&parent->attributes)) continue;
        review->has_moved_ancestor = true;
        rc = cdc_attributes_guess_parents(review->db, review->settings, &parent->attributes, review->table,
                                          CDC_TABLES_WITH_CHILDREN, false, &guessed, error);
    }

    vec_each (about, &cdc_hidden_find_table(review->hidden, review->table->id)->parents)
        if (!rc) rc = begin_parent(review, about, PARENT_RECALLED, parents, error);
    vec_each (about, &guessed)
        if (!rc) rc = begin_parent(review, about, PARENT_GUESSED, parents, error);
    cdc_parents_free(&guessed);
    return rc;
}

static int review_columns(struct review *review, enum cdc_hidden_purpose purpose,
                          struct connect_error *error) {
    struct cdc_table *table = review->table;
    int rc = begin_review(review, error);

    struct reviews parents = {0};
    vec_each (about, &table->parents)
        if (!rc) rc = begin_parent(review, about, PARENT_LISTED, &parents, error);
    if (!rc && !review->attributes.is_dropped) rc = begin_former_parents(review, &parents, error);

    vec_each (parent, &parents)
        if (!rc && review->attributes.is_dropped && parent->attributes.is_partitioned &&
            cdc_attributes_may_have_had_columns(&parent->attributes, table))
            review->model = parent;

    if (!rc) {
        struct doubts doubts = {xcalloc((size_t)table->columns_n + 1, sizeof(bool))};
        find_doubts(review, review, &doubts);
        vec_each (parent, &parents) find_doubts(review, parent, &doubts);
        if (doubts.entry && purpose == CDC_HIDDEN_CHECK) rc = fail_doubts(review, &doubts, error);
        free(doubts.has_place);
    }
    if (!rc) {
        remember_columns(review);
        vec_each (parent, &parents) {
            share_with_parent(review, parent);
            share_with_child(review, parent);
        }
        keep_proven_numbers(review);
    }

    vec_each (parent, &parents) end_review(parent);
    vec_free(&parents);
    end_review(review);
    return rc;
}

int cdc_hidden_review(struct cdc_hidden_columns *hidden, struct postgres *db, struct cdc_table *table,
                      const struct cdc_settings *settings, enum cdc_hidden_purpose purpose,
                      struct connect_error *error) {
    /* The key is noted even while nothing is hidden, because a later setting may hide one of its columns. */
    int rc = 0;
    if (cdc_settings_hides_columns(settings))
        rc = review_columns(&(struct review){hidden, db, settings, table}, purpose, error);
    if (!rc) rc = cdc_table_choose_key(table, settings, error);
    if (rc) return rc;

    const struct cdc_column *exposed = cdc_hidden_keys_review(hidden, table, settings, purpose);
    return exposed && purpose == CDC_HIDDEN_CHECK ? cdc_fail_hidden_key(table, exposed, error) : 0;
}

int cdc_hidden_remember_parent(struct cdc_hidden_columns *hidden, struct postgres *db, uint32_t id,
                               const char *schema, const char *name, const struct cdc_settings *settings,
                               struct connect_error *error) {
    if (!cdc_settings_hides_columns(settings)) return 0;

    struct review parent = {hidden, db, settings, cdc_table_create(id, schema, name, 'd'), .is_parent = true};
    int rc = begin_review(&parent, error);
    end_review(&parent);
    return rc;
}

static bool is_listed(const struct cdc_list *list, int64_t table_id) {
    for (int i = 0; i < list->n; i++)
        if (list->at[i].id == table_id) return true;
    return false;
}

int cdc_hidden_note_dropped_parents(struct cdc_hidden_columns *hidden, struct postgres *db,
                                    const struct cdc_list *reviewed, struct connect_error *error) {
    vec_each (entry, &hidden->all) {
        /* A parent that was dropped after the list was read may have left a child that the list lacks. */
        if (!entry->is_of_parent || entry->dropped_lsn || is_listed(reviewed, entry->table_id)) continue;

        int rc = find_dropped(db, entry->table_id, &entry->dropped_lsn, error);
        if (rc) return rc;
        if (entry->dropped_lsn) entry->is_unstored = hidden->has_unstored = true;
    }
    return 0;
}
