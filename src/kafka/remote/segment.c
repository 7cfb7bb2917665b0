/* See segment.h. */
#include "kafka/remote/segment.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "kafka/wire/reader.h"

enum {
    OFFSET_DIGITS = 20,
    TOPIC_PART_MAX = 255 - UUID_TEXT, /* with a hyphen and the id, it is the longest name of a file */
};

static const char *const suffixes[REMOTE_OBJECTS] = {".log", ".indexes", ".rsm-manifest"};

char *remote_folder(const char *topic, const struct uuid *topic_id, int32_t partition,
                    char folder[REMOTE_KEY_MAX]) {
    char id[UUID_TEXT];
    snprintf(folder, REMOTE_KEY_MAX, "%.*s-%s/%d/", TOPIC_PART_MAX, topic, uuid_format(topic_id, id),
             partition);
    if (*folder == '.') *folder = '_';
    return folder;
}

char *remote_key(const struct remote_segment *segment, char key[REMOTE_KEY_MAX]) {
    char id[UUID_TEXT];
    if (segment->key) {
        snprintf(key, REMOTE_KEY_MAX, "%s", segment->key);
        return key;
    }

    size_t len = strlen(remote_folder(segment->topic, &segment->topic_id, segment->partition, key));
    snprintf(key + len, REMOTE_KEY_MAX - len, "%020" PRId64 "-%s", segment->start_offset,
             uuid_format(&segment->id, id));
    return key;
}

char *remote_name(const char *key, enum remote_object object, char name[REMOTE_NAME_MAX]) {
    snprintf(name, REMOTE_NAME_MAX, "%s%s", key, suffixes[object]);
    return name;
}

bool remote_name_parse(const char *name, enum remote_object object, int64_t *start_offset, struct uuid *id) {
    const char *slash = strrchr(name, '/'), *file = slash ? slash + 1 : name;
    if (strspn(file, "0123456789") != OFFSET_DIGITS || file[OFFSET_DIGITS] != '-') return false;

    const char *rest = file + OFFSET_DIGITS + 1;
    char text[UUID_TEXT] = "";
    if (strlen(rest) < UUID_TEXT || strcmp(rest + UUID_TEXT - 1, suffixes[object]) != 0) return false;
    memcpy(text, rest, UUID_TEXT - 1);
    *start_offset = strtoll(file, NULL, 10);
    return !uuid_parse(text, id);
}

/* The plug-in writes a section of tagged fields: 0 the size, 1 the prefix, 2 the key. */
struct kstr remote_custom_key(const uint8_t *custom, size_t len) {
    struct reader r = reader_of(custom, len);
    struct kstr key = KSTR_NULL;

    for (uint32_t left = len ? read_uvarint(&r) : 0; left && !r.err; left--) {
        uint32_t tag;
        const uint8_t *end = read_tag(&r, &tag);
        if (tag == REMOTE_TAG_KEY) key = read_string(&r, true, false);
        r.p = r.end;
        read_tag_end(&r, end);
    }
    return r.err ? KSTR_NULL : key;
}
