/* The agent under the name `consul-template`, with that program's flags, files and exit codes. */
#ifndef DECREE_DAEMON_CONSUL_TEMPLATE_MAIN_H
#define DECREE_DAEMON_CONSUL_TEMPLATE_MAIN_H

int consul_template_main(char **argv);

#endif
