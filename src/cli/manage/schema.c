/* ottla schema list|get|register|check|delete. With --json, each prints the answer of the registry's API. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/command.h"
#include "cli/input.h"
#include "cli/manage/schema_link.h"
#include "cli/output.h"
#include "cli/text.h"

enum { PRINTED_MAX = 8 * SCHEMA_TEXT_MAX };

static int refused(struct schema_link *l) { return cli_fail("%s", schema_link_why(l)); }

static int not_found(struct schema_link *l, const struct schema_request *q) {
    return cli_fail("%s", schema_link_explain(l, q));
}

static int number_at(const json_t *object, const char *key) {
    return (int)json_integer_value(json_object_get(object, key));
}

/* kept: the control characters that stay. */
static void print_line(FILE *to, const char *text, size_t len, const char *kept) {
    struct strbuf b;
    strbuf_init(&b, PRINTED_MAX);
    add_printable(&b, text, len - (len && text[len - 1] == '\n'), kept);
    fprintf(to, "%s\n", strbuf_str(&b));
    strbuf_free(&b);
}

/* Prints the answer if --json asks for that, and says whether it did. */
static bool print_json(const struct cli *c, const json_t *answer) {
    if (!c->json) return false;
    json_dumpf(answer, stdout, JSON_COMPACT | JSON_ENCODE_ANY);
    putchar('\n');
    return true;
}

/* ---- list and get ---- */

static int list_versions(struct schema_link *l, struct schema_request *q, const json_t *numbers) {
    static const char *const headings[] = {"-version", "-id", "type", "-references", "state"};
    json_t *all = json_array();
    struct table t;
    table_init(&t, headings, 5);
    q->question = ASK_VERSION;
    int status = 0;
    for (size_t i = 0; i < json_array_size(numbers) && !status; i++) {
        q->number = (int32_t)json_integer_value(json_array_get(numbers, i));
        json_t *v = schema_link_ask(l, q);
        if (!v && !schema_link_lacks(l)) status = refused(l);
        if (!v) continue; /* deleted meanwhile */
        enum schema_type type = registry_type(json_string_value(json_object_get(v, "schemaType")) ?: "AVRO");
        table_add(&t, "%d", q->number);
        table_add(&t, "%d", number_at(v, "id"));
        table_add(&t, "%s", type == SCHEMA_TYPES ? "other" : schema_type_name(type));
        table_add(&t, "%zu", json_array_size(json_object_get(v, "references")));
        table_add(&t, "%s", json_is_true(json_object_get(v, "deleted")) ? "deleted" : "active");
        json_array_append_new(all, v);
    }
    if (status || print_json(l->c, all))
        table_free(&t);
    else
        table_print(&t);
    json_decref(all);
    return status;
}

static int list(struct schema_link *l) {
    struct cli *c = l->c;
    struct schema_request q = {c->args_n ? ASK_VERSIONS : ASK_SUBJECTS, c->args_n ? c->args[0] : NULL,
                               .deleted = cli_has(c, "deleted")};
    json_t *answer = schema_link_ask(l, &q);
    if (!answer) return not_found(l, &q);
    int status = c->args_n ? list_versions(l, &q, answer) : 0;
    if (!c->args_n && !print_json(c, answer))
        for (size_t i = 0; i < json_array_size(answer); i++) {
            const json_t *name = json_array_get(answer, i);
            print_line(stdout, json_string_value(name), json_string_length(name), "");
        }
    json_decref(answer);
    return status;
}

/* The value of --version, or `standard`. */
static int32_t version_of(struct cli *c, int32_t standard) {
    const char *text = cli_get(c, "version");
    if (text && !strcmp(text, "latest")) return VERSION_LATEST;
    return (int32_t)cli_number(c, "version", 1, INT32_MAX, standard);
}

/* Replaces the version's text. */
static bool resolve(struct schema_link *l, json_t *version) {
    struct schema *parsed = schema_link_parse(l, version);
    if (!parsed) return false;
    struct strbuf text;
    strbuf_init(&text, PRINTED_MAX);
    schema_print(parsed, FORM_RESOLVED, &text);
    bool ok = (strbuf_ok(&text) && !json_object_set_new(version, "schema", json_stringn(text.s, text.len))) ||
              registry_refuse_memory(&l->answer);
    strbuf_free(&text);
    schema_release(parsed);
    return ok;
}

static int get(struct schema_link *l) {
    struct cli *c = l->c;
    int32_t id = (int32_t)cli_number(c, "id", 1, INT32_MAX, 0), number = version_of(c, VERSION_LATEST);
    if (c->failed) return c->failed;
    if (id ? cli_has(c, "version") : !c->args_n)
        return cli_wrong_usage("give a subject and perhaps --version, or --id");
    struct schema_request q = {id ? ASK_ID : ASK_VERSION, c->args_n ? c->args[0] : NULL, id ?: number,
                               .deleted = cli_has(c, "deleted")};
    json_t *version = schema_link_ask(l, &q);
    /* as in the options that name a schema; but a subject's name may have that form, too */
    if (l->answer.code == REGISTRY_NO_SUBJECT && !id && !cli_has(c, "version") && strchr(q.subject, '@')) {
        schema_link_place(l, q.subject, &q);
        version = schema_link_ask(l, &q);
    }
    if (!version) return not_found(l, &q);
    int status = !cli_has(c, "resolved") || resolve(l, version) ? 0 : refused(l);
    const json_t *text = json_object_get(version, "schema");
    if (!status && !print_json(c, version)) {
        const char *s = json_string_value(text) ?: "";
        size_t len = strlen(s);
        if (isatty(STDOUT_FILENO))
            print_line(stdout, s, len, "\n\t");
        else
            printf("%s%s", s, len && s[len - 1] == '\n' ? "" : "\n");
    }
    json_decref(version);
    return status;
}

/* ---- register and check ---- */

static bool ends_with(const char *text, const char *end) {
    return strlen(text) >= strlen(end) && !strcmp(text + strlen(text) - strlen(end), end);
}

static bool has_any(const json_t *object, const char *const *names) {
    while (*names && !json_object_get(object, *names)) names++;
    return *names != NULL;
}

/* Whether it has something that only JSON Schema has. Avro would ignore such a keyword, and check nothing. */
static bool is_json_schema(const json_t *json) {
    static const char *const avro[] = {"fields", "symbols", "logicalType", NULL};
    static const char *const keywords[] = {"$schema",     "$id",       "$ref",      "$defs",    "definitions",
                                           "properties",  "required",  "enum",      "const",    "pattern",
                                           "format",      "minLength", "maxLength", "minItems", "maxItems",
                                           "uniqueItems", "oneOf",     "anyOf",     "allOf",    NULL};
    const char *word = json_string_value(json_object_get(json, "type")) ?: "";
    if (json_is_boolean(json) || json_object_get(json, "$schema")) return true;
    if (!json_is_object(json) || has_any(json, avro)) return false;
    if (!strcmp(word, "array") && is_json_schema(json_object_get(json, "items"))) return true;
    return !*word || !strcmp(word, "object") || !strcmp(word, "number") || !strcmp(word, "integer") ||
           has_any(json, keywords);
}

/* Without --type: by the file's name, else by its text. What could be Avro is taken for that. */
static enum schema_type type_of(const struct cli *c, const char *path, const char *text) {
    const char *given = cli_get(c, "type");
    if (given)
        return !strcmp(given, "avro") ? SCHEMA_AVRO : !strcmp(given, "json") ? SCHEMA_JSON : SCHEMA_PROTOBUF;
    if (ends_with(path, ".avsc")) return SCHEMA_AVRO;
    if (ends_with(path, ".proto")) return SCHEMA_PROTOBUF;
    json_t *json = json_loads(text, JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, NULL);
    bool is_json = is_json_schema(json);
    json_decref(json);
    if (is_json) return SCHEMA_JSON;
    return ends_with(path, ".json") || strchr("{[\"", text[strspn(text, " \t\r\n")]) ? SCHEMA_AVRO
                                                                                     : SCHEMA_PROTOBUF;
}

/* Adds each --reference NAME=SUBJECT[@VERSION]. */
static int read_references(struct schema_link *l, json_t *references) {
    const char *text;
    for (int at = 0; (text = cli_next(l->c, "reference", &at));) {
        const char *equal = strchr(text, '=');
        struct schema_request q = {ASK_VERSION};
        if (!equal || equal == text || !equal[1])
            return cli_wrong_usage("--reference %s: write NAME=SUBJECT[@VERSION]", text);
        schema_link_place(l, equal + 1, &q);
        json_t *version = schema_link_ask(l, &q);
        if (!version) return cli_fail("--reference %s: %s", text, schema_link_why(l));
        int err = json_array_append_new(references, json_pack("{ss% ss si}", "name", text,
                                                              (size_t)(equal - text), "subject", q.subject,
                                                              "version", number_at(version, "version")));
        json_decref(version);
        if (err) return cli_wrong_usage("--reference: the name is not UTF-8");
    }
    return 0;
}

/* The caller releases *draft. */
static int read_draft(struct schema_link *l, json_t **draft) {
    const char *subject = l->c->args[0], *path = l->c->args_n > 1 ? l->c->args[1] : "-";
    const char *name = strcmp(path, "-") != 0 ? path : "standard input";
    uint8_t *bytes;
    size_t len;
    *draft = NULL;
    /* A subject may be named like its file, but then the schema is in a pipe, or follows. */
    bool lacks_subject = strchr(subject, '.') && !access(subject, R_OK) &&
                         (name == path ? access(path, F_OK) != 0 : isatty(STDIN_FILENO));
    if (lacks_subject)
        return cli_wrong_usage("%s is a file; write the subject first, as in orders-value %s", subject,
                               subject);
    if (input_read_text(path, SCHEMA_TEXT_MAX, &bytes, &len))
        return errno == EFBIG
                   ? cli_fail("%s is larger than a schema may be: %d MiB", name, SCHEMA_TEXT_MAX >> 20)
                   : cli_fail("%s cannot be read: %s", name, strerror(errno));
    const char *text = (const char *)bytes;
    *draft = json_pack("{ss% ss s[]}", "schema", text, len, "schemaType",
                       schema_type_name(type_of(l->c, path, text)), "references");
    free(bytes);
    if (!*draft || !len)
        return cli_fail("%s %s", name, len ? "is not UTF-8 text; save it as UTF-8" : "is empty");
    return read_references(l, json_object_get(*draft, "references"));
}

/* The text between two marks in one of Confluent's messages; s NULL: the first is not there. */
static struct kstr between(const char *message, const char *before, const char *after) {
    const char *begin = strstr(message, before);
    if (!begin) return (struct kstr){0};
    begin += strlen(before);
    const char *end = strstr(begin, after) ?: strrchr(begin, '\'') ?: begin + strlen(begin);
    return (struct kstr){begin, (int32_t)(end - begin)};
}

/* Tells why a check has failed: a line for the whole, and one for each conflict. */
static int tell_conflicts(const char *subject, const json_t *reasons) {
    struct strbuf head, lines;
    strbuf_init(&head, PRINTED_MAX);
    strbuf_init(&lines, PRINTED_MAX);
    strbuf_addf(&head, "ottla: the schema cannot be registered under '%s'", subject);
    for (size_t i = 0; i < json_array_size(reasons); i++) {
        const char *message = json_string_value(json_array_get(reasons, i)) ?: "";
        struct kstr rule = between(message, "{errorType:'", "'"),
                    what = between(message, "description:'", "', additionalInfo:");
        if (rule.s && what.s) {
            strbuf_adds(&lines, "\n  ");
            add_printable(&lines, what.s, (size_t)what.len, "");
            strbuf_addf(&lines, " (%.*s)", rule.len, rule.s);
        } else if (!strncmp(message, "{oldSchema:", strlen("{oldSchema:"))) {
            continue;
        } else if ((what = between(message, "{oldSchemaVersion: ", "}")).s) {
            strbuf_addf(&head, ": it is not compatible with version %.*s", what.len, what.s);
        } else if ((what = between(message, "compatibility: '", "'")).s) {
            strbuf_addf(&head, " (%.*s)", what.len, what.s);
        } else {
            strbuf_addf(&lines, "\n  %s", message);
        }
    }
    strbuf_adds(&head, strbuf_str(&lines));
    print_line(stderr, strbuf_str(&head), head.len, "\n");
    strbuf_free(&head);
    strbuf_free(&lines);
    return CLI_FAILED;
}

/* The subject's name may be mistyped. */
static void tell_compatible(struct schema_link *l, const char *subject) {
    json_decref(schema_link_ask(l, &(struct schema_request){ASK_VERSIONS, subject}));
    if (l->answer.code == REGISTRY_NO_SUBJECT) cli_fail("'%s' has no version to compare with", subject);
    puts("compatible");
}

static int check(struct schema_link *l) {
    struct cli *c = l->c;
    json_t *draft = NULL, *answer = NULL;
    struct schema_request q = {ASK_CHECK, c->args[0], version_of(c, 0), .normalize = cli_has(c, "normalize")};
    int status = c->failed ? c->failed : read_draft(l, &draft);
    q.draft = draft;
    if (!status && !(answer = schema_link_ask(l, &q))) status = refused(l);
    if (!status && !json_is_true(json_object_get(answer, "is_compatible")))
        status = print_json(c, answer) ? CLI_FAILED
                                       : tell_conflicts(q.subject, json_object_get(answer, "messages"));
    else if (!status && !print_json(c, answer))
        tell_compatible(l, q.subject);
    json_decref(answer);
    json_decref(draft);
    return status;
}

/* The refusal has the conflicts in one long line; a check has them one by one. */
static int explain_refusal(struct schema_link *l, struct schema_request *q) {
    if (registry_status(l->answer.code) != registry_status(REGISTRY_INCOMPATIBLE)) return refused(l);
    const char *why = arena_printf(&l->admin.arena, "%s", schema_link_why(l));
    q->question = ASK_CHECK;
    json_t *answer = schema_link_ask(l, q);
    const json_t *reasons = json_object_get(answer, "messages");
    int status = json_array_size(reasons) ? tell_conflicts(q->subject, reasons) : cli_fail("%s", why);
    json_decref(answer);
    return status;
}

static int register_draft(struct schema_link *l) {
    struct cli *c = l->c;
    json_t *draft, *answer = NULL;
    int status = read_draft(l, &draft);
    struct schema_request q = {ASK_REGISTER, c->args[0], .draft = draft,
                               .normalize = cli_has(c, "normalize")};
    if (!status && !(answer = schema_link_ask(l, &q))) status = explain_refusal(l, &q);
    if (!status && !print_json(c, answer)) {
        printf("%s: id %d", q.subject, number_at(answer, "id"));
        printf(number_at(answer, "version") ? ", version %d\n" : "\n", number_at(answer, "version"));
    }
    json_decref(answer);
    json_decref(draft);
    return status;
}

/* ---- delete ---- */

/* The API deletes for good only what is deleted softly already, so --permanent does both. */
static int delete_versions(struct schema_link *l) {
    struct cli *c = l->c;
    int32_t version = version_of(c, 0);
    if (c->failed) return c->failed;
    struct schema_request q = {version ? ASK_DELETE_VERSION : ASK_DELETE_SUBJECT, c->args[0], version};
    json_t *answer = schema_link_ask(l, &q);
    int code = l->answer.code;
    q.permanent = cli_has(c, "permanent");
    if (q.permanent && (answer || code == REGISTRY_SUBJECT_DELETED || code == REGISTRY_VERSION_DELETED)) {
        if (json_is_integer(answer)) q.number = (int32_t)json_integer_value(answer);
        json_decref(answer);
        answer = schema_link_ask(l, &q);
    }
    if (!answer) return not_found(l, &q);
    json_t *versions = json_is_array(answer) ? answer : json_pack("[o]", answer);
    if (!print_json(c, versions)) {
        printf("%s: deleted version%s", q.subject, json_array_size(versions) == 1 ? "" : "s");
        for (size_t i = 0; i < json_array_size(versions); i++)
            printf("%s %d", i ? "," : "", (int)json_integer_value(json_array_get(versions, i)));
        puts(q.permanent ? " for good" : "; records that use it can still be read");
    }
    json_decref(versions);
    return 0;
}

/* ---- tables ---- */

static int run(struct cli *c) {
    const char *name = c->command->name;
    struct schema_link l;
    if (c->args_n && !*c->args[0]) return cli_wrong_usage("the subject's name is empty");
    int status = schema_link_open(&l, c);
    if (!status)
        status = !strcmp(name, "list")       ? list(&l)
                 : !strcmp(name, "get")      ? get(&l)
                 : !strcmp(name, "register") ? register_draft(&l)
                 : !strcmp(name, "check")    ? check(&l)
                                             : delete_versions(&l);
    schema_link_close(&l);
    return status;
}

#define DELETED_OPTION                                                                                       \
    { 0, "deleted", NULL, "also what is deleted, but not for good" }
#define DRAFT_OPTIONS                                                                                        \
    {'t', "type", "TYPE", "the schema's format (default: by the file's name or text)",                       \
     "avro json protobuf"},                                                                                  \
        {'r', "reference", "NAME=SUBJECT[@VERSION]",                                                         \
         "a type, $ref or import that another subject has; may be repeated"},                                \
        {0, "normalize", NULL, "normalize the text first"}, SCHEMA_REGISTRY_OPTION

static const struct cli_option list_options[] = {DELETED_OPTION, SCHEMA_REGISTRY_OPTION, {0}};
static const struct cli_option get_options[] = {
    {'v', "version", "N", "which version (latest)"},
    {0, "id", "ID", "the schema with this id"},
    {0, "resolved", NULL, "an Avro schema with its references inside"},
    DELETED_OPTION,
    SCHEMA_REGISTRY_OPTION,
    {0},
};
static const struct cli_option register_options[] = {DRAFT_OPTIONS, {0}};
static const struct cli_option check_options[] = {
    {'v', "version", "N", "only against this version (default: all that the subject's level names)"},
    DRAFT_OPTIONS,
    {0},
};
static const struct cli_option delete_options[] = {
    {'v', "version", "N", "only this version, or latest (default: all)"},
    {0, "permanent", NULL, "for good: records that use it can no longer be read"},
    SCHEMA_REGISTRY_OPTION,
    {0},
};
static const struct cli_example list_examples[] = {
    {"ottla schema list", "all subjects"},
    {"ottla schema list orders-value", "the versions of one"},
    {0},
};
static const struct cli_example get_examples[] = {
    {"ottla schema get orders-value", "the text of the latest version"},
    {"ottla schema get --id 7 --json", "with its references, metadata and rules"},
    {0},
};
static const struct cli_example register_examples[] = {
    {"ottla schema register orders-value order.avsc", "for the values of the topic orders"},
    {"ottla schema register orders-value order.proto -r money.proto=money", "it imports the subject money"},
    {0},
};
static const struct cli_example check_examples[] = {
    {"ottla schema check orders-value order.avsc", "exit status 1, and the reasons, if it is not compatible"},
    {0},
};
static const struct cli_example delete_examples[] = {
    {"ottla schema delete orders-value -v 3", "one version"},
    {"ottla schema delete orders-value --permanent", "all versions, for good"},
    {0},
};
static const struct cli_command commands[] = {
    {"list", "[SUBJECT]", "show the subjects, or the versions of one", run, NULL, list_options, list_examples,
     NULL, CLI_CLIENT | CLI_JSON, .most = 1},
    {"get", "[SUBJECT]", "print a schema", run, NULL, get_options, get_examples, NULL, CLI_CLIENT | CLI_JSON,
     .most = 1},
    {"register", "SUBJECT [FILE]", "add a version, from a file or standard input", run, NULL,
     register_options, register_examples, NULL, CLI_CLIENT | CLI_JSON, HINT_FILE, 1, 2},
    {"check", "SUBJECT [FILE]", "test whether a schema is compatible, without registering it", run, NULL,
     check_options, check_examples, NULL, CLI_CLIENT | CLI_JSON, HINT_FILE, 1, 2},
    {"delete", "SUBJECT", "delete a subject, or one version", run, NULL, delete_options, delete_examples,
     NULL, CLI_CLIENT | CLI_JSON, .least = 1, .most = 1},
    {0},
};
const struct cli_command cli_schema_command = {
    "schema", .summary = "list, get, register, check, delete schemas", .commands = commands};
