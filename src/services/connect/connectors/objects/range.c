#include "services/connect/connectors/objects/range.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/objects/store.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "base/time/calendar.h"

enum { HOUR_MS = 3600000, DAY_HOURS = 24, INTENT_ARENA_MAX = 64 << 10 };

static const char *const extensions[] = {
    [OBJECT_JSONL] = "jsonl",      [OBJECT_JSONL_GZIP] = "jsonl.gz", [OBJECT_TEXT] = "txt",
    [OBJECT_TEXT_GZIP] = "txt.gz", [OBJECT_PARQUET] = "parquet",     NULL};
static const char *const period_names[] = {
    [PERIOD_NONE] = "none", [PERIOD_DAY] = "day", [PERIOD_HOUR] = "hour", NULL};

/* ---- objects ---- */

/* A record without a timestamp belongs to 1970: the clock would give a successor another name. */
static int64_t period_of(const struct range *range, const struct connect_record *record) {
    enum object_period period = range->held.layout.period;
    if (period == PERIOD_NONE || record->timestamp < 0) return 0;
    return record->timestamp / (period == PERIOD_DAY ? CALENDAR_DAY_MS : HOUR_MS);
}

struct range_object *range_find_object(struct range *range, const struct connect_record *record) {
    int64_t period = period_of(range, record);
    for (int i = range->objects.n - 1; i >= 0; i--) {
        struct range_object *object = &range->objects.at[i];
        if (object->period == period && !strcmp(object->topic, record->topic)) return object;
    }
    return NULL;
}

struct range_object *range_add(struct range *range, const struct connect_record *record,
                               const struct strbuf *line) {
    struct range_object *object = range_find_object(range, record);
    if (!object) {
        vec_push(&range->objects, (struct range_object){xstrdup(record->topic), period_of(range, record)});
        object = &range->objects.at[range->objects.n - 1];
        strbuf_init(&object->content, OBJECT_SIZE_MAX);
    }

    strbuf_add(&object->content, line->s, line->len);
    if (!strbuf_ok(&object->content)) return NULL;
    if (line->len > object->longest_line) object->longest_line = line->len;

    range->bytes += line->len;
    range->held.last = record->origin.offset;
    range->held.records++;
    return object;
}

void range_clear(struct range *range) {
    vec_each (object, &range->objects) {
        free(object->topic);
        strbuf_free(&object->content);
    }
    vec_free(&range->objects);
    *range = (struct range){0};
}

/* ---- names ---- */

char *range_name_object(const struct range *range, const struct range_object *object, struct kstr prefix,
                        const char *topic, int32_t partition) {
    const struct object_layout *layout = &range->held.layout;
    char day[48] = "", hour[24] = "";

    if (layout->period != PERIOD_NONE) {
        bool has_hours = layout->period == PERIOD_HOUR;
        struct date date = calendar_date_of(has_hours ? object->period / DAY_HOURS : object->period);
        snprintf(day, sizeof day, "dt=%04d-%02d-%02d/", date.year, date.month, date.day);
        if (has_hours) snprintf(hour, sizeof hour, "hour=%02d/", (int)(object->period % DAY_HOURS));
    }
    return xasprintf("%.*s%s%s/%s%s%s+%d+%010" PRId64 ".%s", prefix.len, prefix.s, prefix.len ? "/" : "",
                     object->topic, day, hour, topic, partition, range->held.first, extensions[layout->type]);
}

const char *object_content_type(enum object_type type) {
    switch (type) {
    case OBJECT_JSONL: return "application/x-ndjson";
    case OBJECT_TEXT: return "text/plain";
    case OBJECT_PARQUET: return "application/vnd.apache.parquet";
    default: return "application/gzip";
    }
}

/* ---- the intent ---- */

void range_intent_print(const struct range_intent *intent, char text[RANGE_INTENT_TEXT]) {
    snprintf(text, RANGE_INTENT_TEXT,
             "{\"first\":%" PRId64 ",\"last\":%" PRId64 ",\"records\":%" PRId64
             ",\"type\":\"%s\",\"period\":\"%s\"}",
             intent->first, intent->last, intent->records, extensions[intent->layout.type],
             period_names[intent->layout.period]);
}

/* -1: it is none of them. */
static int find_name(const char *const *names, const struct jvalue *name) {
    for (int i = 0; names[i]; i++)
        if (kstr_is(jvalue_kstr(name), names[i])) return i;
    return -1;
}

static bool read_intent(const struct jvalue *json, struct range_intent *intent) {
    int type = find_name(extensions, jvalue_get(json, "type"));
    int period = find_name(period_names, jvalue_get(json, "period"));
    if (type < 0 || period < 0) return false;

    intent->layout = (struct object_layout){(enum object_type)type, (enum object_period)period};
    return jvalue_integer(jvalue_get(json, "first"), 0, INT64_MAX, &intent->first) &&
           jvalue_integer(jvalue_get(json, "last"), intent->first, INT64_MAX - 1, &intent->last) &&
           jvalue_integer(jvalue_get(json, "records"), 1, INT64_MAX, &intent->records);
}

bool range_intent_parse(struct kstr text, struct range_intent *intent) {
    if (text.len <= 0) return false;

    struct arena arena;
    struct jvalue json;
    arena_init(&arena, INTENT_ARENA_MAX);
    bool is_intent =
        !jvalue_parse(text.s, (size_t)text.len, &arena, &json, NULL) && read_intent(&json, intent);
    arena_free(&arena);
    return is_intent;
}
