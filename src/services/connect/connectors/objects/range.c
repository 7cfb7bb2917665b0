#include "services/connect/connectors/objects/range.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/io/objects/store.h"
#include "base/json/value.h"
#include "base/match.h"
#include "base/mem.h"
#include "kafka/record/compress.h"

enum { INTENT_ARENA_MAX = 64 << 10 };

static const char *const extensions[] = {[OBJECT_JSONL] = "jsonl",
                                         [OBJECT_JSONL_GZIP] = "jsonl.gz",
                                         [OBJECT_TEXT] = "txt",
                                         [OBJECT_TEXT_GZIP] = "txt.gz",
                                         [OBJECT_PARQUET] = "parquet",
                                         [OBJECT_CONFLUENT] = "confluent",
                                         NULL};
static const char *const period_names[] = {
    [PERIOD_NONE] = "none", [PERIOD_DAY] = "day", [PERIOD_HOUR] = "hour", NULL};

/* ---- objects ---- */

struct range_object *range_add_object(struct range *range, const char *folder) {
    vec_push(&range->objects, (struct range_object){xstrdup(folder)});
    struct range_object *object = &range->objects.at[range->objects.n - 1];
    strbuf_init(&object->content, OBJECT_SIZE_MAX);
    return object;
}

bool range_add_line(struct range *range, struct range_object *object, int64_t offset,
                    const struct strbuf *line) {
    strbuf_add(&object->content, line->s, line->len);
    if (!strbuf_ok(&object->content)) return false;

    if (line->len > object->longest_line) object->longest_line = line->len;
    object->records++;
    object->last_offset = offset;
    range->bytes += line->len;
    return true;
}

void range_clear(struct range *range) {
    vec_each (object, &range->objects) {
        free(object->folder);
        strbuf_free(&object->content);
    }
    vec_free(&range->objects);
    *range = (struct range){0};
}

int range_gzip_object(struct range_object *object, struct codec *codec, int level,
                      struct connect_error *error) {
    struct strbuf lines = object->content;
    strbuf_init(&object->content, OBJECT_SIZE_MAX);
    int err = compress(codec, COMPRESSION_GZIP, level, strbuf_str(&lines), lines.len, &object->content);
    strbuf_free(&lines);
    return err ? connect_fail(error, OE_AGAIN, "There is no memory to compress an object.") : 0;
}

const char *object_type_extension(enum object_type type) { return extensions[type]; }

/* ---- the intent ---- */

char *range_intent_print(const struct range *range) {
    const struct range_intent *intent = &range->held;
    struct strbuf text;
    strbuf_init(&text, SIZE_MAX);
    strbuf_addf(&text,
                "{\"first\":%" PRId64 ",\"last\":%" PRId64 ",\"records\":%" PRId64
                ",\"type\":\"%s\",\"period\":\"%s\"",
                intent->first, intent->last, intent->records, extensions[intent->layout.type],
                period_names[intent->layout.period]);
    strbuf_addf(&text, ",\"epoch\":%" PRId32 ",\"tag\":\"%" PRIx64 "\"", intent->leader_epoch, intent->tag);

    if (intent->layout.type == OBJECT_CONFLUENT) {
        strbuf_addf(&text, ",\"time\":%" PRId64 ",\"starts\":[", intent->time_ms);
        for (int i = 0; i < range->objects.n; i++) {
            const struct object_start *start = &range->objects.at[i].start;
            strbuf_addf(&text, "%s%" PRIu32 ",%" PRId64, i ? "," : "", start->name_hash, start->offset);
        }
        strbuf_adds(&text, "]");
    }

    strbuf_adds(&text, "}");
    if (!strbuf_ok(&text)) abort();
    return strbuf_detach(&text);
}

static bool read_starts(const struct jvalue *json, struct range_intent *intent) {
    const struct jvalue *starts = jvalue_get(json, "starts");
    if (!starts || starts->kind != J_ARRAY || starts->len % 2) return false;

    for (uint32_t i = 0; i < starts->len; i += 2) {
        int64_t hash, offset;
        if (!jvalue_integer(&starts->items[i], 0, UINT32_MAX, &hash) ||
            !jvalue_integer(&starts->items[i + 1], 0, INT64_MAX, &offset))
            return false;
        vec_push(&intent->starts, (struct object_start){(uint32_t)hash, offset});
    }
    return jvalue_integer(jvalue_get(json, "time"), -INT64_MAX, INT64_MAX, &intent->time_ms);
}

static bool read_intent(const struct jvalue *json, struct range_intent *intent) {
    int type = names_find(extensions, jvalue_kstr(jvalue_get(json, "type")));
    int period = names_find(period_names, jvalue_kstr(jvalue_get(json, "period")));
    if (type < 0 || period < 0) return false;
    if (type == OBJECT_CONFLUENT && !read_starts(json, intent)) return false;

    int64_t epoch = -1;
    jvalue_integer(jvalue_get(json, "epoch"), -1, INT32_MAX, &epoch);
    intent->leader_epoch = (int32_t)epoch;
    intent->tag = strtoull(jvalue_text(jvalue_get(json, "tag")) ?: "", NULL, 16);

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
    struct jvalue_rules rules = {.c_strings = true};
    bool is_intent = !jvalue_parse_with(text.s, (size_t)text.len, rules, &arena, &json, NULL) &&
                     read_intent(&json, intent);
    arena_free(&arena);
    return is_intent;
}
