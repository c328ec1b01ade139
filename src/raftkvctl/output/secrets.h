/*
 * secrets: keeps error messages from quoting a secret that the user has put in the wrong place, as
 * in --key="$(cat tls.key)". Arguments, values of options and RAFTKV_ variables count as secrets if
 * they look like a token or like the contents of a file.
 */
#pragma once

/* Sets the command line in which secrets_conceal() looks for secrets. `argv` must stay valid.
 * Erases each invitation token from the process list, and puts a copy into `argv`. */
void secrets_init(char **argv);

/* Returns a malloc'd copy of the message in which each secret is replaced, even if it was shortened
 * or escaped. */
char *secrets_conceal(const char *message);

/* Returns a malloc'd copy of the text without all that looks like a secret, wherever it is from:
 * tokens, PEM blocks, passwords in URLs, and the value of InitialClusterToken=. */
char *secrets_redact(const char *text);
