#include "client/text/words.h"

#include <ctype.h>
#include <stdio.h>

#include "base/arena.h"

char *format_ints(char *text, size_t size, const int32_t *v, int32_t n) {
    size_t at = 0;
    text[0] = 0;
    for (int32_t i = 0; i < n && at + 14 < size; i++)
        at += (size_t)snprintf(text + at, size - at, "%s%d", i ? "," : "", v[i]);
    if (n <= 0) snprintf(text, size, "-");
    return text;
}

char *format_count(char text[COUNT_TEXT], int64_t n, const char *noun) {
    snprintf(text, COUNT_TEXT, "%lld %s%s", (long long)n, noun, n == 1 ? "" : "s");
    return text;
}

char *format_bytes(char text[24], double bytes) {
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    size_t u = 0;
    for (; bytes >= 1024 && u + 1 < sizeof units / sizeof *units; u++) bytes /= 1024;
    snprintf(text, 24, u ? "%.1f %s" : "%.0f %s", bytes, units[u]);
    return text;
}

char *format_duration(char text[DURATION_TEXT], int64_t ms) {
    static const struct {
        int64_t ms;
        const char *name;
    } units[] = {{1, "ms"}, {1000, "s"}, {60000, "min"}, {3600000, "h"}, {86400000, "d"}};
    size_t u = ms < 1000 ? 0 : 1;
    while (u + 1 < sizeof units / sizeof *units && ms >= 2 * units[u + 1].ms) u++;
    int64_t whole = ms / units[u].ms, tenths = ms % units[u].ms * 10 / units[u].ms;
    if (ms < 0)
        snprintf(text, DURATION_TEXT, "-");
    else if (whole < 10 && tenths)
        snprintf(text, DURATION_TEXT, "%d.%d %s", (int)whole, (int)tenths, units[u].name);
    else
        snprintf(text, DURATION_TEXT, "%lld %s", (long long)whole, units[u].name);
    return text;
}

const char *format_client(struct arena *a, struct kstr id, struct kstr host) {
    if (id.len <= 0) id = KSTR("a client");
    if (host.len <= 0) host = KSTR("");
    if (host.len && host.s[0] == '/') host = (struct kstr){host.s + 1, host.len - 1}; /* as Java prints it */
    const char *text = arena_printf(a, "%.*s%s%.*s", id.len, id.s, host.len ? " at " : "", host.len, host.s);
    return text ? text : "";
}

const char *format_shell_word(struct arena *a, struct kstr name) {
    size_t n = name.len > 0 ? (size_t)name.len : 0, at = 0;
    char *text = arena_alloc(a, 4 * n + 3);
    bool is_plain = n > 0;
    if (!text) return "";
    if (n && (name.s[0] == '-' || memchr(name.s, '`', n))) return "NAME";
    for (size_t i = 0; i < n; i++)
        is_plain &= isalnum((unsigned char)name.s[i]) || (name.s[i] && strchr("._-:/", name.s[i]));
    if (!is_plain) text[at++] = '\'';
    for (size_t i = 0; i < n; i++) {
        text[at++] = name.s[i];
        if (name.s[i] != '\'') continue;
        memcpy(text + at, "\\''", 3);
        at += 3;
    }
    if (!is_plain) text[at++] = '\'';
    text[at] = 0;
    return text;
}
