#include "base/io/objects/xml.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/io/local_zone.h"
#include "base/mem.h"
#include "base/time/parse.h"
#include "base/utf8.h"

enum { TAG_MAX = 64, CODE_POINT_MAX = 0x10ffff };

bool xml_next(struct kstr *rest, const char *name, struct kstr *content) {
    if (rest->len <= 0) return false;

    char start_tag[TAG_MAX], end_tag[TAG_MAX];
    size_t start_len = (size_t)snprintf(start_tag, sizeof start_tag, "<%s", name);
    size_t end_len = (size_t)snprintf(end_tag, sizeof end_tag, "</%s>", name);
    const char *at = rest->s, *end = at + rest->len;

    /* The name may be the beginning of another, and attributes may follow it. */
    do {
        at = memmem(at, (size_t)(end - at), start_tag, start_len);
        if (!at) return false;
        at += start_len;
    } while (at < end && !strchr("> \t\r\n/", *at));

    at = memchr(at, '>', (size_t)(end - at));
    if (!at) return false;
    bool is_empty = at++ [-1] == '/';
    const char *content_end = is_empty ? at : memmem(at, (size_t)(end - at), end_tag, end_len);
    if (!content_end) return false;

    const char *after = is_empty ? at : content_end + end_len;
    *content = (struct kstr){at, (int32_t)(content_end - at)};
    *rest = (struct kstr){after, (int32_t)(end - after)};
    return true;
}

struct kstr xml_find(struct kstr xml, const char *name) {
    struct kstr content;
    return xml_next(&xml, name, &content) ? content : KSTR_NULL;
}

/* What follows "&" at *at, which it moves past the ";". 0: it is no entity. */
static uint32_t read_entity(const char **at) {
    static const struct {
        const char *name;
        char character;
    } named[] = {{"amp;", '&'}, {"lt;", '<'}, {"gt;", '>'}, {"quot;", '"'}, {"apos;", '\''}};

    for (size_t i = 0; i < sizeof named / sizeof *named; i++) {
        if (strncmp(*at, named[i].name, strlen(named[i].name)) != 0) continue;
        *at += strlen(named[i].name);
        return (uint32_t)named[i].character;
    }
    if (**at != '#') return 0;

    char *end;
    bool is_hex = (*at)[1] == 'x';
    unsigned long number = strtoul(*at + 1 + is_hex, &end, is_hex ? 16 : 10);
    if (*end != ';' || number > CODE_POINT_MAX) return 0;
    *at = end + 1;
    return (uint32_t)number;
}

char *xml_text(struct kstr xml, const char *name) {
    struct kstr content = xml_find(xml, name);
    if (content.len < 0 || memchr(content.s, 0, (size_t)content.len)) return NULL;

    /* In place: no entity is shorter than its character. */
    char *text = xstrndup(content.s, (size_t)content.len), *to = text;
    for (const char *at = text; *at;) {
        if (*at != '&') {
            *to++ = *at++;
            continue;
        }
        at++;
        uint32_t character = read_entity(&at);
        if (!character) {
            free(text);
            return NULL;
        }
        to += utf8_put(character, to);
    }
    *to = 0;
    return text;
}

bool xml_time(struct kstr xml, const char *name, int64_t *ms) {
    char *text = xml_text(xml, name);
    bool is_time = text && strchr(text, 'T') && !time_parse_date(text, local_zone_offset, ms);
    free(text);
    return is_time;
}
