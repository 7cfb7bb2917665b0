#include "cli/text.h"

#include <ctype.h>
#include <string.h>

#include "base/hex.h"
#include "base/utf8.h"

struct kstr text_strip(struct kstr text) {
    while (text.len && isspace((unsigned char)text.s[text.len - 1])) text.len--;
    while (text.len && isspace((unsigned char)*text.s)) text = (struct kstr){text.s + 1, text.len - 1};
    return text;
}

bool text_next_item(const char **list, struct kstr *item) {
    if (!*list || !**list) return false;

    *item = (struct kstr){*list, (int32_t)strcspn(*list, ",")};
    *list += item->len + (item->s[item->len] == ',');
    return true;
}

long unescape(char *text) {
    char *to = text;
    for (char *p = text; *p; p++) {
        if (*p != '\\') {
            *to++ = *p;
            continue;
        }
        switch (*++p) {
        case 't': *to++ = '\t'; break;
        case 'n': *to++ = '\n'; break;
        case 'r': *to++ = '\r'; break;
        case '0': *to++ = 0; break;
        case '\\': *to++ = '\\'; break;
        case 'x':
            if (hex_value(p[1]) < 0 || hex_value(p[2]) < 0) return -1;
            *to++ = (char)(hex_value(p[1]) << 4 | hex_value(p[2]));
            p += 2;
            break;
        default: return -1;
        }
    }
    *to = 0;
    return to - text;
}

void add_printable(struct strbuf *out, const char *text, size_t len, const char *kept) {
    const unsigned char *p = (const unsigned char *)text;
    size_t copied = 0;

    for (size_t i = 0, n; i < len; i += n) {
        n = p[i] < 0x80 ? 1 : utf8_sequence(p + i, len - i);
        unsigned c = n ? utf8_get(p + i, n) : 0;
        bool is_kept = c && c < 0x20 && strchr(kept, (int)c);
        if (is_kept || !utf8_is_control(c)) continue;

        strbuf_add(out, text + copied, i - copied);
        if (c < 0x20)
            strbuf_addf(out, "\\x%02x", p[i]);
        else
            strbuf_addf(out, "\\u%04x", c);
        if (!n) n = 1;
        copied = i + n;
    }
    strbuf_add(out, text + copied, len - copied);
}
