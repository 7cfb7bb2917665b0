#include "cli/input.h"
#include "cli/kafka_tools/tool.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "api/api_versions.h"
#include "api/find_coordinator.h"
#include "base/assert.h"
#include "base/java/regex.h"
#include "base/mem.h"
#include "cli/output.h"
#include "cli/outside.h"
#include "client/security.h"
#include "kafka/config/properties.h"
#include "kafka/wire/kerr.h"

enum { RESPONSE_MAX = 256 << 20, PATH_BYTES = 4096 };

static const struct tool_option common[] = {
    {"help", TOOL_FLAG, NULL, "show this help"}, {"version", TOOL_FLAG, NULL, "show the version"}, {0}};

/* ---- errors ---- */

bool tool_fail(struct tool_run *r, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(r->why, sizeof r->why, format, args);
    va_end(args);
    r->code = 0;
    return false;
}

bool tool_check(struct tool_run *r, int16_t code, struct kstr message) {
    if (!code) return true;
    tool_fail(r, "%s", admin_error_text(&r->admin, code, message));
    r->code = code;
    return false;
}

const char *tool_exception(int16_t code, char text[100]) {
    static const struct {
        int16_t code;
        const char *name;
    } odd[] = {
        {KERR_UNKNOWN_SERVER_ERROR, "UnknownServer"},
        {KERR_CORRUPT_MESSAGE, "CorruptRecord"},
        {KERR_REQUEST_TIMED_OUT, "Timeout"},
        {KERR_MESSAGE_TOO_LARGE, "RecordTooLarge"},
        {KERR_RECORD_LIST_TOO_LARGE, "RecordBatchTooLarge"},
        {KERR_INVALID_TOPIC_EXCEPTION, "InvalidTopic"},
        {KERR_STALE_CONTROLLER_EPOCH, "ControllerMoved"},
        {KERR_NETWORK_EXCEPTION, "Network"},
        {KERR_TOPIC_ALREADY_EXISTS, "TopicExists"},
        {KERR_INVALID_CONFIG, "InvalidConfiguration"},
        {KERR_NON_EMPTY_GROUP, "GroupNotEmpty"},
        {KERR_GROUP_SUBSCRIBED_TO_TOPIC, "GroupSubscribedToTopic"},
        {KERR_KAFKA_STORAGE_ERROR, "KafkaStorage"},
    };
    for (size_t i = 0; i < sizeof odd / sizeof *odd; i++)
        if (odd[i].code == code) {
            snprintf(text, 100, "%sException", odd[i].name);
            return text;
        }
    size_t n = 0;
    bool start = true;
    for (const char *p = kerr_name(code); *p && n < 80; p++) {
        if (*p != '_') text[n++] = (char)(start || *p < 'A' || *p > 'Z' ? *p : *p | 0x20);
        start = *p == '_';
    }
    snprintf(text + n, 100 - n, "Exception");
    return text;
}

const char *tool_execution_text(struct tool_run *r) {
    char name[100];
    if (!r->code) return r->why;
    const char *text = arena_printf(&r->admin.arena, "org.apache.kafka.common.errors.%s: %s",
                                    tool_exception(r->code, name), r->why);
    return text ? text : r->why;
}

bool tool_complain(struct tool_run *r, const char *front) {
    if (!r->status) printf("%s%s\n", front, r->why);
    r->status = 1;
    return false;
}

/* ---- help ---- */

static void help_table(FILE *to, const struct tool_option *o) {
    for (; o->name; o++) {
        char left[100];
        snprintf(left, sizeof left, "--%s%s%s%s", o->name, o->is ? " <" : "", o->is ? o->is : "",
                 o->is ? ">" : "");
        fprintf(to, "%-40s %s\n", left, o->help);
    }
}

static void help(FILE *to, const struct tool *t) {
    fprintf(to, "%-40s %s\n%-40s %s\n", "Option", "Description", "------", "-----------");
    help_table(to, t->options);
    help_table(to, common);
}

bool tool_usage(struct tool_run *r, const char *format, ...) {
    va_list args;
    fflush(stdout);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    help(stderr, r->tool);
    r->status = 1;
    return false;
}

/* ---- parsing ---- */

static const struct tool_option *find(const struct tool_run *r, const char *name, size_t n) {
    const struct tool_option *tables[] = {r->tool->options, common};
    for (int i = 0; i < 2; i++)
        for (const struct tool_option *o = tables[i]; o->name; o++)
            if (strlen(o->name) == n && !memcmp(o->name, name, n)) return o;
    return NULL;
}

/* Is it a Java number: a sign and digits, or a text that strtod accepts? */
static bool is_number(const char *text, enum tool_value value) {
    int64_t v;
    char *end;
    if (value == TOOL_DOUBLE) return strtod(text, &end), *text && !*end;
    const char *digits = *text == '+' ? text + 1 : text;
    if (value == TOOL_INT) return !cli_parse_number(digits, INT32_MIN, INT32_MAX, &v);
    return !cli_parse_number(digits, INT64_MIN, INT64_MAX, &v);
}

bool tool_numbers(struct tool_run *r) {
    for (int i = 0; i < r->settings_n; i++) {
        const struct tool_setting *s = &r->settings[i];
        enum tool_value value = s->option->value;
        if ((value == TOOL_INT || value == TOOL_LONG || value == TOOL_DOUBLE) && !is_number(s->value, value))
            return tool_fail(r, "Cannot parse argument '%s' of option %s", s->value, s->option->name);
    }
    return true;
}

static bool set(struct tool_run *r, const struct tool_option *o, const char *value) {
    r->settings[r->settings_n++] = (struct tool_setting){o, value};
    return true;
}

static bool parse_option(struct tool_run *r, int argc, char **argv, int *at) {
    const char *name = argv[*at] + (argv[*at][1] == '-' ? 2 : 1);
    size_t n = strcspn(name, "=");
    const char *value = name[n] && name[n + 1] ? name + n + 1 : NULL;
    const struct tool_option *o = find(r, name, n);
    if (!o) return tool_usage(r, "%.*s is not a recognized option", (int)n, name);
    if (o->value == TOOL_FLAG) {
        if (value) return tool_usage(r, "%s is not a recognized option", name);
        return set(r, o, NULL);
    }
    if (o->value == TOOL_OPTIONAL) {
        if (!value && *at + 1 < argc && argv[*at + 1][0] != '-') value = argv[++*at];
        return set(r, o, value);
    }
    if (!value) {
        if (*at + 1 >= argc) return tool_usage(r, "Option %s requires an argument", o->name);
        value = argv[++*at];
    }
    set(r, o, value);
    while (o->value == TOOL_SOME && *at + 1 < argc && argv[*at + 1][0] != '-') set(r, o, argv[++*at]);
    return true;
}

/* Copies the next of some space-separated words into text; false: there is none. */
static bool next_word(const char **words, char text[64]) {
    *words += strspn(*words, " ");
    size_t n = strcspn(*words, " ");
    if (!n) return false;
    ASSERT(n < 64);
    memcpy(text, *words, n);
    text[n] = 0;
    *words += n;
    return true;
}

/* Takes the tool's command from the first argument. */
static bool find_command(struct tool_run *r) {
    char word[64];
    if (!r->args_n) return tool_usage(r, "too few arguments");
    for (const char *words = r->tool->commands; next_word(&words, word);)
        if (!strcmp(word, r->args[0])) {
            r->command = r->args[0];
            return true;
        }
    return tool_usage(r, "invalid choice: '%s' (choose from %s)", r->args[0], r->tool->commands);
}

bool tool_begin(struct tool_run *r, const struct tool *t, int argc, char **argv) {
    memset(r, 0, sizeof *r);
    r->tool = t;
    arena_init(&r->admin.arena, (size_t)RESPONSE_MAX * 8);
    r->settings = xcalloc((size_t)argc, sizeof *r->settings);
    r->args = xcalloc((size_t)argc + 1, sizeof *r->args);
    bool options = true;
    for (int at = 1; at < argc; at++) {
        if (options && !strcmp(argv[at], "--"))
            options = false;
        else if (options && argv[at][0] == '-' && argv[at][1]) {
            if (!parse_option(r, argc, argv, &at)) return false;
        } else
            r->args[r->args_n++] = argv[at];
    }
    if (!t->late && !tool_numbers(r)) return tool_usage(r, "%s", r->why);
    if (t->commands && tool_has(r, "help")) {
        printf("usage: %s COMMAND [OPTION...]; COMMAND is one of: %s\n\n%s\n\n", t->name, t->commands,
               t->about);
        help(stdout, t);
        return false;
    }
    if (argc == 1 || tool_has(r, "help")) {
        tool_usage(r, "%s", t->about);
        if (argc == 1 && t->argparse) r->status = 0;
        return false;
    }
    if (tool_has(r, "version")) {
        puts("4.3.1");
        return false;
    }
    return !t->commands || find_command(r);
}

void tool_end(struct tool_run *r) {
    free(r->settings);
    free(r->args);
    admin_end(&r->admin);
}

bool tool_has(const struct tool_run *r, const char *option) {
    for (int i = 0; i < r->settings_n; i++)
        if (!strcmp(r->settings[i].option->name, option)) return true;
    return false;
}

const char *tool_next(const struct tool_run *r, const char *option, int *at) {
    while (*at < r->settings_n) {
        const struct tool_setting *s = &r->settings[(*at)++];
        if (!strcmp(s->option->name, option)) return s->value;
    }
    return NULL;
}

const char *tool_get(const struct tool_run *r, const char *option) {
    int at = 0;
    return tool_next(r, option, &at);
}

int64_t tool_number(const struct tool_run *r, const char *option, int64_t standard) {
    const char *text = tool_get(r, option);
    return text ? strtoll(text, NULL, 10) : standard;
}

double tool_real(const struct tool_run *r, const char *option, double standard) {
    const char *text = tool_get(r, option);
    return text ? strtod(text, NULL) : standard;
}

int tool_main(const struct tool *t, int argc, char **argv, bool (*run)(struct tool_run *r)) {
    struct tool_run r;
    if (tool_begin(&r, t, argc, argv) && !run(&r) && !r.status) {
        fflush(stdout);
        fprintf(stderr, "%s\n", tool_execution_text(&r));
        r.status = 1;
    }
    tool_end(&r);
    return r.status;
}

bool tool_required(struct tool_run *r, const char *options) {
    char name[64];
    while (next_word(&options, name))
        if (!tool_has(r, name)) return tool_usage(r, "Missing required argument \"[%s]\"", name);
    return true;
}

bool tool_excludes(struct tool_run *r, const char *used, const char *options) {
    char name[64];
    if (!tool_has(r, used)) return true;
    while (next_word(&options, name))
        if (tool_has(r, name))
            return tool_usage(r, "Option \"[%s]\" can't be used with option \"[%s]\"", used, name);
    return true;
}

/* ---- the client ---- */

static const char *property(const void *from, const char *name) { return properties_get(from, name); }

/* How the --command-config file says that the client protects its connections. */
static bool secure(struct tool_run *r, const struct properties *p) {
    struct strbuf error;
    strbuf_init(&error, sizeof r->why);
    bool ok = !client_security_read(&r->admin.security, property, p, cli_outside(), &error) ||
              tool_fail(r, "%s", strbuf_str(&error));
    strbuf_free(&error);
    return ok;
}

bool tool_properties(struct tool_run *r, const char *path, struct properties *p) {
    struct strbuf error;
    uint8_t *text = NULL;
    size_t len = 0;
    bool ok = true;
    strbuf_init(&error, 64 << 10);
    int err = input_read_text(path, PROPERTIES_MAX_BYTES, &text, &len), reason = errno;
    if (properties_parse(p, err ? "" : (char *)text, err ? 0 : len, path, &error))
        ok = tool_fail(r, "%s", strbuf_str(&error));
    if (err) ok = tool_fail(r, "%s (%s)", path, strerror(reason));
    strbuf_free(&error);
    free(text);
    return ok;
}

const char *tool_absolute(struct tool_run *r, const char *path) {
    char folder[PATH_BYTES];
    if (path[0] == '/' || !getcwd(folder, sizeof folder)) return path;
    const char *text = arena_printf(&r->admin.arena, "%s/%s", folder, path);
    return text ? text : path;
}

int tool_parse_ints(struct tool_run *r, const char *text, int32_t **v, int32_t *n) {
    return strchr(text, ' ') ? OE_MALFORMED : admin_parse_ints(&r->admin, text, strlen(text), ',', v, n);
}

bool tool_asks_controllers(const struct tool_run *r) {
    return tool_has(r, "bootstrap-controller") || tool_has(r, "C"); /* kafka-cluster's short form */
}

bool tool_connect_with(struct tool_run *r, const char *bootstrap, const char *path, int timeout_ms) {
    const char *given;
    struct properties p;
    bool ok = true;
    if (path) {
        ok = tool_properties(r, path, &p) && secure(r, &p);
        input_warn_of_utf8(&p);
        if (ok && !bootstrap && (given = properties_get(&p, "bootstrap.servers")))
            bootstrap = arena_strndup(&r->admin.arena, given, strlen(given));
        properties_free(&p);
    }
    if (!ok) return false;
    r->admin.timeout_ms = timeout_ms;
    struct client_options o = {.bootstrap = bootstrap ? bootstrap : "",
                               .client_id = "adminclient-1",
                               .timeout_ms = timeout_ms,
                               .max_response = RESPONSE_MAX,
                               .security = r->admin.security,
                               .controllers = tool_asks_controllers(r)};
    if (client_create(&o, &r->admin.client))
        return tool_fail(r, "Invalid url in bootstrap.servers: %s", o.bootstrap);
    return true;
}

bool tool_connect(struct tool_run *r, const char *bootstrap, int timeout_ms) {
    return tool_connect_with(r, bootstrap, tool_get(r, "command-config"), timeout_ms);
}

bool tool_connect_either(struct tool_run *r, int timeout_ms) {
    const char *server = tool_get(r, "bootstrap-server");
    if (!server == !tool_has(r, "bootstrap-controller"))
        return tool_usage(r, "You must specify either --bootstrap-controller or --bootstrap-server.");
    return tool_connect(r, server ? server : tool_get(r, "bootstrap-controller"), timeout_ms);
}

bool tool_call(struct tool_run *r, const struct client_call *call) {
    if (!client_do(r->admin.client, call)) return true;
    return tool_fail(r, "%s", client_why(r->admin.client));
}

bool tool_ask(struct tool_run *r, int16_t key, const void *request, void *response) {
    return tool_call(r, &(struct client_call){
                            .key = key, .request = request, .response = response, .arena = &r->admin.arena});
}

bool tool_ask_node(struct tool_run *r, int32_t node, int16_t key, const void *request, void *response) {
    return tool_call(r, &(struct client_call){.key = key,
                                              .target = CLIENT_NODE,
                                              .node = node,
                                              .request = request,
                                              .response = response,
                                              .arena = &r->admin.arena});
}

bool tool_ask_versions(struct tool_run *r, int32_t node, struct api_versions_response *a) {
    struct api_versions_request q;
    api_versions_request_init(&q);
    q.client_software_name = KSTR("ottla");
    q.client_software_version = KSTR(OTTLA_VERSION);
    return node < 0 ? tool_ask(r, API_API_VERSIONS, &q, a) : tool_ask_node(r, node, API_API_VERSIONS, &q, a);
}

static int16_t coordinator_code(const void *response) {
    const struct find_coordinator_response *r = response;
    return r->coordinators_n == 1 ? r->coordinators[0].error_code : r->error_code;
}

bool tool_coordinator(struct tool_run *r, const char *name, enum tool_key type, struct tool_node *node) {
    struct find_coordinator_request q;
    struct find_coordinator_response a;
    struct kstr key = kstr_of(name);
    find_coordinator_request_init(&q);
    q.key_type = (int8_t)type;
    q.key = key;
    q.coordinator_keys = &key;
    q.coordinator_keys_n = 1;
    if (!tool_call(r, &(struct client_call){.key = API_FIND_COORDINATOR,
                                            .request = &q,
                                            .response = &a,
                                            .arena = &r->admin.arena,
                                            .error = coordinator_code}) ||
        !tool_check(r, coordinator_code(&a), KSTR_NULL))
        return false;
    *node = (struct tool_node){a.node_id, a.port, a.host};
    if (a.coordinators_n == 1)
        *node = (struct tool_node){a.coordinators[0].node_id, a.coordinators[0].port, a.coordinators[0].host};
    return true;
}

/* ---- tables ---- */

void tool_table(struct table *t) {
    int *widths = xcalloc((size_t)t->columns, sizeof *widths);
    for (int i = -t->columns; i < t->cells_n; i++) {
        const char *s = i < 0 ? t->headings[i + t->columns] : t->cells[i];
        int *width = &widths[(i + t->columns) % t->columns];
        if ((int)strlen(s) > *width) *width = (int)strlen(s);
    }
    for (int i = -t->columns; i < t->cells_n; i++) {
        int column = (i + t->columns) % t->columns;
        printf("%-*s\t%s", widths[column], i < 0 ? t->headings[column] : t->cells[i],
               column == t->columns - 1 ? "\n" : "");
    }
    free(widths);
    table_free(t);
}

/* ---- topics ---- */

struct regex *tool_topic_pattern(struct tool_run *r, const char *text) {
    char *regex = xstrdup(text), *to = regex, *from = regex;
    struct regex *compiled = NULL;
    for (char *p = regex; *p; p++)
        if (*p != ' ') *to++ = (char)(*p == ',' ? '|' : *p);
    *to = 0;
    while (*from == '"' || *from == '\'') from++;
    while (to > from && (to[-1] == '"' || to[-1] == '\'')) *--to = 0;
    char why[REGEX_WHY];
    if (regex_compile(REGEX_JAVA, from, strlen(from), &compiled, why)) {
        fprintf(stderr, "%s: %s\n", from, why); /* Kafka's sentence does not say why */
        tool_fail(r, "%s is an invalid regex.", from);
    }
    free(regex);
    return compiled;
}

bool tool_is_internal(struct kstr topic) {
    return kstr_is(topic, "__consumer_offsets") || kstr_is(topic, "__transaction_state") ||
           kstr_is(topic, "__share_group_state");
}

/* ---- the order of hash maps ---- */

uint32_t tool_hash(struct kstr s) {
    uint32_t h = 0;
    for (int32_t i = 0; i < s.len; i++) h = h * 31 + (unsigned char)s.s[i];
    return h;
}

uint32_t tool_hash_partition(struct kstr topic, int32_t partition) {
    return (31 + (uint32_t)partition) * 31 + tool_hash(topic);
}

struct bucket {
    uint32_t number;
    int32_t index;
};

static int by_bucket(const void *x, const void *y) {
    const struct bucket *a = x, *b = y;
    if (a->number != b->number) return a->number < b->number ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

const int32_t *tool_hash_order(struct tool_run *r, const uint32_t *hashes, int32_t n, int32_t room) {
    uint32_t buckets = room ? 1 : 16;
    struct bucket *v = arena_calloc(&r->admin.arena, (size_t)n + 1, sizeof *v);
    int32_t *order = arena_calloc(&r->admin.arena, (size_t)n + 1, sizeof *order);
    if (!v || !order) return NULL;
    while (buckets < (uint32_t)room) buckets *= 2;
    while ((uint32_t)n > buckets * 3 / 4) buckets *= 2;
    for (int32_t i = 0; i < n; i++) v[i] = (struct bucket){(hashes[i] ^ hashes[i] >> 16) & (buckets - 1), i};
    if (n) qsort(v, (size_t)n, sizeof *v, by_bucket);
    for (int32_t i = 0; i < n; i++) order[i] = v[i].index;
    return order;
}
