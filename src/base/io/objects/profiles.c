#include "base/io/objects/profiles.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/charset.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/objects/backend.h"
#include "base/io/sim/sim.h"
#include "base/mem.h"
#include "base/split.h"

enum { FILE_MAX = 16 << 20 }; /* bytes */

const char *aws_selected_profile(void) {
    return store_variable("AWS_PROFILE") ?: store_variable("AWS_DEFAULT_PROFILE");
}

/* ---- parsing ---- */

struct parser {
    struct aws_profiles *profiles;
    struct aws_entry context; /* the section and the parent of the next key */
    size_t parent_indent;
};

/* Values go into messages and headers. */
static void replace_controls(char *line) {
    for (char *c = line; *c; c++) {
        if (*c == '\t' || *c == '\r')
            *c = ' ';
        else if ((unsigned char)*c < ' ' || *c == '\x7f')
            *c = '?';
    }
}

/* The name that follows the word in a section's title, without its quotes. NULL: it has another word. */
static char *name_after(char *title, const char *word) {
    size_t word_len = strlen(word);
    if (strncmp(title, word, word_len) != 0 || title[word_len] != ' ') return NULL;

    char *name = str_strip(title + word_len, " ");
    size_t len = strlen(name);
    if (len < 2 || !strchr("\"'", *name) || name[len - 1] != *name) return name;
    name[len - 1] = 0;
    return name + 1;
}

static void begin_section(struct parser *parser, char *line) {
    line[strcspn(line, "]")] = 0;
    char *title = str_strip(line + 1, " "), *name;
    struct aws_entry entry = {parser->context.file, AWS_PROFILE_SECTION, title, "", "", ""};

    if (entry.file == AWS_CONFIG_FILE && strcmp(title, "default") != 0) {
        if ((name = name_after(title, "profile")))
            entry.kind = AWS_PROFILE_SECTION;
        else if ((name = name_after(title, "services")))
            entry.kind = AWS_SERVICES_SECTION;
        else
            entry.kind = AWS_OTHER_SECTION;
        entry.section = name ?: title;
    }
    parser->context = entry;
    vec_push(&parser->profiles->entries, entry);
}

/* A comment after a value begins with a space. */
static void cut_comment(char *value) {
    for (char *c = value; *c; c++) {
        if (*c != ' ' || (c[1] != '#' && c[1] != ';')) continue;
        *c = 0;
        return;
    }
}

static void add_key(struct parser *parser, char *line, size_t indent) {
    char *equals = strchr(line, '=');
    if (!equals || !parser->context.section) return;
    if (indent <= parser->parent_indent) parser->context.parent = "";

    struct aws_entry entry = parser->context;
    *equals = 0;
    entry.key = str_strip(line, " ");
    if (strcasecmp(entry.key, "credential_process") != 0) cut_comment(equals + 1);
    entry.value = str_strip(equals + 1, " ");

    if (*entry.value) {
        vec_push(&parser->profiles->entries, entry);
    } else if (!*entry.parent) {
        parser->context.parent = entry.key;
        parser->parent_indent = indent;
    }
}

void aws_profiles_parse(struct aws_profiles *profiles, enum aws_file_kind file, char *text, size_t len) {
    struct parser parser = {profiles, {file}};
    charset_normalize(&text, &len);
    profiles->files[file].text = text;
    profiles->files[file].len = len;

    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        replace_controls(line);
        size_t indent = strspn(line, " ");
        line += indent;

        if (*line == '[')
            begin_section(&parser, line);
        else if (*line != '#' && *line != ';')
            add_key(&parser, line, indent);
    }
}

/* ---- the files ---- */

static int load_file(struct aws_profiles *profiles, enum aws_file_kind kind, const char *variable,
                     const char *name, struct strbuf *error) {
    const char *named = store_variable(variable), *home = store_variable("HOME");
    struct aws_file *file = &profiles->files[kind];
    if (!named && !home) return 0;

    file->is_named = named;
    if (!named)
        file->path = xasprintf("%s/.aws/%s", home, name);
    else if (home && !strncmp(named, "~/", 2))
        file->path = xasprintf("%s%s", home, named + 1);
    else
        file->path = xstrdup(named);

    uint8_t *text;
    size_t len;
    int err = fs_read_all(fs_real(), file->path, FILE_MAX, &text, &len);
    if (!err) aws_profiles_parse(profiles, kind, (char *)text, len);

    /* A service often has a home that it may not enter. */
    if (!err || err == OE_NOTFOUND || !named) return 0;
    return object_fail(error, OE_INVALID, "%s: %s cannot be read: %s", variable, file->path, oerr_text(err));
}

int aws_profiles_load(struct aws_profiles *profiles, struct strbuf *error) {
    *profiles = (struct aws_profiles){0};
    if (simulated()) return 0;

    int err = load_file(profiles, AWS_CREDENTIALS_FILE, "AWS_SHARED_CREDENTIALS_FILE", "credentials", error);
    return err ?: load_file(profiles, AWS_CONFIG_FILE, "AWS_CONFIG_FILE", "config", error);
}

void aws_profiles_free(struct aws_profiles *profiles) {
    for (struct aws_file *file = profiles->files; file < profiles->files + AWS_FILES; file++) {
        if (file->text) explicit_bzero(file->text, file->len);
        free(file->text);
        free(file->path);
    }
    vec_free(&profiles->entries);
}

/* ---- looking up ---- */

const struct aws_entry *aws_profiles_find(const struct aws_profiles *profiles, enum aws_section_kind kind,
                                          const char *section, const char *parent, const char *key) {
    for (int i = 0; i < profiles->entries.n; i++) {
        const struct aws_entry *entry = &profiles->entries.at[i];
        if (entry->kind == kind && !strcmp(entry->section, section) && !strcasecmp(entry->parent, parent) &&
            !strcasecmp(entry->key, key))
            return entry;
    }
    return NULL;
}

bool aws_profiles_has_section(const struct aws_profiles *profiles, enum aws_section_kind kind,
                              const char *section) {
    return aws_profiles_find(profiles, kind, section, "", "");
}

const char *aws_profile_value(const struct aws_profiles *profiles, const char *profile, const char *key) {
    const struct aws_entry *entry = aws_profiles_find(profiles, AWS_PROFILE_SECTION, profile, "", key);
    return entry ? entry->value : NULL;
}
