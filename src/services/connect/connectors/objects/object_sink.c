/* ObjectSink. A range makes one object for each folder that its records belong in:
 *
 *     TOPIC/dt=2026-01-31/TOPIC+PARTITION+FIRST.jsonl.gz
 *
 * FIRST is the range's first offset. The folder has the record's own time, and its topic after the
 * transformations. */
#include <inttypes.h>
#include <stdio.h>

#include "base/container_of.h"
#include "base/mem.h"
#include "base/time/calendar.h"
#include "kafka/record/compress.h"
#include "services/connect/config/problems.h"
#include "services/connect/connectors/objects/parquet_file.h"
#include "services/connect/connectors/objects/parquet_infer.h"
#include "services/connect/connectors/objects/parquet_rows.h"
#include "services/connect/connectors/objects/writer.h"
#include "services/connect/connectors/output/fine_times.h"

enum { HOUR_MS = 3600000, DAY_HOURS = 24, TOPIC_MAX = 255 };

struct line_writer {
    struct object_writer base;
    struct connect_task *task;
    struct object_sink_settings settings;

    struct strbuf line; /* the staged record, as a line */
    struct parquet_shape checked;
    struct codec *codec;
    bool has_warned_of_time;
};

static struct line_writer *writer_of(struct object_writer *base) {
    return container_of(base, struct line_writer, base);
}

/* ---- records ---- */

/* A record without a timestamp belongs to 1970: the clock would give a successor another name. */
static int64_t period_of(const struct range *range, const struct connect_record *record) {
    enum object_period period = range->held.layout.period;
    if (period == PERIOD_NONE || record->timestamp < 0) return 0;
    return record->timestamp / (period == PERIOD_DAY ? CALENDAR_DAY_MS : HOUR_MS);
}

static struct range_object *find_object(struct range *range, const struct connect_record *record) {
    int64_t period = period_of(range, record);
    for (int i = range->objects.n - 1; i >= 0; i--) {
        struct range_object *object = &range->objects.at[i];
        if (object->period == period && !strcmp(object->folder, record->topic)) return object;
    }
    return NULL;
}

static int write_parquet_line(struct line_writer *writer, const struct connect_record *record,
                              struct connect_error *error) {
    const struct output_format *format = &writer->settings.format;
    if (writer->settings.infers_columns && parquet_infer_write_plain(format, record, &writer->line)) return 0;
    return parquet_write_row(format, record, &writer->checked, &writer->line, error);
}

static int write_line(struct line_writer *writer, const struct connect_record *record, enum object_type type,
                      struct connect_error *error) {
    struct strbuf *line = &writer->line;
    strbuf_reset(line);
    int err;
    if (type == OBJECT_PARQUET)
        err = write_parquet_line(writer, record, error);
    else if (type == OBJECT_TEXT || type == OBJECT_TEXT_GZIP)
        err = output_write_text(&record->value, line, error);
    else
        err = output_write_json(&writer->settings.format, record, line, error);
    if (err) return err;

    if (type == OBJECT_PARQUET)
        output_warn_of_fine_time(writer->task, record, OUTPUT_MICROSECONDS, &writer->has_warned_of_time);
    strbuf_add(line, "\n", 1);
    return strbuf_ok(line) ? 0 : connect_fail_size(error);
}

static int stage_record(struct object_writer *base, struct staged_record *staged,
                        struct connect_error *error) {
    struct line_writer *writer = writer_of(base);
    const struct connect_record *record = staged->record;
    const struct range_object *object = find_object(staged->range, record);
    if (!object && (strlen(record->topic) > TOPIC_MAX || !object_name_is_valid(record->topic)))
        return connect_fail(
            error, OE_MALFORMED,
            "The record's topic cannot name a folder: it is too long, has control characters, "
            "or has a part that is empty or begins with a dot.");

    enum object_type type = staged->intent ? staged->intent->layout.type : writer->settings.layout.type;
    int err = write_line(writer, record, type, error);
    if (err) return err;

    staged->bytes = writer->line.len;
    staged->ends_range = !object && staged->range->objects.n >= RANGE_OBJECTS_ENOUGH;
    staged->has_other_name = type == OBJECT_CONFLUENT;
    if (object && type == OBJECT_PARQUET) {
        struct parquet_shape shape = object->shape;
        staged->has_other_schema = !parquet_shape_join(&shape, &writer->settings.format, record);
    }
    return 0;
}

static bool append_record(struct object_writer *base, const struct staged_record *staged) {
    struct line_writer *writer = writer_of(base);
    const struct connect_record *record = staged->record;
    struct range *range = staged->range;

    struct range_object *object = find_object(range, record);
    if (!object) {
        object = range_add_object(range, record->topic);
        object->period = period_of(range, record);
    }
    if (range->held.layout.type == OBJECT_PARQUET)
        parquet_shape_join(&object->shape, &writer->settings.format, record);
    return range_add_line(range, object, record->origin.offset, &writer->line);
}

/* ---- objects ---- */

static int64_t find_lifetime(struct object_writer *base) { return writer_of(base)->settings.age_ms; }

static int encode_object(struct object_writer *base, const struct range *range, struct range_object *object,
                         struct connect_error *error) {
    struct line_writer *writer = writer_of(base);
    enum object_type type = range->held.layout.type;
    if (type == OBJECT_JSONL_GZIP || type == OBJECT_TEXT_GZIP)
        return range_gzip_object(object, writer->codec, COMPRESS_LEVEL_DEFAULT, error);
    if (type != OBJECT_PARQUET) return 0;

    struct parquet_options options = {&writer->settings.format, writer->settings.infers_columns, "snappy"};
    return parquet_file_make(object, &options, writer->task, error);
}

static const char *object_content_type(enum object_type type) {
    switch (type) {
    case OBJECT_JSONL: return "application/x-ndjson";
    case OBJECT_TEXT: return "text/plain";
    case OBJECT_PARQUET: return "application/vnd.apache.parquet";
    default: return "application/gzip";
    }
}

static struct object_description describe_object(struct object_writer *base, const struct range *range,
                                                 const struct range_object *object, const char *topic,
                                                 int32_t partition) {
    const struct object_layout *layout = &range->held.layout;
    char day[48] = "", hour[24] = "";

    if (layout->period != PERIOD_NONE) {
        bool has_hours = layout->period == PERIOD_HOUR;
        struct date date = calendar_date_of(has_hours ? object->period / DAY_HOURS : object->period);
        snprintf(day, sizeof day, "dt=%04d-%02d-%02d/", date.year, date.month, date.day);
        if (has_hours) snprintf(hour, sizeof hour, "hour=%02d/", (int)(object->period % DAY_HOURS));
    }

    char *name = xasprintf("%s/%s%s%s+%d+%010" PRId64 ".%s", object->folder, day, hour, topic, partition,
                           range->held.first, object_type_extension(layout->type));
    return (struct object_description){name, object_content_type(layout->type)};
}

/* ---- the plug-in ---- */

static void shrink_writer(struct object_writer *base) {
    struct strbuf *line = &writer_of(base)->line;
    if (line->cap > OBJECT_LINE_KEPT) strbuf_free(line);
}

static void destroy_writer(struct object_writer *base) {
    struct line_writer *writer = writer_of(base);
    codec_destroy(writer->codec);
    strbuf_free(&writer->line);
    free(writer);
}

static int start_sink(struct sink_task *task, const struct connect_config *config, void **instance,
                      struct connect_error *error) {
    int err = connect_plugin_check(object_sink_validate, config, task->task.guards, error);
    if (err) return err;

    struct line_writer *writer = xmalloc(sizeof *writer);
    *writer = (struct line_writer){.base = {stage_record, append_record, find_lifetime, encode_object,
                                            describe_object, shrink_writer, destroy_writer},
                                   .task = &task->task,
                                   .codec = codec_create()};
    strbuf_init(&writer->line, OUTPUT_RECORD_MAX);
    object_sink_settings_read(&writer->settings, config);
    return object_sink_start(task, config, &writer->settings, &writer->base, instance, error);
}

const struct connect_sink connect_object_sink = {
    .plugin = {CONNECT_SINK, "ottla.connect.ObjectSink",
               "Writes JSON lines or Parquet to a folder or a bucket", object_sink_keys,
               object_sink_validate},
    .task_class = "ottla.connect.ObjectSinkTask",
    .is_pinned = object_sink_is_pinned,
    .has_columns = object_sink_writes_parquet,
    .takes_json = true,
    .commits_itself = true,
    .start = start_sink,
    .assign = object_sink_assign,
    .put = object_sink_put,
    .stop = object_sink_stop,
};
