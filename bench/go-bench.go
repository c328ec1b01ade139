// Does a fixed amount of one kind of work through etcd's Go client, for bench/compare. It checks
// every response, and exits with status 1 if one is wrong. The result is printed as JSON.
//
//	go-bench --endpoints=HOST:PORT,... [--objects=N] [--value-size=BYTES] [OPTION...] WORK
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net/http"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	root            = "/objects/"
	prefixes        = 200
	pageSize        = 500
	transactionSize = 100
	largeSize       = 1000000
	receivers       = 500
	getsMax         = 20000
	countedPuts     = 25
	snapshots       = 6
	remainsLists    = 20
	valueOffsets    = 1 << 20
)

// The versions of an object.
const (
	created = iota
	overwritten
	rewritten
)

var (
	endpoints   = flag.String("endpoints", "", "the nodes")
	objects     = flag.Int("objects", 40000, "a multiple of 200; it also scales the other work")
	valueSize   = flag.Int("value-size", 3000, "the bytes of an object")
	oldRevision = flag.Int64("old-revision", 0, "the revision that the work \"create\" printed")
	batched     = flag.Bool("in-transactions", false, "create and overwrite the objects more quickly")
	watched     = flag.String("watched", "", "the node that sends the events of \"quiet-events\" and \"awaited-events\"")
	tlsFiles    = flag.String("certificates", "", "for mutual TLS: a directory with ca.crt, tls.crt and tls.key")
	timeLimit   = flag.Duration("time-limit", 30*time.Minute, "after which the work fails")

	ctx      = context.Background()
	client   *clientv3.Client
	noise    = make([]byte, valueOffsets+largeSize)
	received int64   // bytes of the objects' keys and values
	items    int     // that have passed through a queue, connections, or other units of work
	median   float64 // seconds
	longest  float64 // seconds
)

func require(holds bool, format string, values ...interface{}) {
	if !holds {
		log.Fatalf(format, values...)
	}
}

func must[T any](result T, err error) T {
	require(err == nil, "%v", err)
	return result
}

// loadTLS returns nil without --certificates. There is no session cache, so nothing is resumed.
func loadTLS() *tls.Config {
	if *tlsFiles == "" {
		return nil
	}
	authorities := x509.NewCertPool()
	require(authorities.AppendCertsFromPEM(must(os.ReadFile(*tlsFiles+"/ca.crt"))), "ca.crt is invalid")
	own := must(tls.LoadX509KeyPair(*tlsFiles+"/tls.crt", *tlsFiles+"/tls.key"))
	return &tls.Config{RootCAs: authorities, Certificates: []tls.Certificate{own}}
}

// connect returns once the connections are established, which takes a request to each node.
func connect() *clientv3.Client {
	nodes := strings.Split(*endpoints, ",")
	connected := must(clientv3.New(clientv3.Config{Endpoints: nodes, TLS: loadTLS()}))
	for range nodes {
		must(connected.Get(ctx, "probe"))
	}
	return connected
}

// parallel calls step for each number below count, using the given number of goroutines.
func parallel(goroutines, count int, step func(number int)) {
	var next int64
	var running sync.WaitGroup
	running.Add(goroutines)
	for i := 0; i < goroutines; i++ {
		go func() {
			defer running.Done()
			for n := atomic.AddInt64(&next, 1); n <= int64(count); n = atomic.AddInt64(&next, 1) {
				step(int(n - 1))
			}
		}()
	}
	running.Wait()
}

func perPrefix() int { return *objects / prefixes }

func prefixOf(number int) string { return fmt.Sprintf("%snamespace-%03d/", root, number) }

// keyOf returns the key of an object. Keys sort in the order of the objects' numbers.
func keyOf(object int) string {
	return fmt.Sprintf("%sobject-%08d", prefixOf(object/perPrefix()), object)
}

// numberOf returns the number of the object that has this key.
func numberOf(key []byte) int { return must(strconv.Atoi(string(key[len(key)-8:]))) }

func valueOf(object, version, size int) []byte {
	return noise[(object*7919+version*104729)%valueOffsets:][:size]
}

func shuffled(version int) []int { return rand.New(rand.NewSource(int64(version))).Perm(*objects) }

func verify(key, value []byte, object, version int) {
	require(string(key) == keyOf(object), "received %s instead of %s", key, keyOf(object))
	require(bytes.Equal(value, valueOf(object, version, *valueSize)), "%s has a wrong value", key)
	atomic.AddInt64(&received, int64(len(key)+len(value)))
}

func countKeys(prefix string) int {
	return int(must(client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count)
}

func putObjects(version int) {
	if *batched {
		putInTransactions(version)
		return
	}
	order := shuffled(version)
	parallel(64, *objects, func(i int) {
		must(client.Put(ctx, keyOf(order[i]), string(valueOf(order[i], version, *valueSize))))
	})
}

func putInTransactions(version int) {
	order := shuffled(version)
	parallel(8, *objects/transactionSize, func(i int) {
		var puts []clientv3.Op
		for _, object := range order[i*transactionSize:][:transactionSize] {
			puts = append(puts, clientv3.OpPut(keyOf(object), string(valueOf(object, version, *valueSize))))
		}
		response := must(client.Txn(ctx).Then(puts...).Commit())
		require(len(response.Responses) == len(puts), "%d puts were done", len(response.Responses))
	})
}

// eachInPages reads a prefix in pages, and expects count keys. All pages are read at the revision of
// the first page.
func eachInPages(prefix string, count int, limit, revision int64, visit func(key, value []byte)) {
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	for from, more := prefix, true; more; {
		page := must(client.Get(ctx, from, end, clientv3.WithLimit(limit), clientv3.WithRev(revision)))
		require(int(page.Count) == count, "a page from %s counts %d keys", from, page.Count)
		for _, pair := range page.Kvs {
			visit(pair.Key, pair.Value)
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		if count, more = count-len(page.Kvs), page.More; more {
			from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
		}
	}
	require(count == 0, "%s lacks %d objects", prefix, count)
}

// list expects count objects with a prefix, starting with the object numbered first.
func list(prefix string, first, count, version int, limit, revision int64) {
	next := first
	eachInPages(prefix, count, limit, revision, func(key, value []byte) {
		verify(key, value, next, version)
		next++
	})
}

func listPrefixes() {
	for i := 0; i < prefixes; i++ {
		list(prefixOf(i), i*perPrefix(), perPrefix(), overwritten, 0, 0)
	}
}

// listSmallPrefixes lists groups of ten keys that differ only in their last digit.
func listSmallPrefixes() {
	for _, object := range shuffled(rewritten)[:*objects/40] {
		key := keyOf(object)
		list(key[:len(key)-1], object-object%10, 10, overwritten, 0, 0)
	}
}

// countAfterWrites adds keys all over the range, and then deletes them. It counts after each write.
func countAfterWrites() {
	added := shuffled(rewritten)[:countedPuts]
	for i, object := range added {
		must(client.Put(ctx, keyOf(object)+"-added", "value"))
		require(countKeys(root) == *objects+i+1, "a wrong count after put %d", i)
	}
	for i, object := range added {
		must(client.Delete(ctx, keyOf(object)+"-added"))
		require(countKeys(root) == *objects+len(added)-i-1, "a wrong count after delete %d", i)
	}
}

// takeOldest fills a queue. It then repeatedly adds an item, and finds and deletes the oldest one.
func takeOldest(orders ...[]clientv3.OpOption) {
	const prefix = "/jobs/"
	length := *objects / 500
	item := func(i int) string { return fmt.Sprintf("%s%08d", prefix, i) }
	for i := 0; i < 5*length/2; i++ {
		must(client.Put(ctx, item(i), string(valueOf(i, created, *valueSize))))
		if oldest := i - length; oldest >= 0 {
			found := must(client.Get(ctx, prefix, orders[i%len(orders)]...))
			require(len(found.Kvs) == 1 && int(found.Count) == length+1, "the queue has %d items", found.Count)
			require(string(found.Kvs[0].Key) == item(oldest), "%s is not the oldest", found.Kvs[0].Key)
			require(bytes.Equal(found.Kvs[0].Value, valueOf(oldest, created, *valueSize)), "a wrong value")
			must(client.Delete(ctx, item(oldest)))
		}
	}
	require(int(must(client.Delete(ctx, prefix, clientv3.WithPrefix())).Deleted) == length, "items are missing")
}

// saveSnapshots checks the hash with which each snapshot ends.
func saveSnapshots() {
	var saved bytes.Buffer
	for i := 0; i < snapshots; i++ {
		saved.Reset()
		stream := must(client.Snapshot(ctx))
		size := int(must(io.Copy(&saved, stream))) - sha256.Size
		stream.Close()
		require(size > *objects**valueSize, "a snapshot has only %d bytes", size)
		hash := sha256.Sum256(saved.Bytes()[:size])
		require(bytes.Equal(hash[:], saved.Bytes()[size:]), "a snapshot has a wrong hash")
	}
}

// receive expects count events, in the order of their revisions. The events of a transaction have
// the same revision, so it is up to check to detect duplicates.
func receive(watch clientv3.WatchChan, count int, check func(key, value []byte, revision int64)) {
	var last int64
	for count > 0 {
		response, open := <-watch
		require(open && response.Err() == nil, "a watch has ended: %v", response.Err())
		for _, event := range response.Events {
			require(event.Kv.ModRevision >= last, "the event of %s is out of order", event.Kv.Key)
			last = event.Kv.ModRevision
			check(event.Kv.Key, event.Kv.Value, last)
		}
		count -= len(response.Events)
	}
	require(count == 0, "a watch has received %d events too many", -count)
}

// catchUp watches a prefix from an old revision. It expects the overwrites of count objects,
// starting with the object numbered first.
func catchUp(prefix string, first, count int) {
	watch := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(*oldRevision+1))
	seen := make([]bool, count)
	receive(watch, count, func(key, value []byte, _ int64) {
		i := numberOf(key) - first
		require(i >= 0 && i < count && !seen[i], "the watch of %s has received %s", prefix, key)
		seen[i] = true
		verify(key, value, first+i, overwritten)
	})
}

func catchUpPrefixes() {
	parallel(prefixes, prefixes, func(i int) { catchUp(prefixOf(i), i*perPrefix(), perPrefix()) })
}

// catchUpSmallPrefixes watches the first ten keys of each prefix, so it wants few of the changes.
func catchUpSmallPrefixes() {
	parallel(prefixes, prefixes, func(i int) {
		key := keyOf(i * perPrefix())
		catchUp(key[:len(key)-1], i*perPrefix(), 10)
	})
}

func getObjects() {
	order := shuffled(rewritten)
	count := *objects / 2
	if count > getsMax {
		count = getsMax
	}
	parallel(64, count, func(i int) {
		pairs := must(client.Get(ctx, keyOf(order[i]))).Kvs
		require(len(pairs) == 1, "%s is missing", keyOf(order[i]))
		verify(pairs[0].Key, pairs[0].Value, order[i], overwritten)
	})
}

// getOnNewConnections does what a series of etcdctl commands does, on each node in turn.
func getOnNewConnections() {
	nodes, config := strings.Split(*endpoints, ","), loadTLS()
	must(client.Put(ctx, "/setting", "value"))
	items = *objects / 100
	for i := 0; i < items; i++ {
		once := must(clientv3.New(clientv3.Config{Endpoints: []string{nodes[i%len(nodes)]}, TLS: config}))
		pairs := must(once.Get(ctx, "/setting")).Kvs
		require(len(pairs) == 1 && string(pairs[0].Value) == "value", "a wrong value")
		once.Close()
	}
}

// postOnNewConnections does what a series of curl commands does, on each node in turn.
func postOnNewConnections() {
	nodes := strings.Split(*endpoints, ",")
	web := http.Client{Transport: &http.Transport{TLSClientConfig: loadTLS(), DisableKeepAlives: true}}
	request := must(json.Marshal(map[string][]byte{"key": []byte("/setting")}))
	must(client.Put(ctx, "/setting", "value"))
	items = *objects / 100
	for i := 0; i < items; i++ {
		url := "https://" + nodes[i%len(nodes)] + "/v3/kv/range"
		response := must(web.Post(url, "application/json", bytes.NewReader(request)))
		body := must(io.ReadAll(response.Body))
		response.Body.Close()
		var found struct{ Kvs []struct{ Value []byte } }
		require(json.Unmarshal(body, &found) == nil && len(found.Kvs) == 1, "a wrong response: %s", body)
		require(string(found.Kvs[0].Value) == "value", "a wrong value")
	}
}

func putLarge() {
	count := *objects / 200
	parallel(4, count, func(i int) {
		must(client.Put(ctx, fmt.Sprint("/large/", i), string(valueOf(i, created, largeSize))))
	})
	last := must(client.Get(ctx, fmt.Sprint("/large/", count-1))).Kvs
	require(len(last) == 1 && bytes.Equal(last[0].Value, valueOf(count-1, created, largeSize)), "a wrong value")
	require(countKeys("/large/") == count, "large values are missing")
}

func deleteObjects() {
	deleted := must(client.Delete(ctx, root, clientv3.WithPrefix())).Deleted
	require(int(deleted) == *objects && countKeys(root) == 0, "%d objects were deleted", deleted)
}

func deletedPerPrefix() int { return perPrefix() * 9 / 10 }

// deleteMost deletes the first nine tenths of each prefix, and compacts the history.
func deleteMost() {
	var revision int64
	for i := 0; i < prefixes; i++ {
		end := clientv3.WithRange(keyOf(i*perPrefix() + deletedPerPrefix()))
		revision = must(client.Delete(ctx, prefixOf(i), end)).Header.Revision
	}
	must(client.Compact(ctx, revision, clientv3.WithCompactPhysical()))
}

// listRemains lists the objects that deleteMost has left.
func listRemains() {
	left := perPrefix() - deletedPerPrefix()
	for round := 0; round < remainsLists; round++ {
		pairs := must(client.Get(ctx, root, clientv3.WithPrefix())).Kvs
		require(len(pairs) == prefixes*left, "%d objects are left", len(pairs))
		for i, pair := range pairs {
			verify(pair.Key, pair.Value, i/left*perPrefix()+deletedPerPrefix()+i%left, overwritten)
		}
	}
}

func useLeases() {
	parallel(16, *objects/20, func(i int) {
		lease := must(client.Grant(ctx, 3600)).ID
		must(client.Put(ctx, fmt.Sprint("/leased/", i), "alive", clientv3.WithLease(lease)))
		require(must(client.KeepAliveOnce(ctx, lease)).TTL > 0, "a lease was not renewed")
		must(client.Revoke(ctx, lease))
	})
	require(countKeys("/leased/") == 0, "keys have outlived their leases")
}

func useMutex() {
	const contenders = 8
	var holders int64
	parallel(contenders, contenders, func(int) {
		session := must(concurrency.NewSession(client, concurrency.WithTTL(3600)))
		defer session.Close()
		mutex := concurrency.NewMutex(session, "/mutex")
		for i := 0; i < *objects/40/contenders+1; i++ {
			require(mutex.Lock(ctx) == nil, "cannot lock")
			require(atomic.AddInt64(&holders, 1) == 1, "the mutex has two holders")
			must(client.Put(ctx, "/guarded", mutex.Key()))
			atomic.AddInt64(&holders, -1)
			require(mutex.Unlock(ctx) == nil, "cannot unlock")
		}
	})
}

// useQueue fills a queue. For each item, a consumer then reads the first key, deletes the item,
// and updates an object. The read's range ends at the item, so the server need not count the whole
// queue.
func useQueue(prefix string, reads bool) {
	items = *objects / 30
	order, value := shuffled(overwritten), string(valueOf(0, created, *valueSize))
	item := func(i int) string { return fmt.Sprintf("%s%08d", prefix, i) }
	parallel(64, items, func(i int) { must(client.Put(ctx, item(i), value)) })
	parallel(64, items, func(i int) {
		if reads {
			first := must(client.Get(ctx, prefix, clientv3.WithRange(item(i+1)), clientv3.WithLimit(1))).Kvs
			require(len(first) == 1 && string(first[0].Key) <= item(i), "%s was passed over", item(i))
		}
		require(must(client.Delete(ctx, item(i))).Deleted == 1, "%s is missing", item(i))
		must(client.Put(ctx, keyOf(order[i]), value))
	})
	require(countKeys(prefix) == 0, "the queue is not empty")
}

func broadcast() {
	const key, connections = "/broadcast", 10
	count := *objects / 200
	watches := make([]clientv3.WatchChan, receivers)
	parallel(connections, connections, func(first int) {
		watcher := connect()
		for i := first; i < receivers; i += connections {
			watches[i] = watcher.Watch(ctx, key, clientv3.WithCreatedNotify())
			require((<-watches[i]).Created, "a watch was not created")
		}
	})
	go func() {
		for i := 0; i < count; i++ {
			must(client.Put(ctx, key, string(valueOf(i, created, *valueSize))))
		}
	}()
	parallel(receivers, receivers, func(i int) {
		next, last := 0, int64(0)
		receive(watches[i], count, func(_, value []byte, revision int64) {
			require(revision > last, "a watch has received an event twice")
			last = revision
			require(bytes.Equal(value, valueOf(next, created, *valueSize)), "event %d has a wrong value", next)
			next++
		})
	})
}

// quietEvents writes to the endpoint, with pauses, and times each event at the watched node.
func quietEvents() {
	watcher := must(clientv3.New(clientv3.Config{Endpoints: []string{*watched}}))
	events := watcher.Watch(ctx, "probe", clientv3.WithCreatedNotify())
	require((<-events).Created, "the watch was not created")
	seconds, written := make([]float64, *objects), make(chan int64)
	for i := range seconds {
		time.Sleep(20 * time.Millisecond)
		begun := time.Now()
		go func() { written <- must(client.Put(ctx, "probe", "")).Header.Revision }()
		got := (<-events).Events
		seconds[i] = time.Since(begun).Seconds()
		require(len(got) == 1 && got[0].Kv.ModRevision == <-written, "wrong events: %v", got)
	}
	sort.Float64s(seconds)
	median = seconds[len(seconds)/2]
}

var works = map[string]func(){
	"quiet-events": quietEvents,
	"create":       func() { putObjects(created) },
	"overwrite":    func() { putObjects(overwritten) },
	"list":         func() { list(root, 0, *objects, overwritten, 0, 0) },
	"pages":        func() { list(root, 0, *objects, overwritten, pageSize, 0) },
	"old-pages":    func() { list(root, 0, *objects, created, pageSize, *oldRevision) },
	"prefixes":     listPrefixes,
	"catch-up":     catchUpPrefixes,
	"gets":         getObjects,
	"connections":  getOnNewConnections,
	"json":         postOnNewConnections,
	"receivers":    broadcast,
	"leases":       useLeases,
	"mutex":        useMutex,
	"transactions": func() { putInTransactions(rewritten) },
	"large-puts":   putLarge,
	"delete":       deleteObjects,
	"delete-most":  deleteMost,
	"remains":      listRemains,
	"queue":        func() { useQueue("/queue/", true) },
	"unread-queue": func() { useQueue("/unread-queue/", false) },

	"snapshot":       saveSnapshots,
	"small-prefixes": listSmallPrefixes,
	"small-catch-up": catchUpPrefixes,
	"few-catch-up":   catchUpSmallPrefixes,
	"count":          countAfterWrites,
	"oldest":         func() { takeOldest(clientv3.WithFirstCreate(), clientv3.WithFirstRev()) },
	"first":          func() { takeOldest(clientv3.WithFirstKey()) },
}

func main() {
	flag.Parse()
	work := works[flag.Arg(0)]
	require(work != nil, "unknown work %q", flag.Arg(0))
	time.AfterFunc(*timeLimit, func() { log.Fatal("timed out") })
	rand.New(rand.NewSource(1)).Read(noise)
	client = connect()
	begun := time.Now()
	work()
	json.NewEncoder(os.Stdout).Encode(map[string]interface{}{
		"seconds":  time.Since(begun).Seconds(),
		"bytes":    received,
		"items":    items,
		"median":   median,
		"longest":  longest,
		"revision": must(client.Get(ctx, "probe")).Header.Revision,
	})
}
