/* A single file of a service, in either format. */
#include "unit.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "file.h"
#include "log.h"
#include "scope.h"
#include "services_config.h"

#define FILE_A "[file a]\nsrc = a.tmpl\ndest = /etc/a.conf\nkeys = /app\n"
#define SET "[files s]\neach = /certs\nsrc = a.tmpl\n"
#define TOML "[template]\nsrc = \"a.tmpl\"\ndest = \"/etc/a.conf\"\n"

static const struct service_origin origin = {.template_dir = "/t"};

static void assert_starts_with(const char *text, const char *expected)
{
    if (strncmp(text, expected, strlen(expected)) != 0) {
        fail_msg("got: %s\nexpected: %s", text, expected);
    }
}

static struct service *parsed(const char *text)
{
    _cleanup_err_ struct err e = {0};
    struct service *s = NULL;

    if (service_parse_ini("a", "a.conf", bytes_str(text), &origin, &s, &e) < 0) {
        fail_msg("%s", e.text);
    }
    return s;
}

static void assert_refused(const char *text, const char *expected)
{
    _cleanup_err_ struct err e = {0};
    struct service *s = NULL;

    if (service_parse_ini("a", "a.conf", bytes_str(text), &origin, &s, &e) == 0) {
        fail_msg("accepted: %s", text);
    }
    assert_null(s);
    assert_starts_with(e.text, expected);
}

TEST(service, a_template_section_is_a_service_with_one_file)
{
    struct service *s =
        parsed("\xef\xbb\xbf[template]\nsrc = a.tmpl\ndest: /etc/a.conf\n"
               "keys = /a\nmode = 0640\ncheck = t {{.src}}\nreload = r -c={{.dest}} ''\n");

    assert_int_equal(s->n_files, 1);
    assert_string_equal(s->files[0].dest, "/etc/a.conf");
    assert_int_equal(s->files[0].attrs.mode, 0640);
    assert_string_equal(s->files[0].check.argv[1], "{{.src}}");
    assert_string_equal(s->reload.argv[1], "-c=/etc/a.conf");
    assert_string_equal(s->reload.argv[2], "");
    assert_int_equal(s->reload.timeout_ms, 30000);
    assert_int_equal(s->rollout.mode, ROLLOUT_CANARY);
    assert_int_equal(s->shrink_max_percent, 100);
    service_free(s);
}

TEST(service, live_and_own_keys_lie_within_the_keys_of_its_files)
{
    struct service *s =
        parsed("[service]\nlive = /app/a/, app/b\nmin_keys = /app/b/ 3\nown = /app/me\n" FILE_A
               "keys = /app/web1/x, /web10\n");

    service_set_host(s, "web1");
    assert_int_equal(s->own.n, 2);
    assert_string_equal(s->own.scopes[1], "/app/web1/x");
    assert_int_equal(s->n_minimums, 2);
    assert_int_equal(s->minimums[0].n_keys, 3);
    assert_string_equal(s->minimums[1].scope, "/app/a");
    assert_int_equal(s->minimums[1].n_keys, 1);
    service_free(s);
    assert_refused(
        "[service]\nlive = /apple\n" FILE_A, "a.conf:2: live names /apple, which no file");
    assert_refused(
        FILE_A "keys = /web# note\n", "a.conf:5: the value of 'keys' seems to end in a comment");
    assert_refused("[file a]\ndest = /etc/a; note\n", "a.conf:2: the value of 'dest' seems to end");
    assert_refused(FILE_A "keys = /web/*\n", "a.conf:5: a key stands for all keys below it");
    assert_refused(
        "[service]\nmin_keys = 2\n" FILE_A, "a.conf:2: min_keys must be a key and a number");
}

TEST(service, every_name_is_taken)
{
    struct service *s =
        parsed("; comment\n[service] # comment\n  check = nginx -t 'a # b' # comment\n"
               "reload = x \"y z\"\nverify=v --format={{.ID}}\ncheck_timeout = 1m30s\n"
               "reload_timeout=500ms\nverify_timeout = 1h\nquiet_min = 2s\nquiet_max = 3s\n"
               "rollout = 25%\nsettle = 30s\norder = 1-a\n"
               "shrink_max = 20%\ndrift = repair\nreport_output = yes\nshell = no\r\n"
               "[file main]\nsrc = sub/a.tmpl\ndest=/etc/a.conf\nprefix = prod/\nkeys = /b, a/\n"
               "  keys = //c//d # comment\nowner = root\ngroup = 42\nmode = 640\n"
               "[files certs]\neach = certs/\nsrc = b.tmpl\ndest = /etc/certs/x{{.name}}.pem\n");
    const struct service_file *main = &s->files[0], *certs = &s->files[1];

    assert_int_equal(s->n_files, 2);
    assert_string_equal(s->check.argv[2], "a # b");
    assert_null(s->check.argv[3]);
    assert_string_equal(s->reload.argv[1], "y z");
    assert_string_equal(s->verify.argv[1], "--format={{.ID}}");
    assert_int_equal(s->check.timeout_ms, 90000);
    assert_int_equal(s->reload.timeout_ms, 500);
    assert_int_equal(s->verify.timeout_ms, 3600 * 1000);
    assert_int_equal(s->delays.quiet_min_ms, 2000);
    assert_int_equal(s->delays.quiet_max_ms, 3000);
    assert_int_equal(s->shrink_max_percent, 20);
    assert_true(s->rollout.mode == ROLLOUT_PERCENT && s->rollout.width == 25);
    assert_int_equal(s->delays.settle_ms, 30000);
    assert_string_equal(s->order, "1-a");
    assert_true(s->repairs_drift && s->reports_output && !s->is_confd);
    assert_string_equal(main->name, "main");
    assert_string_equal(main->src, "/t/sub/a.tmpl");
    assert_string_equal(main->dest, "/etc/a.conf");
    assert_string_equal(main->prefix, "/prod");
    assert_int_equal(main->n_scopes, 3);
    assert_string_equal(main->scopes[0], "/prod/a");
    assert_string_equal(main->scopes[2], "/prod/c/d");
    assert_true(main->attrs.uid == 0 && main->attrs.gid == 42 && main->attrs.mode == 0640);
    assert_string_equal(certs->each, "/certs");
    assert_string_equal(certs->dest, "/etc/certs/x{{.name}}.pem");
    assert_int_equal(s->n_scopes, 4);
    assert_string_equal(s->scopes[0], "/certs");
    service_free(s);
}

TEST(service, defaults_fit_most_services)
{
    struct service *s =
        parsed("[service]\nreload = r\nquiet_min = 1s\nreload_timeout = none\n" FILE_A);

    assert_true(s->files[0].attrs.uid == (uid_t)-1 && s->files[0].attrs.gid == (gid_t)-1);
    assert_true(s->files[0].attrs.mode == (mode_t)-1);
    assert_true(s->check.argv == NULL && s->verify.argv == NULL && service_has_hooks(s));
    assert_int_equal(s->check.timeout_ms, 30000);
    assert_int_equal(s->reload.timeout_ms, 0);
    assert_int_equal(s->verify.timeout_ms, 10000);
    assert_int_equal(s->delays.quiet_max_ms, 4000);
    assert_int_equal(s->shrink_max_percent, 50);
    assert_false(s->repairs_drift || s->reports_output);
    service_free(s);
    s = parsed(FILE_A);
    assert_false(service_has_hooks(s));
    service_free(s);
}

TEST(service, shell_runs_the_line_as_it_stands)
{
    struct service *s = parsed("[service]\nshell = yes\ncheck = a | b 'c d' \"$X\"\n" FILE_A);

    assert_string_equal(s->check.argv[0], "/bin/sh");
    assert_string_equal(s->check.argv[1], "-c");
    assert_string_equal(s->check.argv[2], "a | b 'c d' \"$X\"");
    assert_null(s->check.argv[3]);
    service_free(s);
}

TEST(service, a_check_with_src_belongs_to_the_single_file)
{
    struct service *s = parsed("[service]\ncheck_timeout = 5s\ncheck = t -c {{ .src }}\n" FILE_A);

    assert_null(s->check.argv);
    assert_string_equal(s->files[0].check.argv[2], "{{ .src }}");
    assert_int_equal(s->files[0].check.timeout_ms, 5000);
    service_free(s);
    assert_refused("[service]\ncheck = t {{.src}}\n" FILE_A SET "dest = /c/{{.name}}\n",
        "a.conf:2: {{.src}} stands for a single file, but this service has several");
    assert_refused("[service]\ncheck = t {{.file}}\n" FILE_A,
        "a.conf:2: a check knows {{.src}}, the new file, and {{.dest}}; this is '{{.file}}'");
    assert_refused("[service]\ncheck = t {{nofunc}}\n" FILE_A, "a.conf:2: a check knows {{.src}}");
}

TEST(service, scopes_within_others_are_left_out)
{
    struct service *s = parsed(FILE_A "keys = /app/a, /app-b, /app, /apple, /app/a/b\n"
                                      "[file b]\nsrc = b\ndest = /b\nkeys = /app/x, /z\n");

    assert_int_equal(s->files[0].n_scopes, 3);
    assert_string_equal(s->files[0].scopes[0], "/app");
    assert_string_equal(s->files[0].scopes[1], "/app-b");
    assert_string_equal(s->files[0].scopes[2], "/apple");
    assert_int_equal(s->files[1].n_scopes, 2);
    assert_int_equal(s->n_scopes, 4);
    assert_string_equal(s->scopes[3], "/z");
    service_free(s);
    s = parsed(FILE_A "keys = /\n[file b]\nsrc = b\ndest = /b\nprefix = /p\n");
    assert_int_equal(s->n_scopes, 1);
    assert_string_equal(s->scopes[0], "/");
    assert_string_equal(s->files[1].scopes[0], "/p/");
    service_free(s);
}

TEST(service, errors_name_file_line_and_what_is_allowed)
{
    assert_refused("", "a.conf:1: the service has nothing to do");
    assert_refused("[service]\nreload = x\n", "a.conf:2: the service has nothing to do");
    assert_refused("src = a\n", "a.conf:1: 'src' stands before the first section, [service]");
    assert_refused("\n[template]\nsrc = a\n", "a.conf:2: the section [template] has no 'dest'");
    assert_refused(FILE_A "[template]\n", "a.conf:5: [template] is a whole service with one file");
    assert_refused("[template]\n[service]\n", "a.conf:2: [template] is a whole service");
    assert_refused("[files]\n", "a.conf:1: the section needs a name of its own, as [files main]");
    assert_refused("[servic]\n", "a.conf:1: unknown section [servic]; there are [service],");
    assert_refused("[fil e]\n", "a.conf:1: unknown section [fil e]; there are [service],");
    assert_refused("[service\n", "a.conf:1: a section must be a line with its name");
    assert_refused("[service] x\n", "a.conf:1: a section must be a line with its name");
    assert_refused("[service]\n[service]\n", "a.conf:2: there is a second section [service]");
    assert_refused("[service]\nrelaod = x\n",
        "a.conf:2: unknown name 'relaod', did you mean 'reload'? [service] knows check, reload,");
    assert_refused(
        "[service]\ncheck_cmd = x\n", "a.conf:2: unknown name 'check_cmd', did you mean 'check'");
    assert_refused(
        FILE_A "uid = 1\n", "a.conf:5: unknown name 'uid'; [file NAME] knows src, copy,");
    assert_refused(FILE_A "verify = x\n", "a.conf:5: 'verify' belongs below [service]");
    assert_refused("[service]\ndest = x\n", "a.conf:2: 'dest' belongs below [file NAME]");
    assert_refused(FILE_A "each = x\n", "a.conf:5: 'each' belongs below [files NAME]");
    assert_refused(FILE_A "dest = /b\n", "a.conf:5: 'dest' is given a second time");
    assert_refused(FILE_A "mode = # none\n", "a.conf:5: 'mode' has no value");
    assert_refused(FILE_A "just words\n", "a.conf:5: this is neither [section] nor name = value");
    assert_refused(FILE_A "= x\n", "a.conf:5: this is neither [section] nor name = value");
    assert_refused(FILE_A FILE_A, "a.conf:5: two sections have the name 'a'");
    assert_refused("[file a]\nsrc = a\nkeys = /\n\n[service]\n",
        "a.conf:1: the section [file a] has no 'dest'");
    assert_refused(
        "[files a]\nsrc = a\ndest = /{{.name}}\n", "a.conf:1: the section [files a] has no 'each'");
}

TEST(service, wrong_values_are_refused)
{
    assert_refused(
        FILE_A "mode = 0800\n", "a.conf:5: mode must be octal, 0000 to 0777; this is '0800'");
    assert_refused(FILE_A "mode = -1\n", "a.conf:5: mode must be octal");
    assert_refused(FILE_A "mode = 4755\n", "a.conf:5: mode must be octal, 0000 to 0777; a config");
    assert_refused(FILE_A "owner = nobody-here\n", "a.conf:5: owner must be the name of a user");
    assert_refused(FILE_A "owner = 4294967295\n", "a.conf:5: owner must be the name of a user");
    assert_refused(FILE_A "group = no-such-group\n", "a.conf:5: group must be the name of a group");
    assert_refused(FILE_A "keys = /a,,/b\n", "a.conf:5: an empty key between commas");
    assert_refused(FILE_A "keys = \"/a\n", "a.conf:5: a quote is not closed");
    assert_refused(FILE_A "keys = /a /b\n", "a.conf:5: '/a /b' may be one key or several");
    assert_refused(FILE_A "keys = /a; /b\n", "a.conf:5: '/a; /b' may be one key or several");
    assert_refused(FILE_A "keys = /a ;b\n", "a.conf:5: the ; may begin a comment");
    assert_refused("[service]\nreload = \"a b\"\n" FILE_A, "a.conf:2: quotes make the whole");
    assert_refused("[service]\ncheck = '/bin/sh b'\n" FILE_A, "a.conf:2: quotes make the whole");
    assert_refused(FILE_A "keys = [/a]\n", "a.conf:5: remove the brackets");
    assert_refused("[service]\ncheck = a 'b\n" FILE_A,
        "a.conf:2: the command cannot be split into words: column 3");
    assert_refused(
        "[service]\nreload = systemd:stop a\n" FILE_A, "a.conf:2: unknown command 'systemd:stop'");
    assert_refused("[service]\nshell = yes\nreload = systemd:reload a b\n" FILE_A,
        "a.conf:3: systemd:reload takes the name of one unit");
    assert_refused("[service]\ncheck = systemd:restart a\n" FILE_A,
        "a.conf:2: systemd:restart belongs to reload");
    assert_refused(
        "[service]\nshell = sure\n", "a.conf:2: shell must be yes or no; this is 'sure'");
    assert_refused(
        "[service]\ndrift = fix\n", "a.conf:2: drift must be repair or report; this is 'fix'");
    assert_refused(
        "[service]\nshrink_max = 50\n", "a.conf:2: shrink_max must be a share from 0% to 100%");
    assert_refused(
        "[service]\nshrink_max = 101%\n", "a.conf:2: shrink_max must be a share from 0% to");
    assert_refused("[service]\nrollout = 0\n", "a.conf:2: rollout must be canary, all,");
    assert_refused("[service]\nrollout = 101%\n", "a.conf:2: rollout must be canary, all,");
    assert_refused("[service]\nrollout = 2x\n", "a.conf:2: rollout must be canary, all,");
    assert_refused("[service]\norder = a/b\n", "a.conf:2: order must be a label");
    assert_refused("[service]\ncheck_timeout = 0\n", "a.conf:2: check_timeout is more than 0");
    assert_refused(
        "[service]\nquiet_min = 5\n", "a.conf:2: quiet_min: \"5\" has no unit; write 5ms");
    assert_refused("[service]\nquiet_min = 2s\nquiet_max = 1s\n" FILE_A,
        "a.conf:7: quiet_max is shorter than quiet_min");
}

TEST(service, each_file_has_one_path)
{
    static const char *const same[] = {
        "/x/f", "//x/f", "/x//f", "/x/./f", "/./x/f", "/y/../x/f", "/../x/f"};
    static const char *const wrong[] = {"etc/x", "/", "/etc/", "/etc/.", "/etc/.."};
    _cleanup_free_ char *long_name = xcalloc(1, SERVICE_FILE_NAME_MAX + 2), *text = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(same); i++) {
        _cleanup_free_ char *file = xasprintf("[file a]\nsrc=./a\nkeys=/\ndest = %s\n", same[i]);
        struct service *s = parsed(file);

        assert_string_equal(s->files[0].dest, "/x/f");
        assert_string_equal(s->files[0].src, "/t/a");
        service_free(s);
    }
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        _cleanup_free_ char *file = xasprintf("[file a]\ndest = %s\n", wrong[i]);

        assert_refused(file, "a.conf:2: dest must be the absolute path of a file; this is '");
    }
    memset(long_name, 'x', SERVICE_FILE_NAME_MAX + 1);
    text = xasprintf("[file a]\ndest = /%s\n", long_name);
    assert_refused(text, "a.conf:2: dest must be the absolute path of a file");
}

TEST(service, a_word_may_contain_a_number_sign)
{
    struct service *s = parsed("[service]\nreload = a#b \\# \"# c\" #d\n" FILE_A "owner = 42\n");

    assert_string_equal(s->reload.argv[0], "a#b");
    assert_string_equal(s->reload.argv[1], "#");
    assert_string_equal(s->reload.argv[2], "# c");
    assert_null(s->reload.argv[3]);
    assert_int_equal(s->files[0].attrs.uid, 42);
    service_free(s);
}

TEST(service, its_text_has_limits)
{
    _cleanup_strbuf_ struct strbuf keys = {0}, files = {0};
    _cleanup_err_ struct err e = {0};
    struct service *s;

    strbuf_append_str(&keys, FILE_A);
    for (int i = 0; i < SERVICE_KEYS_MAX; i++) {
        strbuf_printf(&keys, "keys = /%d\n", i);
    }
    assert_refused(strbuf_cstr(&keys), "a.conf:260: more than 256 keys");
    for (int i = 0; i <= SERVICE_FILES_MAX; i++) {
        strbuf_printf(&files, "[file %d]\nsrc=a\ndest=/%d\nkeys=/%d\n", i, i, i);
    }
    assert_refused(strbuf_cstr(&files), "a.conf:40001: more than 10000 files of one service");
    assert_true(service_parse_ini("a", "a", BYTES_LITERAL("[service]\n\0"), &origin, &s, &e) < 0);
    assert_string_equal(
        e.text, "a:2: this is not a text file: it contains NUL bytes; save it as UTF-8");
}

TEST(service, the_dest_of_a_set_holds_the_name_of_the_key)
{
    assert_refused(SET "dest = /c/x\n", "a.conf:4: the dest of a set has {{.name}}, as");
    assert_refused(SET "dest = /c/{{.value}}\n", "a.conf:4: the dest of a set knows only");
    assert_refused(
        "[file a]\ndest = /c/{{.name}}\n", "a.conf:2: a dest with {{...}} stands for many");
}

TEST(scope, covers_itself_and_what_is_below)
{
    assert_true(scope_covers(BYTES_LITERAL("/app"), BYTES_LITERAL("/app")));
    assert_true(scope_covers(BYTES_LITERAL("/app"), BYTES_LITERAL("/app/x")));
    assert_false(scope_covers(BYTES_LITERAL("/app"), BYTES_LITERAL("/apple")));
    assert_false(scope_covers(BYTES_LITERAL("/app"), BYTES_LITERAL("/app-x")));
    assert_false(scope_covers(BYTES_LITERAL("/app/"), BYTES_LITERAL("/app")));
    assert_true(scope_covers(BYTES_LITERAL("/"), BYTES_LITERAL("/app")));
    assert_false(scope_covers(BYTES_LITERAL("/"), BYTES_LITERAL("_decree/x")));
}

/* ---- docs/reference/services.md ---- */

#define MANUAL "../../../docs/reference/services.md"

/* Adds the pair to a complete service. Returns whether it may stand there. */
static bool takes(bool in_set, const char *name, const char *value)
{
    static const char *const needed[][2] = {{"src", "a"}, {"dest", "/a"}, {"keys", "/a"}};
    static const char *const needed_by_set[][2] = {
        {"src", "a"}, {"dest", "/a{{.name}}"}, {"each", "/a"}};
    _cleanup_strbuf_ struct strbuf text = {0};
    const bool is_kind = strstr("copy link absent", name) != NULL;
    struct service *s = NULL;

    strbuf_printf(&text, in_set ? "[files s]\n" : "[file f]\n");
    for (size_t i = 0; i < ARRAY_SIZE(needed); i++) {
        const char *const *pair = in_set ? needed_by_set[i] : needed[i];

        if (strcmp(pair[0], name) != 0 && !(is_kind && i == 0)) {
            strbuf_printf(&text, "%s = %s\n", pair[0], pair[1]);
        }
    }
    strbuf_printf(&text, "%s = %s\n", name, value);
    (void)service_parse_ini("a", "a.conf", strbuf_bytes(&text), &origin, &s, NULL);
    if (s == NULL) { /* "quiet_max" is at least "quiet_min": it stands behind the files */
        _cleanup_free_ char *whole = xasprintf(FILE_A "[service]\n%s = %s\n%s%s%s", name, value,
            strcmp(name, "announce") != 0 ? "announce = a\n" : "",
            strcmp(name, "announce_port") != 0 ? "announce_port = 1\n" : "",
            strcmp(name, "reload") != 0 ? "reload = true\n" : "");

        (void)service_parse_ini("a", "a.conf", bytes_str(whole), &origin, &s, NULL);
    }
    if (s == NULL) { /* "health" needs a drain of the whole host */
        _cleanup_free_ char *whole =
            xasprintf(FILE_A "[service]\n%s = %s\ndrain = 1s\nverify = http://a/\n", name, value);

        (void)service_parse_ini("a", "a.conf", bytes_str(whole), &origin, &s, NULL);
    }
    service_free(s);
    return s != NULL;
}

/* A row is "| `name` | `example` | ...". */
TEST(manual, each_name_has_a_row_with_an_example_that_works)
{
    static const char *const sections[] = {"[service]\n?=1", "[file a]\n?=1", "[files a]\n?=1"};
    _cleanup_strbuf_ struct strbuf manual = {0};

    assert_int_equal(file_read(MANUAL, 1 << 20, &manual, NULL), 0);
    for (size_t i = 0; i < ARRAY_SIZE(sections); i++) {
        _cleanup_err_ struct err e = {0};
        struct service *s;
        char *known, *next;

        assert_true(service_parse_ini("a", "a", bytes_str(sections[i]), &origin, &s, &e) < 0);
        known = strstr(e.text, " knows ") + strlen(" knows ");
        for (char *name = strtok_r(known, ", ", &next); name; name = strtok_r(NULL, ", ", &next)) {
            _cleanup_free_ char *row = xasprintf("\n| `%s` | `", name), *example = NULL;
            const char *found = strstr(strbuf_cstr(&manual), row);

            if (found == NULL) {
                fail_msg(MANUAL " has no row for '%s'", name);
            }
            found += strlen(row);
            example = xstrndup(found, strcspn(found, "`"));
            if (!takes(false, name, example) && !takes(true, name, example)) {
                fail_msg(MANUAL ": the example of '%s' is refused: %s", name, example);
            }
        }
    }
}

/* Examples are indented by four blanks. A service begins with a section. */
TEST(manual, its_services_are_accepted)
{
    _cleanup_strbuf_ struct strbuf manual = {0}, text = {0};
    char *next;
    int n = 0;

    assert_int_equal(file_read("../../../packaging/examples/README.md", 1 << 20, &manual, NULL), 0);
    strbuf_append_str(&manual, "\nend");
    (void)strbuf_cstr(&manual);
    for (char *line = (char *)manual.data; line != NULL; line = next) {
        next = strchr(line, '\n');
        if (next != NULL) {
            *next++ = '\0';
        }
        if (strncmp(line, "    [", 5) == 0 || (text.len > 0 && strncmp(line, "    ", 4) == 0)) {
            strbuf_printf(&text, "%s\n", line);
        } else if (text.len > 0 && line[0] != '\0') {
            service_free(parsed(strbuf_cstr(&text)));
            strbuf_clear(&text);
            n++;
        }
    }
    assert_int_equal(n, 3);
}

/* ---- confd's files ---- */

static struct service *parsed_toml(const char *text, const char *prefix)
{
    _cleanup_err_ struct err e = {0};
    struct service *s = NULL;

    if (service_parse_confd("a", "a.toml", bytes_str(text), "/t", prefix, &s, &e) < 0) {
        fail_msg("%s", e.text);
    }
    return s;
}

static void assert_toml_refused(const char *text, const char *expected)
{
    _cleanup_err_ struct err e = {0};
    struct service *s = NULL;

    assert_int_equal(
        service_parse_confd("a", "a.toml", bytes_str(text), "/t", "", &s, &e), -EINVAL);
    assert_null(s);
    assert_starts_with(e.text, expected);
}

TEST(confd, every_name_is_taken)
{
    struct service *s = parsed_toml(
        "[Template]\nSRC = \"../a.tmpl\"\ndest = \"/etc//x/../a.conf\"\nprefix = \"deep/\"\n"
        "keys = [\"app\", \"/b/\"]\nmode = \"0640\"\nuid = 0\ngid = +42\n"
        "check_cmd = \"t {{.src}} {{ .src }}\"\nreload_cmd = \"r {{.ID}} $X | y\"\nowner = "
        "\"no\"\n",
        "");
    const struct service_file *f = &s->files[0];

    assert_string_equal(f->src, "/a.tmpl");
    assert_string_equal(f->dest, "/etc/a.conf");
    assert_string_equal(f->prefix, "/deep");
    assert_int_equal(f->n_scopes, 2);
    assert_string_equal(f->scopes[0], "/deep/app");
    assert_string_equal(f->scopes[1], "/deep/b");
    assert_true(f->attrs.mode == 0640 && f->attrs.uid == 0 && f->attrs.gid == 42);
    assert_string_equal(f->check.argv[0], "/bin/sh");
    assert_string_equal(f->check.argv[2], "t {{.src}} {{ .src }}");
    assert_string_equal(s->reload.argv[2], "r {{.ID}} $X | y");
    assert_int_equal(s->reload.timeout_ms, 0);
    assert_int_equal(s->shrink_max_percent, 100);
    assert_int_equal(s->rollout.mode, ROLLOUT_ALL);
    assert_true(s->is_confd);
    service_free(s);
}

TEST(confd, names_that_are_not_there_have_its_defaults)
{
    _cleanup_free_ char *cwd = getcwd(NULL, 0), *dest = xasprintf("%s/out/a.conf", cwd);
    struct service *s = parsed_toml("[template]\nsrc = 'a'\ndest = './out/a.conf'\n", "");

    assert_string_equal(s->files[0].dest, dest);
    assert_string_equal(s->files[0].scopes[0], "/");
    assert_true(s->files[0].attrs.uid == (uid_t)-1 && s->files[0].attrs.mode == (mode_t)-1 &&
        !service_has_hooks(s));
    service_free(s);
}

TEST(confd, its_option_prefix_replaces_that_of_the_file)
{
    struct service *s = parsed_toml(TOML "prefix = \"/own\"\nkeys = [\"/a\"]\n", "given");

    assert_string_equal(s->files[0].prefix, "/given");
    assert_string_equal(s->files[0].scopes[0], "/given/a");
    service_free(s);
}

TEST(confd, modes_are_what_people_mean)
{
    static const struct {
        const char *text;
        mode_t mode;
    } cases[] = {{"0644", 0644}, {"644", 0644}, {"0o600", 0600}, {"420", 0420}, {"493", 0755},
        {"0x1a4", 0644}, {"04755", 0755}, {"0", 0}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_free_ char *text = xasprintf(TOML "mode = \"%s\"\n", cases[i].text);
        struct service *s = parsed_toml(text, "");

        assert_int_equal(s->files[0].attrs.mode, cases[i].mode);
        service_free(s);
    }
    assert_toml_refused(
        TOML "mode = \"rw\"\n", "a.toml:4: mode is octal, as \"0644\"; this is \"rw\"");
    assert_toml_refused(TOML "mode = \"-1\"\n", "a.toml:4: mode is octal");
    assert_toml_refused(TOML "mode = \"0648\"\n", "a.toml:4: mode is octal");
}

TEST(confd, errors_name_file_and_line)
{
    assert_toml_refused("[template]\nsrc = a\n", "a.toml:2: a text needs quotes: \"a\"");
    assert_toml_refused("[templates]\n", "a.toml: there is no section [template]");
    assert_toml_refused("\n[template]\ndest = '/a'\n", "a.toml:2: [template] has no src");
    assert_toml_refused(
        "[template]\nsrc = 'a'\n", "a.toml:1: dest is the path of a file; this is \"\"");
    assert_toml_refused("[template]\nsrc = 'a'\ndest='/etc/'\n", "a.toml:1: dest is the path");
    assert_toml_refused("[template]\nsrc = 'a'\ndest='/..'\n", "a.toml:1: dest is the path");
    assert_toml_refused(TOML "mode = 420\n", "a.toml:4: mode is a string in quotes, not a number");
    assert_toml_refused(TOML "uid = \"0\"\n", "a.toml:4: uid is a number, not a string");
    assert_toml_refused(TOML "gid = 4294967295\n", "a.toml:4: gid is a number from 0");
    assert_toml_refused(TOML "keys = '/a'\n", "a.toml:4: keys is a list, as [\"/a\", \"/b\"], not");
    assert_toml_refused(
        TOML "keys = [\n1]\n", "a.toml:5: a key is a string in quotes, not a number");
    assert_toml_refused(TOML "check_cmd = 't {{.src'\n", "a.toml:4: a check knows {{.src}}");
}

static char *last_warning;

static void keep_warning(enum log_level level, const char *line)
{
    if (level == LOG_LEVEL_WARN) {
        free(last_warning);
        last_warning = xstrdup(line);
    }
}

TEST(confd, a_likely_mistake_is_told)
{
    log_set_sink(keep_warning);
    service_free(parsed_toml(TOML "owner = 'x'\nanything = 1\n", ""));
    assert_null(last_warning);
    service_free(parsed_toml(TOML "reload = 'x'\n", ""));
    log_set_sink(NULL);
    assert_non_null(last_warning);
    assert_non_null(strstr(last_warning,
        "a.toml:4: confd knows no 'reload' and ignores it; did you "
        "mean 'reload_cmd'?"));
    free(last_warning);
}

TEST_MAIN(UNIT(service, live_and_own_keys_lie_within_the_keys_of_its_files),
    UNIT(service, a_template_section_is_a_service_with_one_file),
    UNIT(service, every_name_is_taken), UNIT(service, defaults_fit_most_services),
    UNIT(service, shell_runs_the_line_as_it_stands),
    UNIT(service, a_check_with_src_belongs_to_the_single_file),
    UNIT(service, scopes_within_others_are_left_out),
    UNIT(service, errors_name_file_line_and_what_is_allowed),
    UNIT(service, wrong_values_are_refused), UNIT(service, each_file_has_one_path),
    UNIT(service, a_word_may_contain_a_number_sign), UNIT(service, its_text_has_limits),
    UNIT(service, the_dest_of_a_set_holds_the_name_of_the_key),
    UNIT(scope, covers_itself_and_what_is_below),
    UNIT(manual, each_name_has_a_row_with_an_example_that_works),
    UNIT(manual, its_services_are_accepted), UNIT(confd, every_name_is_taken),
    UNIT(confd, names_that_are_not_there_have_its_defaults),
    UNIT(confd, its_option_prefix_replaces_that_of_the_file),
    UNIT(confd, modes_are_what_people_mean), UNIT(confd, errors_name_file_and_line),
    UNIT(confd, a_likely_mistake_is_told))
