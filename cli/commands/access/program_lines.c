/* A form is a list of lines. Each line has the value of a field between two texts, and is left out
 * if the field is missing. Values get quotes where they need them: those of JSON serve YAML and the
 * Corefile too. */
#include "program_lines.h"

#include "commands.h"
#include "shell_word.h"

struct line {
    const char *before, *field, *after;
};

static const struct line traefik[] = {
    {"providers:\n  etcd:\n    endpoints: [", "hosts", "]\n"},
    {"    rootKey: ", "prefix", "\n"},
    {"    username: ", "login", "\n"},
    {"    password: ", "password", "\n"},
    {"    tls:\n      ca: ", "cacert", "\n"},
    {"      cert: ", "cert", "\n"},
    {"      key: ", "key", "\n"},
    {0},
};

static const struct line coredns[] = {
    {"etcd {\n    endpoint ", "endpoints", "\n"},
    {"    credentials ", "login", ""},
    {" ", "password", "\n"},
    {"    tls ", "files", "\n"},
    {"    path ", "prefix", "\n}\n"},
    {0},
};

static const struct line etcdctl[] = {
    {"ETCDCTL_ENDPOINTS=", "endpoints", "\n"},
    {"ETCDCTL_USER=", "login", "\n"},
    {"ETCDCTL_PASSWORD=", "password", "\n"},
    {"ETCDCTL_CACERT=", "cacert", "\n"},
    {"ETCDCTL_CERT=", "cert", "\n"},
    {"ETCDCTL_KEY=", "key", "\n"},
    {"DECREE_ENDPOINTS=", "endpoints", "\n"},
    {"DECREE_CACERT=", "cacert", "\n"},
    {"DECREE_CERT=", "cert", "\n"},
    {"DECREE_KEY=", "key", "\n"},
    {0},
};

static void print_word(const struct line *form, const json_t *word)
{
    _cleanup_free_ char *text =
        form == etcdctl ? shell_word(json_string_value(word)) : json_dumps(word, JSON_ENCODE_ANY);

    (void)fputs(text, stdout);
}

static void print_value(const struct line *form, const json_t *value)
{
    const char *separator = "";

    if (json_is_string(value)) {
        print_word(form, value);
    }
    v3_for_each (word, value) {
        (void)fputs(separator, stdout);
        print_word(form, word);
        separator = form == coredns ? " " : ",";
    }
}

/* Adds the fields that only the forms need. */
static json_t *fields_of(const json_t *login)
{
    static const char *const names[] = {"cert", "key", "cacert"};
    json_t *fields = json_deep_copy(login);
    json_t *hosts = json_array();
    json_t *files = json_array();

    v3_for_each (url, json_object_get(login, "endpoints")) {
        const char *slash = strrchr(json_string_value(url), '/');

        (void)json_array_append_new(hosts, json_string(slash != NULL ? slash + 1 : ""));
    }
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        (void)json_array_append(files, json_object_get(login, names[i]));
    }
    (void)json_object_set_new(fields, "hosts", hosts);
    (void)json_object_set_new(fields, "files", files);
    if (json_object_get(login, "password") != NULL) {
        (void)json_object_set(fields, "login", json_object_get(login, "user"));
    }
    return fields;
}

void program_lines_print(const json_t *login)
{
    json_auto_t *fields = fields_of(login);
    const struct line *form = etcdctl;

    if (strstr(v3_text(login, "user"), "traefik") != NULL) {
        form = traefik;
    } else if (strstr(v3_text(login, "user"), "coredns") != NULL) {
        form = coredns;
    }
    for (const struct line *line = form; line->field != NULL; line++) {
        const json_t *value = json_object_get(fields, line->field);

        if (json_is_string(value) || json_array_size(value) > 0) {
            (void)fputs(line->before, stdout);
            print_value(form, value);
            (void)fputs(line->after, stdout);
        }
    }
}
