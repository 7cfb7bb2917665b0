#include "services/connect/connectors/objects/confluent/partitioner.h"

#include <math.h>
#include <strings.h>

#include "base/io/objects/store.h"
#include "base/number.h"
#include "base/time/parse.h"
#include "kafka/config/text.h"
#include "services/connect/config/problems.h"
#include "services/connect/connectors/output/confluent.h"
#include "services/connect/data/json.h"
#include "services/connect/data/text.h"
#include "services/connect/data/time_text.h"

#define DAILY_PATH "'year'=YYYY/'month'=MM/'day'=dd"
#define YEAR_1_MS INT64_C(-62135596800000)
#define YEAR_10000_MS INT64_C(253402300800000)

enum { HOUR_MS = 3600000, TIME_TEXT_MAX = 64, TIME_SOURCES = 3 };
/* In the order of the choices of partitioner.class. */
enum { CLASS_DEFAULT, CLASS_FIELD, CLASS_TIME_BASED, CLASS_DAILY, CLASS_HOURLY };

/* ---- settings ---- */

static bool find_zone(const char *name, struct arena *arena, struct sql_zone_spec *zone) {
    if (!*name) return true;

    if (*name == '+' || *name == '-') {
        int64_t midnight_ms;
        if (time_parse_date(text_format(arena, "1970-01-02T00:00%s", name), NULL, &midnight_ms)) return false;
        zone->offset = (int32_t)((CALENDAR_DAY_MS - midnight_ms) / 1000);
        return true;
    }

    /* As a POSIX rule, UTC+3 would be west of Greenwich. The original refuses it too. */
    if (strpbrk(name, "+-") && !strchr(name, '/')) return false;
    return !sql_zone_load(kstr_of(name), &zone->zone);
}

static void read_path_format(struct partitioner *partitioner, const char *given,
                             const struct connect_config *config, struct connect_problems *problems) {
    char *pattern = text_copy(problems->arena, given + strspn(given, "/"));
    for (size_t len = strlen(pattern); len && pattern[len - 1] == '/';) pattern[--len] = 0;
    if (*given == '/')
        connect_warning_add(problems, "path.format",
                            "The slash at the start of path.format is left out of the objects' names.");

    const char *why = "TimeBasedPartitioner needs a pattern, such as " DAILY_PATH ".";
    if (*pattern) why = date_format_compile_joda(pattern, problems->arena, &partitioner->path_format);
    if (why) {
        connect_problem_add(problems, "path.format", "%s", why);
        return;
    }

    /* Under errors.tolerance=all, a pattern that gives no valid name would make every record a bad one. */
    struct strbuf example;
    strbuf_init(&example, SIZE_MAX);
    date_format_print(&partitioner->path_format, 0, &example);
    if (example.len > OBJECT_NAME_MAX / 4 || !object_name_is_valid(strbuf_str(&example)))
        connect_problem_add(problems, "path.format",
                            "The path is too long, or has a part that is empty or begins with a dot.");
    strbuf_free(&example);

    const char *locale = connect_config_text(config, "locale");
    bool is_english = !*locale || !strncasecmp(locale, "en", 2) || !strcasecmp(locale, "US");
    if (!is_english && date_format_has_words(&partitioner->path_format))
        connect_problem_add(
            problems, "locale",
            "ottla has the names of months and days only in English. Use en, or numbers in path.format.");
}

static void read_times(struct partitioner *partitioner, int chosen, const struct connect_config *config,
                       struct connect_problems *problems) {
    /* Each extractor has a short name and a class name. */
    partitioner->time_source =
        (enum time_source)(connect_config_choice(config, "timestamp.extractor") % TIME_SOURCES);
    partitioner->time_field = connect_config_text(config, "timestamp.field");
    if (partitioner->time_source == TIME_OF_FIELD && !*partitioner->time_field)
        connect_problem_add(problems, "timestamp.field", "RecordField needs the name of a field.");

    if (chosen == CLASS_DAILY) {
        partitioner->period_ms = CALENDAR_DAY_MS;
        read_path_format(partitioner, DAILY_PATH, config, problems);
    } else if (chosen == CLASS_HOURLY) {
        partitioner->period_ms = HOUR_MS;
        read_path_format(partitioner, DAILY_PATH "/'hour'=HH", config, problems);
    } else {
        partitioner->period_ms = connect_config_number(config, "partition.duration.ms");
        read_path_format(partitioner, connect_config_text(config, "path.format"), config, problems);
    }

    if (partitioner->period_ms <= 0)
        connect_problem_add(problems, "partition.duration.ms",
                            "TimeBasedPartitioner needs the time that a folder covers, such as 3600000.");
}

static void read_fields(struct partitioner *partitioner, const struct connect_config *config,
                        struct connect_problems *problems) {
    partitioner->fields_n =
        connect_config_list(config, "partition.field.name", problems->arena, &partitioner->fields);
    if (partitioner->fields_n <= 0)
        connect_problem_add(problems, "partition.field.name", "FieldPartitioner needs at least one field.");

    for (int i = 0; i < partitioner->fields_n; i++)
        if (!object_name_is_valid(partitioner->fields[i]))
            connect_problem_add(
                problems, "partition.field.name",
                "Field %d cannot name a folder: it is empty, begins with a dot, or has control characters.",
                i + 1);
}

void partitioner_read(struct partitioner *partitioner, const struct connect_config *config,
                      struct connect_problems *problems) {
    int chosen = connect_config_choice(config, "partitioner.class");
    *partitioner = (struct partitioner){PARTITION_BY_NUMBER};
    if (!find_zone(connect_config_text(config, "timezone"), problems->arena, &partitioner->zone))
        connect_problem_add(problems, "timezone",
                            "Unknown time zone. Give UTC, an offset such as +02:00, or a name such as "
                            "Europe/Oslo, which needs the package tzdata.");

    if (chosen == CLASS_FIELD) {
        partitioner->kind = PARTITION_BY_FIELDS;
        read_fields(partitioner, config, problems);
    } else if (chosen != CLASS_DEFAULT) {
        partitioner->kind = PARTITION_BY_TIME;
        read_times(partitioner, chosen, config, problems);
    }

    if (chosen != CLASS_FIELD)
        output_warn_unused(config, "partition.field.name", "without FieldPartitioner", problems);
    if (chosen != CLASS_TIME_BASED)
        output_warn_unused(config, "path.format,partition.duration.ms", "without TimeBasedPartitioner",
                           problems);
    if (partitioner->kind != PARTITION_BY_TIME)
        output_warn_unused(config,
                           "timestamp.extractor,locale,rotate.interval.ms,rotate.file.on.partition.change",
                           "without a partitioner by time", problems);
    if (partitioner->time_source != TIME_OF_FIELD)
        output_warn_unused(config, "timestamp.field",
                           "without a partitioner by time and timestamp.extractor=RecordField", problems);
}

/* ---- times ---- */

static int utc_offset(int64_t seconds) { return 0; }

static bool parse_time(struct kstr text, int64_t *time_ms) {
    char copy[TIME_TEXT_MAX] = "";
    if (text.len <= 0 || text.len >= TIME_TEXT_MAX) return false;
    if (!number_parse(text, INT64_MIN, INT64_MAX, time_ms)) return true;

    memcpy(copy, text.s, (size_t)text.len);
    return !time_parse_date(copy, utc_offset, time_ms);
}

/* A number is milliseconds, unless its schema names another unit. */
static bool read_field_time(const struct connect_data *field, int64_t *time_ms) {
    const struct connect_value *value = &field->value;
    if (value->type == CONNECT_STRING) return parse_time(value->text, time_ms);
    if (connect_type_is_integer(value->type)) {
        struct connect_time time;
        *time_ms = connect_time_of(field, &time) ? time.ms : value->integer;
        return true;
    }
    if (value->type != CONNECT_NUMBER && !connect_type_is_real(value->type)) return false;

    double real = value->type == CONNECT_NUMBER ? connect_json_read_real(value->text) : value->real;
    if (!(fabs(real) < (double)YEAR_10000_MS)) return false;
    *time_ms = (int64_t)real;
    return true;
}

int partitioner_find_time(const struct partitioner *partitioner, const struct connect_record *record,
                          int64_t now_ms, int64_t *time_ms, struct connect_error *error) {
    struct connect_data field;
    if (partitioner->time_source == TIME_OF_CLOCK) {
        *time_ms = now_ms;
    } else if (partitioner->time_source == TIME_OF_RECORD || record->value.value.type == CONNECT_NULL) {
        *time_ms = record->timestamp;
        if (*time_ms < 0)
            return connect_fail(error, OE_MALFORMED, "The record has no timestamp to choose its folder by.");
    } else if (!output_find_field(&record->value, kstr_of(partitioner->time_field), &field) ||
               !read_field_time(&field, time_ms)) {
        return connect_fail(error, OE_MALFORMED,
                            "The record's field %s (timestamp.field) is missing, or is neither milliseconds "
                            "since 1970 nor an ISO 8601 time.",
                            partitioner->time_field);
    }

    if (*time_ms >= YEAR_1_MS && *time_ms < YEAR_10000_MS) return 0;
    return connect_fail(
        error, OE_MALFORMED,
        "The record's time is outside the years 1 to 9999. Check that it is in milliseconds.");
}

int64_t partitioner_local_time(const struct partitioner *partitioner, int64_t time_ms) {
    ASSERT(time_ms >= YEAR_1_MS && time_ms < YEAR_10000_MS);
    return sql_to_local(partitioner->zone, time_ms * 1000) / 1000;
}

/* ---- folders ---- */

static int write_fields(const struct partitioner *partitioner, const struct connect_record *record,
                        struct strbuf *out, struct connect_error *error) {
    for (int i = 0; i < partitioner->fields_n; i++) {
        const char *name = partitioner->fields[i];
        struct connect_data field;
        if (!output_find_field(&record->value, kstr_of(name), &field) ||
            connect_type_has_items(field.value.type))
            return connect_fail(
                error, OE_MALFORMED,
                "The record's field %s (partition.field.name) is missing, or is not a single value.", name);

        strbuf_addf(out, "%s%s=", i ? "/" : "", name);
        connect_text_write(&field, CONNECT_TEXT_JAVA, out);
    }
    return 0;
}

int partitioner_write_folder(const struct partitioner *partitioner, const struct connect_record *record,
                             int64_t time_ms, struct strbuf *out, struct connect_error *error) {
    if (partitioner->kind == PARTITION_BY_FIELDS) return write_fields(partitioner, record, out, error);

    if (partitioner->kind == PARTITION_BY_TIME) {
        int64_t local_ms = partitioner_local_time(partitioner, time_ms);
        date_format_print(&partitioner->path_format, local_ms - floor_mod(local_ms, partitioner->period_ms),
                          out);
    } else {
        strbuf_adds(out, "partition=");
        strbuf_add_int(out, record->origin.partition);
    }
    return 0;
}
