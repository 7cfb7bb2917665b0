/* Reads lines from a terminal. With libedit or readline on the machine they can be edited, and are kept in
 * ~/.ottla_sql_history. One thread. */
#ifndef OTTLA_CLI_SQL_EDITOR_H
#define OTTLA_CLI_SQL_EDITOR_H

struct editor;

struct editor *editor_open(void);
void editor_close(struct editor *editor); /* writes the history */
/* A line without its end, which the caller frees. NULL: Ctrl-D. After Ctrl-C it may be either. */
char *editor_read(struct editor *editor, const char *prompt);
void editor_remember(struct editor *editor, const char *text);

#endif
