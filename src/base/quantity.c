#include "base/quantity.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/number.h"

static int is_space(int c) { return c == ' '; }

/* Removes the characters of one kind from the front of the text, and returns them. */
static struct kstr take_all(struct kstr *text, int (*is_wanted)(int)) {
    struct kstr taken = {text->s, 0};
    while (taken.len < text->len && is_wanted((unsigned char)text->s[taken.len])) taken.len++;

    *text = (struct kstr){text->s + taken.len, text->len - taken.len};
    return taken;
}

/* ".25" gives 0.25; 0 if the text does not begin with a point. */
static double take_fraction(struct kstr *text) {
    if (!text->len || text->s[0] != '.') return 0;
    *text = (struct kstr){text->s + 1, text->len - 1};

    struct kstr digits = take_all(text, isdigit);
    double fraction = 0;
    while (digits.len) fraction = (fraction + (digits.s[--digits.len] - '0')) / 10;
    return fraction;
}

static const struct quantity_unit *find_unit(const struct quantity_unit *units, struct kstr word) {
    for (const struct quantity_unit *unit = units; unit->names; unit++)
        for (const char *name = unit->names; *name; name += strspn(name, " ")) {
            size_t length = strcspn(name, " ");
            int (*compare)(const char *, const char *, size_t) = isupper(*name) ? strncmp : strncasecmp;
            if (length == (size_t)word.len && !compare(name, word.s, length)) return unit;
            name += length;
        }
    return NULL;
}

static int take_term(struct kstr *text, const struct quantity_unit *units, int64_t *value) {
    struct kstr digits = take_all(text, isdigit);
    double fraction = take_fraction(text);
    take_all(text, is_space);
    const struct quantity_unit *unit = find_unit(units, take_all(text, isalpha));
    take_all(text, is_space);
    if (!digits.len || !unit) return OE_MALFORMED;
    if (!unit->factor) return OE_UNSUPPORTED;

    int64_t whole, part = (int64_t)(fraction * (double)unit->factor + 0.5);
    if (number_parse(digits, 0, (INT64_MAX - part) / unit->factor, &whole)) return OE_RANGE;
    *value = whole * unit->factor + part;
    return 0;
}

int quantity_parse(struct kstr text, const struct quantity_unit *units, int64_t *sum) {
    if (text.len <= 0) return OE_MALFORMED;

    int64_t total = 0;
    while (text.len) {
        int64_t term;
        int err = take_term(&text, units, &term);
        if (err) return err;
        if (__builtin_add_overflow(total, term, &total)) return OE_RANGE;
    }
    *sum = total;
    return 0;
}
