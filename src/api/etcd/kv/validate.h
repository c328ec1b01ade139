/*
 * The checks that etcd makes before it looks at any data. They run in etcd's order, so that a
 * request with several faults gets the same error as from etcd. Each function returns NULL or the
 * text of an InvalidArgument error.
 */
#pragma once

#include "proto/etcd/messages.h"

const char *etcd_validate_range(const Etcd__RangeRequest *range);
const char *etcd_validate_put(const Etcd__PutRequest *put);
const char *etcd_validate_delete(const Etcd__DeleteRangeRequest *request);
const char *etcd_validate_txn(const Etcd__TxnRequest *txn, size_t max_operations);
