/* Batches that are judged by schemas, and split. Input: a byte that chooses the topic's validation, a byte
 * for the codec and the number of records, then the records, which are compressed here. Every record must end
 * in exactly one of the results, and what is kept must be valid. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "kafka/record/record.h"
#include "data/contracts/split.h"
#include "fuzz.h"

enum { PLAIN = 1 << 20, MEMORY = 16 << 20 };

static struct registry *registry;
static struct contracts *contracts;
static struct codec *codec;

static void add_schema(struct registry *r, const char *subject, int id, const char *type, const char *text) {
    char key[100], value[1000];
    int key_len =
        snprintf(key, sizeof key, "{\"keytype\":\"SCHEMA\",\"subject\":\"%s\",\"version\":%d,\"magic\":1}",
                 subject, id);
    int len = snprintf(value, sizeof value,
                       "{'subject':'%s','version':%d,'id':%d,'schemaType':'%s','schema':'%s','ruleSet':{"
                       "'domainRules':[{'name':'r','type':'CEL','expr':'message.n > 0'}]}}",
                       subject, id, id, type, text);
    for (char *quote = value; (quote = strchr(quote, '\''));) *quote = '"';
    int err = registry_replay(r, &(struct record){.key = (const uint8_t *)key,
                                                  .key_len = key_len,
                                                  .value = (const uint8_t *)value,
                                                  .value_len = len});
    ASSERT(!err);
}

static void begin(void) {
    const char *avro = "{\\'type\\':\\'record\\',\\'name\\':\\'R\\',\\'fields\\':[{\\'name\\':\\'n\\',\\'"
                       "type\\':\\'int\\'}]}";
    const char *proto = "syntax = \\'proto3\\'; message R { int32 n = 1; message S {} }";
    struct registry *r = registry_create();
    add_schema(r, "t-value", 1, "AVRO", avro);
    add_schema(r, "t-value", 2, "PROTOBUF", proto);
    add_schema(r, "t-value", 3, "JSON", "{\\'type\\':\\'object\\'}");
    add_schema(r, "t-key", 4, "AVRO", avro);
    add_schema(r, "R", 5, "PROTOBUF", proto);
    add_schema(r, "t-R", 6, "AVRO", avro);
    registry = registry_snapshot(r);
    registry_release(r);
    contracts = contracts_create(1);
    codec = codec_create();
}

/* As a node does: in a hurry first. */
static int judge(struct judge *j, struct validation *v) {
    int err = OE_AGAIN;
    for (j->hurries = true; err == OE_AGAIN; j->hurries = false) {
        int64_t until = 0;
        j->until = &until;
        if (j->wants_current) j->freshness = SNAPSHOT_CURRENT;
        err = judge_batch(j, v);
    }
    j->until = NULL;
    return err;
}

static void check_split(const struct judge *j, struct validation *v) {
    struct split s = {.judge = j, .arena = v->arena};
    int32_t count = v->count, letters = 0;
    if (split_batch(&s, v)) return;
    for (struct letters *l = s.letters; l; l = l->next) {
        struct validation of = {
            .bytes = l->bytes, .len = l->len, .rules = v->rules, .arena = v->arena, .codec = codec};
        ASSERT(!record_validate(&of));
        letters += of.count;
    }
    ASSERT(letters == j->finding_count && letters + v->count == count);
    ASSERT(!record_prepare(v) && !batch_check(v->bytes, v->len) && v->next_offset == count);
    struct judge again = {
        .config = j->config, .topic = "t", .contracts = contracts, .registry = registry, .arena = v->arena};
    v->origin = APPEND_COORDINATOR; /* which may write gaps */
    ASSERT(!judge(&again, v) && !again.finding_count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 3) return 0;
    if (!registry) begin();
    struct record_rules rules = {
        .target_compression = -1, .before_max_ms = INT64_MAX, .after_max_ms = INT64_MAX};
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    struct arena a;
    struct validation v = {.rules = &rules, .partition = "t-0", .arena = &a, .codec = codec};
    struct judge j = {.topic = "t", .contracts = contracts, .registry = registry, .arena = &a};
    for (int i = 0; i < RECORD_PARTS; i++) {
        int how = data[0] >> 4 * i;
        j.config.of[i] = (struct part_validation){how & 3, (how >> 2 & 3) % 3, (how >> 2 & 3) != 0};
    }
    o.compression = (data[1] & 7) % COMPRESSION_COUNT;
    arena_init(&a, MEMORY);
    batch_builder_init(&b, &o, PLAIN);
    strbuf_add(&b.buf, data + 2, size - 2);
    b.last_offset = data[1] >> 3;
    b.count = (int32_t)b.last_offset + 1;
    if (!batch_builder_finish(&b, codec, &v.bytes, &v.len) && !judge(&j, &v) && j.finding_count)
        check_split(&j, &v);
    batch_builder_free(&b);
    arena_free(&a);
    return 0;
}
