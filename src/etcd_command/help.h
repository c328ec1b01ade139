/* --help and --version. */
#pragma once

void help_print(void);
void version_print(void);
