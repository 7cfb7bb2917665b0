/* Patterns in RE2/J's syntax: generated ones get the answers that RE2/J gave (Re2jPatterns.java describes the
 * file, and records it again), and those beyond the limit are refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/charset.h"
#include "base/java/re2j.h"
#include "base/re2.h"

enum { TEXTS_MAX = 64 };

static const struct re2j_use ascii = {249, true, 100000, "too large"};
static const struct re2j_use unicode = {249, false, 100000, "too large"};
static const char *answers_file;

/* The next field of the line, with its %XX decoded in place. */
static struct kstr next_field(char **line) {
    char *field = strsep(line, "\t"), *to = field;
    for (const char *p = field; *p;) {
        bool is_escaped = *p == '%';
        *to++ = is_escaped ? (char)strtol((char[]){p[1], p[2], 0}, NULL, 16) : *p;
        p += is_escaped ? 3 : 1;
    }
    return (struct kstr){field, (int32_t)(to - field)};
}

static bool agrees(const struct re2j_use *use, struct kstr pattern, const char *wanted,
                   const struct kstr *texts) {
    const char *error;
    struct re2_pattern *compiled = re2j_compile(pattern, use, &error);
    if (!compiled) {
        bool same = wanted[0] == '!' && !strcmp(wanted + 1, error);
        if (!same) print_error("%.*s: \"%s\", wanted %s\n", pattern.len, pattern.s, error, wanted);
        return same;
    }

    bool same = wanted[0] != '!';
    if (!same) print_error("%.*s is accepted, wanted %s\n", pattern.len, pattern.s, wanted);
    for (int i = 0; same && wanted[i]; i++) {
        if (use->is_ascii && !charset_is_ascii(texts[i].s, (size_t)texts[i].len)) continue;
        same = re2_matches(compiled, texts[i].s, (size_t)texts[i].len) == (wanted[i] == '1');
        if (!same) print_error("%.*s on text %d: wanted %c\n", pattern.len, pattern.s, i, wanted[i]);
    }
    re2_free(compiled);
    return same;
}

static void patterns_mean_what_they_mean_to_re2j(void **state) {
    FILE *file = fopen(answers_file, "r");
    assert_non_null(file);
    char first[4096], line[4096];
    struct kstr texts[TEXTS_MAX];
    assert_non_null(fgets(first, sizeof first, file));
    first[strcspn(first, "\n")] = 0;
    int n = 0, patterns = 0, wrong = 0;
    for (char *rest = first; rest && n < TEXTS_MAX;) texts[n++] = next_field(&rest);

    for (; fgets(line, sizeof line, file); patterns++) {
        char *wanted = line;
        line[strcspn(line, "\n")] = 0;
        struct kstr pattern = next_field(&wanted);
        wrong += !agrees(&ascii, pattern, wanted, texts);

        /* Beyond ASCII, a Unicode class is too large to be repeated often. */
        bool has_class = memmem(pattern.s, (size_t)pattern.len, "\\p", 2) ||
                         memmem(pattern.s, (size_t)pattern.len, "\\P", 2);
        bool has_count = memmem(pattern.s, (size_t)pattern.len, "0}", 2);
        if (!has_class || !has_count) wrong += !agrees(&unicode, pattern, wanted, texts);
    }
    fclose(file);
    assert_true(patterns > 1000);
    assert_int_equal(wrong, 0);
}

static void the_limit_counts_elements(void **state) {
    const struct re2j_use exactly = {1000, true, 301, "too large"};
    assert_null(re2j_check(KSTR("(ab){100}"), &exactly));
    assert_string_equal(re2j_check(KSTR("(ab){100}c"), &exactly), "too large");

    assert_string_equal(re2j_check(KSTR("((a{0,200}){0,200}){0,200}"), &ascii), "too large");
    assert_string_equal(re2j_check(KSTR("((((((a?){999}){999}){999}){999}){999}){999}"), &ascii),
                        "too large");
    assert_null(re2j_check(KSTR("((a{1000}){1000}){1000}"), &ascii)); /* no text is that long */
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patterns_mean_what_they_mean_to_re2j),
        cmocka_unit_test(the_limit_counts_elements),
    };
    answers_file = argc > 1 ? argv[1] : "";
    return cmocka_run_group_tests(tests, NULL, NULL);
}
