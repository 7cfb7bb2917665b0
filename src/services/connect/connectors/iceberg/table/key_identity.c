/*   the key                                          its identity
 *   {"schema":…,"payload":…}, as JsonConverter's     the payload
 *   the id of a schema for keys, and its data        the data as JSON
 *   anything else, or what cannot be decoded         its bytes
 *
 * That JSON has sorted members, none at the top that is null, and one spelling for each number.
 *
 * A binary key, such as a big-endian long, may begin like an id by chance, and two such keys may decode to
 * the same value. So an id counts only if the subject TOPIC-key has it, or if key.converter says that keys
 * have ids. */
#include "services/connect/connectors/iceberg/table/key_identity.h"

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/mem.h"
#include "client/schemas/schema_store.h"
#include "data/formats/framing.h"
#include "services/connect/connectors/iceberg/table/key_index.h"

#define ENVELOPE_HEAD "{\"schema\":"
#define LINE_HEAD "{\"key\":\""

/* For DuckDB: all keys that begin with ENVELOPE_HEAD or with a positive id, and few others. */
#define MAY_HAVE_SCHEMA                                                                                      \
    "coalesce(key >= '\\x00\\x00\\x00\\x00\\x01'::BLOB AND key < '\\x00\\x80'::BLOB OR "                     \
    "key >= '{\\x22schema\\x22:'::BLOB AND key < '{\\x22schema\\x22;'::BLOB, false)"

enum { FOREIGN_IDS = 64, SERVER_ERROR = 500 };
enum { TREE_MAX = 256 << 20, PIECE = 1 << 20 }; /* bytes */

struct key_schema {
    int32_t id;
    struct schema *parsed;
    uint32_t units;
};

struct key_identifier {
    struct connect_task *task;
    char *subject;

    struct hashmap schemas;           /* by id; kept even if the registry deletes them */
    int32_t foreign_ids[FOREIGN_IDS]; /* some that were found not to count, each at its remainder */
    bool has_read_registry;           /* since the keys at hand were written */
    bool is_denied;

    struct arena arena; /* for one key */
    struct strbuf json, identity;
};

struct key_identifier *key_identifier_create(struct connect_task *task, const char *topic) {
    struct key_identifier *identifier = xmalloc(sizeof *identifier);
    *identifier = (struct key_identifier){task, xasprintf("%s-key", topic)};
    hashmap_init(&identifier->schemas, clock_entropy());
    arena_init(&identifier->arena, TREE_MAX);
    strbuf_init(&identifier->json, SIZE_MAX);
    strbuf_init(&identifier->identity, SIZE_MAX);
    return identifier;
}

void key_identifier_free(struct key_identifier *identifier) {
    if (!identifier) return;

    hashmap_each (struct key_schema, schema, &identifier->schemas) schema_release(schema->parsed);
    hashmap_free_with_values(&identifier->schemas);
    arena_free(&identifier->arena);
    strbuf_free(&identifier->json);
    strbuf_free(&identifier->identity);
    free(identifier->subject);
    free(identifier);
}

void key_identifier_expect_new_schemas(struct key_identifier *identifier) {
    identifier->has_read_registry = false;
}

/* ---- units ---- */

static bool begins_with(struct kstr text, const char *head) {
    return text.len >= (int32_t)strlen(head) && !memcmp(text.s, head, strlen(head));
}

static bool names_unit(const struct jmember *member) {
    struct kstr name = jvalue_kstr(&member->name), value = jvalue_kstr(&member->value);
    return kstr_is(name, "scale") || kstr_is(name, "logicalType") ||
           begins_with(value, "org.apache.kafka.connect.data.") || begins_with(value, "io.debezium.time.");
}

/* A checksum of what a schema in JSON says of scales and kinds of times. If that changes, the same number
 * means another value. The order of the fields does not count. */
static uint32_t sum_units(const struct jvalue *schema) {
    uint32_t sum = 0;
    for (uint32_t i = 0; i < jvalue_count(schema); i++) sum += sum_units(&schema->items[i]);

    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(schema, i)); i++) {
        const struct jvalue *value = &member->value;
        bool has_text = value->kind == J_STRING || value->kind == J_NUMBER;
        sum += has_text && names_unit(member) ? crc32c(0, value->text, value->len) : sum_units(value);
    }
    return sum;
}

/* ---- schemas ---- */

/* The caller releases *registry, which is NULL if the task may not read it. */
static int read_registry(struct key_identifier *identifier, struct schema_store *store,
                         struct registry **registry, struct connect_error *error) {
    /* Binary keys may each look like another id, and must not each cost a request. */
    *registry = identifier->has_read_registry ? schema_store_peek(store) : NULL;
    if (*registry || identifier->is_denied) return 0;

    struct registry_answer answer;
    registry_answer_init(&answer);
    *registry = schema_store_read(store, &answer);
    identifier->has_read_registry = !answer.code;

    int err = 0;
    if (answer.code && registry_status(answer.code) >= SERVER_ERROR) {
        err = connect_fail(error, OE_AGAIN, "The schema registry cannot be reached: %s", answer.message);
    } else if (answer.code) {
        identifier->is_denied = true;
        identifier->task->warn(identifier->task,
                               "Keys are compared as bytes, because the subject %s cannot be read: %s",
                               identifier->subject, answer.message);
    }
    registry_answer_free(&answer);
    return err;
}

/* NULL: the id does not count. */
static const struct key_schema *learn_schema(struct key_identifier *identifier,
                                             const struct registry *registry, int32_t id) {
    const struct registry_version *version = identifier->task->pipeline.has_registered_keys
                                                 ? registry_by_id(registry, id, identifier->subject)
                                                 : registry_id_in_subject(registry, identifier->subject, id);
    struct schema *parsed;
    struct schema_problem why;
    if (!version || registry_parse(registry, version, &parsed, &why)) return NULL;

    struct jvalue tree;
    bool is_json =
        !jvalue_parse(version->schema->text, version->schema->len, &identifier->arena, &tree, NULL);
    struct key_schema *schema = xmalloc(sizeof *schema);
    *schema = (struct key_schema){id, parsed, is_json ? sum_units(&tree) : 0};
    hashmap_put(&identifier->schemas, &schema->id, sizeof schema->id, schema);
    return schema;
}

/* *schema is NULL if the id does not count. */
static int find_schema(struct key_identifier *identifier, int32_t id, const struct key_schema **schema,
                       struct connect_error *error) {
    ASSERT(id > 0);
    int32_t *foreign = &identifier->foreign_ids[id % FOREIGN_IDS];
    *schema = hashmap_get(&identifier->schemas, &id, sizeof id);
    if (*schema || *foreign == id) return 0;

    struct connect_task *task = identifier->task;
    struct registry *registry;
    int err = read_registry(identifier, task->hold_registry(task), &registry, error);
    if (!err && registry) *schema = learn_schema(identifier, registry, id);
    if (!err && !*schema) *foreign = id;

    /* The converter has read the keys of new records, so this one is in the table. */
    if (!err && !*schema && registry && task->pipeline.has_registered_keys)
        task->warn(task,
                   "Keys with the schema id %d are compared as bytes, because the registry no longer has it. "
                   "Updates with another id become second rows: register that schema again with its id.",
                   id);
    registry_release(registry);
    task->release_registry(task);
    return err;
}

/* ---- one key ---- */

static int fail_memory(struct connect_error *error) {
    return connect_fail(error, OE_AGAIN, "There is no memory to compare a key.");
}

/* Leaves *identity as it is if the value cannot stand for the key. */
static int take_value(struct key_identifier *identifier, struct jvalue value, uint32_t units,
                      struct key_identity *identity, struct connect_error *error) {
    uint32_t form = units;
    if (value.kind == J_OBJECT) {
        /* A new optional field leaves the older keys as they are. */
        struct jmember *kept = arena_calloc(&identifier->arena, (size_t)value.len + 1, sizeof *kept);
        if (!kept) return fail_memory(error);

        uint32_t n = 0;
        for (const struct jmember *member = value.members; member < value.members + value.len; member++) {
            form = crc32c(form, member->name.text, member->name.len);
            if (member->value.kind != J_NULL) kept[n++] = *member;
        }
        const struct jvalue *object = jvalue_object(kept, n, &identifier->arena);
        if (!object) return fail_memory(error);
        value = *object;
    }

    struct strbuf *text = &identifier->identity;
    strbuf_reset(text);
    jvalue_print(&value, JPRINT_BY_VALUE, text);
    if (!strbuf_ok(text)) return fail_memory(error);

    /* U+FFFD may stand for any bytes that are not UTF-8. */
    bool may_be_ambiguous = memmem(text->s, text->len, "\xEF\xBF\xBD", 3);
    if (may_be_ambiguous || text->len > ICEBERG_KEY_MAX) return 0;
    *identity = (struct key_identity){{(const uint8_t *)text->s, (int32_t)text->len}, true, form};
    return 0;
}

/* *tree is NULL if the text is no JSON that can be compared. */
static int parse_key(struct key_identifier *identifier, struct kstr text, bool numbers_as_strings,
                     struct jvalue **tree, struct connect_error *error) {
    struct jvalue_rules rules = {
        .unique_names = true, .tells_nomem = true, .numbers_as_strings = numbers_as_strings};
    int err = jvalue_parse_with(text.s, (size_t)text.len, rules, &identifier->arena, *tree, NULL);
    if (err) *tree = NULL;
    return err == OE_NOMEM ? fail_memory(error) : 0;
}

static int identify_envelope(struct key_identifier *identifier, struct kstr key,
                             struct key_identity *identity, struct connect_error *error) {
    struct jvalue *tree = &(struct jvalue){0};
    int err = parse_key(identifier, key, false, &tree, error);

    const struct jvalue *schema = jvalue_get(tree, "schema"), *payload = jvalue_get(tree, "payload");
    bool has_schema = jvalue_get(schema, "type") || jvalue_is(schema, J_NULL);
    if (!has_schema || !payload || tree->len != 2) return err;
    return take_value(identifier, *payload, sum_units(schema), identity, error);
}

static int identify_framed(struct key_identifier *identifier, struct kbytes key, int32_t id,
                           struct key_identity *identity, struct connect_error *error) {
    const struct key_schema *schema;
    int err = find_schema(identifier, id, &schema, error);
    if (err || !schema) return err;

    struct message_indexes message;
    struct schema_problem why;
    struct strbuf *json = &identifier->json;
    err = framing_decode(schema->parsed, &(struct framed){key.p, (size_t)key.len}, JSON_PLAIN, &message, json,
                         &why);
    if (err == OE_NOMEM || !strbuf_ok(json)) return fail_memory(error);
    if (err || json->len > ICEBERG_KEY_MAX) return 0;

    /* Protobuf's JSON has an int64 as a string, and the same value of an int32 as a number. */
    struct jvalue *tree = &(struct jvalue){0};
    struct kstr text = {strbuf_str(json), (int32_t)json->len};
    err = parse_key(identifier, text, schema->parsed->type == SCHEMA_PROTOBUF, &tree, error);
    return tree ? take_value(identifier, *tree, schema->units, identity, error) : err;
}

int key_identify(struct key_identifier *identifier, struct kbytes key, struct key_identity *identity,
                 struct connect_error *error) {
    ASSERT(key.len >= 0);
    *identity = (struct key_identity){key};

    int err = 0;
    int32_t id;
    struct kstr text = {(const char *)key.p, key.len};
    if (begins_with(text, ENVELOPE_HEAD))
        err = identify_envelope(identifier, text, identity, error);
    else if (framing_id(key.p, (size_t)key.len, &id) && id > 0)
        err = identify_framed(identifier, key, id, identity, error);
    else
        return 0;

    arena_reset(&identifier->arena);
    return err;
}

/* ---- the keys of a query ---- */

/* Appends the line with an identity in place of its key. line: with its end. key: scratch memory. */
static int identify_line(struct key_identifier *identifier, struct kstr line, struct strbuf *key,
                         struct strbuf *out, struct connect_error *error) {
    const char *encoded = line.s + strlen(LINE_HEAD), *end = line.s + line.len;
    const char *rest = begins_with(line, LINE_HEAD) ? memchr(encoded, '"', (size_t)(end - encoded)) : NULL;
    strbuf_reset(key);
    if (!rest || base64_decode(encoded, (size_t)(rest - encoded), key))
        return connect_fail(error, OE_AGAIN, "Cannot read a temporary file of keys.");

    struct key_identity identity;
    struct kbytes bytes = {(const uint8_t *)strbuf_str(key), (int32_t)key->len};
    int err = key_identify(identifier, bytes, &identity, error);
    if (err) return err;

    strbuf_adds(out, LINE_HEAD);
    base64_add(out, identity.bytes.p, (size_t)identity.bytes.len);
    strbuf_add(out, rest, (size_t)(end - rest));
    return strbuf_ok(out) ? 0 : fail_memory(error);
}

/* A piece at a time, since a file may have millions of keys. */
static int identify_lines(struct key_identifier *identifier, struct iceberg_workspace *workspace,
                          const char *from, int64_t size, char *to, struct connect_error *error) {
    struct strbuf piece = {.limit = SIZE_MAX}, key = {.limit = SIZE_MAX}, lines = {.limit = SIZE_MAX};
    int64_t read_bytes = 0, written_bytes = 0, wanted = PIECE;
    int err = 0;

    while (!err && read_bytes < size) {
        size_t len = (size_t)(size - read_bytes < wanted ? size - read_bytes : wanted), used = 0;
        err = iceberg_workspace_read(from, read_bytes, len, &piece, error);
        for (const char *end; !err && (end = memchr(piece.s + used, '\n', len - used));) {
            struct kstr line = {piece.s + used, (int32_t)(end + 1 - (piece.s + used))};
            err = identify_line(identifier, line, &key, &lines, error);
            used += (size_t)line.len;
        }
        if (!err && !used && read_bytes + (int64_t)len == size)
            err = connect_fail(error, OE_AGAIN, "A temporary file of keys ends within a line.");

        int64_t at = written_bytes;
        written_bytes += (int64_t)lines.len;
        if (!err) err = iceberg_workspace_append(workspace, &lines, &to, at, error);
        read_bytes += (int64_t)used;
        wanted = used ? PIECE : 2 * wanted;
    }

    strbuf_free(&piece);
    strbuf_free(&key);
    strbuf_free(&lines);
    return err;
}

int key_identify_in_query(struct key_identifier *identifier, struct iceberg_workspace *workspace,
                          const char **query, const char **lines_path, struct connect_error *error) {
    const char *keys_path = iceberg_workspace_temporary_path(workspace);
    *lines_path = NULL;
    int err = iceberg_workspace_run(
        workspace, NULL, error,
        "COPY (SELECT to_base64(key) AS key, part, time, file, pos FROM (%s) WHERE %s) TO %s (FORMAT json)",
        *query, MAY_HAVE_SCHEMA, iceberg_workspace_quote(workspace, keys_path));
    if (err) return err;

    struct fs_stat status;
    if (fs_stat(fs_real(), keys_path, &status))
        return connect_fail(error, OE_AGAIN, "A temporary file of keys is gone.");
    if (!status.size) return 0;

    key_identifier_expect_new_schemas(identifier); /* another writer may have committed these keys */
    err = iceberg_workspace_save(workspace, &(struct strbuf){.limit = SIZE_MAX}, lines_path, error);
    if (!err) err = identify_lines(identifier, workspace, keys_path, status.size, (char *)*lines_path, error);
    fs_unlink(fs_real(), keys_path);
    if (err) return err;

    *query = arena_printf(&workspace->arena,
                          "FROM (%s) WHERE NOT %s UNION ALL SELECT from_base64(key), part, time, file, pos "
                          "FROM read_json(%s, format = 'newline_delimited', columns = {key: 'VARCHAR', "
                          "part: 'INTEGER', time: 'BIGINT', file: 'INTEGER', pos: 'BIGINT'})",
                          *query, MAY_HAVE_SCHEMA, iceberg_workspace_quote(workspace, *lines_path));
    return 0;
}
