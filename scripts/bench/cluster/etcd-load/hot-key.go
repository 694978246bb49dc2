// Increments one counter, as nokv-hot-key.mjs does. etcd has no atomic add, so a client compares and swaps until that succeeds.
package main

import (
	"context"
	"math"
	"sort"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	counterKey = "k0.counter"
	burstSize  = 1000
	burstLimit = 60 * time.Second
)

// loadHotKey runs so many clients in a loop for so many seconds. With isBurst, it starts burstSize single increments at once instead.
func loadHotKey(open []*clientv3.Client, isBurst bool, clients int, seconds int) map[string]any {
	limit := time.Duration(seconds) * time.Second
	if isBurst {
		clients, limit = burstSize, burstLimit
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var times []float64
	refused := 0
	var lock sync.Mutex
	var done sync.WaitGroup
	for c := 0; c < clients; c++ {
		done.Add(1)
		go func(client *clientv3.Client) {
			defer done.Done()
			for {
				start := time.Now()
				err := increment(ctx, client)
				lock.Lock()
				if err == nil {
					times = append(times, float64(time.Since(start).Microseconds())/1000)
				} else if isBurst || time.Since(began) < limit {
					refused++
				}
				lock.Unlock()
				if isBurst || time.Since(began) >= limit {
					return
				}
			}
		}(open[c%len(open)])
	}
	done.Wait()
	took := math.Min(time.Since(began).Seconds(), limit.Seconds())
	sort.Float64s(times)
	at := func(share float64) float64 {
		if len(times) == 0 {
			return 0
		}
		return times[int(float64(len(times))*share)]
	}
	return map[string]any{
		"per_second": math.Round(float64(len(times)) / took), "p50_ms": at(0.5), "p99_ms": at(0.99),
		"done": len(times), "conflicts": conflicts.Load(), "refused": refused,
	}
}

// increment takes the new value from the failed transaction itself, so a retry needs no read.
func increment(ctx context.Context, client *clientv3.Client) error {
	found, err := client.Get(ctx, counterKey)
	if err != nil {
		return err
	}
	for rows := found.Kvs; ; conflicts.Add(1) {
		revision, number := int64(0), 0
		if len(rows) > 0 {
			revision = rows[0].ModRevision
			number, _ = strconv.Atoi(string(rows[0].Value))
		}
		written, err := client.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(counterKey), "=", revision)).
			Then(clientv3.OpPut(counterKey, strconv.Itoa(number+1))).
			Else(clientv3.OpGet(counterKey)).
			Commit()
		if err != nil || written.Succeeded {
			return err
		}
		rows = written.Responses[0].GetResponseRange().Kvs
	}
}
