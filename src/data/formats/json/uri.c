#include "data/formats/json/uri.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* With its colon; 0 if there is none. */
static size_t scheme_length(const char *uri) {
    size_t n = strcspn(uri, ":/?");
    return n && uri[n] == ':' ? n + 1 : 0;
}

bool uri_has_scheme(const char *uri) { return scheme_length(uri) > 0; }

/* Where the path begins. */
static size_t path_offset(const char *uri) {
    size_t n = scheme_length(uri);
    return strncmp(uri + n, "//", 2) ? n : n + 2 + strcspn(uri + n + 2, "/?");
}

/* Removes the segments "." and "..", in place; returns the new end. */
static char *remove_dots(char *path) {
    path += *path == '/';
    char *to = path;
    const char *from = path;
    while (*from && *from != '?') {
        size_t n = strcspn(from, "/?"), whole = n + (from[n] == '/');
        if (n == 2 && !strncmp(from, "..", 2)) {
            if (to > path) to--;
            while (to > path && to[-1] != '/') to--;
        } else if (n != 1 || *from != '.') {
            to = (char *)memmove(to, from, whole) + whole;
        }
        from += whole;
    }
    size_t query = strlen(from);
    return (char *)memmove(to, from, query + 1) + query;
}

void uri_resolve(const char *base, const char *reference, struct strbuf *out) {
    size_t from = out->len, path = path_offset(base), kept = strcspn(base, "?");
    bool slash = false;
    if (uri_has_scheme(reference)) {
        kept = 0;
    } else if (*reference == '/') {
        kept = reference[1] == '/' ? scheme_length(base) : path;
    } else if (!*reference) {
        kept = strlen(base);
    } else if (*reference != '?') {
        slash = kept == path && path > scheme_length(base);
        while (kept > path && base[kept - 1] != '/') kept--;
    }
    strbuf_addf(out, "%.*s%s%s", (int)kept, base, slash ? "/" : "", reference);
    if (out->s && strbuf_ok(out))
        out->len = (size_t)(remove_dots(out->s + from + path_offset(out->s + from)) - out->s);
}

size_t uri_unescape(char *s, size_t n) {
    size_t to = 0;
    for (size_t i = 0; i < n; i++) {
        char c = s[i];
        if (c == '%' && i + 2 < n && isxdigit((uint8_t)s[i + 1]) && isxdigit((uint8_t)s[i + 2])) {
            c = (char)strtol((char[]){s[i + 1], s[i + 2], 0}, NULL, 16);
            i += 2;
        }
        s[to++] = c;
    }
    return to;
}
