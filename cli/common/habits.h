/* People type what they know from Terraform, Ansible or systemctl. Where a similar name would lead
 * them astray, the error says what Decree has instead. */
#ifndef DECREE_CLI_HABITS_H
#define DECREE_CLI_HABITS_H

/* Both return a sentence, or NULL. `words` has one or two words; `flag` has no dashes. */
const char *habit_of_command(const char *words);
const char *habit_of_flag(const char *command, const char *flag);

#endif
