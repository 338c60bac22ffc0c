/* Reads the command line by the table of flags. One pass over argv moves the words without a dash
 * to the front, so that flags and words may be mixed. */
#include "command_line.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "alloc.h"
#include "buf.h"
#include "duration.h"
#include "habits.h"
#include "suggest.h"

const struct flag_def flag_defs[FLAG_END_] = {
#define X(id, name, letter, value, help) {name, letter, value, help},
    FLAGS(X)
#undef X
};

const flag_set global_flags = {FLAG(ENDPOINTS), FLAG(USER), FLAG(CACERT), FLAG(CERT), FLAG(KEY),
    FLAG(OUTPUT), FLAG(TIMEOUT), FLAG(DEBUG), FLAG(HELP), FLAG(TO), FLAG(SSH)};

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

const char *command_flag_help(const struct command *command, enum flag_id id)
{
    for (const struct flag_text *t = command != NULL ? command->flag_texts : NULL;
         t != NULL && t->help != NULL; t++) {
        if (t->id == id) {
            return t->help;
        }
    }
    return flag_defs[id].help;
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

/* Other tools can deploy to a part of the hosts. */
static bool asks_for_partial_apply(const char *command, const char *flag)
{
    static const char *const flags[] = {
        "only", "host", "hosts", "group", "service", "limit", "tags"};

    if (strcmp(command, "apply") != 0 && strcmp(command, "plan") != 0) {
        return false;
    }
    return names_find(flags, ARRAY_SIZE(flags), flag) >= 0;
}

static int flag_unknown(
    const struct command *command, flag_set allowed, const char *word, struct err *reterr)
{
    const char *start = word + (word[1] == '-' ? 2 : 1);
    _cleanup_free_ char *name = xstrndup(start, strcspn(start, "="));
    _cleanup_free_ char *shown = flag_shown(command, word, name);
    struct suggestion s = {0};
    const char *of = command != NULL ? command->name : "decree";

    if (asks_for_partial_apply(of, name)) {
        return err_set(reterr, -EINVAL,
            "%s does not know %s: a version is the whole site, and changes only what differs.\n"
            "To change a single host, put its values into hosts/NAME.yaml.\n"
            "To keep a version from a host, run: decree pause HOST -m REASON",
            of, shown);
    }
    if (habit_of_flag(of, name) != NULL && !takes_secret(command)) {
        return err_set(
            reterr, -EINVAL, "%s does not know %s; %s", of, shown, habit_of_flag(of, name));
    }
    if (strcmp(of, "init") == 0 && strcmp(name, "from") == 0) {
        return err_set(reterr, -EINVAL,
            "init does not know --from; to copy the files of a server, run: decree adopt "
            "HOST:PATH");
    }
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
    if (id == FLAG_ONLY_VERSION && args_has(a, FLAG_ONLY_VERSION)) {
        return err_set(
            reterr, -EINVAL, "--only is given twice: undo one version at a time, the newest first");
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
    return err_set(reterr, -EINVAL, "%s arguments: decree %s %s%s",
        a->n_words < min ? "not enough" : "too many", command->name, usage,
        a->n_words > max && strstr(usage, "-- COMMAND") != NULL ? "; put -- before the command"
                                                                : "");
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
