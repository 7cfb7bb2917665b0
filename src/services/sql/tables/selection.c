#include "services/sql/tables/selection.h"

#include "base/mem.h"
#include "base/sort.h"
#include "client/scan/locate.h"
#include "data/formats/framing.h"
#include "services/sql/tables/bytes.h"
#include "services/sql/tables/cell.h"

enum {
    INDEXED_KEYS_MAX = 100, /* each costs a request to each leader */
    MEMORY_MAX = 256 << 20,
};

/* ---- bounds ---- */

static bool has_integer(const struct sql_wanted_integers *wanted, int64_t value) {
    if (value < wanted->least || value > wanted->most) return false;
    return !wanted->listed || sorted_find_value(wanted->listed, wanted->listed_n, value);
}

static bool has_key(const struct sql_selection *selection, struct kstr key) {
    return !selection->keys || sorted_find_value(selection->keys, selection->keys_n, key);
}

bool sql_selection_has(const struct sql_selection *selection, const struct record *record) {
    return has_key(selection, (struct kstr){(const char *)record->key, record->key_len}) &&
           has_integer(&selection->times, sql_time_of_record(record->timestamp)) &&
           has_integer(&selection->offsets, record->offset);
}

/* These two return false if the arena is full. */

static bool narrow_integers(struct sql_wanted_integers *wanted, const struct sql_bound *bound,
                            struct arena *arena) {
    if (bound->comparison != SQL_EQUAL) {
        int64_t value = bound->values->integer;
        if (bound->comparison == SQL_AT_LEAST && value > wanted->least) wanted->least = value;
        if (bound->comparison == SQL_AT_MOST && value < wanted->most) wanted->most = value;
        return true;
    }

    int64_t *listed = arena_calloc(arena, (size_t)bound->values_n, sizeof *listed);
    if (!listed) return false;
    int n = 0;
    for (int i = 0; i < bound->values_n; i++)
        if (has_integer(wanted, bound->values[i].integer)) listed[n++] = bound->values[i].integer;
    sort_values(listed, n);

    *wanted = (struct sql_wanted_integers){n ? listed[0] : 1, n ? listed[n - 1] : 0, listed, n};
    return true;
}

/* Without a schema a key has one form. Avro's string has one for each id, one without an id for records that
 * name the schema in a header, and the plain text. */
static int count_key_forms(const struct sql_layout *layout) {
    return layout->key.schema ? layout->key_ids_n + 2 : 1;
}

static bool write_key_forms(const struct sql_layout *layout, struct kstr text, struct arena *arena,
                            struct kstr *forms) {
    if (!sql_bytes_of_text(text, arena, &forms[0])) return false;
    if (!forms[0].s) forms[0].s = "";

    for (int i = 0; i < layout->key_ids_n; i++) {
        uint8_t *bytes = arena_calloc(arena, 1, FRAMING_ID_BYTES + VARLONG_MAX + (size_t)text.len);
        if (!bytes) return false;
        put_i32(bytes + 1, layout->key_ids[i]);
        int32_t len = FRAMING_ID_BYTES + (int32_t)put_varlong(bytes + FRAMING_ID_BYTES, text.len);
        if (text.len) memcpy(bytes + len, text.s, (size_t)text.len);

        forms[i + 2] = (struct kstr){(const char *)bytes, len + text.len};
        forms[1] = (struct kstr){forms[i + 2].s + FRAMING_ID_BYTES, forms[i + 2].len - FRAMING_ID_BYTES};
    }
    return true;
}

/* Under most schemas, many strings of bytes are shown as the same key. So are those that a string shows as
 * U+FFFD, and those that no schema decodes are shown as \x. */
static bool has_known_forms(const struct sql_table *table, const struct sql_bound *bound) {
    const struct sql_layout *layout = table->layout;
    if (!layout->key.schema) return true;
    if (table->pinned) return false; /* a stream may have nobody to warn, so it decodes every key */

    for (int i = 0; i < bound->values_n; i++) {
        struct kstr text = bound->values[i].text;
        if (text.len >= 2 && !memcmp(text.s, "\\x", 2)) return false;
        for (int32_t k = 0; k + 3 <= text.len; k++)
            if (!memcmp(text.s + k, "\xEF\xBF\xBD", 3)) return false;
    }
    return layout->key_ids_n > 0;
}

static bool has_key_id(const struct sql_layout *layout, int32_t id) {
    for (int i = 0; i < layout->key_ids_n; i++)
        if (layout->key_ids[i] == id) return true;
    return false;
}

/* The sample does not note the schemas that headers name, and may have grown since the layout was built. */
static bool may_have_other_ids(const struct sql_table *table) {
    const struct sql_sample *sample = table->sample;
    mutex_lock(table->sample_lock);
    bool may = sample->has_schema_header || sql_sample_count_unread(sample, table->topic) > 0;
    for (int i = 0; i < sample->key_ids_n; i++) may |= !has_key_id(table->layout, sample->key_ids[i]);
    mutex_unlock(table->sample_lock);
    return may;
}

/* Reading the whole topic instead would make lookups slow because of a schema that it hardly ever uses. */
static void warn_of_other_schemas(const struct sql_table *table) {
    struct sql_error report;
    sql_fail(&report, "01000",
             "the lookup in topic \"%s\" finds only keys that are Avro strings or plain text, and misses any "
             "that were written with another of the registry's schemas",
             table->topic->name);
    sql_add_hint(&report, "A condition on concat(_key) reads every record.");
    sql_warnings_add(table->warnings, &report);
}

static bool narrow_keys(struct sql_selection *selection, const struct sql_table *table,
                        const struct sql_bound *bound) {
    struct sql_layout widened = *table->layout, *layout = &widened;
    if (layout->key.schema && may_have_other_ids(table) &&
        !sql_layout_add_unseen_key_ids(layout, bound, &selection->arena))
        warn_of_other_schemas(table);

    int forms_n = count_key_forms(layout), n = 0;
    struct kstr *keys =
        arena_calloc(&selection->arena, (size_t)bound->values_n * (size_t)forms_n, sizeof *keys);
    if (!keys) return false;

    for (int i = 0; i < bound->values_n; i++) {
        struct kstr *forms = &keys[n];
        if (!write_key_forms(layout, bound->values[i].text, &selection->arena, forms)) return false;
        for (int k = 0; k < forms_n; k++)
            if (has_key(selection, forms[k])) keys[n++] = forms[k];
    }
    sort_values(keys, n);

    selection->keys = keys;
    selection->keys_n = 0;
    for (int i = 0; i < n; i++)
        if (!i || !kstr_equal(keys[i], keys[i - 1])) keys[selection->keys_n++] = keys[i];
    return true;
}

static bool apply_bound(struct sql_selection *selection, const struct sql_table *table,
                        const struct sql_bound *bound) {
    int own = bound->column - table->layout->fields_n;

    if (own == SQL_OWN_KEY && bound->comparison == SQL_EQUAL && has_known_forms(table, bound)) {
        selection->tests_records = true;
        selection->is_exact = false;
        return narrow_keys(selection, table, bound);
    }
    if (table->is_latest || own < SQL_OWN_PARTITION || own > SQL_OWN_TIMESTAMP) {
        selection->is_exact = false;
        return true;
    }

    if (own == SQL_OWN_PARTITION) return narrow_integers(&selection->partitions, bound, &selection->arena);
    selection->tests_records = true;
    return narrow_integers(own == SQL_OWN_OFFSET ? &selection->offsets : &selection->times, bound,
                           &selection->arena);
}

/* A bound's "at least" may stand for "greater than". These have the same conditions exactly. */
static void apply_top_range(struct sql_selection *selection, const struct sql_table *table,
                            const struct sql_top_range *range) {
    int own = range->column - table->layout->fields_n;
    if (table->is_latest || (own != SQL_OWN_OFFSET && own != SQL_OWN_TIMESTAMP)) {
        selection->is_exact = false;
        return;
    }

    struct sql_wanted_integers *wanted = own == SQL_OWN_OFFSET ? &selection->offsets : &selection->times;
    if (range->least > wanted->least) wanted->least = range->least;
    if (range->most < wanted->most) wanted->most = range->most;
    selection->tests_records = true;
}

/* ---- where to read ---- */

static void select_offsets(struct sql_selection *selection, const struct sql_table *table,
                           int32_t partition) {
    const struct sql_wanted_integers *offsets = &selection->offsets;
    const struct sql_partition *extent = &table->topic->partitions[partition];
    struct sql_range range = {extent->start, extent->end};
    if (table->pinned) range = table->pinned[partition];

    if (offsets->least > range.from) range.from = offsets->least;
    if (offsets->most < range.to) range.to = offsets->most + 1;
    if (offsets->listed)
        sql_ranges_add_offsets(&selection->ranges[partition], offsets->listed, offsets->listed_n, range);
    else
        sql_ranges_add(&selection->ranges[partition], range, 0);
}

int sql_ranges_cut_at_time(struct sql_ranges *ranges, int32_t first, int n, int64_t us,
                           struct sql_retry *retry, struct sql_error *error) {
    if (us <= 0) return 0; /* to ListOffsets, negative times mean something else */

    const struct sql_topic *topic = retry->topic;
    struct offset_at *queries = xcalloc((size_t)n + 1, sizeof *queries);
    int asked = 0;
    for (int32_t i = first; i < first + n; i++)
        if (ranges[i - first].n)
            queries[asked++] =
                (struct offset_at){kstr_of(topic->name), i, topic->leaders[i].node, (us - 1) / 1000 + 1};

    int err = sql_topic_ask_offsets(retry, queries, asked, error);
    for (int i = 0; i < asked && !err; i++)
        sql_ranges_cut(&ranges[queries[i].partition - first],
                       queries[i].offset < 0 ? INT64_MAX : queries[i].offset);
    free(queries);
    return err;
}

/* Adds the places where one key may be to found[partition], in no order. Each partition has at most one range
 * in the selection. Returns whether an index has answered. */
static bool locate_one_key(const struct sql_selection *selection, const struct sql_topic *topic,
                           struct pooled_client *pooled, struct kstr key, struct sql_ranges *found) {
    struct located *partitions = xcalloc((size_t)topic->partitions_n + 1, sizeof *partitions);
    struct located **open = xcalloc((size_t)topic->partitions_n + 1, sizeof(struct located *));
    bool has_index = false;
    int open_n = 0;

    for (int32_t i = 0; i < topic->partitions_n; i++) {
        const struct sql_ranges *ranges = &selection->ranges[i];
        if (!ranges->n) continue;
        partitions[i] = (struct located){i, topic->leaders[i].node, ranges->at->from, ranges->at->to};
        open[open_n++] = &partitions[i];
    }

    /* An answer may cover only the beginning of what was asked. */
    while (open_n) {
        locate_key(&pooled->admin, kstr_of(topic->name), key, false, open, open_n);
        int left = 0;
        for (int i = 0; i < open_n; i++) {
            struct located *one = open[i];
            has_index |= !one->not_offered;
            for (int32_t k = 0; k < one->ranges_n; k++)
                vec_push(&found[one->partition],
                         (struct sql_range){one->ranges[k].from_offset, one->ranges[k].to_offset});

            one->from = one->to;
            one->to = selection->ranges[one->partition].at->to;
            if (one->from < one->to) open[left++] = one;
        }
        open_n = left;
    }

    for (int32_t i = 0; i < topic->partitions_n; i++) free(partitions[i].ranges);
    free(partitions);
    free(open);
    return has_index;
}

/* Any partition may have the key: producers choose partitions as they like. */
static int cut_by_keys(struct sql_selection *selection, const struct sql_table *table,
                       const atomic_bool *is_cancelled, struct sql_error *error) {
    struct sql_ranges *found = xcalloc((size_t)selection->partitions_n + 1, sizeof *found);
    struct pooled_client *pooled = pooled_client_take(&table->cluster->pool);
    int err = 0;

    for (int i = 0; i < selection->keys_n && !err; i++) {
        selection->uses_key_index |=
            locate_one_key(selection, table->topic, pooled, selection->keys[i], found);
        err = sql_check_cancelled(is_cancelled, error);
    }
    pooled_client_return(pooled);

    for (int i = 0; i < selection->partitions_n; i++) {
        sort_by(found[i].at, found[i].n, from);
        selection->ranges[i].n = 0;
        vec_each (range, &found[i]) sql_ranges_add(&selection->ranges[i], *range, 0);
        vec_free(&found[i]);
    }
    free(found);
    return err;
}

int sql_selection_init(struct sql_selection *selection, const struct sql_table *table,
                       const struct sql_scan_request *request, struct sql_error *error) {
    const struct sql_wanted_integers any = {INT64_MIN, INT64_MAX};
    int n = table->topic->partitions_n;
    *selection = (struct sql_selection){any, any, any, .is_exact = true, .partitions_n = n};
    selection->ranges = xcalloc((size_t)n + 1, sizeof *selection->ranges);
    arena_init(&selection->arena, MEMORY_MAX);

    for (int i = 0; i < request->bounds_n; i++)
        if (!apply_bound(selection, table, &request->bounds[i])) return sql_fail_memory(error);
    for (int i = 0; i < request->top.ranges_n; i++)
        apply_top_range(selection, table, &request->top.ranges[i]);
    if (selection->times.least > selection->times.most || (selection->keys && !selection->keys_n)) return 0;

    for (int32_t i = 0; i < n; i++)
        if (has_integer(&selection->partitions, i)) select_offsets(selection, table, i);
    if (selection->offsets.listed) return 0; /* no index would make that less */

    struct sql_retry retry = {table->cluster, table->topic, request->context->is_cancelled};
    selection->uses_time_index = selection->times.least > 0;
    if (sql_ranges_cut_at_time(selection->ranges, 0, n, selection->times.least, &retry, error))
        return OE_INVALID;

    if (!selection->keys || selection->keys_n > INDEXED_KEYS_MAX) return 0;
    return cut_by_keys(selection, table, retry.is_cancelled, error);
}

void sql_selection_free(struct sql_selection *selection) {
    for (int i = 0; i < selection->partitions_n; i++) vec_free(&selection->ranges[i]);
    free(selection->ranges);
    arena_free(&selection->arena);
}
