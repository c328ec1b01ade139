// Runs the recipes of etcd's Go client side by side against the endpoints in its arguments, and
// exits with status 1 when one breaks its promise.
//
// It prints "running" once every worker has completed some rounds. After SIGUSR1 it waits for as
// many further rounds, and prints "passed".
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"os/signal"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/leasing"
	"go.etcd.io/etcd/client/v3/mirror"
)

const (
	rounds     = 10
	sessionTTL = 3600
	accounts   = 4
	balance    = 100
)

var ctx = context.Background()

func require(holds bool, format string, values ...interface{}) {
	if !holds {
		log.Fatalf("FAILED: "+format, values...)
	}
}

// retry repeats a step that fails in one of the ways that the loss of a node explains.
func retry(what string, step func() error) {
	for err := step(); err != nil; err = step() {
		expected := false
		for _, text := range []string{"code = Unavailable", "request timed out", "no leader"} {
			expected = expected || strings.Contains(err.Error(), text)
		}
		require(expected, "%s: %v", what, err)
		log.Printf("repeating %s: %v", what, err)
		time.Sleep(20 * time.Millisecond)
	}
}

func connect() *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:]})
	require(err == nil, "connect: %v", err)
	return client
}

func put(kv clientv3.KV, key, value string) {
	retry("put", func() error { _, err := kv.Put(ctx, key, value); return err })
}

func get(kv clientv3.KV, key string, options ...clientv3.OpOption) map[string]string {
	values := map[string]string{}
	retry("get", func() error {
		response, err := kv.Get(ctx, key, options...)
		if err == nil {
			for _, item := range response.Kvs {
				values[string(item.Key)] = string(item.Value)
			}
		}
		return err
	})
	return values
}

// withSession gives each round its own session, and thus its own key in a queue.
func withSession(client *clientv3.Client, use func(*concurrency.Session)) {
	var session *concurrency.Session
	retry("session", func() (err error) {
		session, err = concurrency.NewSession(client, concurrency.WithTTL(sessionTTL))
		return err
	})
	use(session)
	retry("revoke", func() error {
		err := session.Close()
		if err != nil && strings.Contains(err.Error(), "lease not found") {
			return nil // an earlier attempt took effect
		}
		return err
	})
}

// exclusive checks that its users take turns.
type exclusive struct{ users int32 }

func (e *exclusive) use(what string, work func()) {
	require(atomic.AddInt32(&e.users, 1) == 1, "%s has two owners", what)
	work()
	atomic.AddInt32(&e.users, -1)
}

var locked, elected exclusive
var increments int64

// Each recipe returns the function that runs one round.

func mutex(client *clientv3.Client) func(int) {
	return func(int) {
		withSession(client, func(session *concurrency.Session) {
			lock := concurrency.NewMutex(session, "mutex")
			retry("lock", func() error { return lock.Lock(ctx) })
			locked.use("the mutex", func() {
				count, _ := strconv.ParseInt(get(client, "count")["count"], 10, 64)
				require(count+1 == atomic.AddInt64(&increments, 1), "an increment was lost at %d", count)
				retry("increment", func() error {
					write := clientv3.OpPut("count", fmt.Sprint(count+1))
					response, err := client.Txn(ctx).If(lock.IsOwner()).Then(write).Commit()
					require(err != nil || response.Succeeded, "the owner of the mutex has lost its key")
					return err
				})
			})
			retry("unlock", func() error { return lock.Unlock(ctx) })
		})
	}
}

func election(client *clientv3.Client) func(int) {
	return func(round int) {
		withSession(client, func(session *concurrency.Session) {
			vote, name := concurrency.NewElection(session, "election"), fmt.Sprint(session.Lease())
			retry("campaign", func() error { return vote.Campaign(ctx, "candidate") })
			elected.use("the election", func() {
				retry("proclaim", func() error { return vote.Proclaim(ctx, name) })
				retry("leader", func() error {
					response, err := vote.Leader(ctx)
					require(err != nil || string(response.Kvs[0].Value) == name, "the leader is %v", response)
					return err
				})
				observing, cancel := context.WithCancel(ctx)
				defer cancel()
				response, open := <-vote.Observe(observing) // it closes after any error
				require(!open || string(response.Kvs[0].Value) == name, "the observed leader is %v", response)
			})
			retry("resign", func() error { return vote.Resign(ctx) })
		})
	}
}

// stm moves money between accounts, which hold their difference from the initial balance. Every
// attempt must see the same total, even one that then fails to commit.
func stm(client *clientv3.Client) func(int) {
	account := func(number int) string { return fmt.Sprint("account/", number%accounts) }
	transfer := func(memory concurrency.STM) error {
		var amounts [accounts]int
		total, from := 0, rand.Intn(accounts)
		for number := range amounts {
			amounts[number], _ = strconv.Atoi(memory.Get(account(number)))
			total += amounts[number]
		}
		require(total == 0, "the accounts are unbalanced: %v", amounts)
		amount := 1 + rand.Intn(balance)
		memory.Put(account(from), fmt.Sprint(amounts[from]-amount))
		memory.Put(account(from+1), fmt.Sprint(amounts[(from+1)%accounts]+amount))
		return nil
	}
	return func(int) {
		retry("transfer", func() error { _, err := concurrency.NewSTM(client, transfer); return err })
	}
}

// caches checks that each kind of write through one leasing client invalidates another's cache.
func caches(client *clientv3.Client) func(int) {
	open := func(client *clientv3.Client) clientv3.KV {
		kv, _, err := leasing.NewKV(client, "owners/", concurrency.WithTTL(sessionTTL))
		require(err == nil, "leasing: %v", err)
		return kv
	}
	writer, reader := open(client), open(connect())
	return func(round int) {
		key := fmt.Sprintf("cached/%d/key", round)
		put(writer, key, "old")
		require(get(reader, key)[key] == "old", "%s is missing", key)
		require(len(get(client, "owners/"+key)) == 1, "%s is not cached", key)
		wanted := "new"
		switch round % 3 {
		case 0:
			put(writer, key, wanted)
		case 1:
			nested := clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(key, wanted)}, nil)
			retry("transaction", func() error { _, err := writer.Txn(ctx).Then(nested).Commit(); return err })
		case 2:
			wanted = ""
			retry("delete", func() error { _, err := writer.Delete(ctx, key, clientv3.WithPrefix()); return err })
		}
		require(get(reader, key)[key] == wanted, "the cache of %s is stale", key)
	}
}

// mirrored follows a prefix of more than one page, and must see each version of each key once.
func mirrored(client *clientv3.Client) func(int) {
	const keys, batch = 1100, 100
	key := func(number int) string { return fmt.Sprintf("mirror/%04d", number%keys) }
	for first := 0; first < keys; first += batch {
		var puts []clientv3.Op
		for number := first; number < first+batch; number++ {
			puts = append(puts, clientv3.OpPut(key(number), "base"))
		}
		retry("fill", func() error { _, err := client.Txn(ctx).Then(puts...).Commit(); return err })
	}

	values, versions := map[string]string{}, map[string]int64{}
	syncer := mirror.NewSyncer(client, "mirror/", 0)
	retry("base", func() error {
		pages, failure := syncer.SyncBase(ctx)
		put(client, key(keys-1), "written during the copy")
		for page := range pages {
			for _, item := range page.Kvs {
				values[string(item.Key)], versions[string(item.Key)] = string(item.Value), item.Version
			}
		}
		return <-failure
	})
	updates := syncer.SyncUpdates(ctx)

	return func(round int) {
		written, value := key(round), fmt.Sprint("round ", round)
		retry("delete", func() error { _, err := client.Delete(ctx, key(round+keys/2)); return err })
		put(client, written, value)
		for values[written] != value {
			response, open := <-updates
			require(open && response.Err() == nil, "the watch has ended: %v", response.Err())
			for _, event := range response.Events {
				name, version := string(event.Kv.Key), event.Kv.Version
				if event.Type == clientv3.EventTypeDelete {
					delete(values, name)
				} else {
					require(version == versions[name]+1, "%s: version %d after %d", name, version, versions[name])
					values[name] = string(event.Kv.Value)
				}
				versions[name] = version
			}
		}
		require(reflect.DeepEqual(values, get(client, "mirror/", clientv3.WithPrefix())), "the mirror differs")
	}
}

func main() {
	proceed := make(chan os.Signal, 1)
	signal.Notify(proceed, syscall.SIGUSR1)
	workers := []func(*clientv3.Client) func(int){mutex, mutex, mutex, election, election, stm, stm, caches, mirrored}
	completed := make([]int64, len(workers))
	for index, recipe := range workers {
		go func(round func(int), count *int64) {
			for number := 0; ; number++ {
				round(number)
				atomic.AddInt64(count, 1)
			}
		}(recipe(connect()), &completed[index])
	}
	waitForRounds := func() {
		goals := make([]int64, len(workers))
		for index := range completed {
			goals[index] = atomic.LoadInt64(&completed[index]) + rounds
		}
		for index, goal := range goals {
			for atomic.LoadInt64(&completed[index]) < goal {
				time.Sleep(10 * time.Millisecond)
			}
		}
		for index := range completed {
			log.Printf("worker %d has completed %d rounds", index, atomic.LoadInt64(&completed[index]))
		}
	}

	waitForRounds()
	fmt.Println("running")
	<-proceed
	waitForRounds()
	fmt.Println("passed")
}
