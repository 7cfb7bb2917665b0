#include "base/java/java_case.h"

#include <limits.h>
#include <locale.h>
#include <stdint.h>
#include <string.h>
#include <wchar.h>
#include <wctype.h>

#include "base/err.h"
#include "base/java/jstring.h"

enum { SHARP_S = 0xdf, DOTTED_I = 0x130, SIGMA = 0x3a3, FINAL_SIGMA = 0x3c2 };

/* Ligatures, and letters whose accents have no precomposed upper case. */
static bool upper_case_is_several(int32_t c) {
    return c == 0x149 || c == 0x1f0 || c == 0x390 || c == 0x3b0 || c == 0x587 ||
           (c >= 0x1e96 && c <= 0x1e9a) || (c >= 0x1f50 && c <= 0x1fff) || (c >= 0xfb00 && c <= 0xfb17);
}

static bool is_cased(int32_t c) { return c > 0 && (iswlower((wint_t)c) || iswupper((wint_t)c)); }
static bool ends_word(int32_t c) { return c == 0 || c == ' ' || c == ',' || c == '=' || c == '@'; }

/* Appends c, which stands between two others (0: the text ends there). false: the result is not known. */
static bool add_letter(struct strbuf *out, int32_t before, int32_t c, int32_t after, char to) {
    if (c < 0 || (to == 'U' && upper_case_is_several(c))) return false;
    if (c == (to == 'U' ? SHARP_S : DOTTED_I)) {
        strbuf_adds(out, to == 'U' ? "SS" : "i\xcc\x87");
        return true;
    }

    /* A sigma that is the last letter of a word has a lower case of its own. */
    wint_t changed = to == 'U' ? towupper((wint_t)c) : towlower((wint_t)c);
    if (to == 'L' && c == SIGMA && !is_cased(after) && !ends_word(before)) {
        if (!is_cased(before) || !ends_word(after)) return false;
        changed = FINAL_SIGMA;
    }

    char bytes[MB_LEN_MAX];
    mbstate_t state = {0};
    size_t n = wcrtomb(bytes, (wchar_t)changed, &state);
    if (n > sizeof bytes) return false;
    strbuf_add(out, bytes, n);
    return true;
}

int java_case_add(struct strbuf *out, const char *s, size_t n, char to) {
    if (!to) {
        strbuf_add(out, s, n);
        return 0;
    }

    locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    locale_t outer = uselocale(utf8);
    bool known = true;
    int32_t before = 0;
    for (size_t at = 0, used, unused; at < n && known; at += used) {
        int32_t c = jstring_decode(s + at, n - at, &used);
        int32_t after = at + used < n ? jstring_decode(s + at + used, n - at - used, &unused) : 0;
        known = (utf8 || c < 0x80) && add_letter(out, before, c, after, to);
        before = c;
    }

    uselocale(outer);
    if (utf8) freelocale(utf8);
    return known ? 0 : OE_UNSUPPORTED;
}
