// Command ycsb runs the workloads of `nokv bench ycsb` in Pebble or Badger, with the same keys, values and operations.
// It prints one line of JSON for the load and for each workload. With -rows, it runs the steps of `npm run bench:json` instead.
//
// `npm run bench:rivals` builds and runs it. Each client is a goroutine with one operation in flight, so the engines use all cores.
// The program waits for compactions between workloads. By default, a get copies into a reused buffer and a scan copies nothing.
// With -keep, a get allocates its value, and a scan allocates each key and value.
//
// Pebble has 640 MiB of cache, which includes its 4 write buffers of 64 MiB, and Bloom filters with 10 bits per key on all levels.
// It runs 1 or 2 compactions at a time, stops writes at 12 sublevels in L0, and keeps all values in its tables. pebble.go explains
// its durability.
//
// Badger uses the page cache without a limit, and with compression also 512 MiB for blocks. It has 5 write buffers of 64 MiB, keeps
// values from 2 KiB in its value log, and runs without SyncWrites and DetectConflicts.
//
// Both engines compress only JSON values, and then as they do by default. Their other settings are the defaults.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime"
)

// seed is the default seed of `nokv bench ycsb`.
const seed = 42

var (
	engineName = flag.String("engine", "pebble", "pebble or badger")
	directory  = flag.String("dir", "", "directory for the database, which must not exist yet (required)")
	records    = flag.Int("records", 1000000, "number of rows to load")
	operations = flag.Int("operations", 1000000, "number of operations per workload")
	clients    = flag.Int("clients", 16, "number of goroutines, each with one operation in flight")
	valueSize  = flag.Int("value-size", 1000, "bytes per value")
	valueData  = flag.String("value-data", "random", "random, or json, for which the engine uses its default compression")
	letters    = flag.String("workloads", "ABCFD", "workloads from A to F, in the order in which they run")
	cacheMB    = flag.Int("cache-mb", 512, "block cache in MiB")
	memtableMB = flag.Int("memtable-mb", 64, "write buffer in MiB")
	keep       = flag.Bool("keep", false, "gets and scans return memory of their own instead of borrowed memory")
	rowsFile   = flag.String("rows", "", "file of rows for the steps of bench:json (Pebble only)")
)

func main() {
	flag.Parse()
	if problem := checkFlags(); problem != "" {
		fmt.Fprintln(os.Stderr, "Cannot run:", problem)
		os.Exit(2)
	}
	// Mkdir fails if the directory exists, so the program never touches other data.
	check(os.Mkdir(*directory, 0o777))
	if *rowsFile != "" {
		measureRows(*rowsFile)
	} else {
		measureWorkloads()
	}
}

// checkFlags returns what is wrong with the flags, or an empty string.
func checkFlags() string {
	for _, letter := range *letters {
		if _, ok := workloads[letter]; !ok {
			return "-workloads takes the letters A to F"
		}
	}
	switch {
	case *directory == "":
		return "-dir is required"
	case *engineName != "pebble" && *engineName != "badger":
		return "-engine must be pebble or badger"
	case *valueData != "random" && *valueData != "json":
		return "-value-data must be random or json"
	case *rowsFile != "" && *engineName != "pebble":
		return "-rows works only with pebble"
	case min(*records, *operations, *clients, *valueSize, *cacheMB, *memtableMB) < 1:
		return "counts and sizes must be positive"
	}
	return ""
}

func measureWorkloads() {
	keyCount := *records
	for _, letter := range *letters {
		_, inserts := drawKinds(workloads[letter])
		keyCount += inserts
	}
	r := &runner{keys: makeKeys(keyCount), rings: makeRings()}
	runtime.GC()
	if *engineName == "pebble" {
		r.db = openPebble(*valueData == "json")
	} else {
		r.db = openBadger(*valueData == "json")
	}
	printJSON(r.runPhase(loadWorkload, loadStreams()))
	for _, letter := range *letters {
		streams := drawStreams(workloads[letter], r.present)
		runtime.GC()
		printJSON(r.runPhase(workloads[letter], streams))
	}
	check(r.db.Close())
}

func printJSON(value any) {
	check(json.NewEncoder(os.Stdout).Encode(value))
}

// check ends the program if err is not nil.
func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "Failed:", err)
		os.Exit(1)
	}
}
