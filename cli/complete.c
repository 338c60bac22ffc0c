/* Reads the words as the command line does, to learn the role of the last word: a part of a
 * command's name, a flag, or a value. The value's name in the help (KEY, FILE, read|write) chooses
 * the offers, and NAME means a thing of the command's group. */
#include "complete.h"

#include <ctype.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "command_table.h"
#include "commands.h"
#include "fleet_pages.h"
#include "job_rows.h"
#include "selection.h"
#include "site_state.h"
#include "table.h"

enum {
    EXIT_OFFER_FILES = 1,
    WAIT_S = 1,       /* for the login and all requests together: the shell is frozen meanwhile */
    PAGE_KEYS = 100,  /* a large directory wastes at most a page */
    OFFERS_MAX = 500, /* more keys than a person reads */
};

/* The word at the cursor. */
struct typed {
    const char *word;
    const char *value; /* the same, or the part behind "--flag=" */
};

static void offer(struct typed t, const char *value, const char *description)
{
    if (strncmp(value, t.value, strlen(t.value)) == 0) {
        (void)printf("%.*s%s%s%s\n", (int)(t.value - t.word), t.word, value,
            description[0] != '\0' ? "\t" : "", description);
    }
}

/* ---- keys ---- */

/* Leaves out keys that could control the terminal, or pass for a flag or a home directory. */
static void offer_key(struct typed t, struct bytes key)
{
    _cleanup_free_ char *shown = text_escaped(key);

    if (key.len > 0 && bytes_is(key, shown) && strchr("-~", key.data[0]) == NULL) {
        offer(t, shown, "");
    }
}

/* Offers the keys up to their next slash, as shells do with directories. Moves `next` behind the
 * last offer and its whole directory. Returns the number of offers. */
static size_t offer_page(struct typed t, const json_t *kvs, struct strbuf *next)
{
    size_t n = 0, known = strlen(t.value);

    v3_for_each (kv, kvs) {
        _cleanup_free_ char *memory = NULL;
        struct bytes key = v3_bytes(kv, "key", &memory);
        const uint8_t *slash =
            key.len > known ? memchr(key.data + known, '/', key.len - known) : NULL;
        size_t len = slash != NULL ? (size_t)(slash - key.data) : key.len;

        if (bytes_cmp(key, strbuf_bytes(next)) >= 0) {
            offer_key(t, bytes_make(key.data, len + (slash != NULL)));
            strbuf_clear(next);
            strbuf_append(next, key.data, len);
            strbuf_append_char(next, slash != NULL ? '/' + 1 : '\0');
            n++;
        }
    }
    return n;
}

static int run_keys(struct cli *cli, const struct args *args)
{
    const struct typed t = {args->words[0], args->values[FLAG_PREFIX]};
    json_auto_t *request =
        json_pack("{s:b, s:b, s:i}", "keys_only", true, "serializable", true, "limit", PAGE_KEYS);
    _cleanup_strbuf_ struct strbuf next = {0};

    json_object_update_new(request, selection_keys((struct selection){t.value, true}));
    for (size_t n = 0; n < OFFERS_MAX;) {
        json_auto_t *reply = NULL;
        int r = cmd_call(cli, V3_READ, "/kv/range", json_incref(request), &reply);

        if (r != 0) {
            return r;
        }
        n += offer_page(t, json_object_get(reply, "kvs"), &next);
        if (!v3_bool(reply, "more")) {
            return EXIT_DONE;
        }
        json_object_set_new(request, "key", v3_from_bytes(strbuf_bytes(&next)));
    }
    offer(t, t.value, ""); /* the shell must not insert the common beginning of a partial list */
    return EXIT_DONE;
}

/* ---- names ---- */

static void offer_services(struct cli *cli, struct typed t)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *seen = json_object();

    (void)fleet_read_brief(cli->rpc, &fleet, NULL);
    for (size_t i = 0; i < fleet.n; i++) {
        host_record_for_each (s, fleet.hosts[i]) {
            if (!field_flag(seen, s->name)) {
                field_set_flag(seen, s->name, true);
                offer_key(t, bytes_str(s->name));
            }
        }
        host_record_drop_lines(fleet.hosts[i]);
    }
}

static void offer_groups(struct cli *cli, struct typed t)
{
    _cleanup_fleet_ struct fleet fleet = {0};

    (void)fleet_read_brief(cli->rpc, &fleet, NULL);
    for (size_t i = 0; i < fleet.n; i++) {
        const struct texts groups = fleet.hosts[i]->head.groups;

        for (size_t k = 0; k < groups.n; k++) {
            offer_key(t, bytes_str(groups.items[k]));
        }
    }
}

static void offer_jobs(struct cli *cli, struct typed t)
{
    _cleanup_(job_rows_deinit) struct job_rows jobs = {0};

    (void)job_rows_read(cli, &jobs, NULL);
    v3_for_each (job, jobs.all) {
        offer_key(t, bytes_str(v3_text(job, "job")));
    }
}

static void offer_versions(struct cli *cli, struct typed t)
{
    _cleanup_site_state_ struct site_state site = {0};

    (void)site_state_read(cli->rpc, &site, NULL);
    for (size_t i = 0; i < site.timeline.n; i++) {
        _cleanup_free_ char *number = xasprintf("%" PRId64, site.timeline.entries[i].record.number);

        if (site.timeline.entries[i].record.number != 0) {
            offer(t, number, "");
        }
    }
}

/* For `decree why`. */
static void offer_subjects(struct cli *cli, struct typed t)
{
    _cleanup_fleet_ struct fleet fleet = {0};

    (void)fleet_read_brief(cli->rpc, &fleet, NULL);
    for (size_t i = 0; i < fleet.n; i++) {
        offer_key(t, bytes_str(fleet.hosts[i]->head.name));
    }
    offer_services(cli, t);
    offer_jobs(cli, t);
}

static const struct kind {
    const char *name;  /* in a usage */
    const char *group; /* the beginning of its commands */
    const char *path, *list;
    void (*offer)(struct cli *cli, struct typed t); /* in the place of a single call */
} kinds[] = {
    {"HOST", "hosts ", "/kv/range", "kvs", NULL},
    {"OLD", "member ", "/cluster/member/list", "members", NULL},
    {"MEMBER", "move-leader", "/cluster/member/list", "members", NULL},
    {"USER", "user ", "/auth/user/list", "users", NULL},
    {"ROLE", "role ", "/auth/role/list", "roles", NULL},
    {"SERVICE", "services", .offer = offer_services},
    {"GROUP", "group ", .offer = offer_groups},
    {"JOB", "jobs", .offer = offer_jobs},
    {"VERSION", "rollback", .offer = offer_versions},
    {"SUBJECT", "status", .offer = offer_subjects},
};

/* command: its name, or "" for the value of a flag. */
static const struct kind *kind_of(const char *command, const char *name)
{
    bool exists = strcmp(name, "NAME") == 0 && strstr(command, " add") == NULL;

    for (const struct kind *k = kinds; k < kinds + ARRAY_SIZE(kinds); k++) {
        if (strcmp(name, k->name) == 0 ||
            (exists && strncmp(command, k->group, strlen(k->group)) == 0)) {
            return k;
        }
    }
    return NULL;
}

static int run_names(struct cli *cli, const struct args *args)
{
    const struct typed t = {args->words[0], args->values[FLAG_PREFIX]};
    const struct kind *kind = kind_of("", args->values[FLAG_NAME]);
    const struct selection hosts = {FLEET_HOSTS, true};
    json_auto_t *request = json_object(), *reply = NULL;
    int r;

    if (kind->offer != NULL) {
        kind->offer(cli, t);
        return EXIT_DONE;
    }
    if (strcmp(kind->list, "kvs") == 0) {
        json_object_update_new(request, selection_keys(hosts));
        json_object_set_new(request, "keys_only", json_true());
    }
    r = cmd_call(cli, V3_READ, kind->path, TAKE_PTR(request), &reply);
    v3_for_each (item, json_object_get(reply, kind->list)) {
        _cleanup_free_ char *memory = NULL;
        struct bytes name;

        if (!selection_has(hosts, v3_bytes(item, "key", &memory), &name)) {
            name =
                bytes_str(json_is_string(item) ? json_string_value(item) : v3_text(item, "name"));
        }
        offer_key(t, name);
    }
    return r;
}

/* ---- asking the store ---- */

static void on_alarm(int number _unused_)
{
    _exit(EXIT_UNREACHABLE);
}

/* kind: NULL for keys. */
static const struct command *begin_asking(
    const struct kind *kind, char **word, const char *value, struct args *args)
{
    static const struct command keys = {.name = COMPLETE_WORD, .run = run_keys};
    static const struct command names = {.name = COMPLETE_WORD, .run = run_names};
    static char output[1 << 20]; /* the alarm drops a partial list with this buffer */

    for (int i = 0; i < FLAG_END_; i++) {
        args->flags.has[i] &= global_flags.has[i] && i != FLAG_HELP && i != FLAG_OUTPUT;
    }
    args->words = word;
    args->values[FLAG_PREFIX] = value;
    args->values[FLAG_NAME] = kind != NULL ? kind->name : NULL;
    (void)setvbuf(stdout, output, _IOFBF, sizeof(output));
    (void)signal(SIGALRM, on_alarm);
    (void)alarm(WAIT_S);
    return kind != NULL ? &names : &keys;
}

/* ---- the tables ---- */

static flag_set flags_of(const struct command *command)
{
    return command == NULL                     ? global_flags
        : (command->traits & COMMAND_RAW) != 0 ? (flag_set){FLAG(HELP)}
                                               : command_flags(command);
}

static void offer_flags(struct typed t, const struct command *command)
{
    const flag_set flags = flags_of(command);

    for (int i = 0; i < FLAG_END_; i++) {
        _cleanup_free_ char *flag = xasprintf("--%s", flag_defs[i].name);

        if (flags.has[i]) {
            offer(t, flag, command_flag_help(command, (enum flag_id)i));
        }
    }
}

static const struct command *command_of(int n, char *const *words, int *ret_n_name)
{
    const struct command_row *row = command_find(n, words, ret_n_name);

    return row != NULL ? row->command : NULL;
}

/* Offers the next word of all names that begin with the n words. Shells drop repeated offers. */
static void offer_commands(struct typed t, int n, char *const *words)
{
    for (int i = 0; commands[i].command != NULL; i++) {
        _cleanup_free_ char *name = xstrdup(commands[i].command->name);
        char *second = name;
        const char *first = strsep(&second, " ");
        int used;

        if (n == 0 && second == NULL) {
            offer(t, first, commands[i].command->summary);
        } else if (n == 0 && command_of(1, &name, &used) == NULL) {
            offer(t, first, "");
        } else if (n == 1 && second != NULL && strcmp(first, words[0]) == 0) {
            offer(t, second, commands[i].command->summary);
        }
    }
}

static void offer_help(struct typed t, int n, char *const *words)
{
    offer_commands(t, n, words);
    for (const struct command_row *row = commands; n == 0 && row->command != NULL; row++) {
        if (row->topic != NULL) {
            offer(t, row->topic, row->heading);
        }
    }
    if (n == 0) {
        offer(t, ETCD_TOPIC, ETCD_HEADING);
        offer(t, "site.conf", "The options of a site");
    }
}

/* The name of an argument in the usage, the caller's. "" behind the last argument. */
static char *argument_name(const char *usage, int position)
{
    for (; position > 0; position--) {
        usage += strcspn(usage, " ");
        usage += strspn(usage, " ");
    }
    return xstrndup(usage, strcspn(usage, " "));
}

/* The name of a flag's value, or its choices if the help begins with "a, b or c". The caller's. */
static char *value_name(const struct flag_def *def)
{
    bool lists = def->help[strcspn(def->help, ", ")] == ',' ||
        strstr(def->help, " or ") == strchr(def->help, ' ');

    return lists ? xstrndup(def->help, strcspn(def->help, "[:;")) : xstrdup(def->value);
}

/* Takes the flags out of the n words, and leaves the other words in `args`. Returns the flag whose
 * value is in the last word, or FLAG_END_. */
static int sift(int n, char **words, struct args *args)
{
    *args = (struct args){.words = words};
    for (int i = 0, used; i < n; i++) {
        const struct command *command = command_of(args->n_words, words, &used);
        const struct args before = *args;

        if (words[i][0] == '-' && words[i][1] != '\0') {
            (void)flag_take(command, flags_of(command), n, words, &i, args, NULL);
        } else if (i < n - 1) {
            words[args->n_words++] = words[i];
        }
        for (int id = 0; i == n - 1 && id < FLAG_END_; id++) {
            if (args->values[id] != before.values[id]) {
                return id;
            }
        }
    }
    return FLAG_END_;
}

int complete(int n, char **words, const struct command **ret_command, struct args *ret)
{
    struct typed t = {words[n - 1], words[n - 1]};
    int flag = sift(n, words, ret), used = 0;
    const struct command *command = command_of(ret->n_words, words, &used);
    _cleanup_free_ char *names = NULL;
    const char *name;

    *ret_command = NULL;
    if (flag != FLAG_END_) {
        t.value = ret->values[flag];
        names = flag != FLAG_ENDPOINTS ? value_name(&flag_defs[flag]) : NULL;
    } else if (t.word[0] == '-') {
        offer_flags(t, command);
    } else if (command == &cmd_help) {
        offer_help(t, ret->n_words - 1, words + 1);
    } else {
        offer_commands(t, ret->n_words, words);
        names = command != NULL && command->usage != NULL
            ? argument_name(command->usage, ret->n_words - used)
            : NULL;
    }
    for (char *rest = names; (name = strsep(&rest, "[]|, ")) != NULL;) {
        const struct kind *kind =
            kind_of(flag == FLAG_END_ && command != NULL ? command->name : "", name);

        if (kind != NULL || strcmp(name, "KEY") == 0 || strcmp(name, "RANGE_END") == 0 ||
            strcmp(name, "OTHER") == 0 || strstr(name, "PREFIX") != NULL) {
            *ret_command = begin_asking(kind, &words[n - 1], t.value, ret);
            break;
        }
        if (strcmp(name, "FILE") == 0 || strcmp(name, "DIR") == 0 || strcmp(name, "PATH") == 0) {
            return EXIT_OFFER_FILES;
        }
        if (islower((unsigned char)name[0]) && strcmp(name, "or") != 0) {
            offer(t, name, "");
        }
    }
    return EXIT_DONE;
}
