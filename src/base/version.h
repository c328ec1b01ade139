/*
 * version: the version of the programs. Only version.c is recompiled when it changes.
 */
#pragma once

extern const char raftkv_version[];

/* The level of etcd's protocol that raftkv offers. Clients and installers choose features by it. */
#define ETCD_VERSION "3.7.1"
#define ETCD_CLUSTER_VERSION "3.7.0"
