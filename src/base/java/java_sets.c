#include "base/java/java_sets.h"

#include <string.h>
#include <strings.h>

#define COUNT(table) (sizeof(table) / sizeof *(table))
#define ASCII_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
#define ASCII_SPACE "\\x09-\\x0d\\x20"
#define UNICODE_SPACE "\\x09-\\x0d\\x85\\p{Z}"
#define UNICODE_WORD "\\p{Alphabetic}\\p{M}\\p{Nd}\\p{Pc}\\x{200c}\\x{200d}"
#define UNICODE_CASED "\\p{Lowercase}\\p{Uppercase}\\p{Lt}"
#define UNICODE_HEX "\\p{Nd}A-Fa-f\\x{ff21}-\\x{ff26}\\x{ff41}-\\x{ff46}"

struct named_set {
    const char *name, *items;
    const char *any_case; /* with (?i); NULL: the same */
};

/* \p{name} and \p{Isname}. The case of the name matters. */
static const struct named_set plain[] = {
    {"Lu", "\\p{Lu}", "\\p{L&}"},
    {"Ll", "\\p{Ll}", "\\p{L&}"},
    {"Lt", "\\p{Lt}", "\\p{L&}"},
    {"LC", "\\p{L&}"},
    {"LD", "\\p{L}\\p{Nd}"},
    {"L1", "\\x00-\\xff"},
    {"all", "\\x00-\\x{10ffff}"},
    {"ASCII", "\\x00-\\x7f"},
    {"Alnum", "0-9A-Za-z"},
    {"Alpha", "A-Za-z"},
    {"Blank", "\\x09\\x20"},
    {"Cntrl", "\\x00-\\x1f\\x7f"},
    {"Digit", "0-9"},
    {"Graph", "\\x21-\\x7e"},
    {"Lower", "a-z", "A-Za-z"},
    {"Print", "\\x20-\\x7e"},
    {"Punct", "\\x21-\\x2f\\x3a-\\x40\\x5b-\\x60\\x7b-\\x7e"},
    {"Space", ASCII_SPACE},
    {"Upper", "A-Z", "A-Za-z"},
    {"XDigit", "0-9A-Fa-f"},
    {"javaAlphabetic", "\\p{Alphabetic}"},
    {"javaDigit", "\\p{Nd}"},
    {"javaLetter", "\\p{L}"},
    {"javaLetterOrDigit", "\\p{L}\\p{Nd}"},
    {"javaLowerCase", "\\p{Lowercase}", UNICODE_CASED},
    {"javaSpaceChar", "\\p{Z}"},
    {"javaUpperCase", "\\p{Uppercase}", UNICODE_CASED},
};

/* The other general categories, which PCRE2 knows by the same names. */
static const char *const categories[] = {
    "L",  "Lm", "Lo", "M",  "Mn", "Mc", "Me", "N", "Nd", "Nl", "No", "P", "Pc", "Pd", "Ps", "Pe", "Pi",
    "Pf", "Po", "S",  "Sm", "Sc", "Sk", "So", "Z", "Zs", "Zl", "Zp", "C", "Cc", "Cf", "Co", "Cs", "Cn"};

/* \p{Isname}, and \p{name} with (?U), in any case. NULL: Java has it, and it is not translated. */
static const struct named_set posix[] = {
    {"Alnum", "\\p{Alphabetic}\\p{Nd}"},
    {"Alpha", "\\p{Alphabetic}"},
    {"Blank", "\\x09\\p{Zs}"},
    {"Cntrl", "\\p{Cc}"},
    {"Digit", "\\p{Nd}"},
    {"Graph", NULL},
    {"Lower", "\\p{Lowercase}", UNICODE_CASED},
    {"Print", NULL},
    {"Punct", "\\p{P}"},
    {"Space", UNICODE_SPACE},
    {"Upper", "\\p{Uppercase}", UNICODE_CASED},
    {"XDigit", UNICODE_HEX},
};

/* \p{Isname}, in any case. */
static const struct named_set binary[] = {
    {"Alphabetic", "\\p{Alphabetic}"},
    {"Assigned", "\\P{Cn}"},
    {"Control", "\\p{Cc}"},
    {"Hex_Digit", UNICODE_HEX},
    {"HexDigit", UNICODE_HEX},
    {"Ideographic", "\\p{Ideographic}"},
    {"Letter", "\\p{L}"},
    {"Lowercase", "\\p{Lowercase}", UNICODE_CASED},
    {"Punctuation", "\\p{P}"},
    {"Titlecase", "\\p{Lt}", UNICODE_CASED},
    {"Uppercase", "\\p{Uppercase}", UNICODE_CASED},
    {"White_Space", UNICODE_SPACE},
    {"WhiteSpace", UNICODE_SPACE},
    {"Word", UNICODE_WORD},
};

const char *java_set_of_escape(int letter, bool unicode) {
    switch (letter) {
    case 'd': return unicode ? "\\p{Nd}" : "0-9";
    case 'h': return "\\x09\\x20\\xa0\\x{1680}\\x{180e}\\x{2000}-\\x{200a}\\x{202f}\\x{205f}\\x{3000}";
    case 's': return unicode ? UNICODE_SPACE : ASCII_SPACE;
    case 'v': return "\\x0a-\\x0d\\x85\\x{2028}\\x{2029}";
    case 'w': return unicode ? UNICODE_WORD : "0-9A-Z_a-z";
    default: return NULL;
    }
}

static const struct named_set *find_set(const struct named_set *table, size_t n, const char *name,
                                        int (*compare)(const char *, const char *)) {
    for (size_t i = 0; i < n; i++)
        if (!compare(table[i].name, name)) return &table[i];
    return NULL;
}

static bool add_set(const struct named_set *set, bool any_case, struct strbuf *out) {
    if (!set || !set->items) return false;
    strbuf_adds(out, any_case && set->any_case ? set->any_case : set->items);
    return true;
}

static bool add_plain(const char *name, bool any_case, struct strbuf *out) {
    for (size_t i = 0; i < COUNT(categories); i++) {
        if (strcmp(categories[i], name) != 0) continue;
        strbuf_addf(out, "\\p{%s}", name);
        return true;
    }
    return add_set(find_set(plain, COUNT(plain), name, strcmp), any_case, out);
}

/* Without "sc:", PCRE2 would also take the characters that the script shares with others. */
static bool add_script(const char *name, struct strbuf *out) {
    if (!*name || name[strspn(name, ASCII_LETTERS "_")]) return false;
    strbuf_addf(out, "\\p{sc:%s}", name);
    return true;
}

/* What follows "key=" or its long form in the name; NULL: it begins with neither. */
static const char *value_of(const char *name, const char *key, const char *long_key) {
    if (!strncasecmp(name, key, strlen(key))) return name + strlen(key);
    return strncasecmp(name, long_key, strlen(long_key)) != 0 ? NULL : name + strlen(long_key);
}

bool java_set_of_property(const char *name, bool unicode, bool any_case, struct strbuf *out) {
    const char *script = value_of(name, "sc=", "script=");
    const char *category = value_of(name, "gc=", "general_category=");
    if (script) return add_script(script, out);
    if (category) return add_plain(category, any_case, out);

    if (!strncmp(name, "Is", 2)) {
        name += 2;
        const struct named_set *set = find_set(binary, COUNT(binary), name, strcasecmp);
        if (!set) set = find_set(posix, COUNT(posix), name, strcasecmp);
        if (set) return add_set(set, any_case, out);
        return add_plain(name, any_case, out) || add_script(name, out);
    }

    const struct named_set *set = unicode ? find_set(posix, COUNT(posix), name, strcasecmp) : NULL;
    return set ? add_set(set, any_case, out) : add_plain(name, any_case, out);
}
