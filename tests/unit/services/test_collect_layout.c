/* Rotations at the moment when the follower learns a layout. The test makes each read itself, and sets the
 * files' times, so nothing depends on chance. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include <ftw.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <utime.h>
#include <zlib.h>

#include "base/container_of.h"
#include "services/collect/files/files.h"

enum { TEXT_MAX = 1 << 16, READS_MAX = 1000, WAIT_MS = 10 };

struct story {
    char folder[32];
    time_t start; /* the files' times are seconds after this */
    struct collect_input *input;
    struct collect_batch batch;
    struct strbuf lines, state;
    const char *pattern;
    bool rotates_on_open; /* once, when the follower opens app.log */
};

static void set_time(const struct story *story, const char *path, int second) {
    assert_int_equal(utime(path, &(struct utimbuf){story->start + second, story->start + second}), 0);
}

/* Compresses the text if the path ends with .gz. */
static void append(const struct story *story, const char *path, const char *text, int second) {
    gzFile file = gzopen(path, strstr(path, ".gz") ? "a" : "aT");
    assert_non_null(file);
    assert_true(gzputs(file, text) > 0);
    assert_int_equal(gzclose(file), Z_OK);
    set_time(story, path, second);
}

static void add_line(struct collect_batch *batch, const struct collect_record *record) {
    strbuf_addf(&container_of(batch, struct story, batch)->lines, "%.*s ", record->value.len,
                record->value.s);
}

static int on_open(void *context, int fd, struct strbuf *error) {
    struct story *story = context;
    struct stat opened, base;
    if (!story->rotates_on_open || fstat(fd, &opened) || stat("app.log", &base) ||
        opened.st_ino != base.st_ino)
        return 0;

    story->rotates_on_open = false;
    append(story, "2026-01-03-1.log.gz", "second\n", 4);
    assert_int_equal(unlink("app.log"), 0);
    append(story, "app.log", "third\n", 5);
    return 0;
}

/* Starts the follower, from its last state if it has run before. */
static void restart(struct story *story) {
    char path[64];
    snprintf(path, sizeof path, "%s/logs/%s", story->folder, story->pattern);
    struct files_options options = {(const char *[]){path}, 1, .is_once = true, .judge = on_open,
                                    .judge_context = story};

    if (story->input) story->input->close(story->input);
    assert_int_equal(files_open(&options, kstr_of(strbuf_str(&story->state)), &story->input, &story->lines),
                     0);
}

/* Reads until `text`, which is the story's lines or its state, has these words. */
static void read_until(struct story *story, struct strbuf *text, const char *words) {
    for (int reads = 0; !strstr(strbuf_str(text), words); reads++) {
        assert_true(reads < READS_MAX);
        files_wait(story->input, WAIT_MS);
        assert_int_equal(story->input->read(story->input, &story->batch, &story->lines), 0);

        strbuf_free(&story->state);
        strbuf_init(&story->state, TEXT_MAX);
        story->input->save(story->input, &story->state);
        story->input->committed(story->input);
    }
}

/* The follower has read the line "first", and knows nothing of the folder old. */
static int set_up(void **state) {
    static struct story story;
    story = (struct story){"/tmp/ottla-layout-XXXXXX", time(NULL) + 3600, .batch.add = add_line,
                           .pattern = *state ?: "app.log"};
    strbuf_init(&story.lines, TEXT_MAX);
    strbuf_init(&story.state, TEXT_MAX);
    assert_non_null(mkdtemp(story.folder));
    assert_false(chdir(story.folder) || mkdir("logs", 0700) || chdir("logs") || mkdir("old", 0700));

    append(&story, "old/app.log-20260101", "history\n", 0);
    append(&story, "app.log", "first\n", 1);
    restart(&story);
    read_until(&story, &story.lines, "first");
    restart(&story);
    *state = &story;
    return 0;
}

static int remove_entry(const char *path, const struct stat *stat, int kind, struct FTW *place) {
    return remove(path);
}

static int tear_down(void **state) {
    struct story *story = *state;
    story->input->close(story->input);
    strbuf_free(&story->lines);
    strbuf_free(&story->state);
    return chdir("/") || nftw(story->folder, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

static void compress_first_log(struct story *story, int second) {
    append(story, "old/app.log-20260102.gz", "first\n", second);
    assert_int_equal(unlink("app.log"), 0);
}

/* Stops after the read that learns the layout, and before the plan that would use it. */
static void learn_layout(struct story *story) {
    read_until(story, &story->state, "\"history\"");
    assert_string_equal(strbuf_str(&story->lines), "first ");
}

static void rotate_and_expect(struct story *story, const char *lines) {
    assert_int_equal(rename("app.log", "old/app.log-20260103"), 0);
    append(story, "app.log", "third\n", 4);
    read_until(story, &story->lines, "third");
    assert_string_equal(strbuf_str(&story->lines), lines);
}

static void a_log_is_rotated_just_after_the_layout_is_learned(void **state) {
    compress_first_log(*state, 3);
    append(*state, "app.log", "second\n", 2);
    learn_layout(*state);
    rotate_and_expect(*state, "first second third ");
}

/* The new log was created between the listing of its folder and the look at the archive. */
static void the_listing_misses_the_next_log_and_the_follower_restarts(void **state) {
    compress_first_log(*state, 3);
    learn_layout(*state);
    append(*state, "app.log", "second\n", 2);
    restart(*state);
    rotate_and_expect(*state, "first second third ");
}

static void a_rotated_file_gets_a_line_after_the_next_file(void **state) {
    assert_int_equal(rename("app.log", "old/app.log-20260102"), 0);
    append(*state, "app.log", "second\n", 2);
    append(*state, "old/app.log-20260102", "late\n", 3);
    rotate_and_expect(*state, "first late second third ");
}

/* The pattern matches the archive, which would pass for a log of its own. */
static void a_rotation_overtakes_the_plan_that_would_learn_the_layout(void **state) {
    struct story *story = *state;
    append(story, "2026-01-02-1.log.gz", "first\n", 2);
    assert_int_equal(unlink("app.log"), 0);
    append(story, "app.log", "second\n", 3);

    story->rotates_on_open = true;
    read_until(story, &story->lines, "second");
    read_until(story, &story->lines, "third");
    assert_string_equal(strbuf_str(&story->lines), "first second third ");
}

/* As Python's handler does with a rotator: the archive is complete while the log still has its name. */
static void a_log_is_deleted_after_its_archive_was_seen(void **state) {
    struct story *story = *state;
    append(story, "app.log", "second\n", 2);
    append(story, "app.log.1.gz", "first\nsecond\n", 3);
    read_until(story, &story->lines, "second");
    assert_int_equal(unlink("app.log"), 0);
    append(story, "app.log", "third\n", 4);
    read_until(story, &story->lines, "third");

    assert_false(rename("app.log.1.gz", "app.log.2.gz") || unlink("app.log"));
    append(story, "app.log.1.gz", "third\n", 5);
    append(story, "app.log", "fourth\n", 6);
    read_until(story, &story->lines, "fourth");

    restart(story);
    append(story, "app.log", "fifth\n", 7);
    read_until(story, &story->lines, "fifth");
    assert_string_equal(strbuf_str(&story->lines), "first second third fourth fifth ");
    assert_null(strstr(strbuf_str(&story->state), "reversed"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_log_is_rotated_just_after_the_layout_is_learned, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_listing_misses_the_next_log_and_the_follower_restarts, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_rotated_file_gets_a_line_after_the_next_file, set_up, tear_down),
        cmocka_unit_test_prestate_setup_teardown(a_rotation_overtakes_the_plan_that_would_learn_the_layout,
                                                 set_up, tear_down, "*"),
        cmocka_unit_test_setup_teardown(a_log_is_deleted_after_its_archive_was_seen, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
