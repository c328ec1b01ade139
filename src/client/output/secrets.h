/*
 * secrets: keeps messages from repeating what was typed in the wrong place, as in
 * --key="$(cat tls.key)". A secret is an argument, the value of an option, or a RAFTKV_ variable
 * that looks like a token or like the contents of a file.
 */
#pragma once

/* `argv` must stay valid. */
void secrets_init(char *const *argv);

/* Returns a copy (malloc'd) in which each secret is replaced, even a shortened or escaped one. */
char *secrets_conceal(const char *message);
