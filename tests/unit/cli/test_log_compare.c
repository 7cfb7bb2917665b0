/* ottla log verify --against: how two replicas may differ, and how they may not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "cli/disk/log.h"

enum { RECORDS = 4, BATCHES = 6, CLEANED = -1 };

static char folder[64];

static char *path_of(char node, const char *name) { return xasprintf("%s/%c/%s", folder, node, name); }

static void put_file(char node, const char *name, const void *bytes, size_t n) {
    char *path = path_of(node, name);
    FILE *f = fopen(path, "wb");
    assert_non_null(f);
    assert_int_equal(fwrite(bytes, 1, n, f), n);
    fclose(f);
    free(path);
}

static int set_up(void **state) {
    snprintf(folder, sizeof folder, "/tmp/test-compare-XXXXXX");
    assert_non_null(mkdtemp(folder));
    for (char node = 'a'; node <= 'b'; node++)
        for (int i = 0; i < 2; i++) {
            char *dir = path_of(node, i ? "t-0" : "");
            assert_int_equal(fs_mkdir(fs_real(), dir), 0);
            free(dir);
        }
    return 0;
}

static int tear_down(void **state) {
    int err = 0;
    for (char node = 'a'; node <= 'b'; node++)
        for (int i = 0; i < 2; i++) {
            char *dir = path_of(node, i ? "" : "t-0");
            err |= fs_remove_tree(fs_real(), dir);
            free(dir);
        }
    return err | fs_remove_tree(fs_real(), folder);
}

/* A segment of t-0 with the batches [from, to) of four records each. `odd` has leader epoch `epoch`, the
 * others 1; with CLEANED only one of its records is left. */
static void segment(char node, int from, int to, int odd, int epoch) {
    uint8_t *all = xmalloc(65536);
    size_t size = 0;
    char name[48], value[16];
    for (int i = from; i < to; i++) {
        struct batch_options o = BATCH_OPTIONS_NONE;
        struct batch_builder b;
        uint8_t *bytes;
        size_t n;
        bool cleaned = i == odd && epoch == CLEANED;
        o.base_offset = (int64_t)i * RECORDS;
        o.leader_epoch = i == odd && !cleaned ? epoch : 1;
        batch_builder_init(&b, &o, 1 << 20);
        for (int r = 0; r < (cleaned ? 1 : RECORDS); r++) {
            int len = snprintf(value, sizeof value, "%d", i * RECORDS + r);
            assert_int_equal(batch_builder_add(&b, 1000, "key", 3, value, (size_t)len), 0);
        }
        assert_int_equal(batch_builder_finish(&b, NULL, &bytes, &n), 0);
        if (cleaned) { /* a compacted batch keeps its last offset */
            put_i32(bytes + 23, RECORDS - 1);
            put_u32(bytes + BATCH_AT_CRC, crc32c(0, bytes + BATCH_AT_ATTRIBUTES, n - BATCH_AT_ATTRIBUTES));
        }
        memcpy(all + size, bytes, n);
        size += n;
        batch_builder_free(&b);
    }
    snprintf(name, sizeof name, "t-0/%020d.log", from * RECORDS);
    put_file(node, name, all, size);
    free(all);
}

static int compare(const char *partition, char text[8192]) {
    char *a = path_of('a', partition), *b = path_of('b', partition), *out = xasprintf("%s/out", folder);
    char *argv[] = {"log", "verify", a, "--against", b, NULL};
    fflush(stdout);
    int saved = dup(STDOUT_FILENO);
    FILE *f = fopen(out, "w+");
    assert_non_null(f);
    dup2(fileno(f), STDOUT_FILENO);
    int status = cli_run(&cli_log_command, 5, argv);
    fflush(stdout);
    dup2(saved, STDOUT_FILENO);
    close(saved);
    rewind(f);
    size_t n = fread(text, 1, 8191, f);
    text[n] = 0;
    fclose(f);
    free(a);
    free(b);
    free(out);
    return status;
}

static void other_segments_and_ends(void **state) {
    char text[8192];
    segment('a', 0, 2, -1, 0);
    segment('a', 2, 5, -1, 0);
    segment('b', 1, BATCHES, -1, 0); /* it has lost a segment to retention, and was stopped later */
    assert_int_equal(compare("t-0", text), CLI_DONE);
    assert_non_null(strstr(text, "1 partitions compared, 4 batches side by side; 1 partitions end earlier"));
    assert_int_equal(compare("", text), CLI_DONE);
    assert_non_null(strstr(text, "1 partitions compared"));
}

static void another_batch(void **state) {
    char text[8192];
    segment('a', 0, BATCHES, -1, 0);
    segment('b', 0, BATCHES, 3, 2);
    assert_int_equal(compare("t-0", text), CLI_FAILED);
    assert_non_null(strstr(text, "the batch at offset 12 has leader epoch 1 here and 2 in"));
    assert_non_null(strstr(text, ": 1 problem"));
}

static void a_missing_batch(void **state) {
    char text[8192];
    segment('a', 0, BATCHES, -1, 0);
    segment('b', 0, 2, -1, 0);
    segment('b', 3, BATCHES, -1, 0);
    assert_int_equal(compare("t-0", text), CLI_FAILED);
    assert_non_null(strstr(text, "the batch at offset 8 is missing in"));
}

static void compacted_on_one(void **state) {
    char text[8192];
    static const char cleaned[] = "0\n1\nt 0 24\n";
    segment('a', 0, BATCHES, -1, 0);
    segment('b', 0, BATCHES, 3, CLEANED);
    assert_int_equal(compare("t-0", text), CLI_FAILED); /* without compaction they are lost */
    assert_non_null(strstr(text, "the batch at offset 12 has different bytes"));
    put_file('b', "cleaner-offset-checkpoint", cleaned, strlen(cleaned));
    assert_int_equal(compare("t-0", text), CLI_DONE);
}

static void another_topic(void **state) {
    char text[8192];
    segment('a', 0, 1, -1, 0);
    segment('b', 0, 1, -1, 0);
    put_file('a', "t-0/partition.metadata", "version: 0\ntopic_id: x\n", 23);
    put_file('b', "t-0/partition.metadata", "version: 0\ntopic_id: y\n", 23);
    assert_int_equal(compare("t-0", text), CLI_FAILED);
    assert_non_null(strstr(text, "different topics"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(other_segments_and_ends, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_batch, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_missing_batch, set_up, tear_down),
        cmocka_unit_test_setup_teardown(compacted_on_one, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_topic, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
