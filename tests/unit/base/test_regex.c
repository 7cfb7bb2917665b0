/* Patterns that users write: what they match, which are refused, and how much time a hostile one can
 * take. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/java/regex.h"

static bool matches(const char *pattern, const char *s) {
    struct regex *r;
    assert_int_equal(regex_compile(pattern, strlen(pattern), &r, NULL), 0);
    bool yes = regex_matches(r, s, strlen(s));
    regex_free(r);
    return yes;
}

static void a_text_matches_as_a_whole(void **state) {
    static const struct {
        const char *pattern, *s;
        bool matches;
    } rows[] = {
        {"11.1.*", "11.1.7", true},
        {"11.1.*", "x11.1.7", false},
        {"b-[0-9]", "b-123", false},
        {"b-[0-9]+", "b-123", true},
        {"", "", true},
        {"", "a", false},
        {"a|ab", "ab", true},
        {"[^]a]+", "xyz", true},
        {"\\Q(*)\\E", "(*)", true},
        {"\xc3\xa9.", "\xc3\xa9\xc3\xa9", true},
        {".", "\xff", false},
        {"(?i)KAFKA", "kafka", true},
        {"a\nb", "a\nb", true},
        {"a$", "a\n", false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (matches(rows[i].pattern, rows[i].s) != rows[i].matches)
            fail_msg("%s on \"%s\"", rows[i].pattern, rows[i].s);
    assert_true(matches("(a)\\1", "aa"));
    assert_true(matches("[{]\\p{Lu}{2,}\\{a{0}", "{AB{"));
    assert_true(matches("(?=a).b", "ab") == true);
}

static void what_is_not_known_is_refused(void **state) {
    static const char *const invalid[] = {"(",       "[a",    "*a",       "a)",         "(*FAIL)", "(*UTF)a",
                                          "(?R)",    "(?1)a", "(a)(?-1)", "(?|a|b)",    "a\\g{1}", "a\\Kb",
                                          "(?(1)a)", "\xff",  "a{2,1}",   "(?C1)a",     "(?&x)",   "a{",
                                          "{",       "a{x}",  "a{2",      "(?P<name>a)"};
    char why[REGEX_WHY];
    struct regex *r;
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        if (regex_compile(invalid[i], strlen(invalid[i]), &r, why) != OE_INVALID) fail_msg("%s", invalid[i]);
        assert_null(r);
        assert_true(why[0]);
    }
}

static void a_hostile_pattern_ends(void **state) {
    char text[4096], *pattern = malloc(REGEX_LONGEST + 1);
    struct regex *r;
    memset(text, 'a', sizeof text - 1);
    text[sizeof text - 1] = 0;
    clock_t start = clock();
    assert_false(matches("(a+)+b", text));
    assert_false(matches("((a*)*)*b", text));
    assert_true((double)(clock() - start) / CLOCKS_PER_SEC < 5);
    memset(pattern, '(', REGEX_LONGEST);
    assert_int_equal(regex_compile(pattern, REGEX_LONGEST, &r, NULL), OE_INVALID);
    assert_int_equal(regex_compile(pattern, REGEX_LONGEST + 1, &r, NULL), OE_LIMIT);
    free(pattern);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_text_matches_as_a_whole),
        cmocka_unit_test(what_is_not_known_is_refused),
        cmocka_unit_test(a_hostile_pattern_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
