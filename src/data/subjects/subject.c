#include "data/subjects/subject.h"

#include <string.h>

#include "base/prefix.h"
#include "base/utf8.h"

size_t subject_context_len(const char *subject) {
    if (str_begins_with(subject, ANY_CONTEXT)) return strlen(ANY_CONTEXT);
    if (!str_begins_with(subject, ":.")) return 0;
    const char *end = strchr(subject + 2, ':');
    return end ? (size_t)(end + 1 - subject) : strlen(subject);
}

const char *subject_qualify(struct arena *a, const char *subject, const char *parent) {
    size_t len = subject_context_len(subject);
    if (!len)
        return arena_printf(a, "%.*s%s", parent ? (int)subject_context_len(parent) : 0, parent ?: "",
                            subject);
    while (str_begins_with(subject, ":.:")) subject += strlen(":.:");
    if (!strcmp(subject, ":.")) subject = "";
    len = subject_context_len(subject);
    return arena_printf(a, "%s%s", subject, len && subject[len - 1] != ':' ? ":" : "");
}

bool subject_has_prefix(const char *subject, const char *prefix) {
    size_t len = subject_context_len(subject);
    if (str_begins_with(prefix, ANY_CONTEXT))
        return str_begins_with(subject + len, prefix + strlen(ANY_CONTEXT));
    return len == subject_context_len(prefix) && str_begins_with(subject, prefix);
}

bool subject_is_printable(const char *text) {
    size_t len = strlen(text);
    const unsigned char *p = (const unsigned char *)text;
    for (size_t i = 0, n; i < len; i += n) {
        n = p[i] < 0x80 ? 1 : utf8_sequence(p + i, len - i);
        if (!n || p[i] < 0x20 || p[i] == 0x7f || (p[i] == 0xc2 && p[i + 1] < 0xa0)) return false;
    }
    return true;
}

bool subject_is_valid(const char *subject, bool for_settings) {
    const char *name = subject + subject_context_len(subject);
    size_t len = strlen(subject);
    if (len > SUBJECT_MAX || !subject_is_printable(subject) || str_begins_with(subject, ANY_CONTEXT))
        return false;
    if (!strcmp(name, "__GLOBAL") || !strcmp(name, "__EMPTY")) return false;
    return for_settings || (*name && !str_begins_with(subject, GLOBAL_CONTEXT));
}

const char *subject_topic(const char *subject, size_t *len) {
    const char *name = subject + subject_context_len(subject), *dash = strrchr(name, '-');
    *len = strlen(name);
    if (!dash || dash == name) return name;
    const char *dot = strrchr(dash, '.'), *record = (dot ? dot : dash) + 1;
    if (!strcmp(dash, "-key") || !strcmp(dash, "-value") || (*record >= 'A' && *record <= 'Z'))
        *len = (size_t)(dash - name);
    return name;
}
