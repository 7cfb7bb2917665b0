#include "services/sql/tables/sample.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "data/formats/framing.h"
#include "services/sql/tables/reader.h"

enum {
    FRESH_MS = 5000,
    SMALL_TOPIC = 10000, /* offsets */
    PARTITION_RECORDS_LEAST = 50,
    PARTITION_BYTES_LEAST = 32 << 10,
    UNREAD_RANGES_MAX = 256, /* the limit for one partition */
};

/* What may be read of a topic. Its partitions share that, but each gets some. */
struct budget {
    int64_t records, bytes;
};

static const struct budget brief_sample = {4000, 2 << 20}, full_sample = {50000, 16 << 20},
                           search = {250000, 64 << 20};

struct sql_sample *sql_sample_create(const char *topic) {
    size_t len = strlen(topic);
    struct sql_sample *sample = xcalloc(1, sizeof *sample + len + 1);
    memcpy(sample->topic, topic, len + 1);
    return sample;
}

/* The next update looks at the whole topic again. */
static void forget_positions(struct sql_sample *sample) {
    vec_each (partition, &sample->partitions) vec_free(&partition->unread);
    vec_free(&sample->partitions);
    sample->lacks_remote = false;
}

static void forget_records(struct sql_sample *sample) {
    sql_fields_clear(&sample->fields);
    forget_positions(sample);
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

int64_t sql_sample_count_unread(const struct sql_sample *sample, const struct sql_topic *topic) {
    int64_t unread = 0;
    for (int i = 0; i < topic->partitions_n; i++) {
        int64_t from = topic->partitions[i].start;
        if (i < sample->partitions.n) {
            unread += sql_ranges_count(&sample->partitions.at[i].unread);
            if (from < sample->partitions.at[i].to) from = sample->partitions.at[i].to;
        }
        if (from < topic->partitions[i].end) unread += topic->partitions[i].end - from;
    }
    return unread;
}

/* One sampling pass over a topic. */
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
    reader.lacks_remote = &sampling->sample->lacks_remote;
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

    /* If large records use up the bytes, it continues nearer to the end, so that the newest are always
     * seen. */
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
    if (sample->lacks_remote && clock_mono_ms() >= cluster->store_retry_ms) forget_positions(sample);
    while (sample->partitions.n < topic->partitions_n)
        vec_push(&sample->partitions, (struct sql_sampled_partition){-1});

    int n = topic->partitions_n, err = 0;
    if (!n) return 0;
    struct sampling sampling = {sample, cluster, topic};

    /* All beginnings come first, since they are the same for sessions that begin at different times. */
    for (int i = 0; i < n && !err; i++) {
        int64_t from = topic->partitions[i].start, end = topic->partitions[i].end;
        if (sample->partitions.at[i].to >= 0 || from == end) continue;

        err = learn_range(&sampling, i, share_of(brief_sample, n), &from, end, error);
        if (!err) sample->partitions.at[i].to = from;
    }

    /* Only plain JSON has fields to find. */
    bool is_json = sample->fields.n && !sample->has_value_schema;
    struct budget budget = share_of(is_json && !is_brief ? full_sample : brief_sample, n);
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
