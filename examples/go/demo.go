// Uses raftkv through etcd's Go client.
//
// $ETCD_ENDPOINTS lists the URLs of the etcd ports. For https, $RAFTKV_TLS is the directory from
// "raftkvctl join". The lock is held until you press Enter.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	attemptTimeout = 5 * time.Second
	callTimeout    = 20 * time.Second
	pause          = 200 * time.Millisecond
	ttl            = 30 * time.Second
)

// With this context, a node that is cut off from the others refuses calls and ends watches.
var withLeader = clientv3.WithRequireLeader(context.Background())

type store struct {
	*clientv3.Client
	tls *tls.Config
}

func loadTLS(directory string) (*tls.Config, error) {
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
	_, err = loadCertificate(nil)
	return &tls.Config{RootCAs: authorities, GetClientCertificate: loadCertificate}, err
}

func connect(directory, endpoints string) (s store, err error) {
	hasTLS := !strings.HasPrefix(endpoints, "http:")
	if endpoints == "" || (hasTLS && directory == "") {
		return s, errors.New("set ETCD_ENDPOINTS, and RAFTKV_TLS for https")
	}
	if hasTLS {
		if s.tls, err = loadTLS(directory); err != nil {
			return s, err
		}
	}
	s.Client, err = clientv3.New(clientv3.Config{
		Endpoints: strings.Split(endpoints, ","),
		TLS:       s.tls,
		// Without pings, the client would stay with a node that hangs.
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: attemptTimeout,
		// Reconnect quickly. The default pause grows to two minutes, in which leases would expire.
		DialOptions: []grpc.DialOption{grpc.WithBackoffMaxDelay(2 * time.Second)},
	})
	return s, err
}

func isTemporary(err error) bool {
	return errors.Is(err, rpctypes.ErrNoLeader) || errors.Is(err, rpctypes.ErrTimeout) ||
		errors.Is(err, rpctypes.ErrLeaderChanged) || errors.Is(err, context.DeadlineExceeded) ||
		status.Code(err) == codes.Unavailable || status.Code(err) == codes.DeadlineExceeded
}

// Returns the TLS error if TLS fails with most nodes; a single node may have a bad certificate of
// its own. This check is needed because the client reports a refused certificate as a timeout.
func (s store) checkTLS() error {
	transport := &http.Transport{TLSClientConfig: s.tls, DisableKeepAlives: true}
	web, failures := http.Client{Transport: transport, Timeout: time.Second}, 0
	for _, endpoint := range s.Endpoints() {
		response, err := web.Get(endpoint + "/version")
		if err == nil {
			response.Body.Close()
			if s.tls == nil && response.StatusCode == http.StatusBadRequest {
				return errors.New(endpoint + " needs TLS: use https")
			}
			return nil
		}
		if strings.Contains(err.Error(), "tls: ") || strings.Contains(err.Error(), "x509: ") {
			if failures++; failures > len(s.Endpoints())/2 {
				return err
			}
		}
	}
	return nil
}

// Repeats a call after temporary errors. Each attempt goes to the next node. Use this only for a
// call that does no harm if it takes effect twice.
func (s store) retry(call func(context.Context) error) error {
	for deadline := time.Now().Add(callTimeout); ; time.Sleep(pause) {
		ctx, cancel := context.WithTimeout(withLeader, attemptTimeout)
		err := call(ctx)
		cancel()
		if !isTemporary(err) || time.Now().After(deadline) {
			return err
		}
		if err := s.checkTLS(); err != nil {
			return err
		}
	}
}

func (s store) get(key string, options ...clientv3.OpOption) (response *clientv3.GetResponse, err error) {
	err = s.retry(func(ctx context.Context) error {
		response, err = s.Get(ctx, key, options...)
		return err
	})
	return response, err
}

// Writes a key. Repeats the write only if it is known to have had no effect.
func (s store) put(key, value string) error {
	ctx, cancel := context.WithTimeout(withLeader, callTimeout)
	defer cancel()
	for ; ; time.Sleep(pause) {
		_, err := s.Put(ctx, key, value)
		if errors.Is(err, rpctypes.ErrNoLeader) {
			continue
		}
		if !isTemporary(err) {
			return err
		}
		if reason := s.checkTLS(); reason != nil {
			err = reason
		}
		return fmt.Errorf("the write may still take effect: %w", err)
	}
}

// Prints the changes, starting at the revision *next, and advances *next.
func (s store) follow(prefix string, next *int64) error {
	ctx, cancel := context.WithCancel(withLeader)
	defer cancel()
	// The client would reconnect forever, even with a refused certificate. So ask for progress reports
	// while the watch is silent, and end it if no response arrives.
	silence := time.AfterFunc(2*attemptTimeout, cancel)
	defer silence.Stop()
	responses := s.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(*next))
	for {
		select {
		case <-time.After(attemptTimeout):
			s.RequestProgress(ctx)
		case response, isOpen := <-responses:
			if !isOpen || ctx.Err() != nil {
				return context.DeadlineExceeded
			}
			if err := response.Err(); err != nil {
				return err
			}
			silence.Reset(2 * attemptTimeout)
			reached := response.Header.Revision
			for _, event := range response.Events {
				// After reconnecting, some versions of the client repeat the last revision.
				if reached = event.Kv.ModRevision; reached < *next {
					continue
				}
				if event.Type == clientv3.EventTypeDelete {
					fmt.Printf("delete %s\n", event.Kv.Key)
				} else {
					fmt.Printf("put %s %s\n", event.Kv.Key, event.Kv.Value)
				}
			}
			if reached >= *next {
				*next = reached + 1
			}
		}
	}
}

func (s store) watch(prefix string) error {
	start, err := s.get(prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return err
	}
	for next := start.Header.Revision + 1; ; time.Sleep(pause) {
		if err := s.follow(prefix, &next); !isTemporary(err) {
			return err
		}
		if err := s.checkTLS(); err != nil {
			return err
		}
	}
}

// Using etcd's package "concurrency" would be shorter. But its Session ends only after the lease
// may have expired, and its Mutex gives up its place in the queue after an error.
type lock struct {
	store
	prefix    string
	lease     clientv3.LeaseID
	safeUntil time.Time // the lease cannot expire before then
	token     int64
}

func (l *lock) grant(ctx context.Context) error {
	response, err := l.Grant(ctx, int64(ttl.Seconds()))
	if err == nil {
		l.lease = response.ID
	}
	return err
}

func (l *lock) renew(ctx context.Context) error {
	sentAt := time.Now()
	_, err := l.KeepAliveOnce(ctx, l.lease)
	if err == nil {
		l.safeUntil = sentAt.Add(ttl * 5 / 6)
	}
	return err
}

func (l *lock) revoke(ctx context.Context) error {
	_, err := l.Revoke(ctx, l.lease)
	return err
}

// Renews the lease, and then joins the queue, waits a few seconds in it, or sets the token.
func (l *lock) advance() error {
	byAge := clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend)
	queue, err := l.get(l.prefix, clientv3.WithPrefix(), byAge)
	if err != nil {
		return err
	}
	if err := l.retry(l.renew); errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return l.retry(l.grant)
	} else if err != nil {
		return err
	}
	key := fmt.Sprintf("%s%d", l.prefix, l.lease)
	for place, item := range queue.Kvs {
		if string(item.Key) != key {
			continue
		}
		if place == 0 {
			l.token = item.CreateRevision
			return nil
		}
		ctx, cancel := context.WithTimeout(withLeader, ttl/6)
		<-l.Watch(ctx, string(queue.Kvs[place-1].Key), clientv3.WithRev(queue.Header.Revision+1))
		cancel()
		return nil
	}
	host, _ := os.Hostname()
	return l.retry(func(ctx context.Context) error {
		_, err := l.Put(ctx, key, host, clientv3.WithLease(l.lease))
		return err
	})
}

// Renews the lease until the work is finished. Returns an error before the lease can expire.
func (l *lock) hold(finished <-chan struct{}) error {
	for {
		expiry, renewed := time.After(time.Until(l.safeUntil)), make(chan error, 1)
		renewal := time.AfterFunc(ttl/6, func() { renewed <- l.retry(l.renew) })
		select {
		case <-finished:
			renewal.Stop()
			return nil
		case <-expiry:
			return errors.New("its lease could not be renewed")
		case err := <-renewed:
			if err != nil {
				return err
			}
		}
	}
}

// Runs work under the lock of "raftkvctl lock NAME". Ends the program if the lock is lost.
func (s store) withLock(name string, work func(token int64)) error {
	l := &lock{store: s, prefix: "locks/" + name + "/"}
	if err := s.retry(l.grant); err != nil {
		return err
	}
	defer s.retry(l.revoke) // if this fails, the lease expires by itself
	for l.token == 0 {
		if err := l.advance(); err != nil && !isTemporary(err) {
			return err
		}
	}
	finished := make(chan struct{})
	go func() {
		work(l.token)
		close(finished)
	}()
	if err := l.hold(finished); err != nil {
		log.Fatal("the lock is lost: ", err) // a return would let the work run on
	}
	return nil
}

func run(words []string) error {
	s, err := connect(os.Getenv("RAFTKV_TLS"), os.Getenv("ETCD_ENDPOINTS"))
	if err != nil {
		return err
	}
	defer s.Close()

	switch {
	case len(words) == 2 && words[0] == "get":
		response, err := s.get(words[1])
		if err != nil {
			return err
		}
		if len(response.Kvs) == 0 {
			return errors.New("there is no such key")
		}
		fmt.Printf("%s\n", response.Kvs[0].Value)
		return nil
	case len(words) == 3 && words[0] == "put":
		return s.put(words[1], words[2])
	case len(words) == 2 && words[0] == "watch":
		return s.watch(words[1])
	case len(words) == 2 && words[0] == "lock":
		return s.withLock(words[1], func(token int64) {
			fmt.Println("locked with token", token)
			fmt.Scanln()
		})
	}
	return errors.New("usage: demo get KEY | put KEY VALUE | watch PREFIX | lock NAME")
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}
