/* A path may name a file on the hosts, or a value. The live version tells which. The answer is a
 * single object with the parts that apply:
 *
 *     "sections"  that make the file          "values"   the layers of the value, or of the line
 *     "file"      as the host gets it         "read_by"  the places that read the value */
#include "why_path.h"

#include <errno.h>
#include <inttypes.h>

#include "hint.h"
#include "host_view.h"
#include "progress.h"
#include "site_uses.h"
#include "table.h"
#include "value_rows.h"

struct question {
    char *host, *path; /* owned; host may be NULL */
    size_t line;
};

static void question_deinit(struct question *q)
{
    free(q->host);
    free(q->path);
}

static int parse(const struct args *args, struct question *ret, struct err *reterr)
{
    const char *word = args->words[args->n_words - 1], *path = strchr(word, '/'),
               *colon = strrchr(path, ':');
    int64_t line = 0;

    if (args->n_words == 1 && path > word + 1 && path[-1] == ':') {
        ret->host = xstrndup(word, (size_t)(path - 1 - word));
    } else if (path != word) {
        return err_set(reterr, -EINVAL,
            "a value or a file begins with a slash, as in /web/port or web1:/etc/motd:7");
    } else if (args->n_words > 1) {
        ret->host = xstrdup(args->words[0]);
    }
    if (colon != NULL && number_parse(colon + 1, 10, &line) == 0 && line > 0) {
        ret->path = xstrndup(path, (size_t)(colon - path));
        ret->line = (size_t)line;
    } else {
        ret->path = xstrdup(path);
    }
    return 0;
}

/* ---- the answer ---- */

static const struct host_record *find_any_host(const struct live_site *live, const char *group)
{
    for (size_t i = 0; i < live->fleet.n; i++) {
        if (texts_have(live->fleet.hosts[i]->head.groups, group)) {
            return live->fleet.hosts[i];
        }
    }
    return NULL;
}

static int explain_file(struct live_site *live, struct rpc *rpc, struct host_place at,
    json_t *answer, struct err *reterr)
{
    json_auto_t *view = NULL;
    int r = host_view_read(live, rpc, at, &view, reterr);

    if (r == 0 && view == NULL) {
        return err_set(reterr, CMD_SAID_NO,
            "the live version gives %s no file %s; see decree show %s", at.host->head.name, at.path,
            at.host->head.name);
    }
    (void)json_object_del(view, "contents");
    (void)json_object_set(answer, "file", view);
    v3_for_each (key, json_object_get(view, "keys")) {
        if (r != 0) {
            return r;
        }
        r = value_rows_read(
            live, rpc, json_string_value(key), at.host, json_object_get(answer, "values"), reterr);
    }
    return r;
}

static int explain_value(struct live_site *live, struct rpc *rpc, struct host_place at,
    json_t *answer, struct err *reterr)
{
    const char *setting = (const char *)layered_key_parse(bytes_str(at.path)).setting.data;
    json_t *values = json_object_get(answer, "values"),
           *uses = site_uses_of_value(&live->site, setting);
    const int r = value_rows_read(live, rpc, setting, at.host, values, reterr);

    (void)json_object_set_new(answer, "read_by", uses);
    if (r == 0 && json_array_size(values) == 0) {
        return err_set(reterr, CMD_SAID_NO,
            "the live version has neither a value nor a file %s%s%s; see decree show HOST", at.path,
            at.host != NULL ? " for " : "", at.host != NULL ? at.host->head.name : "");
    }
    return r;
}

static int explain(struct live_site *live, struct rpc *rpc, const struct question *q,
    json_t *answer, struct err *reterr)
{
    struct host_place at = {.path = q->path, .line = q->line};
    json_t *sections = site_uses_of_path(&live->site, q->path);

    (void)json_object_set_new(answer, "sections", sections);
    field_set_count(answer, "version", live->versions.all->number);
    if (q->host != NULL && live_site_find_host(live, q->host, &at.host, reterr) != 0) {
        return CMD_SAID_NO;
    }
    if (json_array_size(sections) == 0) {
        return explain_value(live, rpc, at, answer, reterr);
    }
    if (at.host == NULL && at.line != 0) {
        at.host = find_any_host(live, v3_text(json_array_get(sections, 0), "group"));
    }
    return at.host != NULL ? explain_file(live, rpc, at, answer, reterr) : 0;
}

/* ---- for people ---- */

static void print_section(const json_t *section, const json_t *file)
{
    const char *source = v3_text(file != NULL ? file : section, "source");
    _cleanup_free_ char *own = names_brief(json_object_get(section, "own_copies"));

    text_printf(stdout, "%s is a file of the service %s, in %s:%" PRId64 ".\n",
        v3_text(section, "dest"), v3_text(section, "service"), v3_text(section, "section_file"),
        field_count(section, "section_line"));
    if (source[0] != '\0') {
        text_printf(stdout, "It comes from %s.\n", source);
    }
    if (file == NULL && own[0] != '\0') {
        text_printf(stdout, "These hosts have their own copies below %s/hosts/: %s\n",
            v3_text(section, "group"), own);
    }
}

static bool makes_file(const json_t *section, const json_t *file)
{
    return json_equal(json_object_get(section, "service"), json_object_get(file, "service")) &&
        json_equal(json_object_get(section, "group"), json_object_get(file, "group"));
}

static void print_answer(const json_t *answer, const char *path)
{
    const json_t *file = json_object_get(answer, "file"),
                 *values = json_object_get(answer, "values");
    const char *quote = v3_text(file, "quote");

    v3_for_each (section, json_object_get(answer, "sections")) {
        if (quote[0] == '\0' && (file == NULL || makes_file(section, file))) {
            print_section(section, file);
        }
    }
    if (quote[0] != '\0') {
        text_printf(stdout, "%s on %s, in version %" PRId64 ":\n", path, v3_text(file, "host"),
            field_count(answer, "version"));
        text_print(bytes_str(quote), true);
        (void)fputs(json_array_size(values) > 0 ? "\n" : "", stdout);
    }
    if (json_array_size(values) > 0) {
        value_rows_print(values, path);
    }
    v3_for_each (use, json_object_get(answer, "read_by")) {
        const char *dest = v3_text(use, "dest");

        text_printf(stdout, "Read by %s:%" PRId64 "%s%s.\n", v3_text(use, "file"),
            field_count(use, "line"), dest[0] != '\0' ? ", for " : "", dest);
    }
    v3_for_each (note, json_object_get(file, "notes")) {
        hint_printf(stdout, "note: %s\n", json_string_value(note));
    }
}

int why_path(struct cli *cli, const struct args *args)
{
    _cleanup_(question_deinit) struct question q = {0};
    _cleanup_live_site_ struct live_site live = {0};
    _cleanup_err_ struct err e = {0};
    json_auto_t *answer = json_pack("{s:[]}", "values");
    int r = parse(args, &q, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = live_site_read(&live, cli->rpc, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = explain(&live, cli->rpc, &q, answer, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(answer);
    } else {
        print_answer(answer, q.path);
    }
    return EXIT_DONE;
}
