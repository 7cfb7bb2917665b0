/* How a start treats the log directories that it finds, on a real disk with links. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "node/cluster/log/directories.h"
#include "node/cluster/log/promises.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CLUSTER "MkU3OEVBNTcwNTJENDM2Qk"

struct world {
    char top[64];
    const char *dirs[4];
    struct config_node c;
    struct directories d;
    char *why;
};

static int setup(void **state) {
    struct world *w = xcalloc(1, sizeof *w);
    snprintf(w->top, sizeof w->top, "/tmp/ottla-dirs-XXXXXX");
    assert_non_null(mkdtemp(w->top));
    assert_int_equal(chdir(w->top), 0);
    w->c = (struct config_node){
        .id = 1, .broker = true, .controller = true, .voters_n = 1, .origin = "-c FILE "};
    w->c.log_dirs.items = w->dirs;
    *state = w;
    return 0;
}

static int teardown(void **state) {
    struct world *w = *state;
    char command[128];
    assert_int_equal(chdir("/"), 0);
    snprintf(command, sizeof command, "rm -r %s", w->top);
    assert_int_equal(system(command), 0);
    free(w->why);
    free(w);
    return 0;
}

static void write_text(const char *path, const char *text) {
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

static void put(const char *dir, const char *name, const char *text) {
    char path[256];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    write_text(path, text);
}

/* Formats a directory of node 1, with this letter in its directory.id. */
static void format(const char *dir, char letter) {
    char text[256];
    assert_int_equal(mkdir(dir, 0755), 0);
    snprintf(text, sizeof text,
             "version=1\nnode.id=1\ncluster.id=" CLUSTER "\ndirectory.id=%ckU3OEVBNTcwNTJENDM2Qk\n", letter);
    put(dir, "meta.properties", text);
}

static void make(const char *path) { assert_int_equal(mkdir(path, 0755), 0); }

static void begin_metadata(const char *dir) {
    char path[256];
    snprintf(path, sizeof path, "%s/__cluster_metadata-0", dir);
    make(path);
    put(path, "00000000000000000000.log", "records");
}

/* Checks these directories; returns the error, or the index of the one with the metadata log. */
static int look_at_all(struct world *w, const char *const *dirs, int n) {
    char *why = NULL;
    memcpy(w->dirs, dirs, (size_t)n * sizeof *dirs);
    w->c.log_dirs.n = n;
    int err = directories_look(&w->d, fs_real(), &w->c, &why);
    if (!err) err = directories_check(&w->d, NULL, &why);
    free(w->why);
    w->why = why;
    assert_true(!err == !why);
    int metadata = w->d.metadata;
    directories_free(&w->d);
    return err ? err : metadata;
}

/* b may be NULL. */
static int look(struct world *w, const char *a, const char *b) {
    return look_at_all(w, (const char *[]){a, b}, b ? 2 : 1);
}

static void assert_says(const struct world *w, const char *text) {
    if (!w->why || !strstr(w->why, text)) fail_msg("\"%s\" is not in \"%s\"", text, w->why ? w->why : "");
}

static void the_metadata_log_stays_where_it_is(void **state) {
    struct world *w = *state;
    format("new", 'a');
    format("old", 'b');
    begin_metadata("old");
    assert_int_equal(look(w, "old", "new"), 0);
    assert_int_equal(look(w, "new", "old"), 1);
    w->c.metadata_log_dir = "old";
    assert_int_equal(look(w, "new", "old"), 1);
    w->c.metadata_log_dir = "new";
    assert_int_equal(look(w, "old", "new"), OE_INVALID);
    assert_says(w, "set metadata.log.dir=old");
    begin_metadata("new");
    w->c.metadata_log_dir = NULL;
    assert_int_equal(look(w, "new", "old"), OE_INVALID);
    assert_says(w, "new and old both have a metadata log");
    format("newer", 'c');
    const char *all[] = {"newer", "old", "new"};
    assert_int_equal(look_at_all(w, all, 3), OE_INVALID); /* neither is in the first directory */
    assert_says(w, "old and new both have a metadata log");
}

static void a_directory_is_named_once(void **state) {
    struct world *w = *state;
    char whole[128];
    format("a", 'a');
    assert_int_equal(symlink("a", "link"), 0);
    snprintf(whole, sizeof whole, "%s/a", w->top);
    const char *names[] = {"a/", "./a", ".//a/.", "link", "link/", whole};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        assert_int_equal(look(w, "a", names[i]), OE_INVALID);
        assert_says(w, "log.dirs lists one directory twice");
        w->c.metadata_log_dir = names[i];
        assert_int_equal(look(w, "a", NULL), 0);
        w->c.metadata_log_dir = NULL;
    }
    assert_int_equal(look(w, "later/x", "./later//x/"), OE_INVALID); /* neither exists yet */
    assert_says(w, "log.dirs lists one directory twice");
    snprintf(whole, sizeof whole, "%s/later/x", w->top);
    assert_int_equal(look(w, "later/x", whole), OE_INVALID);
    assert_says(w, "log.dirs lists one directory twice");
}

static void a_copy_of_a_directory_is_refused(void **state) {
    struct world *w = *state;
    format("a", 'a');
    format("copy", 'a');
    assert_int_equal(look(w, "a", "copy"), OE_INVALID);
    assert_says(w, "a and copy have the same directory.id");
}

/* The metadata directory is an empty mount point because its disk is missing, or was formatted again by
 * mistake. */
static void partitions_without_their_metadata_are_left_alone(void **state) {
    struct world *w = *state;
    format("data", 'a');
    make("data/orders-0");
    make("mount");
    assert_int_equal(look(w, "mount", "data"), OE_INVALID);
    assert_says(
        w,
        "mount is not formatted. If its disk is not mounted, mount it. If it is new: `ottla storage format "
        "-c FILE -t " CLUSTER " --ignore-formatted`");
    put("mount", "meta.properties", "version=1\nnode.id=1\ncluster.id=" CLUSTER "\n");
    assert_int_equal(look(w, "mount", "data"), OE_INVALID);
    assert_says(w, "there is data/orders-0");
    w->c.voters_n = 3; /* the other voters have the metadata */
    assert_int_equal(look(w, "mount", "data"), 0);
}

/* Each node that is formatted with --standalone founds a cluster of its own. */
static void a_node_with_other_controllers_is_told_to_join(void **state) {
    struct world *w = *state;
    const struct quorum_address three[] = {{-1, "h1", 9093}, {-1, "h2", 9093}, {-1, "h3", 9093}};
    const struct quorum_address own = {-1, "127.0.0.1", 9093};
    make("new");
    w->c.voters_n = 0;

    w->c.bootstrap = three;
    for (w->c.bootstrap_n = 1; w->c.bootstrap_n <= 3; w->c.bootstrap_n++) {
        assert_int_equal(look(w, "new", NULL), OE_INVALID);
        assert_says(w, "`ottla storage format -c FILE -t CLUSTER_ID --no-initial-controllers`");
        assert_null(strstr(w->why, "--standalone"));
    }

    w->c.bootstrap = &own;
    w->c.bootstrap_n = 1;
    assert_int_equal(look(w, "new", NULL), OE_INVALID);
    assert_says(w, "`ottla storage format -c FILE -t $(ottla storage random-uuid) --standalone`");
}

/* An unreadable directory may have the metadata log. Here a link to itself stands for a mount that does not
 * respond. */
static void no_cluster_begins_beside_a_directory_that_cannot_be_read(void **state) {
    struct world *w = *state;
    format("new", 'a');
    assert_int_equal(look(w, "new", NULL), 0);
    assert_int_equal(symlink("away", "away"), 0);
    assert_int_equal(look(w, "new", "away"), OE_INVALID);
    assert_says(w, "away, which may have it, cannot be read");
    begin_metadata("new");
    assert_int_equal(look(w, "new", "away"), 0);
}

static void who_is_not_of_this_node_is_refused(void **state) {
    struct world *w = *state;
    format("a", 'a');
    make("b");
    put("b", "meta.properties", "version=1\nnode.id=2\ncluster.id=" CLUSTER "\n");
    assert_int_equal(look(w, "a", "b"), OE_INVALID);
    assert_says(w, "b belongs to node 2, but node.id=1");
    put("b", "meta.properties", "version=1\nnode.id=1\ncluster.id=other\n");
    assert_int_equal(look(w, "a", "b"), OE_INVALID);
    assert_says(w, "b belongs to cluster other, the other directories to " CLUSTER);
}

static void a_damaged_one_stops_the_start_only_with_the_metadata(void **state) {
    struct world *w = *state;
    format("a", 'a');
    make("b");
    put("b", "meta.properties", "version=1\nnode.id=1\n");
    assert_int_equal(look(w, "a", "b"), 0);
    assert_int_equal(look(w, "b", "a"), OE_INVALID);
    assert_says(w, "b/meta.properties cannot be read");
}

static struct meta_properties identity_after_a_start(struct world *w) {
    struct meta_properties m;
    char *why = NULL;
    w->dirs[0] = "a";
    w->c.log_dirs.n = 1;
    assert_int_equal(directories_look(&w->d, fs_real(), &w->c, &why), 0);
    assert_int_equal(directories_check(&w->d, NULL, &why), 0);
    assert_int_equal(directories_repair(&w->d, &why), 0);
    directories_free(&w->d);
    assert_int_equal(meta_properties_read(fs_real(), "a", &m), 0);
    return m;
}

static void assert_is_restored(struct world *w, const struct meta_properties *was) {
    struct meta_properties m = identity_after_a_start(w);
    assert_string_equal(m.cluster_id, was->cluster_id);
    assert_true(m.node_id == was->node_id && uuid_equal(&m.directory_id, &was->directory_id));
}

static struct meta_properties start_and_promise(struct world *w) {
    struct meta_properties was = identity_after_a_start(w);
    struct promises_file file;
    struct promises promises = {0};
    assert_int_equal(promises_open(&file, fs_real(), "a", &was, &promises), OE_NOTFOUND);
    assert_int_equal(promises_write(&file, &promises, false), 0);
    promises_close(&file);
    return was;
}

static void the_identity_of_the_metadata_log_survives_damage_but_can_be_changed(void **state) {
    struct world *w = *state;
    format("a", 'a');
    begin_metadata("a");
    struct meta_properties was = start_and_promise(w);

    uint8_t *text;
    size_t n;
    assert_int_equal(fs_read_all(fs_real(), "a/meta.properties", 4096, &text, &n), 0);
    for (size_t at = 0; at < n; at++) {
        assert_int_equal(fs_replace(fs_real(), "a/meta.properties", text, at), 0);
        assert_is_restored(w, &was);

        text[at] ^= (uint8_t)(1 << at % 8);
        assert_int_equal(fs_replace(fs_real(), "a/meta.properties", text, n), 0);
        assert_is_restored(w, &was);
        text[at] ^= (uint8_t)(1 << at % 8);
    }
    free(text);
    assert_int_equal(unlink("a/meta.properties"), 0);
    assert_is_restored(w, &was);

    put("a", "meta.properties",
        "version=1\nnode.id=1\ncluster.id=other\ndirectory.id=akU3OEVBNTcwNTJENDM2Qk\n");
    assert_string_equal(identity_after_a_start(w).cluster_id, "other");
}

/* With another directory id, a voter would not find its promises, and could vote twice in an epoch. */
static void a_node_without_its_metadata_log_keeps_its_directory_id(void **state) {
    struct world *w = *state;
    format("a", 'a');
    struct meta_properties was = start_and_promise(w);

    uint8_t *text;
    size_t n;
    assert_int_equal(fs_read_all(fs_real(), "a/meta.properties", 4096, &text, &n), 0);
    for (size_t bit = 0; bit < 8 * n; bit++) {
        text[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_equal(fs_replace(fs_real(), "a/meta.properties", text, n), 0);
        text[bit / 8] ^= (uint8_t)(1 << bit % 8);

        struct directories *d = &w->d;
        char *why = NULL;
        assert_int_equal(directories_look(d, fs_real(), &w->c, &why), 0);
        bool is_refused = directories_check(d, NULL, &why) != 0;
        assert_true(is_refused || uuid_equal(&d->all[0].identity.directory_id, &was.directory_id));
        directories_free(d);
        free(why);
    }
    free(text);

    /* `rm` leaves the hidden promises, and an old Apache Kafka formats without a directory id. */
    put("a", "meta.properties", "version=1\nnode.id=1\ncluster.id=other\n");
    assert_string_equal(identity_after_a_start(w).cluster_id, "other");
}

/* The names that Java makes of "grün" and "gr\u00fcn" in a file, in a locale with UTF-8 and without one. */
static void a_name_beyond_ascii_is_what_kafka_made_of_it(void **state) {
    struct world *w = *state;
    static const char *const names[] = {"gr?n", "gr??n", "gr\xc3\x83\xc2\xbcn", "gr\xc3\xbcn"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) { /* each is preferred to those before it */
        char *why = NULL;
        format(names[i], 'a');
        w->dirs[0] = "gr\xc3\xbcn";
        w->c.log_dirs.n = 1;
        assert_int_equal(directories_look(&w->d, fs_real(), &w->c, &why), 0);
        assert_string_equal(w->d.all[0].path, names[i]);
        directories_free(&w->d);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(the_metadata_log_stays_where_it_is),
        T(a_directory_is_named_once),
        T(a_copy_of_a_directory_is_refused),
        T(partitions_without_their_metadata_are_left_alone),
        T(a_node_with_other_controllers_is_told_to_join),
        T(no_cluster_begins_beside_a_directory_that_cannot_be_read),
        T(who_is_not_of_this_node_is_refused),
        T(a_name_beyond_ascii_is_what_kafka_made_of_it),
        T(the_identity_of_the_metadata_log_survives_damage_but_can_be_changed),
        T(a_node_without_its_metadata_log_keeps_its_directory_id),
        T(a_damaged_one_stops_the_start_only_with_the_metadata),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
