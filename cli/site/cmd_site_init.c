/* site init writes the smallest site that shows the whole way: a value, a template, and a service
 * that checks, reloads and verifies. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "cmd_site.h"
#include "commands.h"
#include "file.h"
#include "init_from.h"
#include "shell_word.h"
#include "site.h"
#include "site_check.h"

static const struct {
    const char *path, *text;
} files[] = {
    {SITE_CONF_FILE,
        "# Store each file once, and send a host only the files that it lacks.\n"
        "large_files = yes\n"
        "# A file leaves the hosts when its section leaves the site, unless you add --keep-files.\n"
        "remove_files = yes\n"},
    {SITE_VALUES_FILE,
        "# Values for all hosts. Those in web/values.yaml and hosts/NAME.yaml would win.\n"
        "web:\n"
        "  greeting: hello\n"},
    {"web/conf.d/nginx.conf",
        "# A service of the group web. Its hosts need nginx.\n"
        "[service]\n"
        "check  = nginx -t -q\n"
        "reload = systemd:reload-or-restart nginx.service\n"
        "verify = http://localhost:8080/\n"
        "\n"
        "[file hello]\n"
        "src  = hello.conf.tmpl\n"
        "dest = /etc/nginx/conf.d/hello.conf\n"
        "keys = /web\n"},
    {"web/templates/hello.conf.tmpl",
        "server {\n"
        "    listen 8080;\n"
        "    return 200 {{printf \"%s from %s\\n\" (value \"/web/greeting\") hostname | printf "
        "\"%q\"}};\n"
        "}\n"},
};

static int write_site(const char *path, struct err *reterr)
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
        rc = site_write_file(fd, files[i].path, bytes_str(files[i].text), FILE_MODE);
    }
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot write into %s", path);
}

static int write_example(struct cli *cli, const struct args *args)
{
    _cleanup_free_ char *word = shell_word(args->words[0]);
    _cleanup_err_ struct err e = {0};
    int r = write_site(args->words[0], &e);

    return r != 0
        ? cmd_fail(r, &e)
        : cmd_say(cli, json_pack("{s:s}", "group", "web"),
              "%s has a site in which the group web serves a greeting on port 8080. Next:\n\n"
              "  decree token create --agent --group web   # for each host with nginx\n"
              "  decree apply %s\n",
              word, word);
}

static int run_init(struct cli *cli, const struct args *args)
{
    const char *group = args_has(args, FLAG_FOR_GROUP) ? args->values[FLAG_FOR_GROUP] : "web";
    _cleanup_err_ struct err e = {0};

    if (args_has(args, FLAG_COPY_FROM)) {
        return init_from_run(
            cli, (struct init_request){args->words[0], args->values[FLAG_COPY_FROM], group});
    }
    if (args_has(args, FLAG_FOR_GROUP)) {
        return cmd_fail(err_set(&e, -EINVAL, "--group needs --from PATH"), &e);
    }
    return write_example(cli, args);
}

const struct command cmd_site_init = {
    .name = "site init",
    .usage = "DIRECTORY",
    .summary = "write a small site that works, or copy a server's files into a site",
    .details =
        "The small site has a value, a template and a service for nginx.\n"
        "\n"
        "--from instead adds a service with the files, links, owners and modes of PATH to\n"
        "a new or existing site. Private files become secrets, in DIRECTORY-secrets.\n"
        "For nginx and HAProxy, it requests their front pages here, and lists them in verify.\n",
    .flags = {FLAG(COPY_FROM), FLAG(FOR_GROUP)},
    .run = run_init,
};
