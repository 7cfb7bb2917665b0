/* Which of two copies of a log counts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "../storage/appending.h"
#include "base/io/sim/sim_disk.h"
#include "kafka/record/compress.h"
#include "node/server/partitions/node_replicas.c"

static const int64_t now = INT64_C(1700000000000);
static const char *const paths[] = {"/a", "/b"};

static void open_dirs(struct sim_disk *disk, const struct log_config *c, struct logdir *dirs[2]) {
    for (int i = 0; i < 2; i++) {
        struct logdir_options o = {.fs = sim_disk_fs(disk), .path = paths[i], .config = c, .now_ms = now};
        assert_int_equal(logdir_open(&o, &dirs[i]), 0);
    }
}

/* A log has moved from one disk to the other, which went on without the first. Now that one is back. */
static void the_one_that_was_written_to(void **state) {
    struct sim_disk *disk = sim_disk_create(1);
    struct log_config config = LOG_CONFIG_DEFAULT;
    struct codec *codec = codec_create();
    struct uuid ids[2] = {{{1}}, {{2}}}, topic = {{3}}, unknown = {{0}};
    const struct {
        int longer;
        const struct uuid *said;
        int counts;
    } cases[] = {{0, &unknown, 0}, {1, &unknown, 1}, {1, &ids[0], 0}, {0, &ids[1], 1}};
    for (size_t c = 0; c < sizeof cases / sizeof *cases; c++) {
        struct logdir *dirs[2];
        struct log *l[2];
        open_dirs(disk, &config, dirs);
        for (int i = 0; i < 2; i++) {
            assert_int_equal(logdir_create_log(dirs[i], "t", (int32_t)c, &topic, &config, &l[i]), 0);
            for (int k = 0; k < 3 + (i == cases[c].longer); k++)
                assert_int_equal(append_record(l[i], codec, 1, now, 10), 0);
        }
        for (int i = 0; i < 2; i++) assert_int_equal(logdir_close(dirs[i], now), 0);
        open_dirs(disk, &config, dirs);
        struct node_dirs all = {.logdirs = dirs, .logdirs_n = 2, .directory_ids = ids};
        struct node node = {.dirs = &all};
        char name[16];
        snprintf(name, sizeof name, "t-%zu", c);
        for (int i = 0; i < 2; i++) l[i] = logdir_find(dirs[i], name);
        assert_ptr_equal(one_of(l[0], l[1], &node, cases[c].said), l[cases[c].counts]);
        for (int i = 0; i < 2; i++) assert_int_equal(logdir_close(dirs[i], now), 0);
    }
    codec_destroy(codec);
    sim_disk_destroy(disk);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_one_that_was_written_to)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
