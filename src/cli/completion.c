/* ottla completion bash|zsh: prints a completion script for the shell, made from the tables of the verbs, so
 * that it always has every option. The script gets names of topics, groups and links from the cluster
 * (-b on the command line, or $OTTLA_BOOTSTRAP), and waits for them for at most a second. */
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/command.h"
#include "cli/manual.h"

static int completion_bash(struct cli *c);
static int completion_zsh(struct cli *c);

static const struct cli_example bash_examples[] = {
    {"source <(ottla completion bash)", "for this shell; put it in ~/.bashrc to keep it"},
    {"ottla completion bash > /etc/bash_completion.d/ottla", "for everyone on the machine"},
    {0},
};
static const struct cli_example zsh_examples[] = {
    {"source <(ottla completion zsh)", "for this shell (after compinit); put it in ~/.zshrc to keep it"},
    {"ottla completion zsh > ~/.zfunc/_ottla", "install it as a file in $fpath"},
    {0},
};
static const struct cli_example man_examples[] = {
    {"ottla completion man ~/.local/share/man/man1", "`man ottla` and `man ottla-topic` for this user"},
    {0},
};
static const struct cli_command commands[] = {
    {"bash", NULL, "print a completion script for bash", completion_bash, NULL, NULL, bash_examples},
    {"zsh", NULL, "print a completion script for zsh", completion_zsh, NULL, NULL, zsh_examples},
    {"man", "DIR", "write the manual pages of all commands into a directory", manual_write, NULL, NULL,
     man_examples, .hint = HINT_DIR, .least = 1, .most = 1},
    {0},
};
const struct cli_command cli_completion_command = {
    "completion", .summary = "generate tab completion for bash and zsh, and manual pages",
    .commands = commands};

/* Calls `each` for every command that runs, with its path. */
static void each_command(const struct cli_command *c, const char *path,
                         void (*each)(const struct cli_command *c, const char *path)) {
    each(c, path);
    char longer[64];
    for (const struct cli_command *s = c->commands; s && s->name; s++) {
        snprintf(longer, sizeof longer, "%s %s", path, s->name);
        each_command(s, longer, each);
    }
}

static void all_commands(void (*each)(const struct cli_command *c, const char *path)) {
    for (const struct cli_command *const *t = cli_tables; *t; t++) each_command(*t, (*t)->name, each);
}

/* Calls `each` for every option of a command, including the common ones. */
static void each_option(const struct cli_command *c, const char *path,
                        void (*each)(const struct cli_option *o, const char *path)) {
    for (const struct cli_option *o = c->options; o && o->name; o++) each(o, path);
    for (unsigned flag = CLI_CLIENT; flag <= CLI_JSON; flag <<= 1)
        for (const struct cli_option *o = cli_common_options(flag); (c->flags & flag) && o->name; o++)
            each(o, path);
    for (const struct cli_option *o = cli_common_options(0); o->name; o++) each(o, path);
}

/* ---- bash ---- */

static void bash_words(enum cli_hint hint) {
    switch (hint) {
    case HINT_FILE: fputs("COMPREPLY=($(compgen -f -- \"$cur\"))", stdout); break;
    case HINT_DIR: fputs("COMPREPLY=($(compgen -d -- \"$cur\"))", stdout); break;
    case HINT_TOPIC: fputs("_ottla_names topic", stdout); break;
    case HINT_GROUP: fputs("_ottla_names group", stdout); break;
    case HINT_LINK: fputs("_ottla_names link", stdout); break;
    case HINT_NONE: fputs(":", stdout); break;
    }
}

static void bash_path(const struct cli_command *c, const char *path) {
    printf("%s'%s'", *c->name ? "|" : "", path);
}

static void bash_value(const struct cli_option *o, const char *path) {
    if (!o->value) return;
    printf("    '%s|--%s'", path, o->name);
    if (o->letter) printf("|'%s|-%c'", path, o->letter);
    fputs(") ", stdout);
    if (o->choices)
        printf("words='%s'", o->choices);
    else
        bash_words(o->hint);
    fputs(" ;;\n", stdout);
}
static void bash_values(const struct cli_command *c, const char *path) {
    if (!c->commands) each_option(c, path, bash_value);
}

static void bash_option(const struct cli_option *o, const char *path) {
    printf("--%s ", o->name);
    if (o->letter) printf("-%c ", o->letter);
}
static void bash_options(const struct cli_command *c, const char *path) {
    printf("    '%s') words='", path);
    if (!c->commands)
        each_option(c, path, bash_option);
    else
        fputs("--help", stdout);
    fputs("' ;;\n", stdout);
}

static void bash_arguments(const struct cli_command *c, const char *path) {
    printf("    '%s') ", path);
    if (c->commands) {
        fputs("words='", stdout);
        for (const struct cli_command *s = c->commands; s->name; s++) printf("%s ", s->name);
        fputs("'", stdout);
    } else {
        bash_words(c->hint);
    }
    fputs(" ;;\n", stdout);
}

static int completion_bash(struct cli *c) {
    puts("# Tab completion of ottla for bash, made by `ottla completion bash`.\n"
         "# Others choose these names, so they never pass `compgen -W`, which would run a $(command) in "
         "them.\n"
         "_ottla_names() {\n"
         "  local i name at=()\n"
         "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
         "    case ${COMP_WORDS[i]} in -b|--bootstrap-server) at=(-b \"${COMP_WORDS[i+1]}\") ;; esac\n"
         "  done\n"
         "  while IFS= read -r name; do\n"
         "    if [[ $name == \"$cur\"* ]]; then COMPREPLY+=(\"$name\"); fi\n"
         "  done < <(ottla \"$1\" list --timeout-ms 1000 \"${at[@]}\" 2>/dev/null |\n"
         "    sed 's/  .*//' | grep -vx -e GROUP -e LINK)\n"
         "}\n"
         "_ottla() {\n"
         "  local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} path= words= i\n"
         "  COMPREPLY=()\n"
         "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
         "    case \"${path:+$path }${COMP_WORDS[i]}\" in");
    fputs("    ''", stdout);
    all_commands(bash_path);
    for (const struct cli_command *const *verb = cli_tables; *verb; verb++) printf("|'%s'", (*verb)->name);
    puts(") path=\"${path:+$path }${COMP_WORDS[i]}\" ;;\n"
         "    esac\n"
         "  done\n"
         "  case \"$path|$prev\" in");
    all_commands(bash_values);
    puts("    *)\n"
         "    case $cur in\n"
         "    -*) case $path in");
    all_commands(bash_options);
    puts("    esac ;;\n"
         "    *) case $path in");
    fputs("    '') words='", stdout);
    for (const struct cli_command *const *verb = cli_tables; *verb; verb++) printf("%s ", (*verb)->name);
    puts("--help --version' ;;");
    all_commands(bash_arguments);
    puts("    *) COMPREPLY=($(compgen -f -- \"$cur\")) ;;\n"
         "    esac ;;\n"
         "    esac ;;\n"
         "  esac\n"
         "  [ -z \"$words\" ] || COMPREPLY=($(compgen -W \"$words\" -- \"$cur\"))\n"
         "}\n"
         "complete -o filenames -o bashdefault -F _ottla ottla");
    return CLI_DONE;
}

/* ---- zsh ---- */

/* Escapes text inside '…[…]'. */
static void zsh_text(const char *s) {
    for (; *s; s++) {
        if (*s == '\'')
            fputs("'\\''", stdout);
        else if (strchr("[]:\\", *s))
            printf("\\%c", *s);
        else
            putchar(*s);
    }
}

static const char *zsh_action(enum cli_hint hint) {
    static const char *const actions[] = {
        "", "_files", "_files -/", "_ottla_names topic", "_ottla_names group", "_ottla_names link"};
    return actions[hint];
}

static void zsh_option(const struct cli_option *o, const char *path) {
    fputs(" \\\n      ", stdout);
    if (o->letter)
        printf("'*'{-%c,--%s}'[", o->letter, o->name);
    else
        printf("'*--%s[", o->name);
    zsh_text(o->help);
    fputs("]", stdout);
    if (o->value) {
        fputs(":", stdout);
        zsh_text(o->value);
        if (o->choices)
            printf(":(%s)", o->choices);
        else
            printf(":%s", zsh_action(o->hint));
    }
    fputs("'", stdout);
}

static void zsh_command(const struct cli_command *c, const char *path) {
    printf("  '%s')\n", path);
    if (c->commands) {
        fputs("    names=(", stdout);
        for (const struct cli_command *s = c->commands; s->name; s++) {
            printf("'%s:", s->name);
            zsh_text(s->summary);
            fputs("' ", stdout);
        }
        puts(")\n    _describe command names ;;");
        return;
    }
    fputs("    _arguments -s", stdout);
    each_option(c, path, zsh_option);
    if (c->most) {
        fputs(" \\\n      '*:", stdout);
        zsh_text(c->arguments);
        printf(":%s'", zsh_action(c->hint));
    }
    puts(" ;;");
}

static int completion_zsh(struct cli *c) {
    puts("#compdef ottla\n"
         "# Tab completion of ottla for zsh, made by `ottla completion zsh`.\n"
         "_ottla_names() {\n"
         "  local at=() names i\n"
         "  for ((i = 1; i < $#words; i++)); do\n"
         "    case $words[i] in -b|--bootstrap-server) at=(-b $words[i+1]) ;; esac\n"
         "  done\n"
         "  names=(${(f)\"$(ottla $1 list --timeout-ms 1000 $at 2>/dev/null | sed 's/  .*//' | grep -vx "
         "-e GROUP -e LINK)\"})\n"
         "  compadd -a names\n"
         "}\n"
         "_ottla() {\n"
         "  local cmd= n=0 i names\n"
         "  for ((i = 2; i < CURRENT; i++)); do\n"
         "    case \"${cmd:+$cmd }$words[i]\" in");
    fputs("    ''", stdout);
    all_commands(bash_path);
    for (const struct cli_command *const *verb = cli_tables; *verb; verb++) printf("|'%s'", (*verb)->name);
    puts(") cmd=\"${cmd:+$cmd }$words[i]\"; n=$((i - 1)) ;;\n"
         "    *) break ;;\n"
         "    esac\n"
         "  done\n"
         "  shift $n words\n"
         "  ((CURRENT -= n))\n"
         "  case $cmd in");
    fputs("  '')\n    names=(", stdout);
    for (const struct cli_command *const *verb = cli_tables; *verb; verb++) {
        printf("'%s:", (*verb)->name);
        zsh_text((*verb)->summary);
        fputs("' ", stdout);
    }
    puts(")\n    _describe command names ;;");
    all_commands(zsh_command);
    puts("  *) _files ;;\n"
         "  esac\n"
         "}\n"
         "compdef _ottla ottla");
    return CLI_DONE;
}
