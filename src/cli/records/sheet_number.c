#include "cli/records/sheet_number.h"

#include <string.h>

#include "base/assert.h"
#include "base/match.h"
#include "base/prefix.h"
#include "base/split.h"

static void append(struct sheet_number *number, char c) {
    ASSERT(number->len + 1 < (int)sizeof number->json); /* only the zero before ".5" is not in the cell */
    number->json[number->len++] = c;
    number->json[number->len] = 0;
}

/* Returns how many there were. */
static int take_digits(struct kstr *rest, struct sheet_number *number) {
    int count = 0;
    for (; rest->len && *rest->s >= '0' && *rest->s <= '9'; rest->len--, count++) append(number, *rest->s++);
    return count;
}

/* Takes the groups of three digits after the first. false: one has another length. */
static bool take_groups(struct kstr *rest, char mark, struct sheet_number *number) {
    const char *separators[] = {mark == '.' ? "," : ".", " ", "'", "\u00a0", "\u202f", "\u2019"};

    for (size_t i = 0; i < sizeof separators / sizeof *separators && !number->has_groups; i++) {
        while (kstr_skip(rest, separators[i])) {
            if (take_digits(rest, number) != 3) return false;
            number->has_groups = true;
        }
    }
    return true;
}

static bool take_exponent(struct kstr *rest, struct sheet_number *number) {
    if (!kstr_skip(rest, "e") && !kstr_skip(rest, "E")) return true;

    append(number, 'e');
    if (kstr_skip(rest, "-"))
        append(number, '-');
    else if (!kstr_skip(rest, "+") && !number->has_fraction)
        number->may_be_code = true;

    int digits = take_digits(rest, number);
    return digits > 0 && digits <= 3;
}

bool sheet_number_parse(struct kstr text, char mark, struct sheet_number *number) {
    number->len = 0;
    number->has_groups = number->may_be_code = false;
    if (text.len > SHEET_NUMBER_MAX) return false;

    bool has_plus = kstr_skip(&text, "+");
    if (!has_plus && (kstr_skip(&text, "-") || kstr_skip(&text, "\u2212"))) append(number, '-');

    int zeros = 0;
    while (kstr_skip(&text, "0")) zeros++;
    int digits = take_digits(&text, number);
    if (!digits) append(number, '0');
    if (!zeros && digits && digits <= 3 && !take_groups(&text, mark, number)) return false;

    number->has_fraction = kstr_skip(&text, (char[]){mark, 0});
    if (number->has_fraction) append(number, '.');
    if (number->has_fraction ? !take_digits(&text, number) : !zeros && !digits) return false;

    number->may_be_code = (zeros && zeros + digits > 1) || (has_plus && !number->has_fraction);
    return take_exponent(&text, number) && !text.len;
}

struct kstr sheet_cell_trim(struct kstr text) {
    return kstr_strip(text, " \t");
}

enum cell_form sheet_cell_form(struct kstr text) {
    if (!text.len) return CELL_EMPTY;
    if (kstr_is_ignoring_case(text, "true") || kstr_is_ignoring_case(text, "false")) return CELL_BOOLEAN;

    struct sheet_number by_point, by_comma;
    bool takes_point = sheet_number_parse(text, '.', &by_point);
    bool takes_comma = sheet_number_parse(text, ',', &by_comma);
    if (!takes_point && !takes_comma) return CELL_TEXT;
    if (takes_point && takes_comma && by_point.has_fraction != by_comma.has_fraction) return CELL_AMBIGUOUS;

    const struct sheet_number *number = takes_point ? &by_point : &by_comma;
    if (number->may_be_code) return CELL_CODE;
    if (number->has_fraction) return takes_point ? CELL_POINT : CELL_COMMA;
    return number->has_groups ? CELL_GROUPED : CELL_INTEGER;
}
