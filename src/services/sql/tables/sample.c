#include "services/sql/tables/sample.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "data/formats/framing.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/reader.h"

enum {
    FRESH_MS = 5000,
    SMALL_TOPIC = 10000, /* offsets */
    PARTITION_RECORDS_LEAST = 50,
    PARTITION_BYTES_LEAST = 32 << 10,
    UNREAD_RANGES_MAX = 256, /* of a partition */
    NUMBER_MEMORY = 4 << 20,
    SHORT_NUMBER = 15, /* characters; without an exponent, float8 holds it */
};

/* What may be read of a topic. Its partitions share that, but each gets some. */
struct budget {
    int64_t records, bytes;
};

static const struct budget brief_look = {4000, 2 << 20}, full_look = {50000, 16 << 20},
                           search = {250000, 64 << 20};

/* ---- types ---- */

static bool fits(const struct sql_token *value, uint32_t type) {
    size_t len = (size_t)value->len;
    if (len <= SHORT_NUMBER && (value->kind == SQL_TOKEN_INTEGER ||
                                (!memchr(value->text, 'e', len) && !memchr(value->text, 'E', len))))
        return true;

    struct arena arena;
    struct sql_value cell;
    struct sql_error error;
    arena_init(&arena, NUMBER_MEMORY);
    int err = sql_cell_read(value, &(struct sql_cell_form){type}, &arena, &cell, &error);
    arena_free(&arena);
    return !err;
}

static uint32_t type_of_value(const struct sql_token *value) {
    switch (value->kind) {
    case SQL_TOKEN_NULL: return 0;
    case SQL_TOKEN_FALSE:
    case SQL_TOKEN_TRUE: return SQL_BOOL;
    case SQL_TOKEN_STRING: return SQL_TEXT;
    case SQL_TOKEN_NESTED: return SQL_JSONB;
    default: break;
    }

    uint32_t usual = value->kind == SQL_TOKEN_INTEGER ? SQL_INT8 : SQL_FLOAT8;
    if (fits(value, usual)) return usual;
    return fits(value, SQL_NUMERIC) ? SQL_NUMERIC : SQL_TEXT;
}

static uint32_t join_types(uint32_t known, uint32_t seen) {
    if (!known) return seen;
    if (!seen || seen == known || known == SQL_TEXT || known == SQL_JSONB) return known;
    if (seen == SQL_TEXT || seen == SQL_JSONB) return seen;
    if (seen == SQL_BOOL || known == SQL_BOOL) return SQL_TEXT;
    return seen == SQL_NUMERIC || known == SQL_NUMERIC ? SQL_NUMERIC : SQL_FLOAT8;
}

/* ---- fields ---- */

static uint32_t widen_field(struct sql_fields *fields, struct kstr name, uint32_t type,
                            bool is_wide_integer) {
    if (!fields->n) hashmap_init(&fields->by_name, clock_entropy());

    struct sql_field *field = hashmap_get(&fields->by_name, name.s, (size_t)name.len);
    if (!field && fields->n == SQL_FIELDS_MAX) return 0;
    if (!field) {
        field = xcalloc(1, sizeof *field + (size_t)name.len + 1);
        memcpy(field->name, name.s, (size_t)name.len);
        hashmap_put(&fields->by_name, field->name, (size_t)name.len, field);
        vec_push(fields, field);
    }

    field->has_wide_integer |= is_wide_integer;
    field->type = join_types(field->type, type);
    if (field->type == SQL_FLOAT8 && field->has_wide_integer) field->type = SQL_NUMERIC;
    return field->type;
}

uint32_t sql_fields_widen(struct sql_fields *fields, struct kstr name, const struct sql_token *value) {
    bool is_wide_integer = value->kind == SQL_TOKEN_INTEGER && !fits(value, SQL_FLOAT8);
    return widen_field(fields, name, type_of_value(value), is_wide_integer);
}

void sql_fields_assume(struct sql_fields *fields, struct kstr name, uint32_t type) {
    widen_field(fields, name, type, false);
}

static void learn_member(void *fields, struct kstr name, const struct sql_token *value) {
    sql_fields_widen(fields, name, value);
}

void sql_fields_learn(struct sql_fields *fields, const char *text, size_t len) {
    struct sql_token whole;
    if (sql_token_read(text, len, &whole)) sql_members_each(text, len, learn_member, fields);
}

void sql_fields_merge(struct sql_fields *fields, const struct sql_fields *other) {
    for (int i = 0; i < other->n; i++) {
        const struct sql_field *field = other->at[i];
        widen_field(fields, kstr_of(field->name), field->type, field->has_wide_integer);
    }
}

void sql_fields_clear(struct sql_fields *fields) {
    vec_each (field, fields) free(*field);
    vec_free(fields);
    hashmap_free(&fields->by_name);
}

/* ---- sampling ---- */

struct sql_sample *sql_sample_create(const char *topic) {
    size_t len = strlen(topic);
    struct sql_sample *sample = xcalloc(1, sizeof *sample + len + 1);
    memcpy(sample->topic, topic, len + 1);
    return sample;
}

static void forget_records(struct sql_sample *sample) {
    sql_fields_clear(&sample->fields);
    vec_each (partition, &sample->partitions) vec_free(&partition->unread);
    vec_free(&sample->partitions);
    sample->framed_len = 0;
    sample->key_ids_n = 0;
    sample->has_value = sample->has_schema_header = sample->has_value_schema = false;
}

void sql_sample_destroy(struct sql_sample *sample) {
    forget_records(sample);
    sql_fields_clear(&sample->uncommitted);
    free(sample);
}

bool sql_sample_is_due(const struct sql_sample *sample, const struct sql_topic *topic) {
    int64_t offsets = 0;
    for (int i = 0; i < topic->partitions_n && offsets <= SMALL_TOPIC; i++)
        offsets += topic->partitions[i].end - topic->partitions[i].start;

    return offsets <= SMALL_TOPIC || !sample->sampled_ms ||
           clock_mono_ms() - sample->sampled_ms >= FRESH_MS || !uuid_equal(&sample->topic_id, &topic->id);
}

/* One look at a topic. */
struct sampling {
    struct sql_sample *sample;
    struct sql_cluster *cluster;
    const struct sql_topic *topic;
};

bool sql_has_schema_header(const struct record *record) {
    struct record_header header;
    const uint8_t *at = record->headers;
    for (int32_t left = record->header_count;
         left && record_next_header(&at, record->headers + record->headers_len, &left, &header);)
        if (kstr_is((struct kstr){header.key, header.key_len}, "__value_schema_id")) return true;
    return false;
}

static void learn_key(struct sql_sample *sample, const struct record *record) {
    int32_t id;
    if (!record->key || !framing_id(record->key, (size_t)record->key_len, &id) || id <= 0) return;

    for (int i = 0; i < sample->key_ids_n; i++)
        if (sample->key_ids[i] == id) return;
    if (sample->key_ids_n < SQL_SAMPLED_KEY_IDS) sample->key_ids[sample->key_ids_n++] = id;
}

static void learn_value(struct sql_sample *sample, const struct record *record) {
    size_t len = (size_t)record->value_len;
    sql_fields_learn(&sample->fields, (const char *)record->value, len);
    sample->bytes_read += record->value_len;
    sample->has_value = true;
    sample->has_schema_header |= sql_has_schema_header(record);

    int32_t id;
    if (sample->framed_len || !framing_id(record->value, len, &id) || id <= 0) return;
    sample->framed_len = len < sizeof sample->framed ? len : sizeof sample->framed;
    memcpy(sample->framed, record->value, sample->framed_len);
}

/* Learns from the first records of a range, and raises `from` beyond them. Where it stops does not depend on
 * how the records are cut into fetches. */
static int learn_range(const struct sampling *sampling, int32_t partition, struct budget budget,
                       int64_t *from, int64_t to, struct sql_error *error) {
    struct sql_reader reader = {
        sampling->cluster, sampling->topic, partition, sampling->cluster->is_cancelled,
        SQL_KEEP_ALL,      .next = *from,   .to = to};
    int64_t records = budget.records, bytes = budget.bytes, first = *from;
    int err = 0;

    while (!err && *from < to && records > 0 && bytes > 0) {
        err = sql_reader_fetch(&reader, error);
        int i = 0;
        for (; i < reader.records_n && records > 0 && bytes > 0; i++, records--) {
            learn_key(sampling->sample, &reader.records[i]);
            if (reader.records[i].value) learn_value(sampling->sample, &reader.records[i]);
            bytes -= reader.records[i].value_len;
        }
        *from = i < reader.records_n ? reader.records[i].offset : reader.next;
    }
    sql_reader_free(&reader);

    /* Records that are gone or damaged matter only to a query that needs them. */
    if (err && (!strcmp(error->state, "72000") || !strcmp(error->state, "XX001"))) {
        *from = to;
        err = 0;
    }
    sampling->sample->offsets_read += *from - first;
    return err;
}

/* When there are too many ranges, the last grows, and some records will be read twice. */
static void pass_over(struct sql_sampled_partition *sampled, struct sql_range range) {
    sql_ranges_add(&sampled->unread, range, sampled->unread.n < UNREAD_RANGES_MAX ? 0 : INT64_MAX);
}

static int learn_end(const struct sampling *sampling, int32_t partition, struct budget budget,
                     struct sql_error *error) {
    const struct sql_partition *extent = &sampling->topic->partitions[partition];
    struct sql_sampled_partition *sampled = &sampling->sample->partitions.at[partition];
    if (sampled->to < 0) return 0;
    if (sampled->to < extent->start) sampled->to = extent->start;

    /* If large records use up the bytes, it goes on nearer to the end, so that the newest are always seen. */
    for (int64_t span = budget.records; sampled->to < extent->end; span = span / 8 + 1) {
        if (sampled->to < extent->end - span) {
            pass_over(sampled, (struct sql_range){sampled->to, extent->end - span});
            sampled->to = extent->end - span;
        }
        if (learn_range(sampling, partition, budget, &sampled->to, extent->end, error)) return OE_INVALID;
        budget.bytes = budget.bytes / 8 + 1;
    }
    return 0;
}

static struct budget share_of(struct budget whole, int partitions) {
    struct budget share = {whole.records / partitions, whole.bytes / partitions};
    if (share.records < PARTITION_RECORDS_LEAST) share.records = PARTITION_RECORDS_LEAST;
    if (share.bytes < PARTITION_BYTES_LEAST) share.bytes = PARTITION_BYTES_LEAST;
    return share;
}

int sql_sample_update(struct sql_sample *sample, struct sql_cluster *cluster, const struct sql_topic *topic,
                      bool is_brief, struct sql_error *error) {
    if (!uuid_equal(&sample->topic_id, &topic->id)) {
        forget_records(sample);
        sample->topic_id = topic->id;
    }
    while (sample->partitions.n < topic->partitions_n)
        vec_push(&sample->partitions, (struct sql_sampled_partition){-1});

    int n = topic->partitions_n, err = 0;
    if (!n) return 0;
    struct sampling sampling = {sample, cluster, topic};

    /* All beginnings come first, since they are the same for sessions that begin at different times. */
    for (int i = 0; i < n && !err; i++) {
        int64_t from = topic->partitions[i].start, end = topic->partitions[i].end;
        if (sample->partitions.at[i].to >= 0 || from == end) continue;

        err = learn_range(&sampling, i, share_of(brief_look, n), &from, end, error);
        if (!err) sample->partitions.at[i].to = from;
    }

    /* Only plain JSON has fields to find. */
    bool is_json = sample->fields.n && !sample->has_value_schema;
    struct budget budget = share_of(is_json && !is_brief ? full_look : brief_look, n);
    for (int i = 0; i < n && !err; i++) err = learn_end(&sampling, i, budget, error);

    if (!err) sample->sampled_ms = clock_mono_ms();
    return err;
}

static int search_partition(const struct sampling *sampling, int32_t partition, struct budget budget,
                            struct sql_error *error) {
    const struct sql_partition *extent = &sampling->topic->partitions[partition];
    struct sql_sampled_partition *sampled = &sampling->sample->partitions.at[partition];
    struct sql_range range = sql_ranges_take_last(&sampled->unread, budget.records);
    if (range.to > extent->end) range.to = extent->end;

    int err = learn_range(sampling, partition, budget, &range.from, range.to, error);
    pass_over(sampled, range);
    return err;
}

int sql_sample_search(struct sql_sample *sample, struct sql_cluster *cluster, const struct sql_topic *topic,
                      struct sql_error *error) {
    if (sql_sample_update(sample, cluster, topic, false, error)) return OE_INVALID;

    struct sampling sampling = {sample, cluster, topic};
    int64_t records_enough = sample->offsets_read + search.records;
    int64_t bytes_enough = sample->bytes_read + search.bytes;

    /* A partition's newest range may be short, and the others then get its share. */
    while (sample->offsets_read < records_enough && sample->bytes_read < bytes_enough) {
        int open = 0;
        for (int i = 0; i < topic->partitions_n; i++) {
            sql_ranges_cut(&sample->partitions.at[i].unread, topic->partitions[i].start);
            open += sample->partitions.at[i].unread.n > 0;
        }
        if (!open) break;

        struct budget left = {records_enough - sample->offsets_read, bytes_enough - sample->bytes_read};
        for (int i = 0; i < topic->partitions_n; i++)
            if (sample->partitions.at[i].unread.n &&
                search_partition(&sampling, i, share_of(left, open), error))
                return OE_INVALID;
    }
    return 0;
}
