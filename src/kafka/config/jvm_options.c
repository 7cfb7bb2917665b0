#include "kafka/config/jvm_options.h"

#include <stdlib.h>
#include <string.h>

#include "kafka/config/outside.h"
#include "kafka/config/text.h"

#define BLANKS " \t\n\r\f"

enum { FILE_DEPTH_MAX = 2 }; /* an @file may name a VMOptionsFile */

/* Who splits the text into words. A shell that expands a variable leaves quotes as they are. */
enum syntax { BY_SHELL, BY_JVM, IN_FILE };

/* In the order in which the JVM sees them: of two values, the later one counts. */
static const struct {
    const char *name;
    enum syntax syntax;
    const char *only_with; /* a variable that must have a value */
} variables[] = {
    {"JAVA_TOOL_OPTIONS", BY_JVM},   {"JDK_JAVA_OPTIONS", BY_JVM},
    {"KAFKA_HEAP_OPTS", BY_SHELL},   {"KAFKA_JVM_PERFORMANCE_OPTS", BY_SHELL},
    {"KAFKA_GC_LOG_OPTS", BY_SHELL}, {"KAFKA_JMX_OPTS", BY_SHELL},
    {"KAFKA_LOG4J_OPTS", BY_SHELL},  {"JAVA_DEBUG_OPTS", BY_SHELL, "KAFKA_DEBUG"},
    {"KAFKA_OPTS", BY_SHELL},        {"_JAVA_OPTIONS", BY_JVM},
};

struct reading {
    const struct config_outside *outside;
    struct arena *arena;
    struct jvm_options options;
    int depth; /* how deeply the files being read are nested */
};

/* Cuts the next word out of the text, and removes its quotes in place. NULL: there is none. */
static char *next_word(char **at, enum syntax syntax) {
    char *from = *at + strspn(*at, BLANKS);
    while (syntax == IN_FILE && *from == '#') {
        from += strcspn(from, "\n");
        from += strspn(from, BLANKS);
    }
    if (!*from) return NULL;

    char *word = from, *to = from, quote = 0;
    for (; *from && (quote || !strchr(BLANKS, *from)); from++) {
        if (*from == quote)
            quote = 0;
        else if (!quote && syntax != BY_SHELL && (*from == '"' || *from == '\''))
            quote = *from;
        else
            *to++ = *from;
    }
    *at = *from ? from + 1 : from;
    *to = 0;
    return word;
}

/* definition: "NAME=VALUE", or "NAME" for an empty value. */
static void define(struct reading *r, char *definition, const char *source) {
    char *equals = strchr(definition, '=');
    if (equals) *equals = 0;

    struct jvm_option **at = &r->options.first;
    while (*at && strcmp((*at)->name, definition) != 0) at = &(*at)->next;
    if (!*at) {
        *at = text_alloc(r->arena, sizeof **at);
        **at = (struct jvm_option){.name = definition};
    }
    (*at)->value = equals ? equals + 1 : "";
    (*at)->source = source;
}

static void add_agent(struct reading *r, char *option, const char *source) {
    char *equals = strchr(option, '=');
    if (equals) *equals = 0;

    struct jvm_agent **at = &r->options.agents;
    while (*at) at = &(*at)->next;
    *at = text_alloc(r->arena, sizeof **at);
    **at = (struct jvm_agent){.option = option, .arguments = equals ? equals + 1 : "", .source = source};
}

static void read_words(struct reading *r, const char *text, enum syntax syntax, const char *source);

static void read_file(struct reading *r, const char *path) {
    char *text;
    size_t n;
    if (r->depth == FILE_DEPTH_MAX || r->outside->read(path, &text, &n)) {
        r->options.unreadable = path;
        return;
    }

    r->depth++;
    read_words(r, text + (strncmp(text, "\xef\xbb\xbf", 3) != 0 ? 0 : 3), IN_FILE, path);
    r->depth--;
    explicit_bzero(text, n);
    free(text);
}

static void read_words(struct reading *r, const char *text, enum syntax syntax, const char *source) {
    static const char options_file[] = "-XX:VMOptionsFile=";
    char *rest = text_copy(r->arena, text);
    for (char *word; (word = next_word(&rest, syntax));) {
        if (!strncmp(word, "-D", 2))
            define(r, word + 2, source);
        else if (!strncmp(word, "-javaagent:", 11) || !strncmp(word, "-agent", 6)) /* also lib: and path: */
            add_agent(r, word, source);
        else if (*word == '@')
            read_file(r, word + 1);
        else if (!strncmp(word, options_file, strlen(options_file)))
            read_file(r, word + strlen(options_file));
    }
}

struct jvm_options jvm_options_read(const struct config_outside *outside, struct arena *a) {
    struct reading r = {.outside = outside, .arena = a};
    for (size_t i = 0; outside && i < sizeof variables / sizeof *variables; i++) {
        const char *text = outside->environment(variables[i].name);
        const char *condition = variables[i].only_with ? outside->environment(variables[i].only_with) : text;
        if (text && condition && *condition) read_words(&r, text, variables[i].syntax, variables[i].name);
    }
    return r.options;
}

const char *jvm_options_property(const struct config_outside *outside, struct arena *a, const char *name) {
    for (const struct jvm_option *o = jvm_options_read(outside, a).first; o; o = o->next)
        if (!strcmp(o->name, name)) return o->value;
    return NULL;
}

const char *jvm_options_path(const char *value) {
    if (!value) return NULL;
    value += *value == '=';
    if (strncmp(value, "file:", 5) != 0) return value;

    value += 5;
    while (!strncmp(value, "//", 2)) value++;
    return value;
}
