#include "cli/sql/splitter.h"

#include <ctype.h>
#include <string.h>

static bool begins_word(char c) { return isalpha((unsigned char)c) || c == '_' || (unsigned char)c >= 0x80; }

static bool is_in_word(char c) { return begins_word(c) || isdigit((unsigned char)c); }

/* Each of these looks at the next token, and returns its length. */

static size_t step_in_comment(struct splitter *splitter, const char *at) {
    bool opens = at[0] == '/' && at[1] == '*', closes = at[0] == '*' && at[1] == '/';
    splitter->comments += opens - closes;
    return opens || closes ? 2 : 1;
}

static size_t step_in_quotes(struct splitter *splitter, const char *text, const char *at) {
    if (splitter->quote == '$') {
        if (strncmp(at, text + splitter->tag_at, splitter->tag_len)) return 1;
        splitter->quote = 0;
        return splitter->tag_len;
    }

    if (splitter->takes_escapes && at[0] == '\\' && at[1]) return 2;
    if (at[0] == splitter->quote && at[1] == splitter->quote) return 2;
    if (at[0] == splitter->quote) splitter->quote = 0;
    return 1;
}

static size_t step_at_dollar(struct splitter *splitter, const char *at) {
    size_t len = 1;
    if (begins_word(at[1]))
        while (is_in_word(at[len])) len++;
    if (at[len] != '$') return 1;

    splitter->quote = '$';
    splitter->tag_at = splitter->at;
    splitter->tag_len = len + 1;
    return len + 1;
}

static size_t step_outside(struct splitter *splitter, const char *at) {
    if (at[0] == '-' && at[1] == '-') return strcspn(at, "\r\n");
    if (at[0] == '/' && at[1] == '*') return step_in_comment(splitter, at);
    if (isspace((unsigned char)at[0])) return 1;

    splitter->has_words = true;
    splitter->takes_escapes = (at[0] == 'e' || at[0] == 'E') && at[1] == '\'';
    if (splitter->takes_escapes || at[0] == '\'' || at[0] == '"') {
        splitter->quote = at[splitter->takes_escapes];
        return 1 + (size_t)splitter->takes_escapes;
    }
    if (at[0] == '$') return step_at_dollar(splitter, at);

    if (at[0] == '(') splitter->brackets++;
    if (at[0] == ')' && splitter->brackets) splitter->brackets--;
    size_t len = 1;
    if (begins_word(at[0]))
        while (is_in_word(at[len]) || at[len] == '$') len++;
    return len;
}

bool splitter_find_end(struct splitter *splitter, const char *text) {
    while (text[splitter->at]) {
        const char *at = text + splitter->at;
        if (splitter->comments) {
            splitter->at += step_in_comment(splitter, at);
        } else if (splitter->quote) {
            splitter->at += step_in_quotes(splitter, text, at);
        } else {
            splitter->at += step_outside(splitter, at);
            if (*at == ';' && !splitter->brackets) return true;
        }
    }
    return false;
}
