// Measures latencies, CPU time and disk space. It needs a Unix system.

package main

import (
	"errors"
	"io/fs"
	"math"
	"math/bits"
	"path/filepath"
	"syscall"
	"time"
)

// settleTimeMax limits the wait for the background work of a phase.
const settleTimeMax = 10 * time.Minute

// histogram counts nanoseconds in 128 buckets per power of two.
type histogram [64 * 128]uint32

func (h *histogram) add(latency time.Duration) {
	ns := uint64(max(1, latency.Nanoseconds()))
	shift := max(0, bits.Len64(ns)-8)
	h[shift*128+int(ns>>shift)]++
}

func (h *histogram) merge(other *histogram) {
	for i, count := range other {
		h[i] += count
	}
}

func (h *histogram) quantile(share float64) int64 {
	total := 0.0
	for _, count := range h {
		total += float64(count)
	}
	left := math.Ceil(share * total)
	for i, count := range h {
		left -= float64(count)
		if left <= 0 {
			shift := max(0, i/128-1)
			return int64(i-shift*128) << shift
		}
	}
	return 0
}

// cpuTime returns the user and system time of all threads.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// awaitIdle waits until the background work has ended, and returns the time at which it did. Badger does not report that work,
// so the process must also have used less than 8 % of a core for 400 ms.
func awaitIdle(db engine) time.Time {
	start := time.Now()
	idleSince := start
	for time.Since(idleSince) < 400*time.Millisecond {
		before := cpuTime()
		time.Sleep(100 * time.Millisecond)
		if db.IsBusy() || cpuTime()-before > 8*time.Millisecond {
			idleSince = time.Now()
		}
		if time.Since(start) > settleTimeMax {
			check(errors.New("the engine does not become idle"))
		}
	}
	return idleSince
}

// sumFiles adds up a size over all files of a directory. It skips a file that the engine deletes meanwhile.
func sumFiles(root string, sizeOf func(fs.FileInfo) int64) int64 {
	var sum int64
	check(filepath.Walk(root, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			sum += sizeOf(info)
		}
		return nil
	}))
	return sum
}

// diskBytes returns the allocated bytes. Badger's files are sparse, so their lengths would mislead.
func diskBytes(root string) int64 {
	return sumFiles(root, func(info fs.FileInfo) int64 {
		return info.Sys().(*syscall.Stat_t).Blocks * 512
	})
}
