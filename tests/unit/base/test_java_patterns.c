/* Generated patterns, with the answers that java.util.regex gave (JavaPatterns.java describes the file, and
 * records it again). A pattern gives Java's answers or is refused; few are refused, and no everyday one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/java/regex.h"
#include "base/strbuf.h"

struct tally {
    int valid, refused, wrong;
};

/* The next field of the line, with its %XX decoded in place. */
static char *next_field(char **line) {
    char *field = strsep(line, "\t"), *to = field;
    for (const char *p = field; *p; to++) {
        if (*p != '%') {
            *to = *p++;
            continue;
        }
        *to = (char)strtol((char[]){p[1], p[2], 0}, NULL, 16);
        p += 3;
    }
    *to = 0;
    return field;
}

static bool replaces(const struct regex *r, const char *text, const char *with, const char *wanted) {
    struct strbuf got;
    strbuf_init(&got, 1 << 16);
    bool same = !regex_replace(r, text, strlen(text), with, true, &got) && !strcmp(strbuf_str(&got), wanted);
    strbuf_free(&got);
    return same;
}

static void compare_line(char *line, struct tally *tally) {
    const char *kind = next_field(&line), *pattern = next_field(&line), *with = next_field(&line);
    bool valid = strcmp(kind, "invalid") != 0;
    struct regex *r;
    regex_compile(pattern, strlen(pattern), &r, NULL);
    bool can_replace = r && !regex_check_replacement(r, with);

    tally->valid += valid;
    tally->refused += valid && !r;
    if ((r && !valid) || (!can_replace && !strcmp(kind, "everyday"))) {
        print_error("%s is %s, and was %s\n", pattern, kind, valid ? "refused" : "accepted");
        tally->wrong++;
    }

    while (r && line) {
        const char *text = next_field(&line);
        int wanted = *next_field(&line) == '1' ? 0 : OE_NOTFOUND;
        const char *marked = next_field(&line), *replaced = next_field(&line);
        if (regex_match(r, text, strlen(text)) == wanted && replaces(r, text, "<$0>", marked) &&
            (!can_replace || replaces(r, text, with, replaced)))
            continue;
        print_error("%s on \"%s\": Java finds \"%s\", and with %s makes \"%s\"\n", pattern, text, marked,
                    with, replaced);
        tally->wrong++;
        break;
    }
    regex_free(r);
}

static void patterns_mean_what_they_mean_in_java(void **path) {
    struct tally tally = {0};
    char *line = NULL;
    size_t size = 0;
    FILE *answers = fopen(*path, "r");
    assert_non_null(answers);

    while (getline(&line, &size, answers) > 0) {
        line[strcspn(line, "\n")] = 0;
        compare_line(line, &tally);
    }
    free(line);
    fclose(answers);

    print_message("%d valid patterns, %d refused\n", tally.valid, tally.refused);
    assert_int_equal(tally.wrong, 0);
    assert_true(tally.valid > 1000 && tally.refused < tally.valid / 4);
}

static void a_word_boundary_at_a_combining_mark_is_not_guessed(void **state) {
    struct regex *r;
    assert_int_equal(regex_compile("a\\b.", 4, &r, NULL), 0);
    assert_int_equal(regex_match(r, "a-", 2), 0);
    assert_int_equal(regex_match(r, "a\xcc\x88", 3), OE_LIMIT);
    regex_free(r);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(patterns_mean_what_they_mean_in_java, argv[argc - 1]),
        cmocka_unit_test(a_word_boundary_at_a_combining_mark_is_not_guessed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
