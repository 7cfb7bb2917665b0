/* The restore point of a backup. Input: its text after the seal, which is put in front. What is read is
 * printed and read again unchanged, and names only objects inside the store. */
#include <openssl/sha.h>
#include <string.h>

#include "base/assert.h"
#include "base/io/objects/store.h"
#include "client/backup/store/point.h"
#include "fuzz.h"

static void check_objects(const struct point_topic *topic) {
    point_each (partition, &topic->partitions) {
        int64_t end = 0;
        point_each (object, &partition->objects) {
            char name[REMOTE_NAME_MAX];
            ASSERT(object_name_is_valid(point_object_name(topic, 0, object, name)));
            ASSERT(end <= object->base && object->base < object->end && object->end <= partition->end);
            ASSERT(object->size > 0 && object->size <= POINT_OBJECT_MAX);
            end = object->end;
        }
    }
}

static void check_round_trip(const struct point *point) {
    struct strbuf once, twice;
    struct point again;
    strbuf_init(&once, POINT_TEXT_MAX);
    strbuf_init(&twice, POINT_TEXT_MAX);
    point_init(&again);

    point_print(point, &once);
    ASSERT(!point_parse(once.s, once.len, &again));
    point_print(&again, &twice);
    ASSERT(!strcmp(once.s, twice.s));

    point_free(&again);
    strbuf_free(&once);
    strbuf_free(&twice);
}

static void check(const char *text, size_t len) {
    struct point point;
    point_init(&point);
    if (!point_parse(text, len, &point)) {
        point_each (topic, &point.topics) {
            ASSERT(point_find_topic(&point, topic->name) == topic);
            check_objects(topic);
        }
        ASSERT(point_totals(&point).offsets >= 0);
        check_round_trip(&point);
    }
    point_free(&point);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t sha256[POINT_SHA256];
    struct strbuf text;
    SHA256(data, size, sha256);
    strbuf_init(&text, POINT_TEXT_MAX);
    strbuf_adds(&text, "{\"sha256\":\"");
    for (int i = 0; i < POINT_SHA256; i++) strbuf_addf(&text, "%02x", sha256[i]);
    strbuf_add(&text, data, size);

    check((const char *)data, size);
    check(text.s, text.len);
    strbuf_free(&text);
    return 0;
}
