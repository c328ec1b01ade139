// The counterpart of fleet-clients.c with etcd's Go client. It counts only the handshakes that the
// server answers. A lock counts as lost only when its session has ended.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const startingMax = 4

type member struct {
	counter, handshakes, lostEvents, lostLock atomic.Int64
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func (m *member) connect(endpoints string) *clientv3.Client {
	files := os.Getenv("RAFTKV_TLS")
	config := &tls.Config{
		RootCAs:          x509.NewCertPool(),
		Certificates:     []tls.Certificate{must(tls.LoadX509KeyPair(files+"/tls.crt", files+"/tls.key"))},
		VerifyConnection: func(tls.ConnectionState) error { m.handshakes.Add(1); return nil },
	}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(files + "/ca.crt")))
	return must(clientv3.New(clientv3.Config{Endpoints: strings.Split(endpoints, ","), TLS: config}))
}

func (m *member) lock(client *clientv3.Client, ttl int) {
	session := must(concurrency.NewSession(client, concurrency.WithTTL(ttl)))
	must(0, concurrency.NewMutex(session, fmt.Sprint("locks/", session.Lease())).Lock(context.Background()))
	go func() {
		<-session.Done()
		m.lostLock.Store(1)
	}()
}

// follow starts the watch again when it ends, as it may when a member stops.
func (m *member) follow(client *clientv3.Client, changes clientv3.WatchChan, revision int64) {
	m.counter.Store(0)
	for {
		for response := range changes {
			for _, event := range response.Events {
				revision = event.Kv.ModRevision
				if counter := int64(len(event.Kv.Value)); counter > m.counter.Load() {
					m.lostEvents.Add(counter - m.counter.Load() - 1)
					m.counter.Store(counter)
				}
			}
		}
		changes = client.Watch(context.Background(), "counter", clientv3.WithPrefix(), clientv3.WithRev(revision+1))
	}
}

func main() {
	fleet := make([]member, must(strconv.Atoi(os.Args[1])))
	locks, ttl, lists := must(strconv.Atoi(os.Args[2])), must(strconv.Atoi(os.Args[3])), os.Args[4:]
	starting := make(chan bool, startingMax)
	for i := range fleet {
		fleet[i].counter.Store(-1)
		go func(i int) {
			starting <- true
			client := fleet[i].connect(lists[i%len(lists)])
			changes := client.Watch(context.Background(), "counter", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
			created := <-changes
			if i < locks {
				fleet[i].lock(client, ttl)
			}
			<-starting
			fleet[i].follow(client, changes, created.Header.Revision)
		}(i)
	}
	output := bufio.NewWriter(os.Stdout)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); output.Flush() {
		for i := range fleet {
			m := &fleet[i]
			fmt.Fprint(output, m.counter.Load(), m.handshakes.Load(), m.lostEvents.Load(), m.lostLock.Load(), " ")
		}
		fmt.Fprintln(output)
	}
}
