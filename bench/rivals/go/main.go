// Measures the alternatives that are written in Go, and prints the JSON lines of bench/rivals/src/figure.rs.
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	client "github.com/redis/go-redis/v9"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const ttl = 10 * time.Second

// A locker takes a name, and returns how to release it.
type locker func(ctx context.Context, name string) (release func() error, err error)

func main() {
	switch strings.Join(os.Args[1:], " ") {
	case "redsync":
		lacks := "renewal, a fencing token, safety when servers restart or clocks step, release notifications"
		serveLocks("redsync (Go)", lacks, connectRedsync())
	case "etcd-locks":
		serveLocks("etcd", "", connectEtcd())
	case "etcd-waiters":
		measureWaiters("etcd", connectEtcd)
	default:
		log.Fatal("usage: rivals-go redsync | etcd-locks | etcd-waiters")
	}
}

func connectRedsync() locker {
	var pools []redis.Pool
	for port := range strings.SplitSeq(os.Getenv("BENCH_PORTS"), ",") {
		pools = append(pools, goredis.NewPool(client.NewClient(&client.Options{Addr: "127.0.0.1:" + port})))
	}
	locks := redsync.New(pools...)
	return func(_ context.Context, name string) (func() error, error) {
		lock := locks.NewMutex(name, redsync.WithExpiry(ttl))
		return func() error { _, err := lock.Unlock(); return err }, lock.Lock()
	}
}

// The mutex of etcd's own client. All locks of a client share one lease, which is the cheapest way for etcd.
func connectEtcd() locker {
	endpoints := strings.Split(os.Getenv("BENCH_ETCD"), ",")
	connection := must(etcd.New(etcd.Config{Endpoints: endpoints, Logger: zap.NewNop()}))
	// A new cluster responds once it has a leader.
	starting, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	lease := must(connection.Grant(starting, int64(ttl.Seconds())))
	session := must(concurrency.NewSession(connection, concurrency.WithLease(lease.ID)))
	return func(ctx context.Context, name string) (func() error, error) {
		lock := concurrency.NewMutex(session, name)
		return func() error { return lock.Unlock(ctx) }, lock.Lock(ctx)
	}
}
