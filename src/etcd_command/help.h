/* --help and --version. */
#pragma once

void print_etcd_help(void);
void print_etcd_version(void);
