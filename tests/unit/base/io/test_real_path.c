/* Where a path leads whose last parts do not exist, or are being created. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/io/fs/real_path.h"
#include "base/io/thread.h"

enum { FOLDERS = 300, STACK = 256 << 10, NAME = REAL_PATH_MAX + 32 };

static char root[REAL_PATH_MAX];

static const char *in_root(const char *name, int number, char path[NAME]) {
    snprintf(path, NAME, "%s/%s%d", root, name, number);
    return path;
}

static void a_link_that_leads_nowhere_has_no_real_path(void **state) {
    char link[NAME], target[NAME], real[REAL_PATH_MAX];
    assert_int_equal(symlink(in_root("target", 0, target), in_root("link", 0, link)), 0);
    assert_int_equal(real_path_of(link, real), OE_NOTFOUND);

    assert_int_equal(mkdir(target, 0700), 0);
    assert_int_equal(real_path_of(link, real), 0);
    assert_string_equal(real, target);

    unlink(link);
    rmdir(target);
}

static void *create_folders(void *arg) {
    atomic_int *created = arg;
    char path[NAME];
    for (int i = 0; i < FOLDERS; i++) {
        mkdir(in_root("folder", i, path), 0700);
        atomic_store(created, i + 1);
    }
    return NULL;
}

/* As when one task of a connector checks the folder that another one creates. */
static void a_folder_may_appear_during_the_check(void **state) {
    char path[NAME], real[REAL_PATH_MAX];
    atomic_int created = 0;
    struct thread creator;
    assert_int_equal(thread_start(&creator, "creator", STACK, create_folders, &created), 0);

    int refused = 0;
    for (int next; (next = atomic_load(&created)) < FOLDERS;)
        refused += real_path_of(in_root("folder", next, path), real) != 0;
    thread_join(&creator);

    for (int i = 0; i < FOLDERS; i++) assert_int_equal(rmdir(in_root("folder", i, path)), 0);
    assert_int_equal(refused, 0);
}

static int create_root(void **state) {
    char folder[] = "/tmp/ottla-real-path-XXXXXX";
    return mkdtemp(folder) && realpath(folder, root) ? 0 : -1;
}

static int remove_root(void **state) { return rmdir(root); }

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_link_that_leads_nowhere_has_no_real_path),
        cmocka_unit_test(a_folder_may_appear_during_the_check),
    };
    return cmocka_run_group_tests(tests, create_root, remove_root);
}
