// Loads an etcd cluster: so many clients, over so many connections, work on 1 KiB values for so many seconds.
// They first warm up for WARM_SECONDS, which counts only in "done". Prints one line of JSON for scripts/bench/cluster.mjs.
//
//	put, get  a key
//	transfer  reads two keys at once, and writes both if neither has changed since
//
// hot-key.go has the operations on one counter.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

var value = strings.Repeat("x", 1024)
var conflicts, completed atomic.Int64

func main() {
	endpoints := strings.Split(os.Args[1], ",")
	operation := os.Args[2]
	clients, _ := strconv.Atoi(os.Args[3])
	seconds, _ := strconv.Atoi(os.Args[4])
	connections, _ := strconv.Atoi(os.Args[5])
	var all []float64
	var lock sync.Mutex
	open := make([]*clientv3.Client, connections)
	for i := range open {
		client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: 5 * time.Second})
		if err != nil {
			panic(err)
		}
		defer client.Close()
		// It connects when it is used.
		if err := work(client, "get", "k"); err != nil {
			panic(err)
		}
		open[i] = client
	}
	if operation == "counter" || operation == "counter-txn" || operation == "burst" {
		json.NewEncoder(os.Stdout).Encode(loadHotKey(open, operation == "burst", clients, seconds))
		return
	}
	var done sync.WaitGroup
	warm, _ := strconv.Atoi(os.Getenv("WARM_SECONDS"))
	begin := time.Now().Add(time.Duration(warm) * time.Second)
	end := begin.Add(time.Duration(seconds) * time.Second)
	for c := 0; c < clients; c++ {
		done.Add(1)
		go func(c int) {
			defer done.Done()
			client := open[c%connections]
			var times []float64
			for i := 0; time.Now().Before(end); i++ {
				start := time.Now()
				if err := work(client, operation, fmt.Sprintf("k%d.%d", c, i%1000)); err != nil {
					panic(err)
				}
				completed.Add(1)
				// An operation that is still in flight at the end is not counted.
				if now := time.Now(); now.After(begin) && now.Before(end) {
					times = append(times, float64(now.Sub(start).Microseconds())/1000)
				}
			}
			lock.Lock()
			all = append(all, times...)
			lock.Unlock()
		}(c)
	}
	done.Wait()
	sort.Float64s(all)
	at := func(share float64) float64 {
		if len(all) == 0 {
			return 0
		}
		return all[int(float64(len(all))*share)]
	}
	found := map[string]any{"per_second": len(all) / seconds, "p50_ms": at(0.5), "p99_ms": at(0.99), "done": completed.Load()}
	if operation == "transfer" {
		found["conflicts"] = conflicts.Load()
	}
	json.NewEncoder(os.Stdout).Encode(found)
}

func work(client *clientv3.Client, operation string, key string) error {
	var err error
	switch operation {
	case "put":
		_, err = client.Put(context.Background(), key, value)
	case "get":
		_, err = client.Get(context.Background(), key)
	default:
		err = transfer(client, key, key+"+")
	}
	return err
}

func transfer(client *clientv3.Client, keys ...string) error {
	for {
		var reads, writes []clientv3.Op
		for _, key := range keys {
			reads = append(reads, clientv3.OpGet(key))
			writes = append(writes, clientv3.OpPut(key, value))
		}
		found, err := client.Txn(context.Background()).Then(reads...).Commit()
		if err != nil {
			return err
		}
		var unchanged []clientv3.Cmp
		for i, key := range keys {
			// 0: it is not there.
			revision := int64(0)
			if rows := found.Responses[i].GetResponseRange().Kvs; len(rows) > 0 {
				revision = rows[0].ModRevision
			}
			unchanged = append(unchanged, clientv3.Compare(clientv3.ModRevision(key), "=", revision))
		}
		written, err := client.Txn(context.Background()).If(unchanged...).Then(writes...).Commit()
		if err != nil {
			return err
		}
		if written.Succeeded {
			return nil
		}
		conflicts.Add(1)
	}
}
