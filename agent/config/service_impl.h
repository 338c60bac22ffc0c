/* Shared by the readers of both kinds of configuration. */
#ifndef DECREE_AGENT_SERVICE_IMPL_H
#define DECREE_AGENT_SERVICE_IMPL_H

#include "service.h"

enum { VERIFY_TIMEOUT_MS = 10 * 1000 };

struct service *service_new(const char *name, struct bytes text);
/* Appends a file without values to s. It is valid until the next file is added. */
struct service_file *service_add_file(struct service *s, const char *name);
void service_file_deinit(struct service_file *f);
/* src is a path below template_dir. */
void service_file_set_src(struct service_file *f, const char *template_dir, const char *src);
/* A relative path begins in the agent's directory, as with confd. Returns -EINVAL if dest cannot be
 * the path of a file. */
int service_file_set_dest(struct service_file *f, const char *dest);
/* Takes the keys of a file, without its prefix; frees the list and its strings. */
void service_file_set_keys(struct service_file *f, char **keys_consume, size_t n);

bool service_parse_id(const char *value, unsigned *ret);
/* A number, or the name of a user or group of this machine. */
bool service_find_id(const char *name, bool is_group, unsigned *ret);
bool rollout_policy_parse(const char *value, struct rollout_policy *ret);

/* Frees n strings and their list. */
void texts_free(char **texts, size_t n);
/* "/a/b" from "a/b", "/a/b/" and "//a//b"; "" from "/". The caller's. */
char *clean_key(const char *text, size_t len);
/* Makes the command run line under /bin/sh. */
void command_set_shell(struct command *c, const char *line);
/* Makes f a copy whose contents the parser knows. */
void service_file_set_text(struct service_file *f, struct bytes text);
/* For a file that has got this user or group from another section. */
void service_file_take_absent_id(
    struct service_file *f, const struct service_file *from, enum file_id id);
/* The source of a template for f that prints the values of these keys. The caller's. */
char *service_template_of_keys(const struct service_file *f, char *const *keys, size_t n);

/* Expands {{.src}} and {{.dest}} in a word. Returns -EINVAL with a text for other braces. */
int command_expand(
    const char *word, const char *src, const char *dest, struct strbuf *ret, struct err *reterr);
/* Tries to expand {{...}} in the words: a mistake is reported now, not when the command is needed.
 * Returns -EINVAL with a text. */
int command_try_expansion(const struct command *c, struct err *reterr);

#endif
