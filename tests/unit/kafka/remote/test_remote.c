/* Names, manifests and records of remote segments. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "kafka/remote/manifest.h"
#include "kafka/remote/record.h"

static const struct remote_epoch epochs[] = {{1234, 3}, {1300, 5}};
static const struct remote_segment segment = {.topic = "orders",
                                              .topic_id = {{1}},
                                              .partition = 7,
                                              .id = {{2}},
                                              .start_offset = 1234,
                                              .end_offset = 1999,
                                              .max_timestamp = 99,
                                              .broker_id = 2,
                                              .size = 8 << 20,
                                              .epochs = epochs,
                                              .epochs_n = 2,
                                              .no_aborts = true};

static void names_are_those_of_the_plug_in(void **state) {
    char key[REMOTE_KEY_MAX], name[REMOTE_NAME_MAX];
    struct uuid id;
    int64_t start;
    assert_string_equal(
        remote_name(remote_key(&segment, key), REMOTE_MANIFEST, name),
        "orders-AQAAAAAAAAAAAAAAAAAAAA/7/00000000000000001234-AgAAAAAAAAAAAAAAAAAAAA.rsm-manifest");

    assert_true(remote_name_parse(name, REMOTE_MANIFEST, &start, &id));
    assert_true(start == 1234 && uuid_equal(&id, &segment.id));
    assert_false(remote_name_parse(name, REMOTE_LOG, &start, &id));
    assert_false(remote_name_parse("orders/7/00000000000000001234-.log", REMOTE_LOG, &start, &id));
}

static int parse_with(const struct strbuf *text, const char *from, const char *to,
                      struct remote_manifest *manifest) {
    struct strbuf changed, error;
    const char *at = strstr(text->s, from);
    assert_non_null(at);
    strbuf_init(&changed, REMOTE_MANIFEST_MAX);
    strbuf_init(&error, 1000);
    strbuf_addf(&changed, "%.*s%s%s", (int)(at - text->s), text->s, to, at + strlen(from));

    int err = remote_manifest_parse(changed.s, changed.len, manifest, &error);
    assert_true(!err == !error.len);
    strbuf_free(&changed);
    strbuf_free(&error);
    return err;
}

static void only_plain_manifests_are_read(void **state) {
    struct remote_manifest written = {8 << 20, {{0, 8}, {8, 12}, {20, 10}, {30, 9}}}, read;
    struct strbuf text;
    strbuf_init(&text, REMOTE_MANIFEST_MAX);
    remote_manifest_print(&written, &segment, &text);

    assert_non_null(strstr(text.s, "\"finalTransformedChunkSize\":4194304}"));
    assert_int_equal(parse_with(&text, "\"transaction\":null", "\"transaction\":null", &read), 0);
    assert_memory_equal(&read, &written, sizeof read);
    assert_int_equal(remote_indexes_size(&read), 39);

    assert_int_equal(parse_with(&text, "false", "true", &read), OE_UNSUPPORTED);
    assert_int_equal(parse_with(&text, "false", "false,\"encryption\":{}", &read), OE_UNSUPPORTED);
    assert_int_equal(parse_with(&text, "\"size\":12", "\"size\":-1", &read), OE_MALFORMED);
    assert_int_equal(parse_with(&text, "{", "", &read), OE_MALFORMED);
    strbuf_free(&text);
}

static void a_manifest_has_the_metadata_of_its_segment(void **state) {
    struct remote_segment written = segment, read = {.start_offset = segment.start_offset};
    struct strbuf text;
    struct arena arena;
    written.epochs = (struct remote_epoch[]){{1234, 9}, {1300, 10}}; /* as text, 10 comes first */
    strbuf_init(&text, REMOTE_MANIFEST_MAX);
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);
    remote_manifest_print(&(struct remote_manifest){.log_size = segment.size}, &written, &text);

    assert_int_equal(remote_manifest_read_segment(text.s, text.len, &arena, &read), 0);
    assert_true(read.end_offset == 1999 && read.max_timestamp == 99 && read.size == 8 << 20 &&
                read.no_aborts);
    assert_true(read.epochs_n == 2 && read.epochs[0].epoch == 9 && read.epochs[1].offset == 1300);

    assert_int_equal(remote_manifest_read_segment(text.s, text.len - 1, &arena, &read), OE_MALFORMED);
    read.start_offset++;
    assert_int_equal(remote_manifest_read_segment(text.s, text.len, &arena, &read), OE_MALFORMED);
    arena_free(&arena);
    strbuf_free(&text);
}

static void records_are_read_back_whole_or_not_at_all(void **state) {
    struct remote_segment written = segment, read;
    struct writer w;
    struct arena arena;
    writer_init(&w, 1000);
    arena_init(&arena, 1 << 20);

    assert_int_equal(remote_record_encode(&written, &w), 0);
    for (size_t len = 0; len < writer_len(&w); len++)
        assert_int_equal(remote_record_decode(w.buf, len, &arena, &read), OE_MALFORMED);
    assert_int_equal(remote_record_decode(w.buf, writer_len(&w), &arena, &read), 0);
    assert_true(read.end_offset == 1999 && read.epochs[1].offset == 1300 && read.no_aborts && !read.key);

    written.state = REMOTE_DELETE_STARTED;
    written.key = "elsewhere/0/segment";
    writer_reset(&w);
    assert_int_equal(remote_record_encode(&written, &w), 0);
    assert_int_equal(remote_record_decode(w.buf, writer_len(&w), &arena, &read), 0);
    assert_int_equal(read.state, REMOTE_DELETE_STARTED);
    assert_string_equal(read.key, written.key);

    writer_free(&w);
    arena_free(&arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(names_are_those_of_the_plug_in),
                                       cmocka_unit_test(only_plain_manifests_are_read),
                                       cmocka_unit_test(a_manifest_has_the_metadata_of_its_segment),
                                       cmocka_unit_test(records_are_read_back_whole_or_not_at_all)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
