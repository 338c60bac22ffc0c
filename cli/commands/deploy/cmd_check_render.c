/* check, render and site diff --rendered. None runs a command of a service, and only a diff
 * against the live commit asks the store. */
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "arena.h"
#include "cluster_name.h"
#include "colour.h"
#include "deploy_commands.h"
#include "escape.h"
#include "fleet_json.h"
#include "groups.h"
#include "joining.h"
#include "live_checkout.h"
#include "progress.h"
#include "saved_text.h"
#include "site_check.h"
#include "site_keys.h"
#include "site_message.h"
#include "site_place.h"
#include "v3.h"

/* ---- the result ---- */

static void print_findings(const struct findings *f, FILE *notes)
{
    const json_t *value;
    const char *line;

    for (size_t i = 0; i < f->messages.n; i++) {
        const struct site_message *m = &f->messages.all[i];

        site_message_print(m, m->severity == SITE_NOTE ? notes : stderr);
    }
    if (f->is_incomplete) {
        (void)fputs("The services were not checked.\n", stderr);
    }
    json_object_foreach(f->unknown, line, value)
    {
        _cleanup_free_ char *services = names_brief(value);

        text_printf(notes, "Only a cluster knows %s (%s)\n", line, services);
    }
}

static int finish(struct cli *cli, const struct findings *f, bool is_strict, const char *done)
{
    const size_t n_mistakes = site_messages_count(&f->messages, SITE_ERROR),
                 n_warnings = site_messages_count(&f->messages, SITE_WARNING);

    if (cli->format != OUTPUT_JSON) {
        print_findings(f, stdout);
    }
    (void)cmd_say(cli,
        json_pack("{s:o, s:o, s:O, s:I, s:o*, s:O*, s:o}", "mistakes",
            site_messages_texts(&f->messages, SITE_ERROR), "warnings",
            site_messages_texts(&f->messages, SITE_WARNING), "unknown", f->unknown, "files",
            (json_int_t)f->n_files, "notes",
            site_messages_count(&f->messages, SITE_NOTE) > 0
                ? site_messages_texts(&f->messages, SITE_NOTE)
                : NULL,
            "contents", f->contents, "messages", site_messages_json(&f->messages)),
        "%zu file%s %s, with %zu mistake%s and %zu warning%s.\n", f->n_files,
        f->n_files == 1 ? "" : "s", done, n_mistakes, n_mistakes == 1 ? "" : "s", n_warnings,
        n_warnings == 1 ? "" : "s");
    return n_mistakes > 0 ? EXIT_USAGE : is_strict && n_warnings > 0 ? EXIT_SAID_NO : EXIT_DONE;
}

/* ---- the commands ---- */

static int read_hosts(const struct args *args, json_t **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0}, decoded = {0};
    const char *path = args->values[FLAG_HOSTS_FROM];

    if (path == NULL) {
        return 0;
    }
    if (cmd_read_input(path, &text, reterr) < 0 ||
        saved_text_decode(strbuf_bytes(&text), path, &decoded, reterr) < 0) {
        return -EINVAL;
    }
    *ret = json_loads(strbuf_cstr(&decoded), 0, NULL);
    v3_for_each (host, json_object_get(*ret, "hosts")) {
        if (v3_text(host, "host")[0] == '\0') {
            return err_set(reterr, -EINVAL,
                "--hosts: an entry of %s has no name; give each entry the field \"host\"", path);
        }
    }
    return json_is_array(json_object_get(*ret, "hosts"))
        ? 0
        : err_set(reterr, -EINVAL, "--hosts: %s is not the output of decree hosts -o json", path);
}

static int run_check(struct cli *cli, const struct args *args)
{
    _cleanup_(findings_deinit) struct findings f = {0};
    _cleanup_err_ struct err e = {0};
    json_auto_t *hosts = NULL;

    if (read_hosts(args, &hosts, &e) < 0) {
        return cmd_fail(-EINVAL, &e);
    }
    f = site_check(&(struct site_input){
        site_place_of(args), args->values[FLAG_SECRETS_FROM], hosts, args->values[FLAG_TO]});
    return finish(cli, &f, args_has(args, FLAG_NO_WARNINGS), "checked");
}

static int read_groups(
    const struct args *args, struct arena *memory, struct host_facts *ret, struct err *reterr)
{
    const char **groups = arena_calloc(memory, SITE_HOST_GROUPS_MAX, sizeof(*groups));

    ret->groups = groups;
    if (ret->name != NULL && !join_name_is_valid(ret->name)) {
        return err_set(reterr, -EINVAL, "--host: the name of a host has " JOIN_NAME_RULE);
    }
    if (!args_has(args, FLAG_ITS_GROUPS)) {
        ret->groups = NULL;
        return 0;
    }
    for (struct bytes rest = bytes_str(args->values[FLAG_ITS_GROUPS]); rest.len > 0;) {
        const char *group = (const char *)arena_copy(memory, bytes_cut(&rest, ',')).data;

        if (ret->n_groups == SITE_HOST_GROUPS_MAX ||
            names_find(groups, ret->n_groups, group) >= 0) {
            return err_set(reterr, -EINVAL, "--group: a host has up to %d different groups",
                SITE_HOST_GROUPS_MAX);
        }
        if (groups_check_name(group, reterr) < 0) {
            return -EINVAL;
        }
        groups[ret->n_groups++] = group;
    }
    return 0;
}

/* As head(1) prints several files. */
static void print_contents(const struct cli *cli, json_t *contents)
{
    const json_t *text;
    const char *dest, *gap = "";

    json_object_foreach(contents, dest, text)
    {
        text_printf(stdout, "%s==> %s <==\n", gap, dest);
        text_print(bytes_str(json_string_value(text)), cli->terminal);
        gap = "\n";
    }
    (void)fflush(stdout);
}

static bool names_dest(const struct args *args)
{
    struct stat st;

    if (args->n_words == 0 || args->words[0][0] != '/') {
        return false;
    }
    return stat(args->words[0], &st) < 0 || !S_ISDIR(st.st_mode);
}

/* Completes the host from --hosts. */
static void find_host(const json_t *hosts, struct arena *memory, struct host_facts *host)
{
    v3_for_each (listed, json_object_get(hosts, "hosts")) {
        if (host->name != NULL && host->groups == NULL &&
            strcmp(v3_text(listed, "host"), host->name) == 0) {
            const struct texts groups = field_texts(memory, listed, "groups");

            host->groups = (const char *const *)groups.items;
            host->n_groups = MIN(groups.n, (size_t)SITE_HOST_GROUPS_MAX);
        }
    }
}

static int run_render(struct cli *cli, const struct args *args)
{
    _cleanup_(findings_deinit) struct findings f = {0};
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_err_ struct err e = {0};
    json_auto_t *hosts = NULL;
    static const struct args no_directory;
    const char *dest = names_dest(args) && !args_has(args, FLAG_OUT) ? args->words[0] : NULL;
    struct host_facts host = {.name = args->values[FLAG_HOST_NAME],
        .address = args->values[FLAG_ITS_ADDRESS],
        .labels = args->values[FLAG_ITS_LABELS]};

    if (read_groups(args, &memory, &host, &e) < 0 || read_hosts(args, &hosts, &e) < 0) {
        return cmd_fail(-EINVAL, &e);
    }
    find_host(hosts, &memory, &host);
    f = site_render(&(struct site_input){site_place_of(dest != NULL ? &no_directory : args),
                        args->values[FLAG_SECRETS_FROM], hosts, cli->cluster},
        &host, (struct render_target){args->values[FLAG_OUT], dest});
    if (args_has(args, FLAG_OUT) || cli->format == OUTPUT_JSON) {
        return finish(cli, &f, false, "written");
    }
    print_contents(cli, f.contents);
    print_findings(&f, stderr);
    return site_messages_count(&f.messages, SITE_ERROR) > 0 ? EXIT_USAGE : EXIT_DONE;
}

static void append_diff(const json_t *row, struct strbuf *out)
{
    const bool has_hosts = json_array_size(json_object_get(row, "hosts")) > 0;
    const json_t *names = json_object_get(row, has_hosts ? "hosts" : "groups");
    const size_t n = json_array_size(names);

    strbuf_printf(out, "%-8s ", v3_text(row, "action"));
    text_escape(out, bytes_str(v3_text(row, "dest")));
    strbuf_printf(out, " (%s) on %zu %s%s:", v3_text(row, "service"), n,
        has_hosts ? "host" : "group", n == 1 ? "" : "s");
    for (size_t i = 0; i < n; i++) {
        strbuf_append_str(out, i > 0 ? ", " : " ");
        text_escape(out, bytes_str(json_string_value(json_array_get(names, i))));
    }
    strbuf_printf(out, "\n%s\n", v3_text(row, "diff"));
}

static void print_diffs(
    const json_t *diffs, const json_t *services, const struct live_checkout *live)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    v3_for_each (row, services) {
        strbuf_printf(&text, "%-8s service %s\n%s\n", v3_text(row, "action"),
            v3_text(row, "service"), v3_text(row, "diff"));
    }
    v3_for_each (row, diffs) {
        append_diff(row, &text);
    }
    if (live != NULL) {
        strbuf_printf(&text,
            "%s the live version %" PRId64 ", commit %.8s. Puts are not compared.\n",
            text.len > 0 ? "This is the difference from" : "No file and no command differs from",
            live->version, live->commit);
    }
    colour_print_report(strbuf_bytes(&text));
    (void)fflush(stdout);
}

/* live is NULL unless `older` is its directory. */
static int diff_directories(struct cli *cli, const char *older, const struct site_input *input,
    const struct live_checkout *live)
{
    json_auto_t *diffs = json_array(), *services = json_array();
    _cleanup_(findings_deinit) struct findings f =
        site_diff_rendered(older, input, diffs, services);

    if (live != NULL && live->has_changes) {
        const struct diagnostic warning = {
            .cause = "the live version differs from its commit, so an apply would also undo "
                     "changes that this diff lacks"};

        (void)site_messages_add(&f.messages, nullptr, SITE_WARNING, &warning);
    }
    if (cli->format == OUTPUT_JSON) {
        json_auto_t *all = json_pack("{s:O, s:O, s:o, s:o, s:O, s:I}", "diffs", diffs, "services",
            services, "mistakes", site_messages_texts(&f.messages, SITE_ERROR), "warnings",
            site_messages_texts(&f.messages, SITE_WARNING), "unknown", f.unknown, "files",
            (json_int_t)f.n_files);

        field_set_count(all, "version", live != NULL ? live->version : 0);
        field_set_text(all, "commit", live != NULL ? live->commit : NULL);
        cmd_print_json(all);
    } else {
        print_diffs(
            diffs, services, site_messages_count(&f.messages, SITE_ERROR) == 0 ? live : NULL);
        print_findings(&f, stderr);
    }
    if (site_messages_count(&f.messages, SITE_ERROR) > 0) {
        return EXIT_USAGE;
    }
    return json_array_size(diffs) + json_array_size(services) > 0 ? EXIT_SAID_NO : EXIT_DONE;
}

static int diff_against_live_commit(struct cli *cli, const struct args *args, const json_t *hosts)
{
    _cleanup_(live_checkout_deinit) struct live_checkout live = {0};
    _cleanup_err_ struct err e = {0};
    struct cluster_name name;
    int r = live_checkout_make(cli, args->words[0], &live, &e);

    if (r == 0) {
        r = cluster_name_read(cli->rpc, &name, &e);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return diff_directories(cli, live.directory,
        &(struct site_input){args->words[0], args->values[FLAG_SECRETS_FROM],
            hosts != NULL ? hosts : live.hosts, name.text},
        &live);
}

int cmd_site_diff_rendered(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *hosts = NULL;

    if (args->n_words == 0) {
        return cmd_fail(err_set(&e, -EINVAL,
                            "--rendered compares a directory with the live commit, or two "
                            "directories; decree site export DIR VERSION writes a version"),
            &e);
    }
    if (read_hosts(args, &hosts, &e) < 0) {
        return cmd_fail(-EINVAL, &e);
    }
    if (args->n_words == 1) {
        return diff_against_live_commit(cli, args, hosts);
    }
    return diff_directories(cli, args->words[0],
        &(struct site_input){args->words[1], args->values[FLAG_SECRETS_FROM], hosts, cli->cluster},
        NULL);
}

const struct command cmd_site_check = {
    .name = "check",
    .usage = "[DIRECTORY]",
    .traits = COMMAND_NEEDS_SITE,
    .summary = "find the errors in a site, without a cluster",
    .details =
        "Reads the site as decree apply does, and renders each service. Runs no command of a\n"
        "service, and needs no login. Exits with 2 for an error; with --strict, with 1 for a\n"
        "warning. It covers each cluster of site.conf, or only the cluster of --to.\n",
    .flags = {FLAG(NO_WARNINGS), FLAG(SECRETS_FROM), FLAG(HOSTS_FROM)},
    .run = run_check,
};

const struct command cmd_site_render = {
    .name = "render",
    .usage = "[DIRECTORY|PATH]",
    .traits = COMMAND_NEEDS_SITE,
    .summary = "print the files of a host, without a cluster",
    .details =
        "Runs no command of a service, and needs no login. A site with several groups needs\n"
        "--group, and --to chooses the values of a cluster. Secrets are masked. With --out,\n"
        "each file is written below that directory instead, at its dest, with its mode.\n"
        "With the PATH of a file on the hosts, it prints only this file, and finds its group.\n",
    .flags = {FLAG(HOST_NAME), FLAG(ITS_GROUPS), FLAG(OUT), FLAG(ITS_ADDRESS), FLAG(ITS_LABELS),
        FLAG(SECRETS_FROM), FLAG(HOSTS_FROM)},
    .run = run_render,
};
