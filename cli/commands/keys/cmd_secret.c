/* secret add, secret remove and secret list: the marks of secret keys (docs/guides/secrets.md). */
#include "keys_commands.h"
#include "secret_marks.h"
#include "table.h"
#include "versions.h"

/* A group that reads all of /db would get a new secret below it. Only an apply narrows that
 * permission, since it also changes the keys of the service. */
static int check_readers(struct rpc *rpc, const char *prefix, struct err *reterr)
{
    _cleanup_versions_ struct versions versions = {0};
    _cleanup_site_ struct site live = {0};
    _cleanup_strbuf_ struct strbuf marks = {0};
    const char *file;
    int r = secret_marks_read(rpc, &marks, reterr);

    if (r != 0 || secret_is_marked(strbuf_bytes(&marks), bytes_str(prefix))) {
        return r;
    }
    r = versions_read(rpc, &versions, reterr);
    if (r != 0 || versions.n == 0) {
        return r == V3_REFUSED ? 0 : r; /* the write then names the missing role */
    }
    r = versions_load(rpc, versions.all, NULL, &live, reterr);
    file = r == 0 ? site_find_wide_keys(&live, bytes_str(prefix)) : NULL;
    if (file == NULL) {
        return r;
    }
    return err_set(reterr, CMD_SAID_NO,
        "%s reads the keys around %s, so all hosts of its group could read this secret. Nothing is "
        "marked.\nWrite `secret = %s` into " SITE_CONF_FILE ", and apply the site. That narrows "
        "the group's permission",
        file, prefix, prefix);
}

static int run_add(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    const char *prefix = args->words[0];
    int r = secret_marks_check(prefix, &e);

    if (r == 0) {
        r = check_readers(cli->rpc, prefix, &e);
    }
    if (r == 0) {
        r = secret_marks_add(cli->rpc, prefix, &e);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, json_pack("{s:s}", "prefix", prefix),
        "Keys that begin with %s are secret. Earlier values stay in the journal's "
        "files, and\n"
        "existing files keep their modes.\n",
        prefix);
}

static int run_remove(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *shown = text_escaped(bytes_str(args->words[0]));
    int r = secret_marks_remove(cli->rpc, args->words[0], &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, json_pack("{s:s}", "prefix", shown), "Removed the mark %s\n", shown);
}

static int run_list(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_strbuf_ struct strbuf marks = {0}, lines = {0};
    json_auto_t *list = json_array();
    int r = secret_marks_read(cli->rpc, &marks, &e);

    for (struct bytes rest = strbuf_bytes(&marks); rest.len > 0;) {
        _cleanup_free_ char *shown = text_escaped(bytes_cut(&rest, '\n'));

        (void)json_array_append_new(list, json_string(shown));
        strbuf_printf(&lines, "%s\n", shown);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, json_pack("{s:O}", "prefixes", list), "%s", strbuf_cstr(&lines));
}

const struct command cmd_secret_add = {
    .name = "secret add",
    .usage = "PREFIX",
    .summary = "mark the keys with a prefix as secret",
    .details = "Mark first, then put the values. They stay out of the audit log and exports, and\n"
               "are masked in log, diff, plan and why. New files with them get the mode 0600.\n"
               "A mark encrypts nothing, and changes no permission: decree get shows values.\n"
               "Below a prefix that a site's template reads, mark the keys in site.conf instead.\n",
    .run = run_add,
};

const struct command cmd_secret_remove = {
    .name = "secret remove",
    .usage = "PREFIX",
    .summary = "remove a mark; the keys stay",
    .details = "The next change of such a key brings its old value into the audit log.\n",
    .run = run_remove,
};

const struct command cmd_secret_list = {
    .name = "secret list",
    .summary = "list the prefixes of secret keys",
    .run = run_list,
};
