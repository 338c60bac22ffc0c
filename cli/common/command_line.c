/* Reads the command line by the table of flags. One pass over argv moves the words without a dash
 * to the front, so that flags and words may be mixed. Then the words of the command's name are cut
 * off. */
#include "command_line.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "buf.h"
#include "commands.h"
#include "duration.h"
#include "suggest.h"

const struct flag_def flag_defs[FLAG_END_] = {
#define X(id, name, letter, value, help) {name, letter, value, help},
    FLAGS(X)
#undef X
};

const flag_set global_flags = {FLAG(ENDPOINTS), FLAG(USER), FLAG(CACERT), FLAG(CERT), FLAG(KEY),
    FLAG(OUTPUT), FLAG(TIMEOUT), FLAG(DEBUG), FLAG(HELP)};

bool args_has_any(const struct args *a, flag_set flags)
{
    for (int i = 0; i < FLAG_END_; i++) {
        if (flags.has[i] && a->flags.has[i]) {
            return true;
        }
    }
    return false;
}

flag_set command_flags(const struct command *command)
{
    flag_set flags = command->flags;

    for (int i = 0; i < FLAG_END_; i++) {
        flags.has[i] |= global_flags.has[i];
    }
    return flags;
}

static int flag_find(flag_set allowed, const char *name, size_t len)
{
    for (int i = 0; i < FLAG_END_; i++) {
        if (allowed.has[i] && bytes_is(bytes_make(name, len), flag_defs[i].name)) {
            return i;
        }
    }
    return -1;
}

static int flag_find_letter(flag_set allowed, char letter)
{
    for (int i = 0; i < FLAG_END_; i++) {
        if (allowed.has[i] && letter != 0 && flag_defs[i].letter == letter) {
            return i;
        }
    }
    return -1;
}

static bool takes_secret(const struct command *command)
{
    return command != NULL && (command->traits & COMMAND_TAKES_SECRET) != 0;
}

/* Names an unknown flag without its value, which may be a secret. In a put the whole word may be a
 * secret. The caller's. */
static char *flag_shown(const struct command *command, const char *word, const char *name)
{
    const flag_set all = {.has = {[0 ... FLAG_END_ - 1] = true}};

    if (takes_secret(command) && flag_find(all, name, strlen(name)) < 0) {
        return xstrdup("one of these flags");
    }
    return xstrndup(word, word[1] == '-' ? strcspn(word, "= ") : strnlen(word, 2));
}

static int flag_unknown(
    const struct command *command, flag_set allowed, const char *word, struct err *reterr)
{
    const char *start = word + (word[1] == '-' ? 2 : 1);
    _cleanup_free_ char *name = xstrndup(start, strcspn(start, "="));
    _cleanup_free_ char *shown = flag_shown(command, word, name);
    struct suggestion s = {0};
    const char *of = command != NULL ? command->name : "decree";

    for (int i = 0; i < FLAG_END_; i++) {
        if (allowed.has[i]) {
            suggestion_offer(&s, name, flag_defs[i].name);
        }
    }
    if (strcmp(name, "w") == 0 || strcmp(name, "write-out") == 0) { /* etcdctl's name */
        s.best = flag_defs[FLAG_OUTPUT].name;
    }
    if (s.best != NULL) {
        return err_set(
            reterr, -EINVAL, "%s does not know %s; did you mean --%s?", of, shown, s.best);
    }
    if (word[1] != '-' || takes_secret(command)) {
        return err_set(reterr, -EINVAL,
            "%s does not know %s; put -- in front of words that begin with a dash", of, shown);
    }
    return err_set(reterr, -EINVAL, "%s does not know %s; see decree help%s%s", of, shown,
        command != NULL ? " " : "", command != NULL ? command->name : "");
}

static int flag_store(struct args *a, int id, const char *value, struct err *reterr)
{
    const struct flag_def *def = &flag_defs[id];

    if (id == FLAG_READ && args_has(a, FLAG_READ)) {
        return err_set(reterr, -EINVAL, "--read is given twice: write all prefixes with commas");
    }
    if (def->value != NULL) {
        a->values[id] = value;
    } else if (value != NULL && strcmp(value, "false") == 0) {
        a->flags.has[id] = false;
        return 0;
    } else if (value != NULL && strcmp(value, "true") != 0) {
        return err_set(
            reterr, -EINVAL, "--%s is a switch: it takes no value but true or false", def->name);
    }
    a->flags.has[id] = true;
    return 0;
}

int flag_take(const struct command *command, flag_set allowed, int n, char **words, int *i,
    struct args *a, struct err *reterr)
{
    char *word = words[*i];
    const char *equals = strchr(word, '=');
    const char *value = NULL;
    int id;

    if (word[1] == '-') {
        size_t len = equals != NULL ? (size_t)(equals - word) - 2 : strlen(word) - 2;

        id = flag_find(allowed, word + 2, len);
        value = equals != NULL ? equals + 1 : NULL;
    } else {
        id = flag_find_letter(allowed, word[1]);
        value = word[2] == '=' ? word + 3 : word[2] != 0 ? word + 2 : NULL;
    }
    if (id < 0 || (word[1] != '-' && value != NULL && flag_defs[id].value == NULL)) {
        return flag_unknown(command, allowed, word, reterr);
    }
    if (flag_defs[id].value != NULL && value == NULL) {
        if (*i + 1 >= n) {
            return err_set(
                reterr, -EINVAL, "%s needs a value: %s %s", word, word, flag_defs[id].value);
        }
        value = words[++*i];
    }
    return flag_store(a, id, value, reterr);
}

/* Flags begin with a letter. A lone dash is standard input; -1 and "-----BEGIN CERTIFICATE-----"
 * are values. */
static bool is_flag(const char *word)
{
    return word[0] == '-' && isalpha((unsigned char)word[word[1] == '-' ? 2 : 1]) != 0;
}

/* Reads the flags in words, and moves the remaining words to the front, in their order. */
static int words_sift(const struct command *command, flag_set allowed, int n, char **words,
    struct args *a, struct err *reterr)
{
    bool takes_rest = command != NULL && (command->traits & COMMAND_TAKES_REST) != 0;
    int kept = 0;

    for (int i = 0; i < n; i++) {
        char *word = words[i];

        if (strcmp(word, "--") == 0) {
            if (takes_rest) {
                a->rest = &words[i + 1];
                a->n_rest = n - i - 1;
                break;
            }
            for (i++; i < n; i++) {
                words[kept++] = words[i];
            }
            break;
        }
        if (!is_flag(word)) {
            words[kept++] = word;
            continue;
        }
        int r = flag_take(command, allowed, n, words, &i, a, reterr);
        if (r < 0) {
            return r;
        }
    }
    a->words = words;
    a->n_words = kept;
    return 0;
}

static int words_check(const struct command *command, const struct args *a, struct err *reterr)
{
    const char *usage = command->usage != NULL ? command->usage : "";
    int min = (command->traits & COMMAND_KEY_OPTIONAL) != 0 ? -1 : 0, max = 0;

    for (struct bytes rest = bytes_make(usage, strcspn(usage, "-<")); rest.len > 0;) {
        struct bytes word = bytes_cut(&rest, ' ');

        min += word.data[0] != '[';
        max += !bytes_is(word, "["); /* the beginning of "[-- COMMAND]" */
        max += memmem(word.data, word.len, "...", 3) != NULL ? a->n_words : 0;
    }
    if (args_has(a, FLAG_HELP) || (a->n_words >= min && a->n_words <= max)) {
        return 0;
    }
    /* Quotes no word: it may be a password, or a part of a value with blanks. */
    return err_set(reterr, -EINVAL, "%s arguments: decree %s %s",
        a->n_words < min ? "not enough" : "too many", command->name, usage);
}

int command_args_parse(
    const struct command *command, int n, char **words, struct args *ret, struct err *reterr)
{
    int r;

    if ((command->traits & COMMAND_RAW) != 0) {
        ret->words = words;
        ret->n_words = n;
        return 0;
    }
    r = words_sift(command, command_flags(command), n, words, ret, reterr);
    return r < 0 ? r : words_check(command, ret, reterr);
}

/* Do the words begin with this name, whose words have single blanks between them? Returns the
 * number of words in the name, or 0. */
static int name_match(const char *name, int n, char *const *words)
{
    int used = 0;

    for (struct bytes rest = bytes_str(name); rest.len > 0; used++) {
        if (used == n || !bytes_is(bytes_cut(&rest, ' '), words[used])) {
            return 0;
        }
    }
    return used;
}

const struct command *command_find(int n, char *const *words, int *ret_n_name)
{
    for (int i = 0; commands[i] != NULL; i++) {
        int used = name_match(commands[i]->name, n, words);

        if (used == 0 && commands[i]->alias != NULL) {
            used = name_match(commands[i]->alias, n, words);
        }
        if (used != 0) {
            *ret_n_name = used;
            return commands[i];
        }
    }
    return NULL;
}

/* Does the command belong to the group? "agent status" belongs to "agent". */
static bool name_in_group(const char *name, const char *group)
{
    size_t len = strlen(group);

    return strncmp(name, group, len) == 0 && name[len] == ' ';
}

static bool group_exists(const char *group)
{
    for (int i = 0; commands[i] != NULL; i++) {
        if (name_in_group(commands[i]->name, group)) {
            return true;
        }
    }
    return false;
}

static bool group_help_wanted(int n, char *const *words, const struct args *a)
{
    bool flag_follows = n == 2 && (strcmp(words[1], "--help") == 0 || strcmp(words[1], "-h") == 0);

    return group_exists(words[0]) && (flag_follows || (n == 1 && args_has(a, FLAG_HELP)));
}

/* The names that other tools have for a command. */
static const char *other_name(const char *word)
{
    static const char *const names[][2] = {{"set", "put"}, {"rm", "del"}, {"remove", "del"},
        {"ls", "get --prefix"}, {"list", "get --prefix"}, {"health", "status"},
        {"endpoint", "status"}, {"backup", "snapshot save"}, {"restore", "snapshot restore"}};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (strcmp(word, names[i][0]) == 0) {
            return names[i][1];
        }
    }
    return NULL;
}

static int command_unknown(int n, char *const *words, struct err *reterr)
{
    struct suggestion s = {0};
    _cleanup_strbuf_ struct strbuf group = {0};
    _cleanup_free_ char *two = n > 1 ? xasprintf("%s %s", words[0], words[1]) : xstrdup(words[0]);

    for (int i = 0; commands[i] != NULL; i++) {
        suggestion_offer(&s, words[0], commands[i]->name);
        suggestion_offer(&s, two, commands[i]->name);
        if (name_in_group(commands[i]->name, words[0])) {
            strbuf_printf(&group, "%s%s", group.len != 0 ? ", " : "", commands[i]->name);
        }
    }
    if (group.len != 0) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a command; there is: %s", two, strbuf_cstr(&group));
    }
    if (other_name(words[0]) != NULL) {
        s.best = other_name(words[0]);
    }
    if (s.best != NULL) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a command; did you mean \"%s\"?", words[0], s.best);
    }
    return err_set(reterr, -EINVAL, "\"%s\" is not a command; see decree help", words[0]);
}

int command_line_parse(
    int argc, char **argv, const struct command **ret_command, struct args *ret, struct err *reterr)
{
    int i = 1, used, r;

    *ret = (struct args){0};
    *ret_command = NULL;
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        *ret_command = &cmd_version;
        return 0;
    }
    for (; i < argc && argv[i][0] == '-'; i++) {
        r = flag_take(NULL, global_flags, argc, argv, &i, ret, reterr);
        if (r < 0) {
            return r;
        }
    }
    if (i == argc) {
        return args_has(ret, FLAG_HELP)
            ? 0
            : err_set(reterr, -EINVAL, "no command given; see decree help");
    }
    *ret_command = command_find(argc - i, argv + i, &used);
    if (*ret_command == NULL && group_help_wanted(argc - i, argv + i, ret)) {
        /* "agent --help", "--help agent": the same as "help agent" */
        *ret_command = &cmd_help;
        *ret = (struct args){.words = argv + i, .n_words = 1};
        return 0;
    }
    if (*ret_command == NULL) {
        return command_unknown(argc - i, argv + i, reterr);
    }
    return command_args_parse(*ret_command, argc - i - used, argv + i + used, ret, reterr);
}

int number_parse(const char *text, int base, int64_t *ret)
{
    char *end;
    long long v;

    errno = 0;
    v = strtoll(text, &end, base);
    if (end == text || *end != 0 || errno != 0) {
        return -EINVAL;
    }
    *ret = v;
    return 0;
}

int args_int64(const struct args *a, enum flag_id id, int64_t *ret, struct err *reterr)
{
    if (!args_has(a, id)) {
        return 0;
    }
    if (number_parse(a->values[id], 10, ret) < 0 || *ret < 0) {
        return err_set(
            reterr, -EINVAL, "--%s %s: not a whole number", flag_defs[id].name, a->values[id]);
    }
    return 0;
}

int revision_parse(const char *text, int64_t *ret, struct err *reterr)
{
    if (number_parse(text, 10, ret) < 0 || *ret <= 0) {
        return err_set(reterr, -EINVAL, "\"%s\" is not a revision; it is a number from 1 on", text);
    }
    return 0;
}

int lease_id_parse(const char *text, int64_t *ret, struct err *reterr)
{
    if (number_parse(text, 16, ret) < 0 || *ret <= 0) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a lease id; it is a hexadecimal number", text);
    }
    return 0;
}

int args_duration_within(const struct args *a, enum flag_id id, const struct duration_rule *rule,
    uint64_t *ret_ms, struct err *reterr)
{
    if (args_has(a, id) && duration_parse(a->values[id], rule, ret_ms, reterr) < 0) {
        err_prefix(reterr, "--%s", flag_defs[id].name);
        return -EINVAL;
    }
    return 0;
}

int args_duration(const struct args *a, enum flag_id id, uint64_t *ret_ms, struct err *reterr)
{
    static const struct duration_rule rule = {.min_ms = 1, .max_ms = 24 * 60 * 60 * 1000};

    return args_duration_within(a, id, &rule, ret_ms, reterr);
}

static void flags_help(flag_set flags)
{
    for (int i = 0; i < FLAG_END_; i++) {
        const struct flag_def *def = &flag_defs[i];

        if (flags.has[i]) {
            _cleanup_free_ char *left = xasprintf("%s%c%s--%s%s%s", def->letter != 0 ? "-" : " ",
                def->letter != 0 ? def->letter : ' ', def->letter != 0 ? ", " : "  ", def->name,
                def->value != NULL ? " " : "", def->value != NULL ? def->value : "");

            (void)printf("  %-25s  %s\n", left, def->help);
        }
    }
}

bool command_group_help(const char *group)
{
    if (!group_exists(group)) {
        return false;
    }
    (void)printf("decree %s: a group of commands\n\nUsage: decree %s COMMAND [flags] "
                 "[arguments]\n\nCommands:\n",
        group, group);
    for (int i = 0; commands[i] != NULL; i++) {
        if (name_in_group(commands[i]->name, group)) {
            (void)printf("  %-22s  %s\n", commands[i]->name, commands[i]->summary);
        }
    }
    (void)printf("\n\"decree help %s COMMAND\" explains a command.\n", group);
    return true;
}

static void program_help(void)
{
    (void)printf("decree: keys, watches and status of a Decree or etcd cluster\n\n"
                 "Usage: decree COMMAND [flags] [arguments]\n\nCommands:\n");
    for (int i = 0; commands[i] != NULL; i++) {
        (void)printf("  %-22s  %s\n", commands[i]->name, commands[i]->summary);
    }
    (void)printf("\nFlags of every command:\n");
    flags_help(global_flags);
    (void)printf(
        "\n"
        "Exit codes:\n"
        "  0  done\n"
        "  1  no such key, a compare of a txn does not hold, or a status shows a problem\n"
        "  2  the command line or its input is wrong\n"
        "  3  no endpoint could serve the request: unreachable, timed out or without a leader\n"
        "  4  refused by the server\n"
        "  5  a failure on this host\n"
        "  6  a host has refused the written change or the plan of an apply, or it is held\n"
        "  7  the change is written, but has not reached all hosts in time\n"
        "\n"
        "\"decree help COMMAND\" explains a command.\n");
}

void command_help(const struct command *command)
{
    if (command == NULL) {
        program_help();
        return;
    }
    (void)printf("decree %s: %s\n\nUsage: decree %s%s%s\n", command->name, command->summary,
        command->name, command->usage != NULL ? " " : "",
        command->usage != NULL ? command->usage : "");
    if (command->details != NULL) {
        (void)printf("\n%s", command->details);
    }
    if (memchr(command->flags.has, true, FLAG_END_) != NULL) {
        (void)printf("\nFlags:\n");
        flags_help(command->flags);
    }
    if ((command->traits & COMMAND_RAW) == 0) {
        (void)printf("\nFlags of every command:\n");
        flags_help(global_flags);
    }
}
