/* The shortest texts of floats and doubles, in each notation. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/real_text.h"

static void notations(void **state) {
    static const struct {
        double value;
        unsigned flags;
        const char *c, *java;
    } rows[] = {
        {0, REAL_DOUBLE, "0", "0.0"},
        {-0.0, REAL_DOUBLE, "-0", "-0.0"},
        {100, REAL_DOUBLE, "100", "100.0"},
        {-0.001, REAL_DOUBLE, "-0.001", "-0.001"},
        {0.0001, REAL_DOUBLE, "0.0001", "1.0E-4"},
        {0.00001, REAL_DOUBLE, "1e-05", "1.0E-5"},
        {1e7, REAL_DOUBLE, "10000000", "1.0E7"},
        {10485760, REAL_TERSE, "1.048576e+07", NULL},
        {12345678, REAL_TERSE, "12345678", NULL},
        {1e15, REAL_DOUBLE, "1e+15", "1.0E15"},
        {1234567890123456, REAL_DOUBLE, "1234567890123456", "1.234567890123456E15"},
        {1234567890123456, REAL_POSTGRES, "1.234567890123456e+15", NULL},
        {1e23, REAL_DOUBLE, "1e+23", "1.0E23"},
        {1e23, REAL_POSTGRES, "9.999999999999999e+22", NULL},
        {0x1p-44, REAL_DOUBLE, "5.684341886080802e-14", "5.684341886080802E-14"},
        {-DBL_MAX, REAL_DOUBLE, "-1.7976931348623157e+308", "-1.7976931348623157E308"},
        {DBL_TRUE_MIN, REAL_DOUBLE, "5e-324", "4.9E-324"},
        {-1.2345678901234566e-7, REAL_SPELLED, NULL, "-0.00000012345678901234566"},
        {1e20, REAL_SPELLED, NULL, "100000000000000000000.0"},
        {1e21, REAL_SPELLED, NULL, "1.0E21"},
        {-INFINITY, REAL_DOUBLE, NULL, "-Infinity"},
        {NAN, REAL_DOUBLE, NULL, "NaN"},
        {0.1f, REAL_FLOAT, "0.1", "0.1"},
        {1e6f, REAL_FLOAT, "1e+06", "1000000.0"},
        {FLT_MAX, REAL_FLOAT, "3.4028235e+38", "3.4028235E38"},
        {FLT_TRUE_MIN, REAL_FLOAT, "1e-45", "1.4E-45"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char text[REAL_TEXT];
        if (rows[i].c) assert_string_equal(real_text_c(rows[i].value, rows[i].flags, text), rows[i].c);
        if (rows[i].java)
            assert_string_equal(real_text_java(rows[i].value, rows[i].flags, text), rows[i].java);
    }
}

static double read_back(const char *text, unsigned flags) {
    return flags & REAL_FLOAT ? strtof(text, NULL) : strtod(text, NULL);
}

/* The C library's text with the lowest precision that suffices is the same, or longer. */
static void check_against_libc(double value, unsigned flags) {
    char ours[REAL_TEXT], theirs[REAL_TEXT];
    if (!isfinite(value)) return;
    assert_true(read_back(real_text_java(value, flags, ours), flags) == value);
    assert_true(read_back(real_text_c(value, flags, ours), flags) == value);

    int precision = flags & REAL_FLOAT ? FLT_DIG : DBL_DIG;
    do snprintf(theirs, sizeof theirs, "%.*g", precision, value);
    while (read_back(theirs, flags) != value && ++precision <= DBL_DECIMAL_DIG);
    if (strlen(ours) >= strlen(theirs)) assert_string_equal(ours, theirs);
}

static void any_bits_read_back(void **state) {
    for (int exponent = -1074; exponent < 1024; exponent++)
        check_against_libc(ldexp(1, exponent), REAL_DOUBLE);

    uint64_t bits = 1;
    for (int i = 0; i < 10000; i++) {
        double wide;
        float narrow;
        bits = bits * 6364136223846793005 + 1442695040888963407;
        memcpy(&wide, &bits, sizeof wide);
        memcpy(&narrow, &(uint32_t){bits >> 32}, sizeof narrow);
        check_against_libc(wide, REAL_DOUBLE);
        check_against_libc(narrow, REAL_FLOAT);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(notations), cmocka_unit_test(any_bits_read_back)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
