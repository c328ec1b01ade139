// The works of go-bench for bench/scale: the requests that kube-apiserver sends to its storage.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"time"

	"go.etcd.io/etcd/client/v3"
)

const (
	apiServers     = 3
	createdAtOnce  = 50
	eventsPerLease = 1000
)

var nodeCount = flag.Int("nodes", 5000, "the nodes of the Kubernetes cluster; a multiple of 50")

// A resource is one kind of Kubernetes object.
type resource struct {
	prefix           string
	perNode          int
	namespaced       bool // with a namespace for every five nodes
	sizeMin, sizeMax int
}

var (
	pods       = resource{"/registry/pods/", 30, true, 5000, 10000}
	events     = resource{"/registry/events/", 200, true, 500, 900}
	nodeLeases = resource{"/registry/leases/", 1, false, 450, 450}
	background = resource{"/registry/background/", 1, false, 450, 450}
)

func (r resource) count() int { return r.perNode * *nodeCount }

func (r resource) namespaces() int {
	if r.namespaced {
		return *nodeCount / 5
	}
	return 1
}

func (r resource) namespaceOf(object int) string {
	return fmt.Sprintf("%steam-%05d/", r.prefix, object%r.namespaces())
}

func (r resource) keyOf(object int) string {
	return fmt.Sprintf("%sworkload-%08x-%08d", r.namespaceOf(object), uint32(object)*2654435761, object)
}

func (r resource) valueOf(object int) []byte {
	return valueOf(object, created, r.sizeMin+object*7919%(r.sizeMax-r.sizeMin+1))
}

func (r resource) verify(key, value []byte) {
	require(bytes.Equal(value, r.valueOf(numberOf(key))), "%s has a wrong value", key)
}

func (r resource) putAll(objects []int, options ...clientv3.OpOption) {
	var puts []clientv3.Op
	for _, object := range objects {
		puts = append(puts, clientv3.OpPut(r.keyOf(object), string(r.valueOf(object)), options...))
	}
	must(client.Txn(ctx).Then(puts...).Commit())
}

// create writes the objects in random order. With leases, a thousand objects share each lease.
func (r resource) create(withLeases bool) {
	items = r.count()
	order, leases := rand.Perm(items), make([]clientv3.LeaseID, items/eventsPerLease+1)
	for i := 0; withLeases && i < items; i += eventsPerLease {
		leases[i/eventsPerLease] = must(client.Grant(ctx, 7*24*3600)).ID
	}
	parallel(4, items/createdAtOnce, func(i int) {
		first := i * createdAtOnce
		r.putAll(order[first:][:createdAtOnce], clientv3.WithLease(leases[first/eventsPerLease]))
	})
}

// watch expects --objects events after a revision. It asks for their previous values too.
func (r resource) watch(watcher *clientv3.Client, after int64) {
	events := watcher.Watch(ctx, r.prefix, clientv3.WithPrefix(), clientv3.WithRev(after+1), clientv3.WithPrevKV())
	receive(events, *objects, func(key, value []byte, _ int64) { r.verify(key, value) })
}

// update changes random objects, while each API server watches them.
func (r resource) update() {
	items = *objects
	before := must(client.Get(ctx, "probe")).Header.Revision
	go parallel(64, items, func(int) {
		object := rand.Intn(r.count())
		key := r.keyOf(object)
		update := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), ">", 0))
		update = update.Then(clientv3.OpPut(key, string(r.valueOf(object)))).Else(clientv3.OpGet(key))
		require(must(update.Commit()).Succeeded, "%s is missing", key)
	})
	parallel(apiServers, apiServers, func(int) { r.watch(connect(), before) })
}

func (r resource) list(prefix string, count int, limit int64) {
	var last []byte
	eachInPages(prefix, count, limit, 0, func(key, value []byte) {
		require(bytes.Compare(last, key) < 0, "%s is out of order", key)
		r.verify(key, value)
		last = key
	})
}

func listPods(limit int64) {
	items = pods.count()
	pods.list(pods.prefix, items, limit)
}

func listNamespaces() {
	items = pods.count()
	parallel(32, pods.namespaces(), func(i int) { pods.list(pods.namespaceOf(i), items/pods.namespaces(), 0) })
}

func getPods() {
	items = *objects
	parallel(64, items, func(int) {
		key := pods.keyOf(rand.Intn(pods.count()))
		pairs := must(client.Get(ctx, key)).Kvs
		require(len(pairs) == 1 && string(pairs[0].Key) == key, "%s is missing", key)
		pods.verify(pairs[0].Key, pairs[0].Value)
	})
}

// countEvents expects the events of all leases that have not ended.
func countEvents() {
	items = countKeys(events.prefix)
	require(items == eventsPerLease*len(must(client.Leases(ctx)).Leases), "%d events are left", items)
}

// endLeases revokes a tenth of the events' leases, one after the other.
func endLeases() {
	leases := must(client.Leases(ctx)).Leases
	items = len(leases) / 10
	for _, lease := range leases[:items] {
		begun := time.Now()
		must(client.Revoke(ctx, lease.ID))
		if seconds := time.Since(begun).Seconds(); seconds > longest {
			longest = seconds
		}
	}
}

// keepBusy writes 500 small values a second, as the leases of 5,000 nodes do. It uses few requests,
// so that it hardly adds to the cost of other work.
func keepBusy() {
	batch := make([]int, createdAtOnce)
	for next := 0; ; time.Sleep(100 * time.Millisecond) {
		for i := range batch {
			batch[i], next = next, (next+1)%5000
		}
		background.putAll(batch)
	}
}

func init() {
	works["create-pods"] = func() { nodeLeases.create(false); pods.create(false) }
	works["create-events"] = func() { events.create(true) }
	works["update-pods"] = pods.update
	works["update-leases"] = nodeLeases.update
	works["resume"] = func() { items = *objects; pods.watch(client, *oldRevision) }
	works["large-pages"] = func() { listPods(10000) }
	works["small-pages"] = func() { listPods(pageSize) }
	works["namespaces"] = listNamespaces
	works["get-pods"] = getPods
	works["count-events"] = countEvents
	works["end-leases"] = endLeases
	works["discard-snapshot"] = func() { items, received = 1, must(io.Copy(io.Discard, must(client.Snapshot(ctx)))) }
	works["keep-busy"] = keepBusy
}
