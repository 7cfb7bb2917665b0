/* Keeps strangers' text from acting on the user's terminal. Names of groups and clients, error messages and
 * records are chosen by others, and an escape sequence in them could clear the screen, fill the clipboard or
 * forge a line. There are two layers:
 *
 *   1. terminal_guard filters all that a command writes through stdout and stderr, so that no call can forget
 *      it. It cannot tell a stranger's line break from the command's own, and lets them pass.
 *   2. Tables, error lines and print_escaped know which text is whose, and escape line breaks and tabs, too.
 *
 * The escapes are those of add_printable (cli/text.h), which leave JSON valid and its values as they are. */
#ifndef OTTLA_CLI_TERMINAL_H
#define OTTLA_CLI_TERMINAL_H

#include <stdarg.h>
#include <stdio.h>

/* Replaces stdout and stderr by filters; fileno() does not work on them. Call it once, before any output and
 * any thread. command: the verb, or the name of Kafka's tool without "kafka-". The stdout of commands that
 * print records or files is filtered only if it is a terminal: pipes get their bytes unchanged. */
void terminal_guard(const char *command);

/* Like the printf family, but only the format may have control characters: those in the arguments are
 * escaped. */
void print_escaped(const char *format, ...) __attribute__((format(printf, 1, 2)));
void fprint_escaped(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));
void vfprint_escaped(FILE *to, const char *format, va_list args) __attribute__((format(printf, 2, 0)));

#endif
