// Measures Pebble on a file of rows, in the steps of scripts/bench/json/run-engine.mjs. As there, the reads run on one thread.

package main

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// Get number i reads row (i * getStride) mod rows. The stride is a prime above any row count, so each row is read once.
const getStride = 100_000_007

type fileRow struct{ key, value []byte }

// lastRead holds the last result, so that the compiler cannot remove the copies or keep them on the stack.
var lastRead fileRow

// readRows reads a file in which each line is a key, a tab and a value.
func readRows(path string) []fileRow {
	content, err := os.ReadFile(path)
	check(err)
	var rows []fileRow
	for _, line := range bytes.Split(content, []byte("\n")) {
		if key, value, ok := bytes.Cut(line, []byte("\t")); ok {
			rows = append(rows, fileRow{key, value})
		}
	}
	return rows
}

func measureRows(path string) {
	rows := readRows(path)
	figures := loadRows(rows)
	for _, mode := range []string{"owned", "borrowed"} {
		figures["get_"+mode] = timeReads(rows, mode == "owned", getAll)
		figures["scan_"+mode] = timeReads(rows, mode == "owned", scanAll)
	}
	printJSON(figures)
}

func rateSince(start time.Time, rows []fileRow) float64 {
	return float64(len(rows)) / time.Since(start).Seconds()
}

func loadRows(rows []fileRow) map[string]float64 {
	e := openPebble(true)
	var running sync.WaitGroup
	start := time.Now()
	for first := 0; first < *clients; first++ {
		running.Add(1)
		go func() {
			defer running.Done()
			for i := first; i < len(rows); i += *clients {
				check(e.Put(rows[i].key, rows[i].value))
			}
		}()
	}
	running.Wait()
	figures := map[string]float64{"load": rateSince(start, rows)}
	check(e.db.Flush())
	check(e.db.Compact(context.Background(), []byte{0}, []byte{0xff}, true))
	figures["compacted"] = rateSince(start, rows)
	check(e.Close())
	// Pebble keeps flushed log files for reuse. They hold no live data, so they do not count.
	figures["disk_bytes"] = float64(sumFiles(*directory, func(info fs.FileInfo) int64 {
		if filepath.Ext(info.Name()) == ".log" {
			return 0
		}
		return info.Size()
	}))
	return figures
}

// timeReads times a read of all rows in a newly opened database, so that no step finds the cache filled by another.
func timeReads(rows []fileRow, isOwned bool, readAll func(*pebbleEngine, []fileRow, bool) int) float64 {
	e := openPebble(true)
	start := time.Now()
	missing := -readAll(e, rows, isOwned)
	rate := rateSince(start, rows)
	check(e.Close())
	for _, row := range rows {
		missing += len(row.value)
	}
	if missing != 0 {
		check(fmt.Errorf("the values that were read are %d bytes short", missing))
	}
	return rate
}

// getAll returns the total size of all values.
func getAll(e *pebbleEngine, rows []fileRow, isOwned bool) int {
	total := 0
	for i := range rows {
		if isOwned {
			lastRead.value = nil
		}
		value, err := e.Get(rows[i*getStride%len(rows)].key, lastRead.value)
		check(err)
		lastRead.value = value
		total += len(value)
	}
	return total
}

// scanAll returns the total size of all values.
func scanAll(e *pebbleEngine, rows []fileRow, isOwned bool) int {
	total := 0
	check(e.Scan([]byte{}, len(rows), func(key, value []byte) {
		if isOwned {
			lastRead = fileRow{bytes.Clone(key), bytes.Clone(value)}
		}
		total += len(value)
	}))
	return total
}
