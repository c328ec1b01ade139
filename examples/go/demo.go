// Uses raftkv through etcd's Go client.
//
// $RAFTKV_TLS is the directory from "raftkvctl join", and $ETCD_ENDPOINTS lists the URLs of the
// etcd ports. The lock is held until you press Enter.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const timeout = 20 * time.Second

func connect(directory string, endpoints []string) (*clientv3.Client, error) {
	pem, err := os.ReadFile(directory + "/ca.crt")
	if err != nil {
		return nil, err
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(pem) {
		return nil, errors.New("ca.crt contains no certificate")
	}
	// The certificate is renewed, so each connection reads it again.
	loadCertificate := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		certificate, err := tls.LoadX509KeyPair(directory+"/tls.crt", directory+"/tls.key")
		return &certificate, err
	}
	return clientv3.New(clientv3.Config{
		Endpoints: endpoints,
		TLS:       &tls.Config{RootCAs: authorities, GetClientCertificate: loadCertificate},
		// Without pings, the client would stay with a node that hangs.
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 5 * time.Second,
	})
}

func get(client *clientv3.Client, key string) (value []byte, createRevision int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	response, err := client.Get(ctx, key)
	if err != nil {
		return nil, 0, err
	}
	if len(response.Kvs) == 0 {
		return nil, 0, errors.New("there is no such key")
	}
	return response.Kvs[0].Value, response.Kvs[0].CreateRevision, nil
}

func put(client *clientv3.Client, key, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := client.Put(ctx, key, value)
	return err
}

// The client resumes a watch when its node fails. A node that is cut off ends the watch instead,
// because of WithRequireLeader, and this loop resumes it.
func watch(client *clientv3.Client, prefix string) error {
	ctx := clientv3.WithRequireLeader(context.Background())
	var next int64
	for ; ; time.Sleep(time.Second) {
		responses := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(next), clientv3.WithCreatedNotify())
		for response := range responses {
			if err := response.Err(); errors.Is(err, rpctypes.ErrNoLeader) {
				break
			} else if err != nil {
				return err
			}
			if next == 0 {
				next = response.Header.Revision + 1
			}
			for _, event := range response.Events {
				if event.Type == clientv3.EventTypeDelete {
					fmt.Printf("delete %s\n", event.Kv.Key)
				} else {
					fmt.Printf("put %s %s\n", event.Kv.Key, event.Kv.Value)
				}
				next = event.Kv.ModRevision + 1
			}
		}
	}
}

func lock(client *clientv3.Client, name string) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(30))
	if err != nil {
		return err
	}
	defer session.Close() // releases the lock

	// With this prefix, it is the lock of "raftkvctl lock NAME".
	mutex := concurrency.NewMutex(session, "locks/"+name)
	if err := mutex.Lock(context.Background()); err != nil {
		return err
	}
	_, token, err := get(client, mutex.Key())
	if err != nil {
		return err
	}
	fmt.Println("locked with token", token)

	finished := make(chan struct{})
	go func() {
		fmt.Scanln()
		close(finished)
	}()
	select {
	case <-finished:
		return nil
	case <-session.Done():
		return errors.New("the lock is lost")
	}
}

func run(words []string) error {
	client, err := connect(os.Getenv("RAFTKV_TLS"), strings.Split(os.Getenv("ETCD_ENDPOINTS"), ","))
	if err != nil {
		return err
	}
	defer client.Close()

	switch {
	case len(words) == 2 && words[0] == "get":
		value, _, err := get(client, words[1])
		if err == nil {
			fmt.Printf("%s\n", value)
		}
		return err
	case len(words) == 3 && words[0] == "put":
		return put(client, words[1], words[2])
	case len(words) == 2 && words[0] == "watch":
		return watch(client, words[1])
	case len(words) == 2 && words[0] == "lock":
		return lock(client, words[1])
	}
	return errors.New("usage: demo get KEY | put KEY VALUE | watch PREFIX | lock NAME")
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}
