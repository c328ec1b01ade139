/*
 * version: the version of the programs. Only version.c is recompiled when it changes.
 */
#pragma once

extern const char raftkv_version[];

/* The level of etcd's protocol that raftkv offers. Clients and installers choose features by it. */
#define ETCD_MINOR_VERSION "3.7"
#define ETCD_VERSION ETCD_MINOR_VERSION ".1"
#define ETCD_CLUSTER_VERSION ETCD_MINOR_VERSION ".0"
