/* Prints the help from the tables of commands and flags. A list is a title that ends in a colon,
 * and rows of two columns: packaging/man/generate reads this form. A terminal gets the same text,
 * wrapped to its width. */
#include "help.h"

#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "command_table.h"
#include "escape.h"
#include "site.h"
#include "table.h"
#include "table_layout.h"

#define HELP_ALL "all"

/* The build makes this file from docs/reference/site-conf.md. */
static const unsigned char help_site_conf[] = {
#embed "help_site_conf.txt" suffix(, )
    0};

enum { FLAG_COLUMNS = 27, NAME_COLUMNS = 22, TEXT_COLUMNS_MIN = 10 };

/* Further lines begin below the text, not below the label. */
static void print_wrapped(const char *label, struct bytes text)
{
    const size_t indent = text_width(bytes_str(label));
    const size_t width = MAX(text_width_of(stdout), indent + TEXT_COLUMNS_MIN) - indent;

    do {
        const struct bytes line = text_take_line(&text, width);

        (void)printf("%-*s%.*s\n", (int)indent, label, (int)line.len, (const char *)line.data);
        label = "";
    } while (text.len > 0);
}

static void print_row(int columns, const char *name, const char *text)
{
    _cleanup_free_ char *label = xasprintf("  %-*s  ", columns, name);

    print_wrapped(label, bytes_str(text));
}

static bool begins_with_word(struct bytes text)
{
    return text.len > 0 && text.data[0] != ' ' && text.data[0] != '\n';
}

/* A terminal gets the lines of a paragraph joined and wrapped anew. Indented lines stay apart. */
static void print_text(const char *text)
{
    _cleanup_strbuf_ struct strbuf paragraph = {0};
    const bool joins = isatty(STDOUT_FILENO) == 1;

    for (struct bytes rest = bytes_str(text); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');
        _cleanup_free_ char *indent = NULL;

        strbuf_append_bytes(&paragraph, line);
        if (joins && begins_with_word(line) && begins_with_word(rest)) {
            strbuf_append_char(&paragraph, ' ');
            continue;
        }
        indent = xstrndup(strbuf_cstr(&paragraph), strspn(strbuf_cstr(&paragraph), " "));
        print_wrapped(indent, bytes_str(strbuf_cstr(&paragraph) + strlen(indent)));
        strbuf_clear(&paragraph);
    }
}

static void print_flags(const char *title, const struct command *command, flag_set flags)
{
    (void)printf("\n%s:\n", title);
    for (enum flag_id id = 0; id < FLAG_END_; id++) {
        const struct flag_def *def = &flag_defs[id];

        if (flags.has[id]) {
            _cleanup_free_ char *left = xasprintf("%s%c%s--%s%s%s", def->letter != 0 ? "-" : " ",
                def->letter != 0 ? def->letter : ' ', def->letter != 0 ? ", " : "  ", def->name,
                def->value != NULL ? " " : "", def->value != NULL ? def->value : "");

            print_row(FLAG_COLUMNS, left, command_flag_help(command, id));
        }
    }
}

static void print_summary(const struct command *command)
{
    print_row(NAME_COLUMNS, command->name, command->summary);
}

/* It fits a terminal of 24 lines and 80 columns. */
static void print_daily_commands(void)
{
    (void)printf(
        "decree: deploy configuration files to many hosts, with canaries and rollback\n\n"
        "Daily commands:\n"
        "  init, adopt     start a site from an example, or from your servers' files\n"
        "  check, render   find its errors, or print its files, without a cluster\n"
        "  plan            show what it would change on the hosts\n"
        "  apply           test it on the hosts, and make it live on all or on none\n"
        "  log, rollback   list the versions, or return to the last one that worked\n"
        "  status, jobs    show whether the store, the hosts and the jobs are healthy\n"
        "  hosts, page     list the hosts with their states, or open them in a browser\n"
        "  why             explain a host, a service, a job, a value or a line of a file\n\n"
        "More with \"decree help COMMAND\", or with one of these topics:\n");
    for (const struct command_row *row = commands; row->command != NULL; row++) {
        if (row->topic != NULL) {
            (void)printf("  %-14s  %s\n", row->topic, row->heading);
        }
    }
    (void)printf("  %-14s  %s\n", ETCD_TOPIC, ETCD_HEADING);
    (void)printf("  %-14s  The options of a site\n", SITE_CONF_FILE);
    (void)printf("  %-14s  All commands, their common flags, and the exit codes\n", HELP_ALL);
}

/* Returns false if there is no such topic. */
static bool print_topic(const char *topic)
{
    const struct command_row *row = command_topic_find(topic);

    if (row == NULL) {
        return false;
    }
    (void)printf("%s:\n", row->heading);
    do {
        if (row->listing == LISTED_IN_ITS_TOPIC) {
            print_summary(row->command);
        }
        row++;
    } while (row->command != NULL && row->heading == NULL);
    return true;
}

static void print_etcd_topic(void)
{
    (void)printf("%s:\n", ETCD_HEADING);
    for (const struct command_row *row = commands; row->command != NULL; row++) {
        if (row->listing == LISTED_FOR_ETCD) {
            print_summary(row->command);
        }
    }
}

static void print_program(void)
{
    print_text("decree: deploy configuration files to many hosts, with checks, canaries and "
               "rollback\n\nUsage: decree COMMAND [flags] [arguments]\n");
    for (const struct command_row *row = commands; row->command != NULL; row++) {
        if (row->heading != NULL) {
            (void)printf("\n%s:\n", row->heading);
        }
        print_summary(row->command);
    }
    print_flags("Flags of every command", NULL, global_flags);
    print_text(
        "\n"
        "Exit codes:\n"
        "  0  done\n"
        "  1  no such key, a compare of a txn does not hold, or a status shows a problem\n"
        "  2  the command line or its input is wrong\n"
        "  3  no endpoint could serve the request: unreachable, timed out or without a leader\n"
        "  4  the store has rejected the request, as for a missing permission\n"
        "  5  a failure on this host\n"
        "  6  a host has refused the change, whether or not it is written; or the change is held\n"
        "  7  the change is written, but has not reached all hosts in time\n"
        "\n"
        "\"decree help site.conf\" lists the options of a site.\n"
        "\"decree help COMMAND\" explains a command. Begin with: decree init\n");
}

static void print_group(const char *group)
{
    (void)printf("decree %s: a group of commands\n\nUsage: decree %s COMMAND [flags] "
                 "[arguments]\n\nCommands:\n",
        group, group);
    for (const struct command_row *row = commands; row->command != NULL; row++) {
        if (command_is_in_group(row->command, group)) {
            print_summary(row->command);
        }
    }
    (void)printf("\n\"decree help %s COMMAND\" explains a command.\n", group);
}

static void print_examples(const struct command *command)
{
    const struct command_row *row = commands;

    while (row->command != NULL && row->command != command) {
        row++;
    }
    if (row->examples != NULL) {
        (void)printf("\nExamples:\n");
        for (struct bytes rest = bytes_str(row->examples); rest.len > 0;) {
            print_wrapped("  ", bytes_cut(&rest, '\n'));
        }
    }
}

static void print_own_flags(const struct command *command)
{
    flag_set listed = command->flags;

    for (enum flag_id id = 0; id < FLAG_END_; id++) {
        listed.has[id] = listed.has[id] && !command->unlisted_flags.has[id];
    }
    if (memchr(listed.has, true, FLAG_END_) != NULL) {
        print_flags("Flags", command, listed);
    }
}

void help_print(const struct command *command)
{
    _cleanup_free_ char *head = NULL;

    if (command == NULL) {
        (isatty(STDOUT_FILENO) == 1 ? print_daily_commands : print_program)();
        return;
    }
    head = xasprintf("decree %s: %s\n\nUsage: decree %s%s%s\n", command->name, command->summary,
        command->name, command->usage != NULL ? " " : "",
        command->usage != NULL ? command->usage : "");
    print_text(head);
    if (command->details != NULL) {
        (void)putchar('\n');
        print_text(command->details);
    }
    print_examples(command);
    print_own_flags(command);
    if ((command->traits & COMMAND_RAW) == 0) {
        print_text("\nFlags of every command, such as --to and -o json, are in: decree help all\n");
    }
}

/* Subjects that are no commands. Returns NULL for any other word. */
static const char *page_about(const char *word)
{
    static const struct {
        const char *subject, *page;
    } pages[] = {
        {"service", "man decree-service"},
        {"template", "man decree-service"},
        {"templates", "man decree-service"},
        {"states", "docs/reference/states.md in the manual"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(pages); i++) {
        if (strcmp(word, pages[i].subject) == 0) {
            return pages[i].page;
        }
    }
    return NULL;
}

int help_explain(int n, char *const *words)
{
    int used;
    const struct command_row *row = command_find(n, words, &used);

    if (row != NULL || n == 0) {
        help_print(row != NULL ? row->command : NULL);
    } else if (n == 1 && command_group_exists(words[0])) {
        print_group(words[0]);
    } else if (n == 1 && strcmp(words[0], HELP_ALL) == 0) {
        print_program();
    } else if (n == 1 && strcmp(words[0], ETCD_TOPIC) == 0) {
        print_etcd_topic();
    } else if (n == 1 && strcmp(words[0], SITE_CONF_FILE) == 0) {
        print_text((const char *)help_site_conf);
    } else if (n > 1 || !print_topic(words[0])) {
        const char *page = page_about(words[0]);

        _cleanup_free_ char *word = text_escaped(bytes_str(words[0]));

        (void)fprintf(stderr, "decree: there is no command \"%s\"; see %s\n", word,
            page != NULL ? page : "decree help");
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}
