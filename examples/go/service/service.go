// A service with flags, a registration and a leader. Run one on each machine:
//
//	raftkvctl proxy -- ./service NAME
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	flagPrefix = "app/flags/"
	ttlSeconds = 30
)

// The current flags, for the rest of the program. A map is never changed once it is stored here.
var flags atomic.Pointer[map[string]string]

// followFlags reads all flags, and does so again after each change.
func followFlags(ctx context.Context, client *clientv3.Client) error {
	var changes clientv3.WatchChan
	for {
		list, err := client.Get(ctx, flagPrefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		current := map[string]string{}
		for _, item := range list.Kvs {
			current[strings.TrimPrefix(string(item.Key), flagPrefix)] = string(item.Value)
		}
		flags.Store(&current)
		log.Println("flags:", current)
		if changes == nil {
			changes = client.Watch(ctx, flagPrefix, clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1))
		}
		if change, isOpen := <-changes; !isOpen || change.Err() != nil {
			return fmt.Errorf("the watch has ended: %v", change.Err())
		}
	}
}

// takePart registers this instance, and leads when it is elected. Both end with the session's lease.
func takePart(ctx context.Context, client *clientv3.Client, name string) error {
	lease, err := client.Grant(ctx, ttlSeconds)
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID), concurrency.WithTTL(ttlSeconds))
	if err != nil {
		return err
	}
	defer session.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		<-session.Done()
		cancel()
	}()

	if _, err := client.Put(ctx, "app/instances/"+name, "up", clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	log.Println("registered")
	election := concurrency.NewElection(session, "elections/shop")
	if err := election.Campaign(ctx, name); err != nil {
		return err
	}
	log.Println("leads")
	return lead(ctx, client, election, name)
}

// lead does the leader's work. A leader may learn late that it has been replaced, so each write has the
// condition that its key in the election still exists.
func lead(ctx context.Context, client *clientv3.Client, election *concurrency.Election, name string) error {
	stillLeads := clientv3.Compare(clientv3.CreateRevision(election.Key()), "=", election.Rev())
	for ; ctx.Err() == nil; pause(ctx) {
		result, err := client.Txn(ctx).If(stillLeads).Then(clientv3.OpPut("app/report", name)).Commit()
		if err != nil {
			log.Println("the report may not be written:", err)
		} else if !result.Succeeded {
			return errors.New("another instance leads")
		}
	}
	return ctx.Err()
}

func pause(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(time.Second):
	}
}

// repeat runs a task again after each failure, until the service stops.
func repeat(ctx context.Context, task func(context.Context) error) {
	for ; ctx.Err() == nil; pause(ctx) {
		attempt, cancel := context.WithCancel(ctx)
		if err := task(attempt); ctx.Err() == nil {
			log.Println("starting again:", err)
		}
		cancel()
	}
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: raftkvctl proxy -- service NAME")
	}
	client, err := clientv3.NewFromURL(os.Getenv("ETCD_ENDPOINTS"))
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	go repeat(ctx, func(ctx context.Context) error { return followFlags(ctx, client) })
	repeat(ctx, func(ctx context.Context) error { return takePart(ctx, client, os.Args[1]) })
}
