// The works of go-bench in which clients wait for each other: crowds of watchers, concurrent lists,
// and a writer that awaits its events.
package main

import (
	"bufio"
	"bytes"
	"fmt"
	"os"

	"go.etcd.io/etcd/client/v3"
)

const (
	crowdValueSize = 256
	listers        = 16
	pagesPerLister = 6
)

func watchFromNow(watcher *clientv3.Client, key string) clientv3.WatchChan {
	events := watcher.Watch(ctx, key, clientv3.WithCreatedNotify())
	require((<-events).Created, "a watch was not created")
	return events
}

// serveCrowd watches one key on many connections. For each line of its input, it puts the key and
// waits for all events. It prints a line whenever it is ready for the next.
func serveCrowd() {
	const key = "/crowd"
	watches := make([]clientv3.WatchChan, *objects)
	parallel(32, len(watches), func(i int) { watches[i] = watchFromNow(connect(), key) })
	input := bufio.NewScanner(os.Stdin)
	for fmt.Println(); input.Scan(); fmt.Println() {
		items++
		written := valueOf(items, created, crowdValueSize)
		must(client.Put(ctx, key, string(written)))
		for _, watch := range watches {
			receive(watch, 1, func(_, value []byte, _ int64) {
				require(bytes.Equal(value, written), "event %d has a wrong value", items)
			})
		}
	}
}

// listConcurrently reads pages that start at scattered objects, on a connection for each lister.
func listConcurrently() {
	starts := shuffled(rewritten)
	parallel(listers, listers, func(lister int) {
		own := connect()
		for i := lister; i < listers*pagesPerLister; i += listers {
			first := starts[i%len(starts)] / 2
			end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(root))
			page := must(own.Get(ctx, keyOf(first), end, clientv3.WithLimit(pageSize)))
			require(len(page.Kvs) == pageSize || first+len(page.Kvs) == *objects, "a page is short")
			for j, pair := range page.Kvs {
				verify(pair.Key, pair.Value, first+j, overwritten)
			}
		}
	})
}

// awaitEvents writes to the endpoint, and waits for each event at the watched node before it writes
// again.
func awaitEvents() {
	const key = "/awaited"
	events := watchFromNow(must(clientv3.New(clientv3.Config{Endpoints: []string{*watched}, TLS: loadTLS()})), key)
	for ; items < *objects; items++ {
		written := must(client.Put(ctx, key, "")).Header.Revision
		receive(events, 1, func(_, _ []byte, revision int64) {
			require(revision == written, "received revision %d instead of %d", revision, written)
		})
	}
}

func init() {
	works["crowd"] = serveCrowd
	works["concurrent-pages"] = listConcurrently
	works["awaited-events"] = awaitEvents
}
