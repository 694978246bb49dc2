// Runs one timed phase, as src/tools/bench/phase.ts does. Each client is a goroutine with one operation in flight.

package main

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// engine is what the benchmark needs of a database.
type engine interface {
	Put(key, value []byte) error
	// Get copies the value into buffer, which may be nil. The result is empty if the key does not exist.
	Get(key, buffer []byte) ([]byte, error)
	// Scan calls visit for at most count rows. The key and the value are valid only during the call.
	Scan(start []byte, count int, visit func(key, value []byte)) error
	// IsThrottled returns true while leftover work would slow down or stop a write.
	IsThrottled() bool
	// IsBusy returns true while the engine reports a running flush or compaction.
	IsBusy() bool
	Close() error
}

// result has the names of the rows of `nokv bench ycsb --json`.
type result struct {
	Engine    string  `json:"engine"`
	Workload  string  `json:"workload"`
	Ops       int     `json:"ops"`
	OpsPerSec float64 `json:"ops_per_sec"`
	P50Ns     int64   `json:"p50_ns"`
	P99Ns     int64   `json:"p99_ns"`
	SettleNs  int64   `json:"settle_ns"`
	CPUMs     int64   `json:"cpu_ms"`
	DiskBytes int64   `json:"disk_bytes"`
	Misses    int     `json:"misses"`
	ScanItems int     `json:"scan_items"`
}

type runner struct {
	db    engine
	keys  keyTable
	rings []*valueRing
	// present is the number of records at the start of the phase.
	present    int
	nextRecord atomic.Int64
	// Reads go only to records below acknowledged, whose inserts have all finished.
	acknowledged atomic.Int64
	mutex        sync.Mutex
	isInserted   []bool
}

func (r *runner) runPhase(w workload, streams [][]operation) result {
	r.nextRecord.Store(int64(r.present))
	r.acknowledged.Store(int64(r.present))
	r.isInserted = make([]bool, len(r.keys)/keyBytes+1)
	all := make([]*client, len(streams))
	for i := range all {
		all[i] = &client{shared: r, work: w, ring: r.rings[i]}
	}
	var running sync.WaitGroup
	cpuBefore, start := cpuTime(), time.Now()
	for i, c := range all {
		running.Add(1)
		go func() {
			defer running.Done()
			c.run(streams[i])
		}()
	}
	running.Wait()
	end := time.Now()
	duration := end.Sub(start)
	if w == loadWorkload {
		for r.db.IsThrottled() && time.Since(end) < settleTimeMax {
			time.Sleep(time.Millisecond)
		}
		duration = time.Since(start)
	}
	row := result{Engine: *engineName, Workload: w.name}
	row.SettleNs = awaitIdle(r.db).Sub(end).Nanoseconds()
	row.CPUMs = (cpuTime() - cpuBefore).Milliseconds()
	row.DiskBytes = diskBytes(*directory)
	var latency histogram
	for i, c := range all {
		row.Ops += len(streams[i])
		row.Misses += c.misses
		row.ScanItems += c.scanItems
		latency.merge(&c.latency)
	}
	if row.Misses > 0 && w.mix[opInsert] == 0 {
		check(errors.New("the engine has lost rows"))
	}
	row.OpsPerSec = float64(row.Ops) / duration.Seconds()
	row.P50Ns, row.P99Ns = latency.quantile(.5), latency.quantile(.99)
	r.present = int(r.nextRecord.Load())
	return row
}

func (r *runner) acknowledge(record int) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.isInserted[record] = true
	count := r.acknowledged.Load()
	for r.isInserted[count] {
		count++
	}
	r.acknowledged.Store(count)
}

type client struct {
	shared    *runner
	work      workload
	ring      *valueRing
	latency   histogram
	misses    int
	scanItems int
	// key and value hold the last result, so that the compiler cannot remove the copies or keep them on the stack.
	key, value []byte
	checksum   int
}

func (c *client) run(stream []operation) {
	visit := c.visit
	last := time.Now()
	for _, op := range stream {
		switch op.kind {
		case opInsert:
			record := int(c.shared.nextRecord.Add(1) - 1)
			c.write(record)
			// A load has no reads, so it need not pay for the lock.
			if c.work.mix[opInsert] < 1 {
				c.shared.acknowledge(record)
			}
		case opRead:
			c.read(c.resolve(op))
		case opUpdate:
			c.write(c.resolve(op))
		case opReadModifyWrite:
			record := c.resolve(op)
			c.read(record)
			c.write(record)
		case opScan:
			before := c.scanItems
			check(c.shared.db.Scan(c.shared.keys.at(c.resolve(op)), int(op.scanLength), visit))
			if c.scanItems == before {
				c.misses++
			}
		}
		now := time.Now()
		c.latency.add(now.Sub(last))
		last = now
	}
}

// resolve maps a drawn number to a record that exists.
func (c *client) resolve(op operation) int {
	drawn, acknowledged := int(op.record), int(c.shared.acknowledged.Load())
	if c.work.isLatest {
		return max(0, acknowledged-1-drawn)
	}
	if drawn < acknowledged {
		return drawn
	}
	return drawn % c.shared.present
}

func (c *client) write(record int) {
	check(c.shared.db.Put(c.shared.keys.at(record), c.ring.take(record)))
}

func (c *client) read(record int) {
	if *keep {
		c.value = nil
	}
	value, err := c.shared.db.Get(c.shared.keys.at(record), c.value)
	check(err)
	if len(value) == 0 {
		c.misses++
		return
	}
	c.value = value
	c.touch(value)
	if !isValueOf(value, record) {
		check(errors.New("the engine has mixed up rows"))
	}
}

func (c *client) visit(key, value []byte) {
	if *keep {
		c.key, c.value = append([]byte(nil), key...), append([]byte(nil), value...)
	}
	c.touch(value)
	c.scanItems++
}

// touch reads both ends of a value, so that no engine can return a row that it never fetched.
func (c *client) touch(value []byte) {
	c.checksum += int(value[0]) + int(value[len(value)-1]) + len(value)
}
