/* `decree init` writes the smallest site that shows the whole way: a value, a template, and a
 * service that checks, reloads and verifies. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "chosen_cluster.h"
#include "deploy_commands.h"
#include "escape.h"
#include "file.h"
#include "server_survey.h"
#include "site.h"
#include "site_check.h"
#include "site_place.h"

static const struct {
    const char *path, *text;
} files[] = {
    {SITE_CONF_FILE,
        "# Allow large files, by sending each host only those that have changed.\n"
        "large_files = yes\n"},
    {SITE_VALUES_FILE,
        "# Values for all hosts.\n"
        "web:\n"
        "  greeting: hello\n"},
    {"web/conf.d/nginx.conf",
        "[service]\n"
        "# To let Decree install nginx, uncomment these two lines:\n"
        "# setup = apt-get update\n"
        "# setup = apt-get install -y --no-upgrade nginx\n"
        "check  = nginx -t -q\n"
        "reload = systemd:reload-or-restart nginx.service\n"
        "verify = http://localhost:8080/\n"
        "\n"
        "[file hello]\n"
        "src  = hello.conf.tmpl\n"
        "dest = /etc/nginx/conf.d/hello.conf\n"},
    {"web/templates/hello.conf.tmpl",
        "server {\n"
        "    listen 8080;\n"
        "    return 200 \"{{value \"/web/greeting\"}} from {{hostname}}\\n\";\n"
        "}\n"},
};

static int write_site(const char *path, const char *conf_line, struct err *reterr)
{
    enum { DIRECTORY_MODE = 0777, FILE_MODE = 0644 };
    _cleanup_close_ int fd = -1;
    int rc = 0;

    (void)mkdir(path, DIRECTORY_MODE);
    fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return err_set(reterr, -EINVAL, "cannot make the directory %s: %s", path, strerror(errno));
    }
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        if (faccessat(fd, files[i].path, F_OK, AT_SYMLINK_NOFOLLOW) == 0) {
            return err_set(reterr, -EINVAL,
                "%s/%s exists, so nothing is written; name a new directory", path, files[i].path);
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(files) && rc == 0; i++) {
        _cleanup_free_ char *text = xasprintf("%s%s", i == 0 ? conf_line : "", files[i].text);

        rc = site_write_file(fd, files[i].path, bytes_str(text), FILE_MODE);
    }
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot write into %s", path);
}

static int write_example(struct cli *cli, const struct args *args)
{
    const char *directory = site_place_for_new(args);
    /* A script that names the directory may add its own line. */
    _cleanup_free_ char *line = args->n_words == 0 ? chosen_cluster_line(cli) : xstrdup("");
    _cleanup_err_ struct err e = {0};
    int r = write_site(directory, line, &e);
    _cleanup_free_ char *shown = text_escaped(bytes_str(directory));
    _cleanup_free_ char *word = site_place_word(shown);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, json_pack("{s:s}", "group", "web"),
        "Wrote an example to the directory %s: a greeting on port 8080.\n"
        "The hosts of the group web need nginx. Next:\n\n  decree apply%s\n",
        shown, word);
}

static int answer_survey(const struct cli *cli)
{
    _cleanup_strbuf_ struct strbuf request = {0};
    _cleanup_free_ char *answer = NULL;
    _cleanup_err_ struct err e = {0};

    if (cmd_read_input("-", &request, &e) < 0) {
        return cmd_fail(-EINVAL, &e);
    }
    answer = server_survey_answer(strbuf_bytes(&request), cli->host);
    (void)fputs(answer, stdout);
    return EXIT_DONE;
}

static int run_init(struct cli *cli, const struct args *args)
{
    return args_has(args, FLAG_SURVEY) ? answer_survey(cli) : write_example(cli, args);
}

const struct command cmd_site_init = {
    .name = "init",
    .usage = "[DIRECTORY]",
    .summary = "write a small site that works",
    .details =
        "The small site has a value, a template and a service for nginx. Without\n"
        "DIRECTORY it goes to ./site, and is meant for the cluster of --to or of your login.\n"
        "\n"
        "To begin with the files that your servers have, use decree adopt.\n",
    .flags = {FLAG(SURVEY)},
    .unlisted_flags = {FLAG(SURVEY)},
    .run = run_init,
};
