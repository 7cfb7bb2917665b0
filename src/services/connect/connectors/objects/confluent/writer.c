/* S3SinkConnector. Its objects are named as by Confluent's TopicPartitionWriter:
 *
 *     TOPIC/FOLDER/TOPIC+PARTITION+START.json
 *
 * A successor could not work out two parts of that name, so the intent holds them:
 *
 *   - START is the object's own first offset. Retention or compaction may have removed that record since.
 *   - FOLDER may come from the clock. A range then has only one such folder, that of its first record. */
#include "services/connect/connectors/objects/writer.h"

#include <inttypes.h>

#include "base/container_of.h"
#include "base/crc32c.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/time/calendar.h"
#include "services/connect/config/problems.h"
#include "services/connect/connectors/objects/confluent/settings.h"
#include "services/connect/connectors/output/fine_times.h"

#define FOREVER_MS (INT64_MAX / 2)

enum { NAME_REST_MAX = 160 }; /* bytes of a name besides the prefix, the folder and the topic */

struct confluent_writer {
    struct object_writer base;
    struct connect_task *task;
    struct confluent_s3_settings settings;
    struct arena settings_memory, scratch;
    struct codec *codec;
    bool has_warned_of_time;

    /* The staged record. */
    int64_t time_ms;
    struct strbuf folder;
    struct staged_part {
        bool is_stored;
        const struct connect_schema *schema;
        struct strbuf line;
    } parts[RECORD_PARTS];
};

static struct confluent_writer *writer_of(struct object_writer *base) {
    return container_of(base, struct confluent_writer, base);
}

static bool places_by_clock(const struct confluent_writer *writer) {
    const struct partitioner *partitioner = &writer->settings.partitioner;
    return partitioner->kind == PARTITION_BY_TIME && partitioner->time_source == TIME_OF_CLOCK;
}

static bool is_tombstone(const struct connect_record *record) {
    return record->value.value.type == CONNECT_NULL;
}

/* ---- where the staged record belongs ---- */

static int choose_folder(struct confluent_writer *writer, const struct staged_record *staged,
                         struct connect_error *error) {
    const struct partitioner *partitioner = &writer->settings.partitioner;
    const struct connect_record *record = staged->record;
    if (partitioner->kind == PARTITION_BY_TIME) {
        int64_t now_ms = staged->intent ? staged->intent->time_ms : clock_wall_ms();
        if (partitioner_find_time(partitioner, record, now_ms, &writer->time_ms, error)) return OE_MALFORMED;
    }

    struct strbuf *folder = &writer->folder;
    strbuf_reset(folder);
    strbuf_adds(folder, record->topic);
    strbuf_adds(folder, "/");
    if (is_tombstone(record))
        strbuf_adds(folder, writer->settings.tombstone_folder);
    else if (partitioner_write_folder(partitioner, record, writer->time_ms, folder, error))
        return OE_MALFORMED;

    size_t name_len =
        (size_t)writer->settings.sink.prefix.len + folder->len + strlen(record->origin.topic) + NAME_REST_MAX;
    if (strbuf_ok(folder) && name_len <= OBJECT_NAME_MAX && strlen(folder->s) == folder->len &&
        object_name_is_valid(folder->s))
        return 0;
    return connect_fail(error, OE_MALFORMED,
                        "The record's topic or fields cannot name a folder: the path is too long, has "
                        "control characters, or has a part that is empty or begins with a dot.");
}

static struct range_object *find_object(const struct confluent_writer *writer, struct range *range,
                                        int part) {
    for (int i = range->objects.n - 1; i >= 0; i--) {
        struct range_object *object = &range->objects.at[i];
        if (object->record_part == part && !strcmp(object->folder, writer->folder.s)) return object;
    }
    return NULL;
}

/* For a new object. The offset is -1 if the predecessor had no such object. */
static struct object_start choose_start(const struct confluent_writer *writer,
                                        const struct staged_record *staged) {
    uint32_t hash = crc32c(writer->settings.naming_hash, writer->folder.s, writer->folder.len);
    int64_t offset = staged->record->origin.offset;
    if (!staged->intent) return (struct object_start){hash, offset};

    struct object_start found = {hash, -1};
    for (int i = 0; i < staged->intent->starts.n; i++) {
        const struct object_start *start = &staged->intent->starts.at[i];
        if (start->name_hash == hash && start->offset <= offset) found = *start;
    }
    return found;
}

static int64_t period_at(const struct partitioner *partitioner, int64_t time_ms) {
    return floor_div(partitioner_local_time(partitioner, time_ms), partitioner->period_ms);
}

static bool should_rotate(const struct confluent_writer *writer, const struct staged_record *staged,
                          bool is_new_folder) {
    const struct confluent_s3_settings *settings = &writer->settings;
    int64_t first_ms = staged->range->held.time_ms;
    if (settings->interval_ms > 0 && writer->time_ms - first_ms >= settings->interval_ms) return true;
    if (!is_new_folder) return false;
    if (staged->range->objects.n >= settings->objects_max) return true;

    if (is_tombstone(staged->record) || !(settings->rotates_on_new_folder || places_by_clock(writer)))
        return false;
    return period_at(&settings->partitioner, writer->time_ms) != period_at(&settings->partitioner, first_ms);
}

/* ---- records ---- */

static int stage_part(struct confluent_writer *writer, const struct connect_record *record, int part,
                      struct connect_error *error) {
    struct s3_format *format = &writer->settings.formats[part];
    struct staged_part *staged = &writer->parts[part];
    staged->is_stored = format->kind != S3_FORMAT_NONE && !(part == PART_VALUES && is_tombstone(record));
    if (!staged->is_stored) return 0;

    struct connect_data data;
    arena_reset(&writer->scratch);
    strbuf_reset(&staged->line);
    if (s3_format_select(format, record, writer->task->schemas, &writer->scratch, &data, error))
        return OE_MALFORMED;
    staged->schema = data.schema;

    enum output_time_unit unit =
        format->kind == S3_FORMAT_PARQUET ? OUTPUT_MICROSECONDS : OUTPUT_MILLISECONDS;
    if (format->kind != S3_FORMAT_BYTES)
        output_warn_of_fine_time(writer->task, record, unit, &writer->has_warned_of_time);
    return s3_format_write(format, &data, &writer->scratch, &staged->line, error);
}

static int stage_record(struct object_writer *base, struct staged_record *staged,
                        struct connect_error *error) {
    struct confluent_writer *writer = writer_of(base);
    if (choose_folder(writer, staged, error)) return OE_MALFORMED;

    bool is_new_folder = false;
    for (int part = 0; part < RECORD_PARTS; part++) {
        if (stage_part(writer, staged->record, part, error)) return OE_MALFORMED;
        if (!writer->parts[part].is_stored) continue;

        const struct range_object *object = find_object(writer, staged->range, part);
        staged->bytes += writer->parts[part].line.len;
        staged->has_other_schema |= object && object->shape.value.schema != writer->parts[part].schema;
        is_new_folder |= !object;
    }

    staged->ends_range = should_rotate(writer, staged, is_new_folder);
    staged->has_other_name = is_new_folder && choose_start(writer, staged).offset < 0;
    return 0;
}

static bool append_record(struct object_writer *base, const struct staged_record *staged) {
    struct confluent_writer *writer = writer_of(base);
    struct range *range = staged->range;
    if (!range->held.records) range->held.time_ms = writer->time_ms;

    for (int part = 0; part < RECORD_PARTS; part++) {
        if (!writer->parts[part].is_stored) continue;

        struct range_object *object = find_object(writer, range, part);
        if (!object) {
            object = range_add_object(range, writer->folder.s);
            object->record_part = part;
            object->start = choose_start(writer, staged);
            object->shape.value = (struct parquet_part){true, writer->parts[part].schema};
        }
        ASSERT(object->start.offset >= 0 && object->shape.value.schema == writer->parts[part].schema);
        if (!range_add_line(range, object, staged->record->origin.offset, &writer->parts[part].line))
            return false;
    }
    return true;
}

/* ---- objects ---- */

static int64_t find_lifetime(struct object_writer *base) {
    const struct confluent_writer *writer = writer_of(base);
    const struct confluent_s3_settings *settings = &writer->settings;

    /* The original waits for the next record, which would close the same objects. */
    int64_t lifetime_ms =
        places_by_clock(writer) && settings->interval_ms > 0 ? settings->interval_ms : FOREVER_MS;
    if (settings->schedule_ms <= 0) return lifetime_ms;

    /* The schedule starts over at midnight. */
    int64_t today_ms =
        floor_mod(partitioner_local_time(&settings->partitioner, clock_wall_ms()), CALENDAR_DAY_MS);
    int64_t next_ms = (today_ms / settings->schedule_ms + 1) * settings->schedule_ms;
    if (next_ms > CALENDAR_DAY_MS) next_ms = CALENDAR_DAY_MS;
    return next_ms - today_ms < lifetime_ms ? next_ms - today_ms : lifetime_ms;
}

static int encode_object(struct object_writer *base, const struct range *range, struct range_object *object,
                         struct connect_error *error) {
    struct confluent_writer *writer = writer_of(base);
    return s3_format_finish(&writer->settings.formats[object->record_part], object, writer->codec,
                            writer->task, error);
}

static struct object_description describe_object(struct object_writer *base, const struct range *range,
                                                 const struct range_object *object, const char *topic,
                                                 int32_t partition) {
    const struct confluent_s3_settings *settings = &writer_of(base)->settings;
    struct object_description described = {0};
    described.name = xasprintf("%s/%s%s%d%s%0*" PRId64 "%s", object->folder, topic, settings->delimiter,
                               partition, settings->delimiter, settings->offset_digits, object->start.offset,
                               settings->formats[object->record_part].extension);

    if (settings->extra_tags)
        described.tags =
            xasprintf("startOffset=%" PRId64 "&endOffset=%" PRId64 "&recordCount=%" PRId64 "%s",
                      object->start.offset, object->last_offset, object->records, settings->extra_tags);
    return described;
}

/* ---- the plug-in ---- */

static void shrink_writer(struct object_writer *base) {
    struct confluent_writer *writer = writer_of(base);
    arena_reset(&writer->scratch);
    for (int part = 0; part < RECORD_PARTS; part++)
        if (writer->parts[part].line.cap > OBJECT_LINE_KEPT) strbuf_free(&writer->parts[part].line);
}

static void destroy_writer(struct object_writer *base) {
    struct confluent_writer *writer = writer_of(base);
    for (int part = 0; part < RECORD_PARTS; part++) strbuf_free(&writer->parts[part].line);
    strbuf_free(&writer->folder);
    codec_destroy(writer->codec);
    arena_free(&writer->scratch);
    arena_free(&writer->settings_memory);
    free(writer);
}

static int start_sink(struct sink_task *task, const struct connect_config *config, void **instance,
                      struct connect_error *error) {
    int err = connect_plugin_check(confluent_s3_validate, config, task->task.guards, error);
    if (err) return err;

    struct confluent_writer *writer = xmalloc(sizeof *writer);
    *writer = (struct confluent_writer){.base = {stage_record, append_record, find_lifetime, encode_object,
                                                 describe_object, shrink_writer, destroy_writer},
                                        .task = &task->task,
                                        .codec = codec_create()};
    arena_init(&writer->settings_memory, SIZE_MAX);
    arena_init(&writer->scratch, 2 * (size_t)OUTPUT_RECORD_MAX);
    strbuf_init(&writer->folder, OBJECT_NAME_MAX);
    for (int part = 0; part < RECORD_PARTS; part++) strbuf_init(&writer->parts[part].line, OUTPUT_RECORD_MAX);

    confluent_s3_read(&writer->settings, config, &writer->settings_memory);
    return object_sink_start(task, config, &writer->settings.sink, &writer->base, instance, error);
}

static bool writes_parquet(const struct connect_config *config) {
    return strcasestr(connect_config_text(config, "format.class") ?: "", "Parquet");
}

const struct connect_sink confluent_s3_sink = {
    .plugin = {CONNECT_SINK, "io.confluent.connect.s3.S3SinkConnector",
               "Writes to S3, with the keys of Confluent's sink", confluent_s3_keys, confluent_s3_validate,
               .review = confluent_s3_review},
    .task_class = "io.confluent.connect.s3.S3SinkTask",
    .has_columns = writes_parquet,
    .commits_itself = true,
    .start = start_sink,
    .assign = object_sink_assign,
    .put = object_sink_put,
    .stop = object_sink_stop,
};
