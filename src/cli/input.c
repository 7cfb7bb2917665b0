#include "cli/input.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "base/charset.h"
#include "base/err.h"
#include "base/strbuf.h"
#include "cli/cli.h"
#include "cli/outside.h"
#include "kafka/config/config.h"
#include "kafka/config/properties.h"

enum { PIECE = 64 << 10, SENTENCE_MAX = 64 << 10 };

int input_read(const char *path, size_t limit, uint8_t **bytes, size_t *n) {
    struct strbuf all;
    size_t got;
    char *room;
    bool is_input = !strcmp(path, "-");
    FILE *f = is_input ? stdin : fopen(path, "re");
    if (!f) return errno == ENOENT ? OE_NOTFOUND : OE_IO;
    strbuf_init(&all, limit + PIECE + 1);
    while ((room = strbuf_reserve(&all, PIECE)) && (got = fread(room, 1, PIECE, f)) > 0) all.len += got;
    int reason = ferror(f) ? errno : 0;
    if (!is_input) fclose(f);
    if (!reason && (!room || all.len > limit)) reason = EFBIG;
    if (reason) {
        strbuf_free(&all);
        errno = reason;
        return reason == EFBIG ? OE_LIMIT : OE_IO;
    }
    *n = all.len;
    strbuf_add(&all, "", 0); /* the NUL */
    *bytes = (uint8_t *)strbuf_detach(&all);
    return 0;
}

/* A parser would take a file from an old Mac for one line, and perhaps for one comment. */
static void replace_lone_crs(char *text, size_t n) {
    bool has_cr_lines = n && memchr(text, '\r', n - 1) && !memchr(text, '\n', n);
    for (size_t i = 0; has_cr_lines && i < n; i++)
        if (text[i] == '\r') text[i] = '\n';
}

int input_read_text(const char *path, size_t limit, uint8_t **bytes, size_t *n) {
    int err = input_read(path, limit, bytes, n);
    if (err) return err;

    charset_normalize((char **)bytes, n);
    replace_lone_crs((char *)*bytes, *n);
    return 0;
}

/* ---- properties ---- */

int input_properties(const char *path, struct properties *p, struct strbuf *error) {
    uint8_t *text;
    size_t n;
    int err = input_read_text(path, PROPERTIES_MAX_BYTES, &text, &n);
    if (err) {
        int reason = errno;
        properties_parse(p, "", 0, path, error);
        strbuf_addf(error, "%s cannot be read: %s", path, strerror(reason));
        errno = reason;
        return OE_IO;
    }

    err = properties_parse(p, (char *)text, n, path, error);
    explicit_bzero(text, n);
    free(text);
    return err;
}

static void warn_of_property(const struct properties *p, const struct property *item, const char *text) {
    cli_fail("warning: %s:%d: %s %s", p->path, item->line, item->name, text);
}

/* No value is shown, because it may be a password. */
void input_warn_of_traps(const struct properties *p) {
    for (const struct property *item = p->items; item < p->items + p->n; item++) {
        if (item->has_utf8)
            warn_of_property(p, item,
                             "has non-ASCII characters. ottla reads them as UTF-8, but Apache Kafka as "
                             "ISO-8859-1; write them as \\uXXXX, which means the same to both");
        if (item->has_comment)
            warn_of_property(p, item,
                             "has a # in its value, where it does not begin a comment. Move the comment to a "
                             "line of its own, or write \\# if it belongs to the value");
        if (item->is_quoted)
            warn_of_property(p, item,
                             "has quotes around its value, and they are part of it. Remove them, or write a "
                             "backslash before the first if they belong there");
        if (item->earlier_line)
            cli_fail("warning: %s:%d: %s is also set in line %d, which has no effect", p->path, item->line,
                     item->name, item->earlier_line);
    }
}

int input_settings(const char *path, struct properties *p) {
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    int status = input_properties(path, p, &error) ? cli_fail("%s", strbuf_str(&error)) : 0;
    if (!status) input_warn_of_traps(p);
    strbuf_free(&error);
    return status;
}

struct config *input_config(const char *path, const char *const *overrides, int32_t n) {
    struct properties file;
    struct config *c = NULL;
    if (!path || !input_settings(path, &file)) {
        struct strbuf error;
        strbuf_init(&error, SENTENCE_MAX);
        c = config_load(path ? &file : NULL, overrides, n, cli_outside(), &error);
        if (!c) cli_fail("%s", strbuf_str(&error));
        strbuf_free(&error);
    }
    if (path) properties_free(&file);
    return c;
}

/* ---- passwords ---- */

/* Removes the line's end. */
static int take_line(char text[INPUT_SECRET_MAX]) {
    size_t n = strcspn(text, "\r\n");
    if (n == INPUT_SECRET_MAX - 1)
        return cli_wrong_usage("the password is longer than %d bytes", INPUT_SECRET_MAX - 2);
    text[n] = 0;
    return *text ? 0 : cli_wrong_usage("the password is empty");
}

/* Reads up to the first line feed, so that a pipe need not end. In UTF-16 and UTF-32 that byte may be a part
 * of any character, so these are read on. */
static size_t read_first_line(FILE *from, char *bytes, size_t size) {
    size_t n = 0, mark;

    for (int c; n < size && (c = getc(from)) != EOF;) {
        bytes[n++] = (char)c;
        bool may_be_wide = memchr(bytes, 0, n) || charset_detect(bytes, n, &mark) != CHARSET_UTF8;
        if (c == '\n' && !may_be_wide) break;
    }
    return n;
}

static int read_line(FILE *from, char text[INPUT_SECRET_MAX]) {
    char bytes[4 * INPUT_SECRET_MAX];
    size_t mark, n = read_first_line(from, bytes, sizeof bytes);
    enum charset charset = charset_detect(bytes, n, &mark);
    if (charset == CHARSET_UTF8 && !charset_is_utf8(bytes, n)) charset = CHARSET_CP1252; /* SASL has UTF-8 */

    struct strbuf line;
    strbuf_init(&line, 3 * sizeof bytes);
    charset_convert(charset, bytes + mark, n - mark, &line);
    snprintf(text, INPUT_SECRET_MAX, "%s", strbuf_str(&line));
    bool has_nul = strcspn(strbuf_str(&line), "\r\n") < line.len && !strpbrk(strbuf_str(&line), "\r\n");

    explicit_bzero(bytes, sizeof bytes);
    if (line.s) explicit_bzero(line.s, line.len);
    strbuf_free(&line);
    return has_nul ? cli_wrong_usage("the password has a NUL byte; save it as UTF-8 text") : take_line(text);
}

/* Ctrl-C only ends the line, like Return, so that the terminal's echo is restored before the signal takes
 * effect. */
static int read_without_echo(int terminal, const char *question, const char *of,
                             char text[INPUT_SECRET_MAX]) {
    struct termios shown, hidden;
    if (tcgetattr(terminal, &shown)) return cli_fail("cannot read from the terminal: %s", strerror(errno));
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)(ECHO | ISIG);
    hidden.c_cc[VEOL] = shown.c_cc[VINTR];
    tcsetattr(terminal, TCSAFLUSH, &hidden);
    fprintf(stderr, question, of);
    ssize_t n = read(terminal, text, INPUT_SECRET_MAX - 1);
    tcsetattr(terminal, TCSAFLUSH, &shown);
    fputc('\n', stderr);
    text[n > 0 ? n : 0] = 0;
    if (n > 0 && text[n - 1] == (char)shown.c_cc[VINTR]) {
        raise(SIGINT);
        return cli_fail("interrupted"); /* the signal is ignored, but half a password must not count */
    }
    return take_line(text);
}

int input_secret(const char *of, char secret[INPUT_SECRET_MAX]) {
    char again[INPUT_SECRET_MAX];
    if (!isatty(STDIN_FILENO)) return read_line(stdin, secret);
    int status = read_without_echo(STDIN_FILENO, "password for %s: ", of, secret);
    if (!status) status = read_without_echo(STDIN_FILENO, "again: ", of, again);
    if (!status && strcmp(secret, again) != 0) status = cli_wrong_usage("the passwords do not match");
    explicit_bzero(again, sizeof again);
    return status;
}

int input_secret_of_login(const char *user, char secret[INPUT_SECRET_MAX]) {
    int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    if (terminal < 0)
        return cli_wrong_usage("cannot prompt for the password of %s without a terminal: use --login-file "
                               "FILE or $OTTLA_PASSWORD",
                               user);
    int status = read_without_echo(terminal, "password for %s: ", user, secret);
    close(terminal);
    return status;
}

int input_secret_file(const char *path, char secret[INPUT_SECRET_MAX]) {
    FILE *f = fopen(path, "re");
    if (!f) return cli_fail("%s cannot be read: %s", path, strerror(errno));
    int status = read_line(f, secret);
    fclose(f);
    return status;
}
