#include "services/sql/tables/sample.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "data/formats/framing.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/reader.h"

enum {
    FRESH_MS = 5000,
    SMALL_TOPIC = 10000, /* offsets */
    /* At each end of a topic. Its partitions share them, but each gets some. */
    SAMPLE_RECORDS = 4000,
    SAMPLE_BYTES = 2 << 20,
    PARTITION_RECORDS_LEAST = 50,
    PARTITION_BYTES_LEAST = 32 << 10,
    NUMBER_MEMORY = 4 << 20,
};

/* ---- types ---- */

static bool fits(const struct sql_token *value, uint32_t type) {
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

void sql_sample_destroy(struct sql_sample *sample) {
    sql_fields_clear(&sample->fields);
    sql_fields_clear(&sample->uncommitted);
    vec_free(&sample->sampled_to);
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
    int64_t records_max, bytes_max; /* at one end of one partition */
};

static void learn_record(struct sql_sample *sample, const struct record *record) {
    if (!record->value) return;
    size_t len = (size_t)record->value_len;
    sql_fields_learn(&sample->fields, (const char *)record->value, len);

    int32_t id;
    if (sample->framed_len || !framing_id(record->value, len, &id) || id <= 0) return;
    sample->framed_len = len < sizeof sample->framed ? len : sizeof sample->framed;
    memcpy(sample->framed, record->value, sample->framed_len);
}

/* Learns from the first records of a range, and raises `from` beyond them. Where it stops does not depend on
 * how the records are cut into fetches. */
static int learn_range(const struct sampling *sampling, int32_t partition, int64_t *from, int64_t to,
                       struct sql_error *error) {
    struct sql_reader reader = {
        sampling->cluster, sampling->topic, partition, sampling->cluster->is_cancelled,
        SQL_KEEP_VALUE,    .next = *from,   .to = to};
    int64_t records = sampling->records_max, bytes = sampling->bytes_max;
    int err = 0;

    while (!err && *from < to && records > 0 && bytes > 0) {
        err = sql_reader_fetch(&reader, error);
        int i = 0;
        for (; i < reader.records_n && records > 0 && bytes > 0; i++, records--) {
            learn_record(sampling->sample, &reader.records[i]);
            bytes -= reader.records[i].value_len;
        }
        *from = i < reader.records_n ? reader.records[i].offset : reader.next;
    }
    sql_reader_free(&reader);

    /* Records that are gone or damaged matter only to a query that needs them. */
    if (!err || (strcmp(error->state, "72000") != 0 && strcmp(error->state, "XX001") != 0)) return err;
    *from = to;
    return 0;
}

static int learn_end(const struct sampling *sampling, int32_t partition, struct sql_error *error) {
    const struct sql_partition *extent = &sampling->topic->partitions[partition];
    int64_t *from = &sampling->sample->sampled_to.at[partition];
    if (*from < 0) return 0;
    if (*from < extent->start) *from = extent->start;

    /* If large records use up the bytes, it goes on nearer to the end, so that the newest are always seen. */
    for (int64_t span = sampling->records_max; *from < extent->end; span = span / 8 + 1) {
        if (*from < extent->end - span) *from = extent->end - span;
        if (learn_range(sampling, partition, from, extent->end, error)) return OE_INVALID;
    }
    return 0;
}

static int64_t share_of(int64_t whole, int partitions, int64_t least) {
    return whole > least * partitions ? whole / partitions : least;
}

int sql_sample_update(struct sql_sample *sample, struct sql_cluster *cluster, const struct sql_topic *topic,
                      struct sql_error *error) {
    if (!uuid_equal(&sample->topic_id, &topic->id)) {
        sql_fields_clear(&sample->fields);
        sample->topic_id = topic->id;
        sample->framed_len = 0;
        sample->sampled_to.n = 0;
    }
    while (sample->sampled_to.n < topic->partitions_n) vec_push(&sample->sampled_to, -1);

    int n = topic->partitions_n, err = 0;
    if (!n) return 0;
    struct sampling sampling = {sample, cluster, topic, share_of(SAMPLE_RECORDS, n, PARTITION_RECORDS_LEAST),
                                share_of(SAMPLE_BYTES, n, PARTITION_BYTES_LEAST)};

    /* All beginnings come first, since they are the same for sessions that begin at different times. */
    for (int i = 0; i < n && !err; i++) {
        int64_t from = topic->partitions[i].start, end = topic->partitions[i].end;
        if (sample->sampled_to.at[i] >= 0 || from == end) continue;

        err = learn_range(&sampling, i, &from, end, error);
        if (!err) sample->sampled_to.at[i] = from;
    }
    for (int i = 0; i < n && !err; i++) err = learn_end(&sampling, i, error);

    if (!err) sample->sampled_ms = clock_mono_ms();
    return err;
}
