/* Printing frees both forms of a result, the one that was asked for and the other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "cli/output.h"

static void one_is_printed_and_both_are_freed(void **state) {
    static const char *const headings[] = {"name", "-size"};
    for (int json = 0; json <= 1; json++) {
        struct json j;
        struct table t;
        json_init(&j);
        json_open(&j, '{');
        json_int(&j, "orders", 3);
        json_close(&j, '}');
        table_init(&t, headings, 2);
        table_add(&t, "orders");
        table_add(&t, "%d", 3);
        output_print(json, &j, &t);
        assert_null(j.out.s);
        assert_null(t.cells.at);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_is_printed_and_both_are_freed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
