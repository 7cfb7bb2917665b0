#include "services/sql/continuous/lookup.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "services/sql/continuous/truncation.h"
#include "services/sql/tables/decoder.h"
#include "services/sql/tables/latest.h"

enum {
    /* Compaction removes a tombstone after delete.retention.ms, a day by default. None may go unseen. */
    STALE_MS = 60 * 60 * 1000,
    ROW_MEMORY_MAX = 512 << 20,
    SHAPE_MAX = 1 << 20,
};

/* A key's last record in one partition. Its values are followed by the items of their arrays, the key, and
 * their texts. Each partition's is kept, because a later record with an earlier time can make another
 * partition's the newest. */
struct entry {
    struct entry *next; /* the next entry with the same key */
    int64_t offset, timestamp;
    int32_t partition;
    bool is_tombstone; /* it has no values, and keeps out older records of other partitions */
    size_t bytes;
    struct sql_value values[];
};

/* What has been read of a partition. */
struct progress {
    int64_t from, to;
    struct sql_read read;
};

struct sql_lookup {
    struct sql_relation relation; /* first */
    struct hashmap entries;       /* by key */
    int64_t bytes, updated_ms;
    struct sql_tally misfits;

    /* What the entries were made for. */
    struct uuid topic_id;
    struct strbuf shape;
    VEC(int) columns;          /* the table's, for each value */
    VEC(struct progress) read; /* by partition */
};

/* NULL: retention has deleted all records of the key. */
static const struct entry *find_newest(const struct sql_lookup *lookup, const struct entry *first) {
    const struct entry *newest = NULL;
    for (const struct entry *entry = first; entry; entry = entry->next) {
        if (entry->offset < lookup->read.at[entry->partition].from) continue;
        if (!newest || sql_is_newer(entry->timestamp, entry->partition, newest->timestamp, newest->partition))
            newest = entry;
    }
    return newest;
}

/* Takes the entry that *link points to out of its list. */
static void remove_entry(struct sql_lookup *lookup, struct entry **link) {
    struct entry *entry = *link;
    *link = entry->next;
    lookup->bytes -= (int64_t)entry->bytes;
    free(entry);
}

static void free_entries(struct sql_lookup *lookup, struct entry *first) {
    while (first) remove_entry(lookup, &first);
}

/* ---- as a source ---- */

struct lookup_scan {
    struct sql_scan base;
    const struct sql_lookup *lookup;
    size_t at;
    int columns_n;
    int places[]; /* in an entry's values, for each column of the request */
};

static int open_scan(const struct sql_relation *relation, const struct sql_scan_request *request,
                     struct sql_scan **out, struct sql_error *error) {
    const struct sql_lookup *lookup = (const struct sql_lookup *)relation;
    struct lookup_scan *scan = xcalloc(1, sizeof *scan + (size_t)request->columns_n * sizeof(int));
    scan->base.parts = 1;
    scan->lookup = lookup;
    scan->columns_n = request->columns_n;

    for (int i = 0; i < request->columns_n; i++) {
        int *place = &scan->places[i];
        while (*place < lookup->columns.n && lookup->columns.at[*place] != request->columns[i]) ++*place;
        if (*place < lookup->columns.n) continue;

        free(scan);
        return sql_fail(error, "XX000", "the engine asks for a column of \"%s\" that the plan does not use",
                        relation->name);
    }
    *out = &scan->base;
    return 0;
}

static int read_rows(struct sql_scan *base, int part, struct sql_rows *rows, struct sql_error *error) {
    struct lookup_scan *scan = (struct lookup_scan *)base;
    for (rows->n = 0; rows->n < SQL_ROWS_MAX;) {
        const struct entry *entry = hashmap_next_value(&scan->lookup->entries, &scan->at);
        if (!entry) break;
        entry = find_newest(scan->lookup, entry);
        if (!entry || entry->is_tombstone) continue;

        for (int i = 0; i < scan->columns_n; i++) rows->columns[i][rows->n] = entry->values[scan->places[i]];
        rows->n++;
    }
    return 0;
}

static void close_scan(struct sql_scan *scan) { free(scan); }

static const struct sql_source lookup_source = {open_scan, read_rows, close_scan};

/* ---- its life ---- */

struct sql_lookup *sql_lookup_create(void) {
    return xcalloc(1, sizeof(struct sql_lookup));
}

static void forget_all(struct sql_lookup *lookup) {
    hashmap_each (struct entry, first, &lookup->entries) free_entries(lookup, first);
    hashmap_free(&lookup->entries);
    strbuf_free(&lookup->shape);
    vec_free(&lookup->columns);
    vec_free(&lookup->read);
    *lookup = (struct sql_lookup){0};
}

void sql_lookup_destroy(struct sql_lookup *lookup) {
    if (lookup) forget_all(lookup);
    free(lookup);
}

/* A new field moves the columns after it, but changes no entry. */
static void follow_columns(struct sql_lookup *lookup, const struct sql_table *table, const bool *is_used) {
    const struct sql_relation *relation = &table->relation;
    struct strbuf shape;
    strbuf_init(&shape, SHAPE_MAX);
    strbuf_addf(&shape, "%d %d %d", table->layout->is_declared, table->layout->key.id,
                table->layout->value.id);
    for (int i = 0; i < relation->columns_n; i++)
        if (is_used[i])
            strbuf_addf(&shape, " %u %d %s", relation->columns[i].type.oid,
                        relation->columns[i].type.modifier, relation->columns[i].name);

    bool is_same = uuid_equal(&lookup->topic_id, &table->topic->id) &&
                   !strcmp(strbuf_str(&shape), strbuf_str(&lookup->shape));
    if (!is_same || clock_mono_ms() - lookup->updated_ms > STALE_MS) {
        forget_all(lookup);
        hashmap_init(&lookup->entries, clock_entropy());
    }
    strbuf_free(&lookup->shape);
    lookup->shape = shape;
    lookup->topic_id = table->topic->id;
    lookup->updated_ms = clock_mono_ms();

    lookup->columns.n = 0;
    for (int i = 0; i < relation->columns_n; i++)
        if (is_used[i]) vec_push(&lookup->columns, i);
}

/* What retention has deleted is in no table any more. */
static void follow_starts(struct sql_lookup *lookup, const struct sql_topic *topic) {
    bool has_moved = false;
    for (int i = 0; i < topic->partitions_n; i++) {
        if (i == lookup->read.n) vec_push(&lookup->read, (struct progress){0});
        struct progress *read = &lookup->read.at[i];
        has_moved |= read->from < topic->partitions[i].start;
        read->from = topic->partitions[i].start;
        if (read->to < read->from) read->to = read->from;
    }

    size_t at = 0;
    for (const struct hashmap_entry *slot; has_moved && (slot = hashmap_next(&lookup->entries, &at));) {
        struct entry *entry = slot->value;
        if (find_newest(lookup, entry)) continue;

        hashmap_del(&lookup->entries, slot->key, slot->key_len);
        free_entries(lookup, entry);
        at--;
    }
}

/* ---- reading records ---- */

struct update {
    struct sql_lookup *lookup;
    const struct sql_table *table;
    struct sql_decoder *decoder;
    struct sql_rows row;
    struct sql_value *values; /* the values of that row */
    int64_t bytes_max;
};

static const struct sql_type_info *type_of_value(const struct update *update, int i) {
    return sql_type_by_oid(update->table->relation.columns[update->lookup->columns.at[i]].type.oid);
}

static bool is_stored_as_text(const struct sql_type_info *type) {
    return type->storage == SQL_STORE_TEXT || type->storage == SQL_STORE_BYTES;
}

/* Adds what the value points to: the items of an array, and the bytes of texts. */
static void measure_value(const struct sql_type_info *type, const struct sql_value *value, size_t *items,
                          size_t *bytes) {
    if (value->is_null) return;
    if (is_stored_as_text(type)) *bytes += (size_t)value->text.len + 1;
    if (type->storage != SQL_STORE_ARRAY) return;

    *items += (size_t)value->array.n;
    for (int32_t i = 0; i < value->array.n; i++)
        measure_value(sql_type_by_oid(type->element), &value->array.items[i], items, bytes);
}

/* Returns a copy whose items and texts lie at *items and *text, and moves both past them. */
static struct sql_value pack_value(const struct sql_type_info *type, struct sql_value value,
                                   struct sql_value **items, char **text) {
    if (value.is_null) return value;

    if (is_stored_as_text(type)) {
        if (value.text.len) memcpy(*text, value.text.s, (size_t)value.text.len);
        value.text.s = *text;
        *text += value.text.len + 1;
    } else if (type->storage == SQL_STORE_ARRAY) {
        struct sql_value *copies = *items;
        *items += value.array.n;
        for (int32_t i = 0; i < value.array.n; i++)
            copies[i] = pack_value(sql_type_by_oid(type->element), value.array.items[i], items, text);
        value.array.items = copies;
    }
    return value;
}

static int fail_too_large(const struct update *update, struct sql_error *error) {
    sql_fail(error, "53400", "the table \"latest.%s\" does not fit into memory", update->table->topic->name);
    return sql_add_hint(error, "Use fewer of its columns, or raise ottla.sql.memory.bytes.");
}

static int keep_record(struct update *update, const struct record *record, int32_t partition,
                       struct sql_error *error) {
    struct sql_lookup *lookup = update->lookup;
    arena_reset(update->row.arena);

    /* The bytes of a key with a schema have the id of its version. */
    struct kstr name = {(const char *)record->key, record->key_len};
    if (update->table->layout->key.schema &&
        !sql_decoder_show_key(update->decoder, record, update->row.arena, &name))
        return sql_fail_memory(error);
    if (name.len <= 0) name = KSTR("");

    size_t key_len = (size_t)name.len;
    struct entry *old = hashmap_get(&lookup->entries, name.s, key_len);

    int n = record->value ? lookup->columns.n : 0;
    update->row.n = 0;
    if (n && sql_decoder_add_row(update->decoder, record, partition, &update->row, error)) return OE_INVALID;
    unsigned oddities = sql_take_misfits(update->table->warnings);
    if (oddities) sql_tally_add(&lookup->misfits, (struct sql_tally){1, partition, record->offset, oddities});

    size_t values_n = (size_t)n, size = sizeof *old + key_len;
    for (int i = 0; i < n; i++) measure_value(type_of_value(update, i), &update->values[i], &values_n, &size);
    size += values_n * sizeof *old->values;
    size_t counted = size + 4 * sizeof(struct hashmap_entry); /* while the map grows, it has two tables */
    struct entry *entry = lookup->bytes + (int64_t)counted <= update->bytes_max ? malloc(size) : NULL;
    if (!entry) return fail_too_large(update, error);
    *entry = (struct entry){old, record->offset, record->timestamp, partition, !record->value, counted};

    struct sql_value *items = entry->values + n;
    char *key = memcpy(entry->values + values_n, name.s, key_len), *text = key + key_len;
    for (int i = 0; i < n; i++)
        entry->values[i] = pack_value(type_of_value(update, i), update->values[i], &items, &text);
    ASSERT(text == (char *)entry + size);

    if (old) hashmap_del(&lookup->entries, key, key_len);
    hashmap_put(&lookup->entries, key, key_len, entry);
    lookup->bytes += (int64_t)counted;

    struct entry **replaced = &entry->next;
    while (*replaced && (*replaced)->partition != partition) replaced = &(*replaced)->next;
    if (*replaced) remove_entry(lookup, replaced);
    return 0;
}

static int read_partition(struct update *update, int32_t partition, struct sql_error *error) {
    const struct sql_table *table = update->table;
    struct progress *read = &update->lookup->read.at[partition];
    struct sql_reader reader = {table->cluster,
                                table->topic,
                                partition,
                                table->cluster->is_cancelled,
                                SQL_KEEP_ALL,
                                .next = read->to,
                                .to = table->topic->partitions[partition].end};
    int err = sql_check_truncation(&reader, &read->read, read->to, error);

    while (!err && reader.next < reader.to) {
        err = sql_reader_fetch(&reader, error);
        for (int i = 0; i < reader.records_n && !err; i++)
            if (reader.records[i].key) err = keep_record(update, &reader.records[i], partition, error);
        if (!err) read->to = reader.next;
    }
    sql_reader_free(&reader);

    /* Records that are gone do a table no lasting harm: a query that starts over loads it again. */
    if (err && !strcmp(error->state, "72000")) memcpy(error->state, "58030", sizeof error->state);
    return err;
}

int sql_lookup_update(struct sql_lookup *lookup, const struct sql_table *table, const bool *is_used,
                      int64_t bytes_max, const struct sql_relation **out, struct sql_error *error) {
    if (!table->topic->may_read)
        return sql_fail_topic(error, KERR_TOPIC_AUTHORIZATION_FAILED, table->topic->name, NULL);
    follow_columns(lookup, table, is_used);
    follow_starts(lookup, table->topic);

    size_t n = (size_t)lookup->columns.n;
    struct arena texts;
    arena_init(&texts, ROW_MEMORY_MAX);
    struct update update = {lookup,
                            table,
                            sql_decoder_create(table, lookup->columns.at, lookup->columns.n),
                            {(struct sql_value **)xcalloc(n + 1, sizeof(struct sql_value *)), 0, &texts},
                            xcalloc(n + 1, sizeof *update.values),
                            bytes_max};
    for (size_t i = 0; i < n; i++) update.row.columns[i] = &update.values[i];

    int err = update.decoder ? 0 : sql_fail_memory(error);
    for (int32_t i = 0; i < table->topic->partitions_n && !err; i++) err = read_partition(&update, i, error);
    sql_decoder_destroy(update.decoder);
    free((void *)update.row.columns);
    free(update.values);
    arena_free(&texts);

    lookup->relation = table->relation;
    lookup->relation.source = &lookup_source;
    lookup->relation.estimated_rows = (int64_t)lookup->entries.count;
    *out = &lookup->relation;
    return err;
}

struct sql_tally sql_lookup_misfits(const struct sql_lookup *lookup) {
    return lookup->misfits;
}
