/* Both libraries have readline's interface. They differ at Ctrl-C: libedit returns, and readline reads on
 * unless a hook tells it that the line is done. */
#include "cli/sql/editor.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/sql/interrupt.h"

enum { HISTORY_MAX = 1000 }; /* entries */

struct editor {
    char *(*readline)(const char *prompt); /* NULL: there is no library */
    void (*add_history)(const char *line);
    int (*read_history)(const char *path), (*write_history)(const char *path);
    void (*stifle_history)(int max);

    FILE *screen;       /* stdout's filter would escape what moves the cursor (cli/terminal.h) */
    locale_t locale;    /* the user's, for characters of several bytes */
    char *history_path; /* NULL: there is no home folder */
};

static int end_line_at_interrupt(void) {
    int *is_done = interrupt_is_pending() ? dlsym(RTLD_DEFAULT, "rl_done") : NULL;
    if (is_done) *is_done = 1;
    return 0;
}

static bool load_library(struct editor *editor, const char *name, bool needs_hook) {
    void *library = dlopen(name, RTLD_NOW | RTLD_GLOBAL);
    if (!library) return false;

    *(void **)&editor->add_history = dlsym(library, "add_history");
    *(void **)&editor->read_history = dlsym(library, "read_history");
    *(void **)&editor->write_history = dlsym(library, "write_history");
    *(void **)&editor->stifle_history = dlsym(library, "stifle_history");
    FILE **screen = dlsym(library, "rl_outstream");
    int (**hook)(void) = dlsym(library, "rl_event_hook");
    if (!editor->add_history || !editor->read_history || !editor->write_history || !editor->stifle_history ||
        !screen || !hook)
        return false;

    *screen = editor->screen;
    if (needs_hook) *hook = end_line_at_interrupt;
    *(void **)&editor->readline = dlsym(library, "readline");
    return editor->readline;
}

struct editor *editor_open(void) {
    struct editor *editor = xcalloc(1, sizeof *editor);
    editor->screen = fdopen(STDOUT_FILENO, "w"); /* the library keeps it as long as the process lives */
    if (!editor->screen) return editor;
    if (!load_library(editor, "libedit.so.2", false) && !load_library(editor, "libedit.so.0", false) &&
        !load_library(editor, "libreadline.so.8", true))
        return editor;

    editor->locale = newlocale(LC_CTYPE_MASK, "", (locale_t)0);
    if (!editor->locale) editor->locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    const char *home = getenv("HOME");
    if (home && *home) editor->history_path = xasprintf("%s/.ottla_sql_history", home);

    locale_t before = uselocale(editor->locale);
    editor->stifle_history(HISTORY_MAX);
    if (editor->history_path) editor->read_history(editor->history_path);
    uselocale(before);
    return editor;
}

void editor_close(struct editor *editor) {
    /* Statements have values of records in them, so the file is for its owner alone. */
    int fd = editor->history_path ? open(editor->history_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd >= 0) {
        close(fd);
        locale_t before = uselocale(editor->locale);
        editor->write_history(editor->history_path);
        uselocale(before);
    }

    if (editor->locale) freelocale(editor->locale);
    free(editor->history_path);
    free(editor);
}

static char *read_plainly(const char *prompt) {
    fputs(prompt, stdout);
    fflush(stdout);

    char *line = NULL;
    size_t size = 0;
    clearerr(stdin);
    if (getline(&line, &size, stdin) < 0) {
        free(line);
        return NULL;
    }
    line[strcspn(line, "\n")] = 0;
    return line;
}

char *editor_read(struct editor *editor, const char *prompt) {
    if (!editor->readline) return read_plainly(prompt);

    locale_t before = uselocale(editor->locale);
    char *line = editor->readline(prompt);
    uselocale(before);
    fflush(editor->screen);
    return line;
}

void editor_remember(struct editor *editor, const char *text) {
    if (!editor->readline) return;

    locale_t before = uselocale(editor->locale);
    editor->add_history(text);
    uselocale(before);
}
