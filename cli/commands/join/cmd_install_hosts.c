/* decree install-hosts, which the tarball's script of that name runs:
 *
 *     survey -> plan -> ask -> steps -> test the login
 *
 * It ignores the variables DECREE_…, which may describe another cluster. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>

#include "cluster_name.h"
#include "escape.h"
#include "file.h"
#include "groups.h"
#include "installer.h"
#include "join_commands.h"
#include "release.h"
#include "shell_word.h"
#include "ssh_process.h"
#include "tunnel.h"

enum { USER_BYTES_MAX = 50 };

static int check_site(const struct args *args, struct err *reterr)
{
    if (!file_exists(args->values[FLAG_SITE], "signers")) {
        return err_set(reterr, -EINVAL, "--site takes a directory with the file signers");
    }
    if (!args_has(args, FLAG_NAME) && !args_has(args, FLAG_TO)) {
        return err_set(
            reterr, -EINVAL, "--site needs --name or --to, since a pin names its cluster");
    }
    return 0;
}

static int check_arguments(const struct args *args, struct err *reterr)
{
    static const struct {
        enum flag_id id;
        int (*check)(const char *value, struct err *reterr);
    } flags[] = {{FLAG_NAME, cluster_name_check}, {FLAG_ONLY_GROUP, groups_check_name},
        {FLAG_SSH, tunnel_check_hosts}};
    const char *home = getenv("HOME");
    int r = 0;

    if (home == NULL || home[0] != '/') {
        return err_set(reterr, -EINVAL, "HOME is not set, so your login cannot be kept");
    }
    if (args_has_any(args, (flag_set){FLAG(ENDPOINTS), FLAG(USER), FLAG(CERT)})) {
        return err_set(reterr, -EINVAL, "name the cluster with --to, or list one of its members");
    }
    if (args_has(args, FLAG_NETWORK) && !network_is_valid(args->values[FLAG_NETWORK])) {
        return err_set(
            reterr, -EINVAL, "--network takes an address with a prefix length, as in 10.0.0.0/24");
    }
    for (size_t i = 0; i < ARRAY_SIZE(flags) && r == 0; i++) {
        r = args_has(args, flags[i].id) ? flags[i].check(args->values[flags[i].id], reterr) : 0;
    }
    for (int i = 0; i < args->n_words && r == 0; i++) {
        r = ssh_check_host(args->words[i], reterr);
    }
    if (r != 0) {
        return r;
    }
    return args_has(args, FLAG_SITE) ? check_site(args, reterr) : 0;
}

static void forget_variables(void)
{
    _cleanup_str_list_ struct str_list names = {0};

    for (char **variable = environ; *variable != NULL; variable++) {
        if (bytes_starts_with(bytes_str(*variable), BYTES_LITERAL("DECREE_"))) {
            LIST_ADD(names.items, names.n) = xstrndup(*variable, strcspn(*variable, "="));
        }
    }
    for (size_t i = 0; i < names.n; i++) {
        (void)unsetenv(names.items[i]);
    }
}

/* A user of the store has a single certificate, so each workstation gets its own. */
static void name_user(struct installer *x)
{
    const struct passwd *own = getpwuid(getuid());
    const char *machine = address_host_name();
    _cleanup_free_ char *notes = NULL;
    _cleanup_free_ char *user = xasprintf(
        "%s.%.*s", own != NULL ? own->pw_name : "user", (int)strcspn(machine, "."), machine);
    size_t n = 0;

    for (const char *c = user; *c != '\0' && n < USER_BYTES_MAX; c++) {
        if ((isascii(*c) && isalnum(*c)) || strchr("._-", *c) != NULL) {
            user[n++] = *c;
        }
    }
    user[n] = '\0';
    notes = xasprintf("_decree/install/%s/", user);
    x->wish.user = text_keep(&x->memory, user);
    x->notes = text_keep(&x->memory, notes);
}

static bool gets_consent(const struct installer *x)
{
    _cleanup_strbuf_ struct strbuf plan = {0};

    install_plan_describe(&x->plan, &plan);
    text_printf(stdout, "This will:\n%s", strbuf_cstr(&plan));
    if (!x->has_consent && isatty(STDIN_FILENO) != 1) {
        return install_fail("nobody can be asked, so nothing was changed. Add --yes");
    }
    return install_ask(x) || install_fail("Nothing%s was changed.", x->has_changed ? " else" : "");
}

static void advise_members(const struct installer *x)
{
    _cleanup_strbuf_ struct strbuf lines = {0};

    install_describe_seats(&x->plan, &lines);
    text_printf(stdout, "%s", strbuf_cstr(&lines));
}

static bool has_step(const struct install_plan *p, enum install_action action)
{
    for (size_t i = 0; i < p->n_steps; i++) {
        if (p->steps[i].action == action) {
            return true;
        }
    }
    return false;
}

static bool only_upgrades(const struct install_plan *p)
{
    const bool upgrades = has_step(p, STEP_UPGRADE_MEMBER) || has_step(p, STEP_UPGRADE_AGENT);
    const bool joins =
        has_step(p, STEP_FOUND) || has_step(p, STEP_JOIN_MEMBER) || has_step(p, STEP_JOIN_AGENT);

    return upgrades && !joins;
}

static void say_ready(struct installer *x)
{
    const struct install_wish *w = &x->wish;

    install_advise_path(x);
    if (only_upgrades(&x->plan)) {
        (void)printf("The hosts now have decree %s.\n", w->release);
    } else if (w->site != NULL) {
        _cleanup_free_ char *site = shell_word(w->site);

        text_printf(stdout,
            "The hosts have joined. If this cluster has no signed version yet, run: decree apply "
            "--to %s %s\n",
            w->name != NULL ? w->name : w->cluster.name, site);
    } else {
        (void)puts("The hosts have joined. If you have no site yet, run: decree init, and then "
                   "decree apply");
    }
    advise_members(x);
    install_advise_default(x);
}

static bool fail_midway(void)
{
    return install_fail(
        "The installation is incomplete. Fix any cause above, and run this command again.");
}

static bool carry_out(struct installer *x)
{
    if (!gets_consent(x)) {
        return false;
    }
    return install_run_steps(x) || fail_midway();
}

static bool install_hosts(struct installer *x, const struct args *args)
{
    const struct texts targets = {.items = args->words, .n = (size_t)args->n_words};

    if (!install_find_builds(x) || !install_survey(x, targets)) {
        return install_fail("Nothing was changed.");
    }
    if (x->plan.is_first_half) {
        if (!carry_out(x)) {
            return false;
        }
        x->has_changed = true;
        if (!install_survey_again(x)) {
            return fail_midway();
        }
    }
    if (x->plan.n_steps == 0 && !x->has_changed) {
        (void)printf("These hosts have decree %s. Nothing to do.\n", x->wish.release);
        install_note_ssh_names(x);
        advise_members(x);
        return x->ssh == NULL || install_check_login(x);
    }
    if (x->plan.n_steps > 0 && !carry_out(x)) {
        return false;
    }
    if (!install_check_login(x)) {
        return fail_midway();
    }
    install_note_ssh_names(x);
    say_ready(x);
    return true;
}

static void installer_deinit(struct installer *x)
{
    for (size_t i = 0; i < x->wish.n_hosts; i++) {
        remote_close(&x->remotes[i]);
    }
    if (x->directory != NULL) {
        (void)dir_remove_at(AT_FDCWD, x->directory);
    }
    credentials_deinit(&x->login);
    free(x->directory);
    free(x->program);
    arena_deinit(&x->memory);
}

static int run_install(struct cli *cli _unused_, const struct args *args)
{
    _cleanup_(installer_deinit) struct installer x = {.to = args->values[FLAG_TO],
        .ssh = args->values[FLAG_SSH],
        .tarball = args->values[FLAG_TARBALL],
        .has_consent = args_has(args, FLAG_YES),
        .program = program_path("decree"),
        .wish = {.name = args->values[FLAG_NAME],
            .group = args->values[FLAG_ONLY_GROUP],
            .site = args->values[FLAG_SITE],
            .network = args->values[FLAG_NETWORK],
            .release = release_version}};
    _cleanup_err_ struct err e = {0};

    x.directory = check_arguments(args, &e) == 0 ? ssh_make_directory(&e) : NULL;
    if (x.directory == NULL) {
        (void)install_fail("%s; see install-hosts --help", e.text);
        return EXIT_USAGE;
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    forget_variables();
    name_user(&x);
    install_catch_interrupts();
    return install_hosts(&x, args) ? EXIT_DONE : EXIT_SAID_NO;
}

const struct command cmd_install_hosts = {
    .name = "install-hosts",
    .usage = "HOST...",
    .summary = "install Decree over SSH, join the hosts, and log you in",
    .details = "Uses your own ssh and sudo. HOST is as for ssh, such as web1 or ann@10.0.0.5;\n"
               "ports and keys come from ~/.ssh/config. The first three hosts become members,\n"
               "which run the store; of fewer hosts, only the first does.\n"
               "\n"
               "Run it again to add hosts, to replace a rebuilt host, to finish an interrupted\n"
               "run, or to upgrade. The hosts join the cluster of --to, or of a listed host.\n"
               "If three hosts have only one member, a terminal is offered three.\n"
               "The programs come from the unpacked tarball that this command is part of.\n",
    .flags = {FLAG(NAME), FLAG(ONLY_GROUP), FLAG(SITE), FLAG(NETWORK), FLAG(TARBALL), FLAG(YES)},
    .flag_texts = FLAG_TEXTS({FLAG_NAME, "name the cluster, to tell it from your other clusters"},
        {FLAG_ONLY_GROUP, "hosts without a group join this one [web, and only new hosts]"},
        {FLAG_SITE, "pin new hosts to the signers of this site, before they join"},
        {FLAG_YES, "do not ask; if you have a cluster, name a member, --to or --name"}),
    .run = run_install,
};
